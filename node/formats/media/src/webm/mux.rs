//! Muxes Vorbis into WebM, the only container in which Media Source Extensions accept it.

use super::ebml::{self, id};
use crate::{
    Track,
    track::{Packet, rescale},
    webm::setup::TYPE_AUDIO,
};

/// Time codes are in microseconds. Rounding to milliseconds would make packets overlap, and browsers discard
/// overlapping audio.
const TICKS_PER_S: u32 = 1_000_000;

pub(crate) fn element(id: u32, parts: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    ebml::put(&mut out, id, &parts.concat());
    out
}

pub(crate) fn uint(id: u32, value: u64) -> Vec<u8> {
    element(id, &[&value.to_be_bytes()])
}

/// The initialization segment.
pub(crate) fn init(track: &Track) -> Vec<u8> {
    stream_head(TICKS_PER_S, &audio_entry(1, track, "A_VORBIS", &track.config))
}

/// Everything before the first cluster of a live stream with these track entries.
pub(crate) fn stream_head(ticks_per_s: u32, entries: &[u8]) -> Vec<u8> {
    let mut out = element(id::EBML, &[&element(id::DOC_TYPE, &[b"webm"])]);
    ebml::put_id(&mut out, id::SEGMENT);
    out.extend(ebml::SIZE_UNKNOWN);
    out.extend(element(id::INFO, &[&uint(id::TIMECODE_SCALE, (1_000_000_000 / ticks_per_s).into())]));
    out.extend(element(id::TRACKS, &[entries]));
    out
}

pub(crate) fn track_entry(number: u64, kind: u64, codec_id: &str, settings: &[u8]) -> Vec<u8> {
    let numbers = [uint(id::TRACK_NUMBER, number), uint(id::TRACK_UID, number), uint(id::TRACK_TYPE, kind)].concat();
    element(id::TRACK_ENTRY, &[&numbers, &element(id::CODEC_ID, &[codec_id.as_bytes()]), settings])
}

pub(crate) fn audio_entry(number: u64, track: &Track, codec_id: &str, codec_private: &[u8]) -> Vec<u8> {
    let rate = element(id::SAMPLING_FREQUENCY, &[&f64::from(track.rate_hz).to_be_bytes()]);
    let format = element(id::AUDIO, &[&rate, &uint(id::CHANNELS, track.channels.into())]);
    track_entry(number, TYPE_AUDIO, codec_id, &[element(id::CODEC_PRIVATE, &[codec_private]), format].concat())
}

/// Builds clusters that start at `start_flicks`. A new cluster begins when a block's relative time would overflow 16
/// bits.
pub(crate) fn clusters(track: &Track, start_flicks: u64, packets: &[Packet]) -> Vec<u8> {
    let (mut clusters, mut flicks) = (Vec::<(u64, Vec<u8>)>::new(), start_flicks);
    for packet in packets {
        let start = rescale(flicks, TICKS_PER_S);
        flicks = flicks.saturating_add(track.flicks(packet));
        let relative = clusters.last().and_then(|(time, _)| i16::try_from(start - time).ok());
        let block = element(id::BLOCK, &[&[0x81], &relative.unwrap_or(0).to_be_bytes(), &[0], &packet.data]);
        let group =
            element(id::BLOCK_GROUP, &[&block, &uint(id::BLOCK_DURATION, rescale(flicks, TICKS_PER_S) - start)]);
        match clusters.last_mut().filter(|_| relative.is_some()) {
            Some((_, groups)) => groups.extend(group),
            None => clusters.push((start, group)),
        }
    }
    clusters.iter().flat_map(|(time, groups)| element(id::CLUSTER, &[&uint(id::TIMECODE, *time), groups])).collect()
}
