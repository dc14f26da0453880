//! Vorbis or Opus in WebM, or FLAC in Matroska, with a duration and an index (RFC 9559).

use super::{Muxer, WRITER_NAME, flac};
use crate::{
    AudioCodec, Track,
    track::Packet,
    webm::{
        ebml::{self, id},
        mux::{audio_entry, element, uint},
    },
};

/// The play time of a cluster. Players seek to clusters.
const CLUSTER_MS: u64 = 5_000;
/// mpv warns about an index with fewer entries, and ignores it. Players seek in such a short file by reading it.
const CUE_POINTS_MIN: usize = 4;
const NS_PER_TICK: u64 = 1_000_000;
const KEY_FRAME: u8 = 0x80;

#[derive(Default)]
pub(super) struct WebM {
    /// The time and the body offset of each cluster. The last cluster is still open.
    clusters: Vec<(u64, u64)>,
    blocks: Vec<u8>,
    body_bytes: u64,
}

impl WebM {
    fn close_cluster(&mut self) -> Vec<u8> {
        let Some((time_ms, _)) = self.clusters.last() else { return Vec::new() };
        let cluster = element(id::CLUSTER, &[&uint(id::TIMECODE, *time_ms), &std::mem::take(&mut self.blocks)]);
        self.body_bytes += cluster.len() as u64;
        cluster
    }

    /// The index. Its size does not depend on `body_offset`, because all numbers have eight bytes.
    fn cues(&self, body_offset: u64) -> Vec<u8> {
        if self.clusters.len() < CUE_POINTS_MIN {
            return Vec::new();
        }
        let point = |(time_ms, offset): &(u64, u64)| {
            let position = [uint(id::CUE_TRACK, 1), uint(id::CUE_CLUSTER_POSITION, body_offset + offset)].concat();
            element(id::CUE_POINT, &[&uint(id::CUE_TIME, *time_ms), &element(id::CUE_TRACK_POSITIONS, &[&position])])
        };
        element(id::CUES, &[&self.clusters.iter().flat_map(point).collect::<Vec<_>>()])
    }
}

impl Muxer for WebM {
    fn push(&mut self, track: &Track, samples: u64, packet: &Packet, body: &mut Vec<u8>) {
        let time_ms = samples * 1_000 / u64::from(track.rate_hz);
        let in_cluster_ms = self.clusters.last().map(|(start_ms, _)| time_ms - start_ms).filter(|ms| *ms < CLUSTER_MS);
        if in_cluster_ms.is_none() {
            body.extend(self.close_cluster());
            self.clusters.push((time_ms, self.body_bytes));
        }
        let time = (in_cluster_ms.unwrap_or(0) as u16).to_be_bytes();
        self.blocks.extend(element(id::SIMPLE_BLOCK, &[&[0x81], &time, &[KEY_FRAME], &packet.data]));
    }

    fn finish(&mut self, track: &Track, samples: u64) -> (Vec<u8>, Vec<u8>) {
        let tail = self.close_cluster();
        let (doc_type, entry) = match track.codec {
            AudioCodec::Flac => ("matroska", audio_entry(1, track, "A_FLAC", &flac::stream_head(track, samples, true))),
            AudioCodec::Opus => ("webm", audio_entry(1, track, "A_OPUS", &track.config)),
            _ => ("webm", audio_entry(1, track, "A_VORBIS", &track.config)),
        };
        let duration_ms = samples as f64 * 1_000.0 / f64::from(track.rate_hz);
        let info = [
            uint(id::TIMECODE_SCALE, NS_PER_TICK),
            element(id::DURATION, &[&duration_ms.to_be_bytes()]),
            element(id::MUXING_APP, &[WRITER_NAME.as_bytes()]),
            element(id::WRITING_APP, &[WRITER_NAME.as_bytes()]),
        ];
        let mut start = [element(id::INFO, &[&info.concat()]), element(id::TRACKS, &[&entry])].concat();
        start.extend(self.cues((start.len() + self.cues(0).len()) as u64));
        let versions = [uint(id::DOC_TYPE_VERSION, 4), uint(id::DOC_TYPE_READ_VERSION, 2)].concat();
        let mut head = element(id::EBML, &[&element(id::DOC_TYPE, &[doc_type.as_bytes()]), &versions]);
        ebml::put_id(&mut head, id::SEGMENT);
        head.extend(ebml::size8(start.len() + self.body_bytes as usize));
        head.extend(start);
        (head, tail)
    }
}
