//! Turns a long operation into a stream of messages for radioctl.

use std::{sync::Arc, time::Duration};

use autoradio_files::data::Progress;
use autoradio_proto::keep;
use autoradio_runtime::watched::WatchExt;
use futures_util::{
    StreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use tokio::{
    sync::mpsc,
    time::{Interval, MissedTickBehavior, interval},
};
use tonic::Status;

/// Progress is sent this often, even if it has not changed, so that the client can tell a slow step from a dead daemon.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);

/// The messages of an operation. Dropping the stream cancels the operation.
pub(crate) type Messages<T> = BoxStream<'static, Result<T, Status>>;

struct Running<T> {
    work: BoxFuture<'static, Result<T, Status>>,
    others: mpsc::Receiver<T>,
    ticks: Interval,
    progress: Arc<Progress>,
}

/// Runs `work`, which gets a sender for further messages. The stream ends with its result.
pub(crate) fn report<T: Send + 'static>(
    to_message: fn(keep::Progress) -> T,
    work: impl FnOnce(Arc<Progress>, mpsc::Sender<T>) -> BoxFuture<'static, Result<T, Status>>,
) -> Messages<T> {
    let (progress, (sender, others), mut ticks) =
        (Arc::<Progress>::default(), mpsc::channel(1), interval(REPORT_INTERVAL));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let running = Running { work: work(progress.clone(), sender), others, ticks, progress };
    let next = move |running: Option<Running<T>>| async move {
        let mut running = running?;
        let message = tokio::select! {
            result = &mut running.work => return Some((result, None)),
            Some(message) = running.others.recv() => message,
            _ = running.ticks.tick() => to_message(running.progress.0.value()),
        };
        Some((Ok(message), Some(running)))
    };
    stream::unfold(Some(running), next).boxed()
}
