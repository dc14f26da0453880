//! Chooses this node's epochs, and ensures that no epoch is reused after a restart (invariant 2,
//! `docs/architecture.md`).

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use autoradio_placement::{deadline::request_time, failover::epoch};
use autoradio_runtime::atomic_file::{self, Options};
use tokio::{sync::Mutex, task::spawn_blocking, time::timeout};

use crate::{context::Context, logs::LiveMount};

/// The file that holds the epoch limit as a decimal number. Epochs normally follow the clock. If this node has chosen
/// epochs that are ahead of the clock, none of them exceeds the limit.
const LIMIT_FILE: &str = "epoch-limit";
/// The epoch limit is raised by this many seconds at a time, so that a burst of claims costs one disk write.
const RESERVE_S: u64 = 2;

/// Generates this node's epochs.
pub(super) struct EpochGenerator {
    path: PathBuf,
    /// The upper limit on epochs that the previous process saved on disk.
    inherited: u64,
    /// The epoch limit that is stored on disk. The lock serializes writes to the file.
    limit: Arc<Mutex<u64>>,
}

impl EpochGenerator {
    pub(super) fn open(data_dir: &Path) -> Self {
        let path = data_dir.join(LIMIT_FILE);
        let inherited = read_limit(&path).unwrap_or_else(|error| {
            tracing::warn!(path = %path.display(), %error, "cannot read the file that stores the highest reserved epoch; new epochs will be based only on the clock");
            0
        });
        Self { path, inherited, limit: Arc::new(Mutex::new(inherited)) }
    }

    /// Returns an epoch above every epoch of the mount that this node knows.
    pub(super) async fn next(&self, ctx: &Context, live: &LiveMount) -> u64 {
        let (me, now_ms) = (ctx.raft.node_id(), ctx.clock.now_ms());
        let tag = epoch::tag(ctx.raft.catalog().members.keys().copied(), me);
        let next = epoch::next(highest_epoch(ctx, live).max(self.inherited), now_ms, tag);
        // Reserve the epoch before any await, so that a concurrent claim on this node gets a higher one.
        live.slot().note_epoch(next);
        if next > epoch::by_clock(now_ms) {
            // The disk gets the time of a local request. The claim then proceeds anyway, so that audio is not delayed.
            // The risk is small: an epoch could be reused only after both a restart and a network partition.
            let limit = request_time(Duration::ZERO);
            let written = timeout(limit, self.raise_limit(next)).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
            if let Err(error) = written {
                tracing::warn!(path = %self.path.display(), %error, "cannot write the file that stores the highest reserved epoch");
            }
        }
        next
    }

    async fn raise_limit(&self, epoch: u64) -> io::Result<()> {
        let mut stored = self.limit.clone().lock_owned().await;
        if epoch > *stored {
            let (path, limit) = (self.path.clone(), epoch::later(epoch, RESERVE_S));
            // The write holds the lock, because it continues after the caller's timeout.
            spawn_blocking(move || write_limit(&path, limit).map(|()| *stored = limit)).await??;
        }
        Ok(())
    }
}

/// The highest epoch of the mount that this node knows.
pub fn highest_epoch(ctx: &Context, live: &LiveMount) -> u64 {
    let (name, table) = (live.name(), ctx.raft.claims());
    // Check the catalogs too, because the cluster view may be out of date.
    let claims = [ctx.raft.catalog(), table.stored()].map(|catalog| {
        let kicked = catalog.mounts.get(name).map_or(0, |mount| mount.kicked_epoch);
        catalog.origins.get(name).map_or(0, |claim| claim.epoch).max(kicked).max(catalog.revision.unsigned_abs())
    });
    let own = table.own().get(name).map_or(0, |report| report.highest());
    claims.into_iter().chain([own, live.highest_epoch()]).fold(epoch::highest(&ctx.view.now(), name), u64::max)
}

fn read_limit(path: &Path) -> io::Result<u64> {
    match fs::read_to_string(path) {
        Ok(text) => text.trim().parse().map_err(io::Error::other),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
        Err(error) => Err(error),
    }
}

fn write_limit(path: &Path, limit: u64) -> io::Result<()> {
    atomic_file::replace(path, format!("{limit}\n").as_bytes(), Options::DURABLE)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn next_process_starts_above_the_recorded_limit() {
        let folder = tempfile::tempdir().unwrap();
        let first = EpochGenerator::open(folder.path());
        assert_eq!(first.inherited, 0);
        first.raise_limit(1 << 50).await.unwrap();
        assert!(EpochGenerator::open(folder.path()).inherited >= 1 << 50);
    }

    #[test]
    fn abandoned_write_excludes_the_next_one() {
        let runtime = tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let generator = EpochGenerator::open(folder.path());
        runtime.block_on(async {
            let (release, released) = std::sync::mpsc::channel();
            let slow_disk = spawn_blocking(move || released.recv().unwrap());
            assert!(generator.raise_limit(1 << 50).now_or_never().is_none());
            release.send(()).unwrap();
            generator.raise_limit(1 << 40).await.unwrap();
            slow_disk.await.unwrap();
        });
        assert!(EpochGenerator::open(folder.path()).inherited >= 1 << 50);
    }

    #[test]
    fn stored_format_stays_readable_and_damage_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let read = |text: &str| {
            fs::write(folder.path().join("epoch-limit"), text).unwrap();
            read_limit(&folder.path().join(LIMIT_FILE)).ok()
        };
        assert_eq!([read("65229478821888\n"), read("\0\0")], [Some(65_229_478_821_888), None]);
    }
}
