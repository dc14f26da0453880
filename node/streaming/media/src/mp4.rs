//! Writes MP4 (ISO 14496-12) with one audio track: fragments for HLS and for browsers' Media Source Extensions, and the
//! head of a whole file for recordings.

use crate::{
    AudioCodec, Track,
    track::{Packet, rescale},
};

const TRACK_ID: [u8; 4] = 1u32.to_be_bytes();
/// The identity transformation matrix.
const IDENTITY_MATRIX: [u32; 9] = [0x1_0000, 0, 0, 0, 0x1_0000, 0, 0, 0, 0x4000_0000];
const HEAD_BYTES: usize = 8;
/// Scheme URI of events that carry an ID3 tag (AOM, "Carriage of ID3 Timed Metadata in CMAF").
const ID3_SCHEME: &[u8] = b"https://aomedia.org/emsg/ID3\0";

fn boxed(name: &[u8; 4], parts: &[&[u8]]) -> Vec<u8> {
    let body = parts.concat();
    [&be32(HEAD_BYTES + body.len())[..], name, &body].concat()
}

/// Builds a full box, which starts with version and flags in one 32-bit word.
fn full_box(name: &[u8; 4], version_and_flags: u32, parts: &[&[u8]]) -> Vec<u8> {
    boxed(name, &[&version_and_flags.to_be_bytes(), &parts.concat()])
}

/// Encodes a size. It always fits in 32 bits, because no box is larger than a mount log or a day's sample table.
fn be32(size: usize) -> [u8; 4] {
    u32::try_from(size).unwrap_or(u32::MAX).to_be_bytes()
}

/// Builds the initialization segment. Returns `None` for Vorbis, which MP4 cannot carry.
pub(crate) fn init(track: &Track) -> Option<Vec<u8>> {
    let none = |name| full_box(name, 0, &[&[0; 4]]);
    let tables = [none(b"stts"), none(b"stsc"), full_box(b"stsz", 0, &[&[0; 8]]), none(b"stco")].concat();
    let extends = boxed(b"mvex", &[&full_box(b"trex", 0, &[&TRACK_ID, &be32(1), &[0; 12]])]);
    Some([boxed(b"ftyp", &[b"iso6", &[0; 4], b"iso6mp41"]), movie(track, 0, &tables, &extends)?].concat())
}

/// Builds everything that precedes the samples in an unfragmented file. Each row is a sample's duration and size.
pub(crate) fn file_head(track: &Track, rows: &[(u32, u32)]) -> Option<Vec<u8>> {
    /// About one second of AAC. Players read a file chunk by chunk.
    const CHUNK_SAMPLES: usize = 48;
    let sum = |rows: &[(u32, u32)]| rows.iter().map(|(_, size)| u64::from(*size)).sum::<u64>();
    let table = |name, entries: Vec<Vec<u8>>| full_box(name, 0, &[&be32(entries.len()), &entries.concat()]);
    let runs = rows.chunk_by(|a, b| a.0 == b.0).map(|run| [be32(run.len()), run[0].0.to_be_bytes()].concat());
    let durations = table(b"stts", runs.collect());
    let chunks = rows.chunks(CHUNK_SAMPLES);
    let changes = chunks.clone().enumerate().filter(|(index, chunk)| *index == 0 || chunk.len() < CHUNK_SAMPLES);
    let changes = changes.map(|(index, chunk)| [be32(index + 1), be32(chunk.len()), be32(1)].concat());
    let chunk_lengths = table(b"stsc", changes.collect());
    let sizes: Vec<u8> = rows.iter().flat_map(|(_, size)| size.to_be_bytes()).collect();
    let sizes = full_box(b"stsz", 0, &[&[0; 4], &be32(rows.len()), &sizes]);
    let duration = u32::try_from(rows.iter().map(|(duration, _)| u64::from(*duration)).sum::<u64>());
    let head = |mut offset: u64| {
        let mut next_offset = |chunk| {
            let start = offset;
            offset += sum(chunk);
            start.to_be_bytes().to_vec()
        };
        let offsets = table(b"co64", chunks.clone().map(&mut next_offset).collect());
        // A duration of all ones means "unknown". Players then add up the samples' durations.
        let tables = [&durations[..], &chunk_lengths, &sizes, &offsets].concat();
        let movie = movie(track, duration.unwrap_or(u32::MAX), &tables, &[])?;
        // The size 1 announces a size of 64 bits.
        let data = [&be32(1)[..], b"mdat", &(sum(rows) + 16).to_be_bytes()].concat();
        Some([boxed(b"ftyp", &[b"M4A ", &[0; 4], b"M4A isommp42"]), movie, data].concat())
    };
    head(head(0)?.len() as u64)
}

/// Builds the `moov` box from the sample tables. `duration` is in samples.
fn movie(track: &Track, duration: u32, tables: &[u8], extends: &[u8]) -> Option<Vec<u8>> {
    let (rate, matrix) = (track.rate_hz.to_be_bytes(), IDENTITY_MATRIX.map(u32::to_be_bytes).concat());
    let duration = duration.to_be_bytes();
    let table = boxed(b"stbl", &[&full_box(b"stsd", 0, &[&be32(1), &sample_entry(track)?]), tables]);
    let in_this_file = boxed(b"dinf", &[&full_box(b"dref", 0, &[&be32(1), &full_box(b"url ", 1, &[])])]);
    let media = boxed(
        b"mdia",
        &[
            // The bytes 0x55 0xc4 encode the language code "und" (undetermined).
            &full_box(b"mdhd", 0, &[&[0; 8], &rate, &duration, &[0x55, 0xc4, 0, 0]]),
            &full_box(b"hdlr", 0, &[&[0; 4], b"soun", &[0; 13]]),
            &boxed(b"minf", &[&full_box(b"smhd", 0, &[&[0; 4]]), &in_this_file, &table]),
        ],
    );
    let (full_volume, normal_speed) = ([1, 0], [0, 1, 0, 0]);
    let track_head = full_box(
        b"tkhd",
        3,
        &[&[0; 8], &TRACK_ID, &[0; 4], &duration, &[0; 12], &full_volume, &[0; 2], &matrix, &[0; 8]],
    );
    let head = full_box(
        b"mvhd",
        0,
        &[&[0; 8], &rate, &duration, &normal_speed, &full_volume, &[0; 10], &matrix, &[0; 24], &be32(2)],
    );
    Some(boxed(b"moov", &[&head, &boxed(b"trak", &[&track_head, &media]), extends]))
}

pub(crate) fn sample_entry(track: &Track) -> Option<Vec<u8>> {
    let (mut bits, config) = (16, &track.config[..]);
    let (name, specific) = match track.codec {
        AudioCodec::Vorbis => return None,
        AudioCodec::Aac => (b"mp4a", elementary_stream(0x40, config)),
        AudioCodec::Mp3 => (b"mp4a", elementary_stream(if track.rate_hz >= 32_000 { 0x6b } else { 0x69 }, config)),
        AudioCodec::Opus => {
            // `dOps` holds the fields of `OpusHead` in big-endian order ("Encapsulation of Opus in ISO Base Media File
            // Format" §4.3.2).
            let [channels, _, _, _, _, _, _, gain_low, gain_high, ref mapping @ ..] = *config.get(9..)? else {
                return None;
            };
            (
                b"Opus",
                boxed(b"dOps", &[&[0, channels, 0, 0], &track.rate_hz.to_be_bytes(), &[gain_high, gain_low], mapping]),
            )
        }
        AudioCodec::Flac => {
            bits = ((config.get(12)? & 1) << 4 | config.get(13)? >> 4) + 1;
            (b"fLaC", full_box(b"dfLa", 0, &[&[0x80, 0, 0, 34], config]))
        }
    };
    // This field has only 16 bits, so higher rates are halved until they fit. The codec's own box has the real rate.
    let rate = (0..u32::BITS).find_map(|halved| u16::try_from(track.rate_hz >> halved).ok())?;
    let format = [0, track.channels, 0, bits, 0, 0, 0, 0];
    Some(boxed(name, &[&[0, 0, 0, 0, 0, 0, 0, 1], &[0; 8], &format, &rate.to_be_bytes(), &[0; 2], &specific]))
}

/// Builds the `esds` box (ISO 14496-1 §7.2.6.5). All its descriptors are shorter than 128 bytes.
fn elementary_stream(object_type: u8, config: &[u8]) -> Vec<u8> {
    let descriptor = |tag: u8, parts: &[&[u8]]| [&[tag, parts.concat().len() as u8][..], &parts.concat()].concat();
    let specific = if config.is_empty() { Vec::new() } else { descriptor(5, &[config]) };
    let decoder = descriptor(4, &[&[object_type, 0x15], &[0; 11], &specific]);
    full_box(b"esds", 0, &[&descriptor(3, &[&[0, 1, 0], &decoder, &descriptor(6, &[&[2]])])])
}

/// Converts a packet to an MP4 sample by removing the ADTS header, if any.
pub(crate) fn sample<'a>(track: &Track, packet: &'a Packet) -> &'a [u8] {
    match (track.codec, &packet.data[..]) {
        (AudioCodec::Aac, [_, flags, ..]) => packet.data.get(if flags & 1 == 0 { 9 } else { 7 }..).unwrap_or_default(),
        (_, whole) => whole,
    }
}

/// Builds a fragment that starts at `start_flicks`. `number` must increase with each fragment.
pub(crate) fn fragment(track: &Track, number: u64, start_flicks: u64, packets: &[Packet]) -> Vec<u8> {
    let samples: Vec<_> = packets.iter().map(|packet| sample(track, packet)).collect();
    let row = |(packet, sample): (&Packet, &&[u8])| [packet.samples.to_be_bytes(), be32(sample.len())];
    let rows: Vec<u8> = packets.iter().zip(&samples).flat_map(row).flatten().collect();
    let head = |data_offset: usize| {
        let track = boxed(
            b"traf",
            &[
                // The flag 0x2_0000 makes data offsets count from the start of the `moof` box.
                &full_box(b"tfhd", 0x2_0000, &[&TRACK_ID]),
                &full_box(b"tfdt", 1 << 24, &[&rescale(start_flicks, track.rate_hz).to_be_bytes()]),
                // The flags select a data offset, and a duration and size per sample.
                &full_box(b"trun", 0x301, &[&be32(packets.len()), &be32(data_offset), &rows]),
            ],
        );
        boxed(b"moof", &[&full_box(b"mfhd", 0, &[&(number as u32).to_be_bytes()]), &track])
    };
    [head(head(0).len() + HEAD_BYTES), boxed(b"mdat", &samples)].concat()
}

/// Builds an event that carries an ID3 tag. It must precede its fragment.
pub(crate) fn id3_event(ticks_per_s: u32, number: u64, start_flicks: u64, tag: &[u8]) -> Vec<u8> {
    let (rate, time) = (ticks_per_s.to_be_bytes(), rescale(start_flicks, ticks_per_s).to_be_bytes());
    let (unknown_duration, id) = ([0xff; 4], (number as u32).to_be_bytes());
    full_box(b"emsg", 1 << 24, &[&rate, &time, &unknown_duration, &id, ID3_SCHEME, b"\0", tag])
}
