//! Sample frames and files for the tests of this crate.

use std::sync::Arc;

use autoradio_files::layout::Day;
use autoradio_machine::{MountName, UniqueId};
use autoradio_media::{EpochStart, Frame, FrameKind, Position};
use prometheus_client::metrics::counter::Counter;
use tempfile::TempDir;

use crate::{
    block::{Block, Contents, Description},
    disk::Store,
    file_name::FileInfo,
    format::Records,
};

pub(crate) const START_US: u64 = 1_798_404_300_000_000;
pub(crate) const SECOND_US: u64 = 1_000_000;
const EPOCH: u64 = 7;

pub(crate) fn mount() -> MountName {
    MountName::parse("/shows/live.mp3").unwrap()
}

/// A frame that lasts one second. Its data names its sequence number.
pub(crate) fn frame(seq: u64) -> Frame {
    let data = format!("frame {seq:03}").into();
    Frame { position: Position { epoch: EPOCH, seq }, kind: FrameKind::Join, duration_us: 1_000_000, data }
}

/// A file with one block for each of the frames from 0 to `last_seq`.
pub(crate) fn contents(last_seq: u64) -> Contents {
    let epoch = EpochStart::new(EPOCH, "audio/mpeg", None);
    let description = Description {
        mount: mount(),
        epoch,
        keep_s: 86_400,
        is_fallback: false,
        is_for_rewind: false,
        mount_id: UniqueId::NONE,
        source: None,
    };
    let block = |seq| Block {
        start_us: START_US + seq * SECOND_US,
        duration_us: SECOND_US,
        frames: vec![frame(seq)],
        ..Block::default()
    };
    Contents { description, blocks: (0..=last_seq).map(block).collect() }
}

pub(crate) fn store() -> (TempDir, Arc<Store>) {
    let folder = tempfile::tempdir().unwrap();
    let store = Arc::new(Store::new(folder.path().join("recordings"), Counter::default()));
    (folder, store)
}

pub(crate) fn files(store: &Store) -> Vec<FileInfo> {
    store.list(&mount(), 0..=Day::MAX, usize::MAX).unwrap().0
}

/// The first and last sequence numbers of each file. Each file must be finished and intact.
pub(crate) fn ranges(store: &Store) -> Vec<(u64, u64)> {
    let range = |file: &FileInfo| {
        let blocks = Records::intact(&store.verify(&mount(), file).unwrap()).unwrap().contents().unwrap().blocks;
        let frames: Vec<_> = blocks.into_iter().flat_map(|block| block.frames).collect();
        assert_eq!(frames, (file.first_seq..=file.last_seq).map(frame).collect::<Vec<_>>());
        (file.first_seq, file.last_seq)
    };
    files(store).iter().map(range).collect()
}
