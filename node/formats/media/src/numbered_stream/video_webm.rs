//! Muxes video with VP8 or Vorbis into WebM, the only container in which Media Source Extensions accept them.

use crate::{
    AudioCodec,
    track::rescale,
    video::{Sample, Tracks, VideoCodec},
    webm::{
        ebml::{self, id},
        mux::{audio_entry, element, stream_head, track_entry, uint},
        setup::TYPE_VIDEO,
    },
};

const TICKS_PER_S: u32 = 1_000;
/// A block's time within its cluster has 15 bits.
const CLUSTER_TICKS: u64 = 1 << 15;
/// The track numbers.
const VIDEO: u8 = 1;
const AUDIO: u8 = 2;
/// The marker of a one-byte variable-length integer.
const ONE_BYTE: u8 = 0x80;
const KEY_FLAG: u8 = 0x80;

fn video_id(codec: VideoCodec) -> Option<&'static str> {
    match codec {
        VideoCodec::Vp8 => Some("V_VP8"),
        VideoCodec::Vp9 => Some("V_VP9"),
        VideoCodec::Av1 => Some("V_AV1"),
        VideoCodec::H264 => None,
    }
}

fn audio_id(codec: AudioCodec) -> Option<&'static str> {
    match codec {
        AudioCodec::Vorbis => Some("A_VORBIS"),
        AudioCodec::Opus => Some("A_OPUS"),
        AudioCodec::Mp3 | AudioCodec::Aac | AudioCodec::Flac => None,
    }
}

pub(super) fn can_carry(tracks: &Tracks) -> bool {
    video_id(tracks.video.codec).is_some() && tracks.audio.as_ref().is_none_or(|it| audio_id(it.codec).is_some())
}

/// Builds the initialization segment. Returns `None` unless [`can_carry`] is true.
pub(super) fn init(Tracks { video, audio }: &Tracks) -> Option<Vec<u8>> {
    let size = [uint(id::PIXEL_WIDTH, video.width.into()), uint(id::PIXEL_HEIGHT, video.height.into())].concat();
    let mut entries = track_entry(VIDEO.into(), TYPE_VIDEO, video_id(video.codec)?, &element(id::VIDEO, &[&size]));
    if let Some(audio) = audio {
        entries.extend(audio_entry(AUDIO.into(), audio, audio_id(audio.codec)?, &audio.config));
    }
    Some(stream_head(TICKS_PER_S, &entries))
}

/// Builds clusters whose last picture lasts until `end_flicks`. `shown` converts a sample's time to the output's.
pub(super) fn clusters(samples: &[Sample], end_flicks: i64, shown: impl Fn(i64) -> u64) -> Vec<u8> {
    let ticks = |flicks| rescale(shown(flicks), TICKS_PER_S);
    let mut blocks: Vec<_> = samples.iter().map(|sample| (ticks(sample.time_flicks), sample)).collect();
    // Chromium rejects a cluster whose times go backwards, even between tracks.
    blocks.sort_by_key(|(time, _)| *time);
    let mut picture_ends = blocks.iter().filter(|(_, sample)| sample.is_video).map(|(time, _)| *time).skip(1);
    let mut out = Vec::new();
    for cluster in blocks.chunk_by(|a, b| a.0 / CLUSTER_TICKS == b.0 / CLUSTER_TICKS) {
        let (start, _) = cluster[0];
        let mut body = uint(id::TIMECODE, start);
        for (time, sample) in cluster {
            let relative = ((time - start) as u16).to_be_bytes();
            body.extend(if sample.is_video {
                // A browser would guess the last picture's duration, and see a gap if the frame rate varies.
                let duration = picture_ends.next().unwrap_or(ticks(end_flicks)).saturating_sub(*time);
                // Only the presence of a reference matters. Its value is -1.
                let reference = if sample.is_key { Vec::new() } else { element(id::REFERENCE_BLOCK, &[&[0xff]]) };
                let block = element(id::BLOCK, &[&[ONE_BYTE | VIDEO], &relative, &[0], &sample.data]);
                element(id::BLOCK_GROUP, &[&block, &uint(id::BLOCK_DURATION, duration), &reference])
            } else {
                element(id::SIMPLE_BLOCK, &[&[ONE_BYTE | AUDIO], &relative, &[KEY_FLAG], &sample.data])
            });
        }
        ebml::put(&mut out, id::CLUSTER, &body);
    }
    out
}
