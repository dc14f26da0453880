//! Silence in WebM and Matroska: clusters of silent packets that follow the stream's own header.

use bytes::Bytes;

use super::{
    FLAC_AT_STREAMINFO, aac,
    packet::{self, BitRate, Packet},
};
use crate::{
    Cut, FrameKind,
    ogg::Codec,
    webm::{
        cluster::{self, Block, Cluster},
        setup::Setup,
    },
};

/// Target duration of a silent cluster, in microseconds. It matches the clusters that the WebM parser produces.
const CLUSTER_US: u64 = 100_000;
/// Maximum number of blocks per cluster. It limits a cluster's size if a header declares very short packets.
const BLOCKS_MAX: u64 = 64;

/// Generates silent clusters for one audio track.
#[derive(Debug)]
pub(super) struct WebmSilence {
    setup: Setup,
    packet: Packet,
    block: Block,
    /// How many packets have been returned.
    count: u64,
}

impl WebmSilence {
    /// Creates a generator for the stream that `header` begins. `last` is the stream's newest cluster. Returns `None`
    /// unless the header has exactly one track, of a known audio codec.
    pub(super) fn after(header: &Bytes, last: Option<&Bytes>, rate: BitRate) -> Option<Self> {
        let setup = Setup::of_header(header)?;
        let (track, codec, [private, vorbis_setup]) = setup.only_track()?;
        let packet = match codec {
            "A_OPUS" => packet::opus(private, rate),
            "A_VORBIS" => packet::vorbis(&Codec::of_vorbis(private, vorbis_setup), rate),
            "A_FLAC" => packet::flac(private.get(FLAC_AT_STREAMINFO..)?, rate),
            "A_AAC" => aac::raw(private, rate),
            "A_MPEG/L1" | "A_MPEG/L2" | "A_MPEG/L3" => packet::mpeg(cluster::packets(last?, track).last()?),
            _ => None,
        }?;
        let block = Block::simple(track, &packet.data)?;
        Some(Self { setup, packet, block, count: 0 })
    }

    pub(super) fn next(&mut self) -> Cut {
        let first = self.count;
        self.count += (CLUSTER_US / self.packet.us(1).max(1)).clamp(1, BLOCKS_MAX);
        // Times come from the packet count, so that rounding to time codes does not add up.
        let block = |number| self.block.at(self.setup.ticks(self.packet.us(number)));
        let mut cluster = Cluster::new(block(first));
        (first + 1..self.count).for_each(|number| cluster.push(block(number)));
        let duration_us = u32::try_from(self.packet.us(self.count) - self.packet.us(first)).unwrap_or(u32::MAX);
        Cut { kind: FrameKind::Join, duration_us, data: cluster.finish() }
    }
}
