//! Runs the real `autoradio-node` and `radioctl` in virtual time, injects faults, and checks what listeners and the
//! station would notice. Start at [`scenario`] or [`simulate`]. `docs/simulator.md` describes the design.
//!
//! Each process loads the library in `shim/`, which lets one thread run at a time and passes its clock and its TCP
//! sockets to this crate. The same seed and the same programs therefore give exactly the same run.

mod checks;
mod machine;
mod media;
mod music;
mod plan;
mod programme;
mod records;
mod report;
pub mod scenario;
pub mod script;
mod station;
mod trace;
mod week;
mod world;

use std::{path::PathBuf, rc::Rc};

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use crate::{
    machine::{Machines, links::Links},
    programme::Programme,
    script::Script,
    world::World,
};
pub use crate::{
    music::Passage,
    plan::Plan,
    report::{Finding, Reception, Report, Run},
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
    /// Whether to play a compressed week of dayparts, clocks and inserts. Only odd seeds have faults and edits.
    pub programme: bool,
    /// Whether the mount has `--latency low`, and its origin dies again and again.
    pub low_latency: bool,
    /// Whether the origin of an audio mount has too little bandwidth, while another node sends video.
    pub slow_link: bool,
    /// If set, every episode is a variation of the one at this virtual time.
    pub vary_ms: Option<u64>,
}

impl Options {
    /// The defaults for a build in the folder `build`. `AUTORADIO_BIN_DIR` may name other programs, and
    /// `AUTORADIO_LOG_LEVEL` another log level.
    #[must_use]
    pub fn new(build: &std::path::Path) -> Self {
        let programs = std::env::var_os("AUTORADIO_BIN_DIR").map_or_else(|| build.into(), PathBuf::from);
        Self {
            programs,
            shim: build.join("examples/libshim.so"),
            episodes: 10,
            log_level: std::env::var("AUTORADIO_LOG_LEVEL").unwrap_or_else(|_| "info".into()),
            playout: false,
            shows: false,
            programme: false,
            low_latency: false,
            slow_link: false,
            vary_ms: None,
        }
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
    let programme = world.record_programme(plan.compared_until_ms() + REFERENCE_MARGIN_MS);
    if programme.is_err() || !world.results.findings.is_empty() {
        let trace = Vec::from_iter(world.machines.trace.lines.iter().map(|(_, line)| line.as_str())).join("\n");
        let error = programme.err().map(|error| format!("{error:#}")).unwrap_or_default();
        anyhow::bail!("the undisturbed run has failed: {error}\n{trace}");
    }
    programme
}

/// Runs one plan.
///
/// # Errors
/// The plan is invalid, or the simulation could not be set up. A failure of the product is a finding instead.
pub fn simulate(plan: &Plan, options: &Options) -> anyhow::Result<Report> {
    let script = options.programme.then(|| script::week::of_seed(plan.seed));
    simulate_script(plan, script.as_ref(), options)
}

/// With a script, the plan gives only the nodes and their network.
fn simulate_script(plan: &Plan, script: Option<&Script>, options: &Options) -> anyhow::Result<Report> {
    plan.validate()?;
    anyhow::ensure!(script.is_none() || plan.mounts.is_empty(), "a plan for a script cannot have mounts");
    let mut rng = fastrand::Rng::with_seed(plan.seed);
    let (machine_rng, world_rng) = (rng.fork(), rng.fork());
    let folder = tempfile::tempdir()?;
    let mut world = World::new(plan, machines(plan, &folder, options, machine_rng)?, options, world_rng);
    let reference = plan.has_playout().then(|| undisturbed_programme(plan, options, &mut rng).map(Rc::new)).transpose();
    let result = reference.and_then(|reference| match script {
        Some(script) => world.run_script(script),
        None if options.shows => world.run_week(week::mounts(plan.seed)),
        None => world.run(reference),
    });
    if let Err(error) = result {
        let at_ms = world.machines.now_ms();
        let finding = Finding { at_ms, episode_start_ms: at_ms.saturating_sub(10_000), text: format!("{error:#}") };
        world.results.findings.insert(0, finding);
    }
    Ok(world.into_report())
}
