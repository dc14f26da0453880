//! Writes the access log from a thread behind a bounded queue, so that a slow disk delays no listener.

use std::{
    fs::{File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::mpsc::{Receiver, SyncSender, sync_channel},
};

use autoradio_runtime::connection_limits::LogThrottle;
use prometheus_client::metrics::counter::Counter;

/// The queue's capacity in lines. All listeners of a full node disconnect at once when their mount ends.
const LINES_MAX: usize = 32_768;
/// The maximum number of lines per write.
const BATCH_MAX: usize = 1_024;

/// Handle to the thread that writes the access log. Dropping the handle ends the thread.
#[derive(Debug)]
pub(super) struct AccessLog {
    queue: SyncSender<String>,
    lost: Counter,
}

impl AccessLog {
    /// Starts the writer thread. `lost` counts the lines that cannot be written.
    pub(super) fn open(path: PathBuf, lost: Counter) -> io::Result<Self> {
        let (queue, lines) = sync_channel(LINES_MAX);
        let log = Self { queue, lost: lost.clone() };
        std::thread::Builder::new().name("access-log".into()).spawn(move || write_lines(&path, &lines, &lost))?;
        Ok(log)
    }

    pub(super) fn write(&self, line: String) {
        if self.queue.try_send(line).is_err() {
            self.lost.inc();
        }
    }
}

fn write_lines(path: &Path, lines: &Receiver<String>, lost: &Counter) {
    let throttle = LogThrottle::default();
    // An unwritable log does not stop the node, but is reported at startup.
    if let Err(error) = append_to(path) {
        tracing::warn!(path = %path.display(), %error, "cannot write the access log; fix the path's permissions or change --access-log");
    }
    for first in lines {
        let batch: Vec<String> = std::iter::once(first).chain(lines.try_iter()).take(BATCH_MAX).collect();
        // The file is reopened for each batch, so logrotate does not have to send a signal.
        if let Err(error) = append_to(path).and_then(|mut file| file.write_all(batch.concat().as_bytes())) {
            lost.inc_by(batch.len() as u64);
            if throttle.is_due() {
                tracing::warn!(path = %path.display(), %error, "cannot write the access log; dropping lines");
            }
        }
    }
}

fn append_to(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o640).open(path)
}
