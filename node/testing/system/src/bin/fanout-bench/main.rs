//! Measures the cost of listeners and short responses, compared with Icecast, nginx and an earlier build.
//! `scripts/bench listeners` runs it in its own network namespace.
//!
//! `fanout-bench [--against FOLDER] [--only PART] [--listeners N] [--seconds N]`. On loopback, every server's CPU time
//! includes the receive path.

#![allow(clippy::cast_precision_loss, reason = "approximate figures for display")]

mod access;
mod crowd;
mod floor;
mod goals;
mod history;
mod hls;
mod listeners;
mod server;
mod short;

use std::{path::PathBuf, process::ExitCode};

use autoradio_system::{Encoding, program};

use crate::{goals::Goals, server::Build};

/// The seconds of audio that the sources' file holds in addition to the measured time. The margin is long enough that
/// no source reaches the end of the file while its node runs.
const SOUND_S: u32 = 150;
const USAGE: &str = "usage: fanout-bench [--against FOLDER] [--only cost|many|crowd|short|hls|access|history] [--listeners N] [--seconds N]";

type Part = fn(&Bench, &mut Goals);

/// The settings that all parts of the benchmark share.
struct Bench {
    /// The current build comes first.
    builds: Vec<Build>,
    /// The audio file that sources send.
    sound: PathBuf,
    /// Listeners per server in the comparison.
    listeners: usize,
    /// The duration of the comparison.
    seconds: u32,
}

fn main() -> ExitCode {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let this = Build { name: "autoradio", node: program("autoradio-node"), radioctl: program("radioctl") };
    let (mut bench, mut only) =
        (Bench { builds: vec![this], sound: PathBuf::new(), listeners: 1_500, seconds: 20 }, None);
    let mut arguments = std::env::args().skip(1);
    while let Some(option) = arguments.next() {
        let value = arguments.next().expect(USAGE);
        match option.as_str() {
            "--against" => bench.builds.push(Build::earlier(value.as_ref())),
            "--only" => only = Some(value),
            "--listeners" => bench.listeners = value.parse().expect(USAGE),
            "--seconds" => bench.seconds = value.parse().expect(USAGE),
            "--floor" => floor::serve(value.parse().expect("a port")),
            _ => panic!("{USAGE}"),
        }
    }
    let parts: [(_, Part); 7] = [
        ("cost", listeners::cost),
        ("many", listeners::many),
        ("crowd", listeners::crowd),
        ("short", short::measure),
        ("hls", hls::measure),
        ("access", access::measure),
        ("history", history::measure),
    ];
    let parts: Vec<_> = parts.into_iter().filter(|(name, _)| only.as_ref().is_none_or(|only| only == name)).collect();
    assert!(!parts.is_empty(), "{USAGE}");
    bench.sound = Encoding::Mp3.make_file(folder.path(), SOUND_S + history::duration_s(bench.seconds));
    let mut goals = Goals::default();
    for (_, part) in parts {
        part(&bench, &mut goals);
        println!();
    }
    goals.report()
}
