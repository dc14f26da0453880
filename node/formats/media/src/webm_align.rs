//! Passes the blocks of a Matroska video through the [`Aligner`].

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    FLICKS_PER_S,
    align::{Aligner, Item, Role},
    blank,
    h264::{self, Slice},
    silence,
    video::{VideoCodec, layout::Layout},
    webm::{
        cluster::{Block, Cluster},
        setup::Setup,
    },
};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct BlockAligner {
    aligner: Aligner,
    /// Parsed from the setup when first needed.
    #[serde(skip)]
    layout: Option<Layout>,
}

fn ticks(setup: &Setup, flicks: i64) -> f64 {
    flicks as f64 / FLICKS_PER_S as f64 * 1e9 / setup.scale_ns as f64
}

impl BlockAligner {
    /// `None` for a stream without video.
    pub(crate) fn new(setup: &Setup) -> Option<Self> {
        let (layout, video) = (Layout::of_matroska(setup)?, setup.video_track()?);
        let block = |track, data: &[u8]| Some(Block::simple(track, data)?.into_bytes());
        let blank = layout.codec.and_then(|codec| match codec {
            VideoCodec::H264 => {
                block(video, &h264::length_prefixed(&blank::H264_UNITS, setup.avc_config()?.length_bytes))
            }
            codec => block(video, blank::key_frame(codec)),
        });
        let mut aligner = Aligner::new(setup.ticks(1_000_000), true, blank);
        aligner.expects_sound = setup.audio().is_some();
        aligner.set_silence(setup.audio().zip(layout.audio.as_ref()).and_then(|((number, ..), track)| {
            let (packet, flicks) = silence::packet_like(track, &[])?;
            Some((block(number, &packet)?, ticks(setup, flicks)))
        }));
        Some(Self { aligner, layout: Some(layout) })
    }

    pub(crate) fn push(&mut self, setup: &Setup, block: Block) {
        let role = if Some(block.track) == setup.video_track() {
            let slice = || Slice::of_length_prefixed(block.packet()?, setup.avc_config()?.length_bytes);
            match block.key.then(slice) {
                None => Role::Picture,
                Some(Some(Slice::Other)) => Role::Recovery,
                Some(_) => Role::Refresh,
            }
        } else if setup.audio().is_some_and(|(number, ..)| number == block.track) {
            self.layout = self.layout.take().or_else(|| Layout::of_matroska(setup));
            let cluster: Bytes = Cluster::new(block.at(0)).finish();
            let samples = self.layout.iter().flat_map(|layout| layout.samples(&cluster, 0));
            Role::Sound(ticks(setup, samples.map(|sample| sample.duration_flicks).sum()))
        } else {
            Role::Other
        };
        self.aligner.push(Item::new(role, block.time, block.into_bytes()));
    }

    /// See [`Aligner::take`].
    pub(crate) fn take(&mut self, is_end: bool) -> Vec<Block> {
        self.aligner.take(is_end).iter().filter_map(|item| Block::of(&item.data, item.shown())).collect()
    }
}
