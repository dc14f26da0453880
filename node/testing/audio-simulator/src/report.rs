//! The results of a run, and the assertions that scenarios make about them.

use std::ops::Range;

use serde_json::Value;

use crate::{
    machine::links::Host,
    music::Passage,
    plan::{MountPlan, Plan},
    station::listener::Sequence,
};

/// The documented tolerance of a listener's buffer.
const BUFFER_TOLERANCE_MS: u64 = 1_500;

/// Something that went wrong, and that the manual does not admit.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The virtual time of the symptom.
    pub at_ms: u64,
    /// The virtual time before the faults that led to it.
    pub episode_start_ms: u64,
    /// What was noticed, and by whom.
    pub text: String,
}

/// Consecutive frames of one source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    /// The source's letter, `P` for playout, or `-` for audio without marks, such as silence.
    pub letter: char,
    /// When the source recorded the audio. For playout and unmarked audio, only the length has a meaning.
    pub audio_ms: Range<u64>,
}

/// The audio that one player received.
#[derive(Clone, Debug)]
pub struct Reception {
    /// The letter of the mount's first source.
    pub mount: char,
    /// The player's last node.
    pub node: Host,
    /// Any lost or repeated frame begins a new run.
    pub runs: Vec<Run>,
    /// The length of its buffer before and after each episode. Empty for HLS.
    pub buffers_ms: Vec<u64>,
    /// The tracks of playout that it received. Empty for HLS.
    pub music: Vec<Passage>,
}

impl Reception {
    pub(crate) fn new(mount: &MountPlan, node: Host, sequence: &Sequence) -> Self {
        let runs = sequence.runs.iter().map(|(first, count)| {
            let (letter, number) = first.unwrap_or(('-', 0));
            Run { letter, audio_ms: mount.format.ms(number)..mount.format.ms(number + count) }
        });
        Self { mount: mount.sources[0].letter, node, runs: runs.collect(), buffers_ms: Vec::new(), music: Vec::new() }
    }

    /// The letter of each run. `A-A` is a source, then silence, and then the source again.
    #[must_use]
    pub fn letters(&self) -> String {
        self.runs.iter().map(|run| run.letter).collect()
    }
}

/// The result of one plan.
#[derive(Debug, Default)]
pub struct Report {
    /// The plan that was run.
    pub plan: Plan,
    /// The violations, in the order in which they were found.
    pub findings: Vec<Finding>,
    /// The symptoms that are no findings, because the manual states them as limits.
    pub allowed_symptoms: Vec<String>,
    /// The listeners of the plain streams, in the order in which they left.
    pub listeners: Vec<Reception>,
    /// The HLS players, with only their marked frames.
    pub hls_players: Vec<Reception>,
    /// The JSON output of each of the plan's commands.
    pub outputs: Vec<Value>,
    /// The time and the body of each request to [`crate::scenario::WEBHOOK_URL`].
    pub webhooks: Vec<(u64, Value)>,
    /// The virtual time of the run.
    pub simulated_ms: u64,
    /// A digest of every byte that a listener received, and when.
    pub digest: u64,
    /// Faults, log lines and listeners' observations, each with its virtual time.
    pub trace: Vec<(u64, String)>,
}

impl Report {
    /// The number of injected faults.
    #[must_use]
    pub fn faults(&self) -> usize {
        self.plan.episodes.iter().map(|episode| episode.faults.len()).sum()
    }

    /// The trace of the episode that led to the first finding, and all findings.
    #[must_use]
    pub fn short_trace(&self) -> String {
        let times = self.findings.first().map_or(0..0, |first| first.episode_start_ms..first.at_ms + 1);
        let lines = self.trace.iter().filter(|(at_ms, _)| times.contains(at_ms)).map(|(_, line)| line.clone());
        let findings = self.findings.iter().map(|finding| format!("at {} ms: {}", finding.at_ms, finding.text));
        lines.chain(findings).collect::<Vec<_>>().join("\n")
    }

    /// The first listener on `node` of the mount whose first source has this letter.
    ///
    /// # Panics
    /// If there was no such listener.
    #[must_use]
    #[track_caller]
    pub fn listener(&self, mount: char, node: Host) -> &Reception {
        self.listeners.iter().find(|it| it.mount == mount && it.node == node).expect("the node had such a listener")
    }

    /// Asserts that no player had a symptom, not even one that the manual allows.
    #[track_caller]
    pub fn assert_no_symptom(&self) -> &Self {
        assert!(self.allowed_symptoms.is_empty(), "{:#?}", self.allowed_symptoms);
        self
    }

    /// Asserts that each player of the mount received the frames of one source, each exactly once, and nothing else.
    #[track_caller]
    pub fn assert_lossless(&self, mount: char) -> &Self {
        let players = Vec::from_iter(self.listeners.iter().chain(&self.hls_players).filter(|it| it.mount == mount));
        assert!(!players.is_empty(), "the mount of {mount} had no player");
        for player in players {
            assert!(matches!(&player.runs[..], [run] if run.letter != '-'), "{player:?}");
        }
        self
    }

    /// Asserts that each listener's buffer was back at its first length after each episode (invariant 13).
    #[track_caller]
    pub fn assert_buffers_kept(&self) -> &Self {
        assert!(self.listeners.iter().any(|it| it.buffers_ms.len() > 1), "no listener stayed for a whole episode");
        for listener in &self.listeners {
            let is_kept = |ms: &u64| ms.abs_diff(listener.buffers_ms[0]) < BUFFER_TOLERANCE_MS;
            assert!(listener.buffers_ms.iter().all(is_kept), "{listener:?}");
        }
        self
    }
}
