//! The background tasks that look after finished files.

mod archiver;
mod housekeeping;
mod repair;
mod scrub;

use std::{sync::Arc, time::Duration};

use autoradio_runtime::aligned;
use futures_util::future::BoxFuture;

use crate::{Files, Kind, data::leaving_nodes};

const ROUND: Duration = Duration::from_secs(3);
/// A cluster without files runs only one of this many rounds.
const IDLE_ROUNDS: u32 = 10;

type Task<K> = fn(&Arc<Files<K>>) -> BoxFuture<'_, ()>;

impl<K: Kind> Files<K> {
    /// Starts the background tasks.
    pub fn start(self: &Arc<Self>) {
        let tasks: [(&'static str, Task<K>); 4] = [
            ("file survey", |files| Box::pin(survey(files))),
            ("file housekeeping", |files| Box::pin(housekeeping::run(files))),
            ("file repair", |files| Box::pin(repair::run(files))),
            ("file archiver", |files| Box::pin(archiver::run(files))),
        ];
        for (name, task) in tasks {
            self.ctx.supervisor.supervise(name, self.clone(), move |files, stop| {
                Box::pin(async move {
                    stop.run_until_cancelled(task(files)).await;
                })
            });
        }
    }

    /// Waits for the next round of upkeep.
    pub async fn next_round(&self) {
        for _ in 0..IDLE_ROUNDS {
            aligned::sleep(ROUND).await;
            if self.is_in_use() || !self.has_surveyed_all() || !leaving_nodes(&self.ctx.raft).is_empty() {
                return;
            }
        }
    }
}

async fn survey<K: Kind>(files: &Files<K>) {
    loop {
        files.next_round().await;
        files.survey().await;
    }
}
