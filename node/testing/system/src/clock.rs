//! A fake wall clock for one node, using libfaketime.

use std::{
    io,
    path::{Path, PathBuf},
};

/// A clock that can be set while its node runs.
#[derive(Debug)]
pub(crate) struct Clock {
    file: PathBuf,
}

impl Clock {
    /// Creates a clock without an offset. Fails if Debian's `faketime` is missing.
    pub(crate) fn new(file: PathBuf) -> Result<Self, String> {
        library().ok_or("libfaketime is missing: apt-get install faketime")?;
        remove_stale_semaphores().map_err(|error| format!("cannot remove libfaketime's old files: {error}"))?;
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

/// libfaketime names a semaphore and its shared memory after the process id, and a killed process leaves both behind.
/// A later process with the same id then fails to start.
fn remove_stale_semaphores() -> io::Result<()> {
    for entry in std::fs::read_dir("/dev/shm")? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let pid = name.strip_prefix("sem.faketime_sem_").or_else(|| name.strip_prefix("faketime_shm_"));
        if pid.is_some_and(|pid| !Path::new("/proc").join(pid).exists())
            && let Err(error) = std::fs::remove_file(entry.path())
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(error);
        }
    }
    Ok(())
}

fn library() -> Option<PathBuf> {
    let triplet = format!("{}-linux-gnu", std::env::consts::ARCH);
    let path = Path::new("/usr/lib").join(triplet).join("faketime/libfaketimeMT.so.1");
    path.exists().then_some(path)
}
