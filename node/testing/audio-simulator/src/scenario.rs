//! Lets a test write a [`Plan`]. `tests/scenarios` has examples.
//!
//! Times are milliseconds since the start of the run, as in its trace. The station is on air with its listeners at
//! 45,000 ms, so faults begin after that.

use std::{env, ops::Range};

use anyhow::Context;

use crate::{
    Options, Report,
    machine::links::Host,
    pin_to_cpu,
    plan::{Episode, Fault, TimedCommand},
    script::Script,
    simulate_script,
};
pub use crate::{
    media::Format::{self, *},
    plan::{
        Fallback,
        FaultKind::{self, *},
        FfmpegFault::{self, *},
        MountPlan,
        MusicEdit::{self, *},
        Plan, SourcePlan, Visit,
    },
    station::webhook_receiver::WEBHOOK_URL,
};

/// A plan with the nodes 1 to `nodes` on a LAN.
pub fn cluster(nodes: Host) -> Plan {
    Plan { nodes, ..Plan::default() }
}

/// A mount with the default settings. Its name comes from the source's letter and the format, as in `/a.mp3`.
pub fn mount(format: Format, source: SourcePlan) -> MountPlan {
    let empty = MountPlan {
        name: format!("/{}.{}", source.letter.to_ascii_lowercase(), format.extension()),
        format,
        fallback: Fallback::None,
        burst_s: None,
        has_low_latency: false,
        fallback_after_s: None,
        is_recorded: false,
        has_hls_players: false,
        sources: Vec::new(),
        playout: None,
        plays_in_order: false,
        has_segues: false,
        is_transcoded: false,
    };
    empty.standby(source)
}

/// A mount that ffmpeg transcodes from the first one, which must have playout. The format must be `Opus(10)`, or MP3 at
/// 44.1 or 48 kHz.
pub fn transcoded(format: Format, letter: char) -> MountPlan {
    MountPlan { is_transcoded: true, ..mount(format, encoder(letter)) }
}

/// An encoder that marks its frames with a capital letter. It sends a title every 20 s, such as `A3` at 60 s.
pub fn encoder(letter: char) -> SourcePlan {
    SourcePlan {
        letter,
        slot_end_minute: None,
        show_start_minute: None,
        nodes: Vec::new(),
        is_sender: false,
        is_relayed: false,
        other_format: None,
        has_titles: true,
    }
}

/// An encoder behind `radioctl send`.
pub fn sender(letter: char) -> SourcePlan {
    SourcePlan { is_sender: true, ..encoder(letter) }
}

/// Another station's server, which the mount relays. It sends MP3 without titles.
pub fn relayed(letter: char) -> SourcePlan {
    SourcePlan { is_relayed: true, ..encoder(letter).without_titles() }
}

impl SourcePlan {
    /// Sends another format than the mount's, for a [`Show`]. The converted frames have no marks.
    pub fn in_format(self, format: Format) -> Self {
        Self { other_format: Some(format), ..self }
    }

    /// An encoder's connections go to these nodes in turn. A sender gets them as `--to`.
    pub fn on_nodes(self, nodes: impl Into<Vec<Host>>) -> Self {
        Self { nodes: nodes.into(), ..self }
    }

    /// Makes the source a DJ whose slot has begun, and ends at this minute of the run.
    pub fn dj_until_minute(self, minute: u64) -> Self {
        Self { slot_end_minute: Some(minute), ..self }
    }

    /// Makes the source a DJ with a scheduled show. They connect ten seconds early, or on a mount with playout, for a
    /// [`Show`].
    pub fn show_in_minutes(self, minutes: Range<u64>) -> Self {
        Self { show_start_minute: Some(minutes.start), ..self.dj_until_minute(minutes.end) }
    }

    /// Sends no titles.
    pub fn without_titles(self) -> Self {
        Self { has_titles: false, ..self }
    }
}

impl MountPlan {
    /// Adds a source that waits while the mount's DJ is on air.
    pub fn standby(mut self, source: SourcePlan) -> Self {
        self.sources.push(if matches!(self.format, Video(_)) { source.without_titles() } else { source });
        self
    }

    /// Sets `--fallback`.
    pub fn fallback(self, fallback: Fallback) -> Self {
        Self { fallback, ..self }
    }

    /// Sets `--fallback-after`.
    pub fn fallback_after_s(self, seconds: u64) -> Self {
        Self { fallback_after_s: Some(seconds), ..self }
    }

    /// Sets `--burst`.
    pub fn burst_s(self, seconds: u64) -> Self {
        Self { burst_s: Some(seconds), ..self }
    }

    /// Sets `--latency low`.
    pub fn low_latency(self) -> Self {
        Self { has_low_latency: true, ..self }
    }

    /// Sets `--record`.
    pub fn recorded(self) -> Self {
        Self { is_recorded: true, ..self }
    }

    /// Adds HLS players to the listeners.
    pub fn hls_players(self) -> Self {
        Self { has_hls_players: true, ..self }
    }

    /// Plays a library that is generated from the seed. The format must be `Mp3(44_100)` or `Opus(10)`.
    pub fn playout(self, library_seed: u32) -> Self {
        Self { playout: Some(library_seed), ..self }
    }

    /// Plays the songs by their numbers instead of shuffling them, so that a missing song is a finding after a skip too.
    pub fn in_order(self) -> Self {
        Self { plays_in_order: true, ..self }
    }

    /// Gives each track a quiet ending, and joins the tracks with the default segues instead of crossfades.
    pub fn segues(self) -> Self {
        Self { has_segues: true, ..self }
    }
}

impl Plan {
    /// Sets the seed of what the plan leaves open, such as lost packets and the processes' random numbers.
    pub fn seed(self, seed: u64) -> Self {
        Self { seed, ..self }
    }

    /// Sets the distance between the nodes.
    pub fn round_trip_ms(self, round_trip_ms: u64) -> Self {
        Self { round_trip_ms, ..self }
    }

    /// Sets the packet loss between the nodes.
    pub fn loss_per_mille(self, loss_per_mille: u64) -> Self {
        Self { loss_per_mille, ..self }
    }

    /// Adds a mount, with a listener on each of up to three nodes.
    pub fn mount(mut self, mount: MountPlan) -> Self {
        self.mounts.push(mount);
        self
    }

    /// Adds faults with their times. Every listener is checked 22 s after the last one has ended.
    pub fn episode(mut self, faults: impl IntoIterator<Item = (FaultKind, Range<u64>)>) -> Self {
        let faults = faults.into_iter().map(|(kind, ms)| Fault { kind, from_ms: ms.start, until_ms: ms.end });
        self.episodes.push(Episode::new(faults.collect()));
        self
    }

    /// Lets the last episode hit the first mount's origin, whichever node its faults name.
    pub fn at_origin(mut self) -> Self {
        self.episodes.last_mut().expect("at_origin follows an episode").aims_at_origin = true;
        self
    }

    /// Moves the check that ends the last episode.
    pub fn healed_by_ms(mut self, end_ms: u64) -> Self {
        self.episodes.last_mut().expect("healed_by_ms follows an episode").end_ms = end_ms;
        self
    }

    /// Runs `radioctl`, at the earliest when the mounts are set up. Faults wait until it has ended.
    pub fn command(mut self, at_ms: u64, arguments: &[&str]) -> Self {
        self.commands.push(TimedCommand { at_ms, arguments: arguments.iter().map(ToString::to_string).collect() });
        self
    }

    /// Replaces the usual listeners with scripted ones.
    pub fn visits(mut self, visits: impl IntoIterator<Item = Visit>) -> Self {
        self.visits.extend(visits);
        self
    }

    /// Ends the run with a check of the recordings and the play log, which takes 70 s of virtual time.
    pub fn check_records(self) -> Self {
        Self { checks_records: true, ..self }
    }

    /// Runs the plan within a test, and prints its trace. `SCENARIO_LOG` sets the nodes' log level.
    ///
    /// # Panics
    /// If the run has a finding, or cannot be set up.
    #[track_caller]
    pub fn run(&self) -> Report {
        self.run_in_test(None)
    }

    /// Like [`Self::run`], but plays a script. The plan must have no mounts and no episodes.
    ///
    /// # Panics
    /// If the run has a finding, or cannot be set up.
    #[track_caller]
    pub fn run_script(&self, script: &Script) -> Report {
        self.run_in_test(Some(script))
    }

    #[track_caller]
    fn run_in_test(&self, script: Option<&Script>) -> Report {
        let report = test_options().and_then(|options| simulate_script(self, script, &options));
        let report = report.expect("the scenario can be set up");
        report.trace.iter().for_each(|(_, line)| println!("{line}"));
        assert!(report.findings.is_empty(), "{:?}", report.findings);
        report
    }
}

/// Pins the test to a CPU, and returns the options for the build that the test belongs to.
///
/// # Errors
/// The test is not in Cargo's folder, or cannot be pinned.
pub fn test_options() -> anyhow::Result<Options> {
    if let Ok(slot) = env::var("NEXTEST_TEST_GLOBAL_SLOT") {
        pin_to_cpu(slot.parse()?)?;
    }
    let test = env::current_exe()?;
    let build = test.ancestors().find(|folder| folder.join("examples").is_dir());
    let defaults = Options::new(build.context("the test is not in a build's folder")?);
    Ok(Options { log_level: env::var("SCENARIO_LOG").unwrap_or(defaults.log_level), ..defaults })
}
