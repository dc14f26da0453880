//! The background tasks that look after finished recordings.

mod archive_expiry;
mod archiver;
mod forecast;
mod housekeeping;
mod repair;
mod rounds;
mod scrub;
mod survey;

use std::sync::Arc;

use futures_util::future::BoxFuture;

use crate::shared::Shared;

type Task = fn(&Arc<Shared>) -> BoxFuture<'_, ()>;

pub(crate) fn start(shared: &Arc<Shared>) {
    let tasks: [(&'static str, Task); 5] = [
        ("recording survey", |shared| Box::pin(survey::run(shared))),
        ("recording housekeeping", |shared| Box::pin(housekeeping::run(shared))),
        ("recording repair", |shared| Box::pin(repair::run(shared))),
        ("recording archiver", |shared| Box::pin(archiver::run(shared))),
        ("recording archive expiry", |shared| Box::pin(archive_expiry::run(shared))),
    ];
    for (name, task) in tasks {
        shared.ctx.supervisor.supervise(name, shared.clone(), move |shared, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(task(shared)).await;
            })
        });
    }
}
