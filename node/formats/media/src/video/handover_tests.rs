//! Tests the state of a video source that a restarting node hands to its next process.
//!
//! Never change a fixture. After a change of the format, add a version and run the tests with `AUTORADIO_WRITE_FIXTURES=1`.

use std::path::PathBuf;

use autoradio_skip::require_program;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{EpochStart, LogLimits, MountLog, Parser, Splicer, video_testing::*};

/// Version 2 is the format of 1.1.0.
const VERSIONS: [u32; 1] = [2];
/// The name, the content type and ffmpeg's options.
const FORMATS: [(&str, &str, &str); 3] = [
    ("h264-ts", "video/mp2t", "-c:v libx264 -preset veryfast -b_strategy 0 -c:a aac -b:a 16k -f mpegts"),
    ("h264-matroska", "video/x-matroska", "-c:v libx264 -preset veryfast -b_strategy 0 -c:a aac -b:a 16k -f matroska"),
    ("mpeg2-ts", "video/mp2t", "-c:v mpeg2video -c:a mp2 -b:a 32k -f mpegts"),
];

/// A source that is on air, and the bytes that it has yet to send.
#[derive(Serialize, Deserialize)]
struct Source {
    parser: Parser,
    splicer: Splicer,
    log: MountLog,
    unsent: Bytes,
}

impl Source {
    fn new(content_type: &str, unsent: Bytes) -> Self {
        let mut log = MountLog::new(LogLimits::default());
        let splicer = Splicer::new(1, content_type, &log);
        log.begin_epoch(EpochStart::new(1, content_type, None)).unwrap();
        Self { parser: Parser::new(content_type), splicer, log, unsent }
    }

    fn send(&mut self, bytes: usize) {
        let mut cuts = self.parser.push(&self.unsent.split_to(bytes.min(self.unsent.len())));
        if self.unsent.is_empty() {
            cuts.extend(self.parser.finish());
        }
        for frame in cuts.into_iter().flat_map(|cut| self.splicer.push(cut)) {
            self.log.append(frame).unwrap();
        }
    }

    fn save(&self) -> Vec<u8> {
        rmp_serde::to_vec_named(self).unwrap()
    }
}

#[test]
fn handover_at_any_point_changes_no_byte() {
    if !require_program("ffmpeg") {
        return;
    }
    for (name, content_type, options) in FORMATS {
        let stream = clip(options);
        let [mut steady, mut restarted] = [(); 2].map(|()| Source::new(content_type, stream.clone()));
        while !steady.unsent.is_empty() {
            steady.send(101);
            restarted.send(101);
            restarted = rmp_serde::from_slice(&restarted.save()).unwrap();
        }
        assert!(plain(&steady.log) == plain(&restarted.log), "{name}");
    }
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the fixtures are files")]
fn saved_source_of_every_version_continues() {
    if !require_program("ffmpeg") {
        return;
    }
    for (version, (name, content_type, options)) in VERSIONS.iter().flat_map(|it| FORMATS.map(|format| (it, format))) {
        let path = PathBuf::from(format!("{}/fixtures/handover-{version}-{name}.msgpack", env!("CARGO_MANIFEST_DIR")));
        if !path.exists() && std::env::var_os("AUTORADIO_WRITE_FIXTURES").is_some() {
            let mut source = Source::new(content_type, clip(options));
            source.send(source.unsent.len() * 2 / 3 + 1);
            std::fs::write(&path, source.save()).unwrap();
        }
        let mut source: Source = rmp_serde::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        source.send(usize::MAX);
        assert_eq!(check_playback(&plain(&source.log)), 100, "{}", path.display());
    }
}
