//! The access log's file: written by a thread behind a bounded queue, so that a slow disk holds up no listener.

use std::{
    fs::{File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::mpsc::{Receiver, SyncSender, sync_channel},
};

use autoradio_runtime::connection_limits::Seldom;
use prometheus_client::metrics::counter::Counter;

/// Lines that wait: all listeners of a full node go at once when their mount ends.
const LINES_MAX: usize = 32_768;
/// Lines in one write.
const BATCH_MAX: usize = 1_024;

/// The way to the file. Its thread ends when this is dropped.
#[derive(Debug)]
pub(super) struct AccessLog {
    queue: SyncSender<String>,
    lost: Counter,
}

impl AccessLog {
    /// Lines that cannot be written are counted by `lost`.
    pub(super) fn open(path: PathBuf, lost: Counter) -> io::Result<Self> {
        let (queue, lines) = sync_channel(LINES_MAX);
        let log = Self { queue, lost: lost.clone() };
        std::thread::Builder::new().name("access-log".into()).spawn(move || keep_writing(&path, &lines, &lost))?;
        Ok(log)
    }

    pub(super) fn write(&self, line: String) {
        if self.queue.try_send(line).is_err() {
            self.lost.inc();
        }
    }
}

fn keep_writing(path: &Path, lines: &Receiver<String>, lost: &Counter) {
    let told = Seldom::default();
    // It keeps no node off the air, but is said at once.
    if let Err(error) = append_to(path) {
        tracing::warn!(path = %path.display(), %error, "the access log cannot be written; mend it, or --access-log");
    }
    for first in lines {
        let batch: Vec<String> = std::iter::once(first).chain(lines.try_iter()).take(BATCH_MAX).collect();
        // Opened each time, so that logrotate needs to send no signal.
        if let Err(error) = append_to(path).and_then(|mut file| file.write_all(batch.concat().as_bytes())) {
            lost.inc_by(batch.len() as u64);
            if told.is_due() {
                tracing::warn!(path = %path.display(), %error, "lines of the access log are lost");
            }
        }
    }
}

fn append_to(path: &Path) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(0o640).open(path)
}
