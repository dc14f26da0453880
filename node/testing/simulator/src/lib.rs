//! Runs the real `autoradio-node` and `radioctl` in virtual time, injects faults from a seed, and checks what listeners
//! and the station would notice. Start at [`simulate`]. `docs/testing.md` describes the design.
//!
//! Each process loads the library in `shim/`, which lets one thread run at a time and passes its clock and its TCP
//! sockets to this crate. The same seed and the same programs therefore give exactly the same run.

mod checks;
mod machine;
mod media;
mod plan;
mod programme;
mod records;
mod station;
mod trace;
mod week;
mod world;

use std::{path::PathBuf, rc::Rc};

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use crate::{
    machine::{Machines, links::Links},
    plan::Plan,
    programme::Programme,
    world::World,
};

/// The undisturbed run lasts this much longer, because playout may be ahead in the other run.
const REFERENCE_MARGIN_MS: u64 = 20_000;

/// What to simulate, apart from the seed.
#[derive(Clone, Debug)]
pub struct Options {
    /// The folder with `autoradio-node` and `radioctl`.
    pub programs: PathBuf,
    /// The library that is built from `shim/`.
    pub shim: PathBuf,
    /// The number of episodes. An episode is a few faults and the time to heal.
    pub episodes: usize,
    /// The nodes' `--log-level`.
    pub log_level: String,
    /// Whether the mount plays playlists, instead of sources and fallbacks.
    pub playout: bool,
    /// Whether to play a compressed week of shows. The seed then decides its mounts and the network.
    pub shows: bool,
    /// Whether the mount has `--latency low`, and its origin dies again and again.
    pub low_latency: bool,
    /// Whether the origin of an audio mount has too little bandwidth, while another node sends video.
    pub slow_link: bool,
    /// If set, every episode is a variation of the one at this virtual time.
    pub vary_ms: Option<u64>,
}

impl Options {
    /// The defaults for a build in the folder `build`. `AUTORADIO_BIN_DIR` may name other programs.
    #[must_use]
    pub fn new(build: &std::path::Path) -> Self {
        let programs = std::env::var_os("AUTORADIO_BIN_DIR").map_or_else(|| build.into(), PathBuf::from);
        Self {
            programs,
            shim: build.join("examples/libshim.so"),
            episodes: 10,
            log_level: "info".into(),
            playout: false,
            shows: false,
            low_latency: false,
            slow_link: false,
            vary_ms: None,
        }
    }
}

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

/// The result of one seed.
#[derive(Debug)]
pub struct Report {
    /// The cluster and its mounts.
    pub setup: Vec<String>,
    /// The violations, in the order in which they were found.
    pub findings: Vec<Finding>,
    /// The number of injected faults.
    pub faults: usize,
    /// The virtual time of the run.
    pub simulated_ms: u64,
    /// A digest of every byte that a listener received, and when.
    pub digest: u64,
    /// Faults, log lines and listeners' observations, each with its virtual time.
    pub trace: Vec<(u64, String)>,
}

impl Report {
    /// The setup, and the trace of the episode that led to the first finding.
    #[must_use]
    pub fn short_trace(&self) -> String {
        let times = self.findings.first().map_or(0..0, |first| first.episode_start_ms..first.at_ms + 1);
        let lines = self.trace.iter().filter(|(at_ms, _)| times.contains(at_ms)).map(|(_, line)| line.as_str());
        let findings = self.findings.iter().map(|finding| format!("at {} ms: {}", finding.at_ms, finding.text));
        self.setup.iter().cloned().chain(lines.map(str::to_owned)).chain(findings).collect::<Vec<_>>().join("\n")
    }
}

/// Keeps the calling thread and the processes that it starts on one CPU. They take turns anyway, and a switch within a
/// CPU is several times faster. Parallel runs should pass different values of `slot`.
///
/// # Errors
/// The system has rejected the change.
pub fn pin_to_cpu(slot: usize) -> std::io::Result<()> {
    let (allowed, mut chosen) = (sched_getaffinity(None)?, CpuSet::new());
    (0..CpuSet::MAX_CPU)
        .filter(|cpu| allowed.is_set(*cpu))
        .cycle()
        .nth(slot)
        .into_iter()
        .for_each(|cpu| chosen.set(cpu));
    Ok(sched_setaffinity(None, &chosen)?)
}

/// The folder is deleted when it is dropped, so it must outlive the machines.
fn machines(
    plan: &Plan,
    folder: &tempfile::TempDir,
    options: &Options,
    rng: fastrand::Rng,
) -> anyhow::Result<Machines> {
    let links = Links { round_trip_ms: plan.round_trip_ms, loss_per_mille: plan.loss_per_mille, ..Links::default() };
    Machines::new(links, folder.path().into(), options.shim.clone(), rng)
}

/// Returns what playout sends on a single node without faults.
fn undisturbed_programme(plan: &Plan, options: &Options, rng: &mut fastrand::Rng) -> anyhow::Result<Programme> {
    let (undisturbed, folder) = (plan.undisturbed(), tempfile::tempdir()?);
    let mut world =
        World::new(&undisturbed, machines(&undisturbed, &folder, options, rng.fork())?, options, rng.fork());
    let programme = world.record_programme(plan.end_ms() + REFERENCE_MARGIN_MS);
    if programme.is_err() || !world.findings.is_empty() {
        let trace = Vec::from_iter(world.machines.trace.lines.iter().map(|(_, line)| line.as_str())).join("\n");
        let error = programme.err().map(|error| format!("{error:#}")).unwrap_or_default();
        anyhow::bail!("the undisturbed run has failed: {error}\n{trace}");
    }
    programme
}

/// Runs one seed.
///
/// # Errors
/// The simulation could not be set up. A failure of the product is a finding instead.
pub fn simulate(seed: u64, options: &Options) -> anyhow::Result<Report> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let (machine_rng, world_rng) = (rng.fork(), rng.fork());
    let plan = match options.playout {
        _ if options.shows => Plan::cluster(&mut rng, 3),
        _ if options.low_latency => Plan::with_low_latency(&mut rng, seed, options.episodes),
        _ if options.slow_link => Plan::with_slow_link(&mut rng, options.episodes),
        true => Plan::with_playout(&mut rng, seed, options.episodes),
        false => match options.vary_ms {
            Some(at_ms) => Plan::new(&mut rng, options.episodes).vary(at_ms, &mut rng),
            None => Plan::new(&mut rng, options.episodes),
        },
    };
    let Plan { nodes, round_trip_ms, loss_per_mille, .. } = plan;
    let folder = tempfile::tempdir()?;
    let mut world = World::new(&plan, machines(&plan, &folder, options, machine_rng)?, options, world_rng);
    let has_playout = plan.mounts.iter().any(|mount| mount.playout.is_some());
    let reference = has_playout.then(|| undisturbed_programme(&plan, options, &mut rng).map(Rc::new)).transpose();
    if let Err(error) = reference
        .and_then(|reference| if options.shows { world.run_week(week::mounts(seed)) } else { world.run(reference) })
    {
        let at_ms = world.machines.now_ms();
        world
            .findings
            .insert(0, Finding { at_ms, episode_start_ms: at_ms.saturating_sub(10_000), text: format!("{error:#}") });
    }
    let cluster = format!("seed {seed}: {nodes} nodes, {round_trip_ms} ms apart, with {loss_per_mille} per mille loss");
    Ok(Report {
        setup: [cluster].into_iter().chain(plan.mounts.iter().map(|mount| format!("{mount:?}"))).collect(),
        findings: world.findings,
        faults: plan.episodes.iter().map(|episode| episode.faults.len()).sum(),
        simulated_ms: world.machines.now_ms(),
        digest: world.machines.trace.digest(),
        trace: std::mem::take(&mut world.machines.trace.lines),
    })
}
