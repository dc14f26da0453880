//! Sees to it that each file which is a fallback is there in its mount's format before it is needed, and that what nobody needs goes.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Command, FileName, Machine, MountName, Rendition, Value};
use autoradio_media::Format;
use autoradio_policy::fallback;
use autoradio_process::backoff::Backoff;
use tokio::time::{Instant, sleep};

use super::render::{Wanted, fits, render};
use crate::{context::Context, problems::Problem};

/// How often it is looked what is missing.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Each node leaves so long to the one before it, which may have no ffmpeg. Two at once do no harm but to the processors.
const APART: Duration = Duration::from_secs(30);
/// In a large cluster few nodes have the mount's log, and theirs may be the last turns.
const TURNS_MAX: u32 = 6;
/// Waits between two tries: the first, and the longest.
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(300));
/// What belongs to nothing, and has not grown for so long, is no upload that is under way.
const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// This node's tries at one rendition.
struct Tries {
    due: Instant,
    backoff: Backoff,
    problem: Option<Problem>,
}

/// Makes what is missing, one at a time, for ever.
pub(super) async fn keep(ctx: &Context) {
    let mut before = BTreeMap::new();
    loop {
        sleep(LOOK_EVERY).await;
        let (catalog, mut open) = (ctx.raft.catalog(), BTreeMap::new());
        for (mount, settings) in &catalog.mounts {
            for name in settings.files() {
                let Some(wanted) = missing(ctx, mount, name) else { continue };
                let key = (mount.clone(), wanted.file.content, wanted.format.as_ref().map(Format::describe));
                let mut tries = before.remove(&key).unwrap_or_else(|| Tries {
                    due: Instant::now() + APART * turn(ctx, mount),
                    backoff: Backoff::new(BACK_OFF.0, BACK_OFF.1),
                    problem: None,
                });
                if tries.due <= Instant::now() {
                    let raise =
                        |why| ctx.metrics.problems.raise(&format!("file:{name} cannot be heard on {mount}: {why}"));
                    tries.problem = render(ctx, &wanted).await.err().map(raise);
                    tries.due = Instant::now() + tries.backoff.step();
                }
                open.entry(key).or_insert(tries);
            }
        }
        before = open;
    }
}

/// The mount's origin is the first.
fn turn(ctx: &Context, mount: &MountName) -> u32 {
    let turn = fallback::turn(&ctx.view.now(), mount).unwrap_or(TURNS_MAX).min(TURNS_MAX);
    match ctx.raft.catalog().origins.get(mount) {
        Some(claim) if claim.origin.node == ctx.raft.node_id() => 0,
        Some(_) => turn + 1,
        None => turn,
    }
}

/// What has to be made, as far as this node can tell.
fn missing(ctx: &Context, mount: &MountName, name: &FileName) -> Option<Wanted> {
    let live = ctx.on_air.get(mount);
    if ctx.raft.catalog().origins.contains_key(mount) && !live.as_ref().is_some_and(|live| live.live()) {
        // It is heard, and not here: others know in what.
        return None;
    }
    let heard = live.map(|live| live.with_log(|log| (Format::of(log), log.bitrate_bits_per_s())));
    let (format, bitrate_bits_per_s) = heard.unwrap_or_default();
    let file = ctx.raft.read(|machine| machine.file(name))?;
    let is_there = ready(ctx, mount, name, format.as_ref()).is_some_and(|(made, _)| made.of == file);
    (!is_there).then(|| Wanted { mount: mount.clone(), name: name.clone(), file, format, bitrate_bits_per_s })
}

/// A file's rendition with its pieces, if who hears `format` can go on with it.
pub(super) fn ready(
    ctx: &Context,
    mount: &MountName,
    name: &FileName,
    format: Option<&Format>,
) -> Option<(Rendition, Vec<Value>)> {
    let made = ctx.raft.read(|machine| machine.rendition(name, mount))?;
    let pieces = ctx.raft.read(|machine| machine.file_pieces(made.file))?;
    fits(format, ctx.rendition_formats.of(&made, &pieces).as_ref()).then_some((made, pieces))
}

/// On the leader, deletes what was unused twice in a row; for ever.
pub(super) async fn sweep(ctx: &Context) {
    let mut before = Vec::new();
    loop {
        sleep(SWEEP_EVERY).await;
        ctx.raft.read(|machine| ctx.rendition_formats.prune(machine));
        let unused = if ctx.raft.leads() { ctx.raft.read(Machine::unused_files) } else { Vec::new() };
        for (delete, _) in unused.iter().filter(|unused| before.contains(*unused)) {
            if let Err(error) = ctx.raft.propose(Command::Delete(delete.clone())).await {
                tracing::info!(%error, "unused files are left to the next sweep");
                break;
            }
        }
        before = unused;
    }
}
