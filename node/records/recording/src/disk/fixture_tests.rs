//! Opens the committed files of each format version.

use std::{fs, path::Path};

use autoradio_machine::UniqueId;
use autoradio_media::{
    AudioCodec, Frame, FrameKind, Position,
    hls::{SegmentMark, playlist::Entry},
};
use autoradio_text::Title;

use crate::{
    block::{Contents, RecordedMark},
    file_name::RecordedSource,
    format::{Records, VERSION},
    sample::{START_US, contents, files, frame, mount, store},
};

/// A file with every kind of record and of frame.
fn sample() -> Contents {
    let mut sample = contents(3);
    sample.description.epoch.continues = Some(Position { epoch: 6, seq: 41 });
    let header = Frame { kind: FrameKind::Header, ..frame(0) };
    sample.blocks[0].frames[0] = header.clone();
    sample.blocks[1..].iter_mut().for_each(|block| block.header = Some(header.clone()));
    sample.blocks[2].frames[0].kind = FrameKind::Continue;
    sample.blocks[3].frames[0].kind = FrameKind::Title;
    let time_ms = START_US / 1_000 + 1_000;
    let mark = SegmentMark {
        number: 12,
        frame: frame(1).position,
        packet: 2,
        start_flicks: 705_600_000,
        discontinuity: 1,
        title: Title::new("Björk - One", "https://example.org/one"),
        wall_clock_ms: Some(time_ms),
        video: bytes::Bytes::new(),
        length: Default::default(),
    };
    let previous = Entry {
        number: 11,
        discontinuity: 1,
        duration_flicks: 705_600_000,
        wall_clock_ms: Some(time_ms - 1_000),
        codec: AudioCodec::Opus,
        checksum: Some(3),
        init: Some(4),
        is_video: false,
        length: Default::default(),
    };
    sample.blocks[1].marks.push(RecordedMark { mark, time_ms, previous: Some(previous) });
    sample
}

fn copy_tree(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_tree(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// With `AUTORADIO_WRITE_FIXTURES=1`, this test writes the fixtures that are missing. It never replaces one.
#[test]
fn fixture_of_every_version_opens_whole() {
    let mut with_id = sample();
    with_id.description.mount_id = UniqueId(0x0123_4567_89ab_cdef);
    let mut with_source = with_id.clone();
    with_source.description.source =
        Some(RecordedSource { priority: -5, slot_start_ms: Some(1_798_401_600_000), resends: true });
    let versions = (1..=VERSION).map(|version| (format!("v{version}"), sample()));
    for (name, expected) in versions.chain([("v1-mount-id".to_owned(), with_id), ("v1-source".to_owned(), with_source)])
    {
        let fixture = Path::new("fixtures").join(&name);
        if std::env::var_os("AUTORADIO_WRITE_FIXTURES").is_some() && !fixture.exists() {
            let (folder, store) = store();
            super::put(&store, expected.clone(), 0).unwrap();
            copy_tree(&folder.path().join("recordings/mounts"), &fixture);
        }
        let (folder, store) = store();
        copy_tree(&fixture, &folder.path().join("recordings/mounts"));
        let [file] = files(&store)[..] else { panic!("{name} has one file") };
        let data = store.verify(&mount(), &file).unwrap();
        assert_eq!(Records::intact(&data).unwrap().contents().unwrap(), expected, "{name}");
        assert_eq!(file, expected.description.file(&expected.blocks[0], &expected.blocks[3], data.len() as u64));
    }
}
