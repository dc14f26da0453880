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

    /// The time and the author of each line since `from_ms` that contains `text`, newest first.
    pub(crate) fn find(&self, text: String, from_ms: u64) -> impl Iterator<Item = (u64, &str)> {
        let lines = self.lines.iter().rev().take_while(move |(at_ms, _)| *at_ms >= from_ms);
        let found = lines.filter(move |(_, line)| line.contains(&text));
        found.filter_map(|(at_ms, line)| Some((*at_ms, line.split_whitespace().nth(1)?)))
    }

    pub(crate) fn add_to_digest(&mut self, value: impl Hash) {
        value.hash(&mut self.digest);
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest.finish()
    }
}
