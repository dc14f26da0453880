//! Transcodes each fallback file and intro into its mount's format ahead of time, and deletes file content that is no
//! longer used.
//!
//! Each file is transcoded in its own task, so that a slow or failing file does not delay other mounts.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use autoradio_machine::{Catalog, Command, FileName, Machine, MountName, Rendition, Value};
use autoradio_media::Format;
use autoradio_placement::failover::fallback;
use autoradio_runtime::backoff::Backoff;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::{
    render::{FileUse, RenderOutcome, RenditionRequest, is_compatible, render},
    render_slots::RenderSlots,
};
use crate::Context;

/// The delay between the nodes' turns to transcode a file. Each node starts this much later than the node ranked before
/// it, so it takes over if that node lacks ffmpeg. If two nodes transcode the same file at once, the only cost is CPU
/// time.
const TURN_DELAY: Duration = Duration::from_secs(30);
/// The maximum number of `TURN_DELAY` periods that a node waits. In a large cluster only a few nodes have the mount's
/// log, and those nodes may be ranked last.
const TURNS_MAX: u32 = 6;
/// The first and the longest wait between two attempts.
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(300));
/// How often unused file content is deleted. If content belongs to no file and has not grown for this long, its upload
/// is considered abandoned.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// This node's attempts at one rendition. Dropping it stops ffmpeg.
struct Attempts {
    wanted: RenditionRequest,
    due: Instant,
    backoff: Backoff,
    task: Option<AbortOnDropHandle<Result<RenderOutcome, String>>>,
    problem: Option<String>,
}

/// The renditions that are missing.
#[derive(Default)]
pub(super) struct Renditions {
    pending: BTreeMap<(MountName, FileName, FileUse), Attempts>,
    slots: Arc<RenderSlots>,
}

impl Renditions {
    /// Finds the missing renditions, and starts the attempts that are due.
    pub(super) async fn reconcile(&mut self, ctx: &Context) {
        let mut before = std::mem::take(&mut self.pending);
        for key in used_files(&ctx.raft.catalog()) {
            let (mount, name, used_as) = &key;
            let mut attempts = match (before.remove(&key), wanted(ctx, mount, name, *used_as)) {
                (_, Some(wanted)) if is_stored(ctx, &wanted) => continue,
                (Some(attempts), Some(wanted)) if attempts.wanted.satisfies(&wanted) => attempts,
                (_, Some(wanted)) => Attempts::new(ctx, wanted),
                // Keep a running attempt although the mount's format is unknown now. The source may only have stalled,
                // or moved to another node.
                (Some(attempts), None) if attempts.task.is_some() && !is_stored(ctx, &attempts.wanted) => attempts,
                (_, None) => continue,
            };
            attempts.poll(ctx, &self.slots).await;
            self.pending.insert(key, attempts);
        }
    }

    /// The problems of the attempts that have failed, each with its mount.
    pub(super) fn problems(&self) -> impl Iterator<Item = (MountName, String)> {
        self.pending.values().filter_map(|it| Some((it.wanted.mount.clone(), it.problem.clone()?)))
    }
}

fn used_files(catalog: &Catalog) -> BTreeSet<(MountName, FileName, FileUse)> {
    let files = catalog.mounts.iter().flat_map(|(mount, it)| {
        let fallbacks = it.files().map(|name| (name, FileUse::Fallback));
        let uses = fallbacks.chain(it.intro.iter().map(|name| (name, FileUse::Intro)));
        uses.map(move |(name, used_as)| (mount.clone(), name.clone(), used_as))
    });
    files.collect()
}

impl Attempts {
    fn new(ctx: &Context, wanted: RenditionRequest) -> Self {
        let due = Instant::now() + TURN_DELAY * turn(ctx, &wanted.mount);
        Self { wanted, due, backoff: Backoff::new(BACK_OFF.0, BACK_OFF.1), task: None, problem: None }
    }

    /// Collects the result of a finished attempt, or starts an attempt that is due. Does not wait for a running
    /// attempt.
    async fn poll(&mut self, ctx: &Context, slots: &Arc<RenderSlots>) {
        if let Some(task) = self.task.take_if(|task| task.is_finished()) {
            let result = task.await.unwrap_or_else(|error| Err(error.to_string()));
            let wait = if result == Ok(RenderOutcome::InOtherFormat) { BACK_OFF.1 } else { self.backoff.next_delay() };
            self.due = Instant::now() + wait;
            self.problem = self.wanted.problem(result);
        } else if self.task.is_none() && self.due <= Instant::now() {
            if !ctx.raft.has_majority() {
                let why = "cannot store the transcoded file while too few servers are reachable; start the others";
                self.problem = self.wanted.problem(Err(why.to_owned()));
                return;
            }
            let (ctx, wanted, slots) = (ctx.clone(), self.wanted.clone(), slots.clone());
            self.task = Some(AbortOnDropHandle::new(tokio::spawn(async move { render(&ctx, &wanted, &slots).await })));
        }
    }
}

/// This node's position in the order in which nodes try to transcode the mount's files. The mount's origin comes first,
/// at position 0.
pub(super) fn turn(ctx: &Context, mount: &MountName) -> u32 {
    let turn = fallback::turn(&ctx.view.now(), mount).unwrap_or(TURNS_MAX).min(TURNS_MAX);
    match ctx.raft.catalog().origins.get(mount) {
        Some(claim) if claim.origin.node == ctx.raft.node_id() => 0,
        Some(_) => turn + 1,
        None => turn,
    }
}

/// Describes the transcoded copy (rendition) of the file that the mount needs now. `None` if this node cannot determine
/// which copy is needed, and for the intro of a video mount, which never plays.
fn wanted(ctx: &Context, mount: &MountName, name: &FileName, used_as: FileUse) -> Option<RenditionRequest> {
    let live = ctx.logs.get(mount);
    if ctx.raft.catalog().origins.contains_key(mount) && !live.as_ref().is_some_and(|live| live.live()) {
        // The mount is live but not replicated to this node, so only other nodes know its format.
        return None;
    }
    let stream = live.map(|live| live.with_log(|log| (Format::of(log), log.bitrate_bits_per_s())));
    let (format, bitrate_bits_per_s) = stream.unwrap_or_default();
    let file = ctx.raft.read(|machine| machine.file(name))?;
    let wanted =
        RenditionRequest { mount: mount.clone(), name: name.clone(), used_as, file, format, bitrate_bits_per_s };
    (used_as == FileUse::Fallback || wanted.video_target().is_none()).then_some(wanted)
}

/// Whether the rendition is complete. One that an earlier release made lacks only its title.
pub(super) fn is_stored(ctx: &Context, wanted: &RenditionRequest) -> bool {
    stored(ctx, wanted).is_some_and(|rendition| rendition.title.is_some() || wanted.used_as == FileUse::Intro)
}

/// The stored rendition of this version of the file, in this format.
pub(super) fn stored(ctx: &Context, wanted: &RenditionRequest) -> Option<Rendition> {
    let rendition = ctx.raft.read(|machine| match wanted.used_as {
        FileUse::Fallback => machine.rendition(&wanted.name, &wanted.mount),
        FileUse::Intro => machine.intro_rendition(&wanted.name, &wanted.mount),
    });
    with_chunks(ctx, rendition.filter(|it| it.of == wanted.file)?, wanted.format.as_ref()).map(|(it, _)| it)
}

/// Returns the transcoded copy (rendition) of a fallback file and its chunks, if a player that decodes `format` can
/// play that copy.
pub(super) fn ready(
    ctx: &Context,
    mount: &MountName,
    name: &FileName,
    format: Option<&Format>,
) -> Option<(Rendition, Vec<Value>)> {
    with_chunks(ctx, ctx.raft.read(|machine| machine.rendition(name, mount))?, format)
}

fn with_chunks(ctx: &Context, rendition: Rendition, format: Option<&Format>) -> Option<(Rendition, Vec<Value>)> {
    let chunks = ctx.raft.read(|machine| machine.file_chunks(rendition.file))?;
    is_compatible(format, ctx.rendition_formats.of(&rendition, &chunks).as_ref()).then_some((rendition, chunks))
}

/// Runs forever. While this node is the leader, it deletes content that two consecutive checks found unused.
pub(super) async fn sweep(ctx: &Context) {
    let mut before = Vec::new();
    loop {
        sleep(SWEEP_INTERVAL).await;
        ctx.raft.read(|machine| ctx.rendition_formats.prune(machine));
        let unused = if ctx.raft.is_leader() { ctx.raft.read(Machine::unused_files) } else { Vec::new() };
        for (delete, _) in unused.iter().filter(|unused| before.contains(*unused)) {
            if let Err(error) = ctx.raft.propose(Command::Delete(delete.clone())).await {
                tracing::info!(%error, "cannot delete unused files; retrying at the next sweep");
                break;
            }
        }
        before = unused;
    }
}
