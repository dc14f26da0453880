//! The record of a run: faults, what listeners heard, and the processes' logs.

use std::{
    fmt::Display,
    hash::{DefaultHasher, Hash, Hasher},
};

/// The lines of a run in order, and a digest that differs if two runs differ.
#[derive(Default)]
pub(crate) struct Trace {
    pub(crate) lines: Vec<(u64, String)>,
    digest: DefaultHasher,
}

impl Trace {
    pub(crate) fn add(&mut self, now_ms: u64, who: &str, what: impl Display) {
        self.lines.push((now_ms, format!("{:>4}.{:03} {who:<8} {what}", now_ms / 1_000, now_ms % 1_000)));
    }

    /// Adds log lines without their time stamps.
    pub(crate) fn add_log(&mut self, now_ms: u64, who: &str, log: &str) {
        for line in log.lines() {
            let stamped = line.split_once("Z ").filter(|(stamp, _)| stamp.starts_with(|c: char| c.is_ascii_digit()));
            self.add(now_ms, who, stamped.map_or(line, |(_, text)| text.trim_start()));
        }
    }

    pub(crate) fn add_to_digest(&mut self, value: impl Hash) {
        value.hash(&mut self.digest);
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest.finish()
    }
}
