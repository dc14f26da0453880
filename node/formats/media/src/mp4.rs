//! Writes MP4 (ISO 14496-12) with one audio track: fragments for HLS and for browsers' Media Source Extensions, and the
//! head of a whole file for recordings.

pub(crate) mod boxes;

use boxes::{Description, Run, VERSION_1, be32, boxed, full_box, movie};

use crate::{
    AudioCodec, Track,
    aac_config::AacConfig,
    track::{Packet, rescale},
};

/// Scheme URI of events that carry an ID3 tag (AOM, "Carriage of ID3 Timed Metadata in CMAF").
const ID3_SCHEME: &[u8] = b"https://aomedia.org/emsg/ID3\0";

/// Builds the initialization segment. Returns `None` for Vorbis, which MP4 cannot carry.
pub(crate) fn init(track: &Track) -> Option<Vec<u8>> {
    Some(boxes::init(&[description(track)?]))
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
    let tracks = [description(track)?];
    let head = |mut offset: u64| {
        let mut next_offset = |chunk| {
            let start = offset;
            offset += sum(chunk);
            start.to_be_bytes().to_vec()
        };
        let offsets = table(b"co64", chunks.clone().map(&mut next_offset).collect());
        // A duration of all ones means "unknown". Players then add up the samples' durations.
        let tables = [&durations[..], &chunk_lengths, &sizes, &offsets].concat();
        let movie = movie(&tracks, duration.unwrap_or(u32::MAX), &tables, &[]);
        // The size 1 announces a size of 64 bits.
        let data = [&be32(1)[..], b"mdat", &(sum(rows) + 16).to_be_bytes()].concat();
        [boxed(b"ftyp", &[b"M4A ", &[0; 4], b"M4A isommp42"]), movie, data].concat()
    };
    Some(head(head(0).len() as u64))
}

/// Returns `None` for Vorbis, and for a malformed codec configuration.
pub(crate) fn description(track: &Track) -> Option<Description> {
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
    let aac = AacConfig::parse(config).filter(|_| track.codec == AudioCodec::Aac);
    let (rate_hz, channels) = aac.and_then(AacConfig::extended_format).unwrap_or((track.rate_hz, track.channels));
    // This field has only 16 bits, so higher rates are halved until they fit. The codec's own box has the real rate.
    let rate = (0..u32::BITS).find_map(|halved| u16::try_from(rate_hz >> halved).ok())?;
    let format = [0, channels, 0, bits, 0, 0, 0, 0];
    let sample_entry =
        boxed(name, &[&[0, 0, 0, 0, 0, 0, 0, 1], &[0; 8], &format, &rate.to_be_bytes(), &[0; 2], &specific]);
    Some(Description { ticks_per_s: track.rate_hz, picture: None, sample_entry })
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
    let rows = packets.iter().zip(&samples).flat_map(row).collect();
    let start_ticks = rescale(start_flicks, track.rate_hz);
    boxes::fragment(number, &[Run { start_ticks, default_flags: None, layout: Run::DURATION_AND_SIZE, rows, samples }])
}

/// Builds an event that carries an ID3 tag. It must precede its fragment.
pub(crate) fn id3_event(ticks_per_s: u32, number: u64, start_flicks: u64, tag: &[u8]) -> Vec<u8> {
    let (rate, time) = (ticks_per_s.to_be_bytes(), rescale(start_flicks, ticks_per_s).to_be_bytes());
    let (unknown_duration, id) = ([0xff; 4], (number as u32).to_be_bytes());
    full_box(b"emsg", VERSION_1, &[&rate, &time, &unknown_duration, &id, ID3_SCHEME, b"\0", tag])
}
