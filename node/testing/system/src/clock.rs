//! A fake wall clock for one node, using libfaketime.

use std::path::{Path, PathBuf};

/// A clock that can be set while its node runs.
#[derive(Debug)]
pub(crate) struct Clock {
    file: PathBuf,
}

impl Clock {
    /// Creates a clock without an offset. Fails if Debian's `faketime` is missing.
    pub(crate) fn new(file: PathBuf) -> Result<Self, String> {
        library().ok_or("libfaketime is missing: apt-get install faketime")?;
        let clock = Self { file };
        clock.set("+0");
        Ok(clock)
    }

    /// Sets the offset in `faketime` syntax: `+80d`, `-1h`, `+0`. The node sees the change within a second.
    pub(crate) fn set(&self, offset: &str) {
        std::fs::write(&self.file, offset).expect("the clock's file can be written");
    }

    /// The command prefix that runs a program with this clock.
    pub(crate) fn command_prefix(&self) -> Vec<String> {
        let library = library().expect("libfaketime is still installed");
        vec![
            "env".into(),
            format!("LD_PRELOAD={}", library.display()),
            format!("FAKETIME_TIMESTAMP_FILE={}", self.file.display()),
            "FAKETIME_CACHE_DURATION=1".into(),
            // Fake only the wall clock, because the monotonic clock of a real machine cannot be set.
            "FAKETIME_DONT_FAKE_MONOTONIC=1".into(),
        ]
    }
}

fn library() -> Option<PathBuf> {
    let triplet = format!("{}-linux-gnu", std::env::consts::ARCH);
    let path = Path::new("/usr/lib").join(triplet).join("faketime/libfaketimeMT.so.1");
    path.exists().then_some(path)
}
