//! The background tasks that delete expired recordings and announce future losses.

mod archive_expiry;
mod forecast;
mod housekeeping;

use std::sync::Arc;

use futures_util::future::BoxFuture;

use crate::shared::Shared;

type Task = fn(&Arc<Shared>) -> BoxFuture<'_, ()>;

pub(crate) fn start(shared: &Arc<Shared>) {
    let tasks: [(&'static str, Task); 2] = [
        ("recording housekeeping", |shared| Box::pin(housekeeping::run(shared))),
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
