//! The boxes that audio and video share: the movie that describes the tracks, and the fragments with their samples.
//!
//! Nodes of different releases serve the same HLS segments during an upgrade, so the bytes must not change. That is why
//! a movie with video has other box versions and another box order than one without.

const HEAD_BYTES: usize = 8;
/// The identity transformation matrix.
const IDENTITY_MATRIX: [u32; 9] = [0x1_0000, 0, 0, 0, 0x1_0000, 0, 0, 0, 0x4000_0000];
const FULL_VOLUME: [u8; 2] = [1, 0];
/// Version 1 of a full box.
pub(crate) const VERSION_1: u32 = 1 << 24;

pub(crate) fn boxed(name: &[u8; 4], parts: &[&[u8]]) -> Vec<u8> {
    let size = be32(HEAD_BYTES + parts.iter().map(|part| part.len()).sum::<usize>());
    [&[&size[..], name], parts].concat().concat()
}

/// Builds a full box, which starts with version and flags in one 32-bit word.
pub(crate) fn full_box(name: &[u8; 4], version_and_flags: u32, parts: &[&[u8]]) -> Vec<u8> {
    boxed(name, &[&version_and_flags.to_be_bytes(), &parts.concat()])
}

/// Encodes a size. It always fits in 32 bits, because no box is larger than a mount log or a day's sample table.
pub(crate) fn be32(size: usize) -> [u8; 4] {
    u32::try_from(size).unwrap_or(u32::MAX).to_be_bytes()
}

/// A track of a movie. Tracks are numbered from 1, and a video track comes first.
pub(crate) struct Description {
    pub(crate) ticks_per_s: u32,
    /// The width and height of a video track.
    pub(crate) picture: Option<(u16, u16)>,
    pub(crate) sample_entry: Vec<u8>,
}

/// Builds the initialization segment.
pub(crate) fn init(tracks: &[Description]) -> Vec<u8> {
    let none = |name| full_box(name, 0, &[&[0; 4]]);
    let (times, chunks, sizes) = (none(b"stts"), none(b"stsc"), full_box(b"stsz", 0, &[&[0; 8]]));
    let defaults = (1..=tracks.len()).flat_map(|id| full_box(b"trex", 0, &[&be32(id), &be32(1), &[0; 12]]));
    let extends = boxed(b"mvex", &[&defaults.collect::<Vec<_>>()]);
    let movie = movie(tracks, 0, &[times, chunks, sizes, none(b"stco")].concat(), &extends);
    [boxed(b"ftyp", &[b"iso6", &[0; 4], b"iso6mp41"]), movie].concat()
}

/// Builds the `moov` box from the sample tables. `duration` is in samples.
pub(super) fn movie(tracks: &[Description], duration: u32, tables: &[u8], extends: &[u8]) -> Vec<u8> {
    let has_video = tracks.iter().any(|track| track.picture.is_some());
    let (version, track_flags, time_bytes) = if has_video { (VERSION_1, 7, 8) } else { (0, 3, 4) };
    // The times of creation and modification are left at 0.
    let (dates, duration) = (&[0; 16][..2 * time_bytes], &u64::from(duration).to_be_bytes()[8 - time_bytes..]);
    let matrix = IDENTITY_MATRIX.map(u32::to_be_bytes).concat();
    let in_this_file = boxed(b"dinf", &[&full_box(b"dref", 0, &[&be32(1), &full_box(b"url ", 1, &[])])]);
    let track_box = |(id, track): (usize, &Description)| {
        let table = boxed(b"stbl", &[&full_box(b"stsd", 0, &[&be32(1), &track.sample_entry]), tables]);
        let (handler, kind, volume) = match track.picture {
            Some(_) => (b"vide", full_box(b"vmhd", 1, &[&[0; 8]]), [0; 2]),
            None => (b"soun", full_box(b"smhd", 0, &[&[0; 4]]), FULL_VOLUME),
        };
        let mut information: [&[u8]; 3] = [&kind, &in_this_file, &table];
        information.rotate_left(usize::from(has_video));
        // The bytes 0x55 0xc4 encode the language code "und" (undetermined).
        let times =
            full_box(b"mdhd", version, &[dates, &track.ticks_per_s.to_be_bytes(), duration, &[0x55, 0xc4, 0, 0]]);
        let handler = full_box(b"hdlr", 0, &[&[0; 4], handler, &[0; 13]]);
        let (width, height) = track.picture.unwrap_or_default();
        let size = [width, 0, height, 0].map(u16::to_be_bytes).concat();
        let head: [&[u8]; 9] = [dates, &be32(id), &[0; 4], duration, &[0; 12], &volume, &[0; 2], &matrix, &size];
        let media = boxed(b"mdia", &[&times, &handler, &boxed(b"minf", &information)]);
        boxed(b"trak", &[&full_box(b"tkhd", version | track_flags, &head), &media])
    };
    let (ticks_per_s, next_id) = match tracks {
        [audio] if !has_video => (audio.ticks_per_s, 2),
        _ => (1_000, 3),
    };
    let (rate, normal_speed) = (ticks_per_s.to_be_bytes(), [0, 1, 0, 0]);
    let head = full_box(
        b"mvhd",
        version,
        &[dates, &rate, duration, &normal_speed, &FULL_VOLUME, &[0; 10], &matrix, &[0; 24], &be32(next_id)],
    );
    let tracks: Vec<u8> = (1..).zip(tracks).flat_map(track_box).collect();
    boxed(b"moov", &if has_video { [&head[..], extends, &tracks] } else { [&head[..], &tracks, extends] })
}

/// The samples of one track in a fragment.
pub(crate) struct Run<'a> {
    pub(crate) start_ticks: u64,
    /// The flags of samples that have none in `rows`.
    pub(crate) default_flags: Option<u32>,
    /// The version and flags of the `trun` box, which select the fields in `rows`.
    pub(crate) layout: u32,
    /// The fields of each sample.
    pub(crate) rows: Vec<[u8; 4]>,
    pub(crate) samples: Vec<&'a [u8]>,
}

impl Run<'_> {
    /// The `layout` with a data offset, and a duration and size per sample.
    pub(crate) const DURATION_AND_SIZE: u32 = 0x301;
    /// Adds flags and a composition offset per sample to the `layout`.
    pub(crate) const FLAGS_AND_OFFSET: u32 = 0xc00;
    /// Adds the first sample's flags, and a composition offset per sample, to the `layout`.
    pub(crate) const FIRST_FLAGS_AND_OFFSET: u32 = 0x804;

    fn track_fragment(&self, id: usize, data_offset: usize) -> Vec<u8> {
        // The flag 0x2_0000 makes data offsets count from the start of the `moof` box.
        let head = match self.default_flags {
            Some(flags) => full_box(b"tfhd", 0x2_0020, &[&be32(id), &flags.to_be_bytes()]),
            None => full_box(b"tfhd", 0x2_0000, &[&be32(id)]),
        };
        let run: [&[u8]; 3] = [&be32(self.samples.len()), &be32(data_offset), self.rows.as_flattened()];
        let start = full_box(b"tfdt", VERSION_1, &[&self.start_ticks.to_be_bytes()]);
        boxed(b"traf", &[&head, &start, &full_box(b"trun", self.layout, &run)])
    }
}

/// Builds a fragment from a run per track. `number` must increase with each fragment.
pub(crate) fn fragment(number: u64, runs: &[Run<'_>]) -> Vec<u8> {
    let head = |mut data_offset: usize| {
        let mut body = full_box(b"mfhd", 0, &[&(number as u32).to_be_bytes()]);
        for (id, run) in (1..).zip(runs) {
            body.extend(run.track_fragment(id, data_offset));
            data_offset += run.samples.iter().map(|sample| sample.len()).sum::<usize>();
        }
        boxed(b"moof", &[&body])
    };
    let samples = runs.iter().flat_map(|run| &run.samples);
    let size = be32(HEAD_BYTES + samples.clone().map(|sample| sample.len()).sum::<usize>());
    let head = head(head(0).len() + HEAD_BYTES);
    [&head[..], &size, b"mdat"].into_iter().chain(samples.copied()).collect::<Vec<_>>().concat()
}
