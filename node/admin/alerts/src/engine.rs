//! The task that polls the conditions, sends the messages that are due, and keeps the ledger current.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_events::http_client::HttpClient;
use autoradio_files::data::LastBackup;
use autoradio_machine::{Machine, NodeId};
use autoradio_placement::{ClusterView, reports::ledger::Ledger};
use autoradio_runtime::{
    aligned,
    connection_limits::LogThrottle,
    watched::{WatchExt, WatchReceiverExt},
};
use autoradio_text::redact;
use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use jiff::tz::TimeZone;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

use crate::{
    Context, channel,
    notes::Notes,
    rules::{Dispatch, Facts, Failure, Monitor},
    saved::Saved,
};

/// The view changes at least this often.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often old entries are removed from a ledger that does not change otherwise.
const PRUNE_INTERVAL: Duration = Duration::from_secs(60);
/// How long a stopping node waits for its messages in flight, and then for its disk. Reading has the same timeout.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

struct Engine<'a> {
    ctx: &'a Context,
    client: HttpClient,
    monitor: Monitor,
    notes: Notes,
    in_flight: FuturesUnordered<BoxFuture<'static, (Dispatch, Option<Failure>)>>,
    /// Each node's ledger as it was last merged.
    merged: BTreeMap<NodeId, Arc<Ledger>>,
    pruned: Instant,
    /// The cluster's time zone, and the loaded zone if this node knows it.
    zone: (autoradio_machine::StationZone, Option<TimeZone>),
    throttle: LogThrottle,
}

/// Runs until `stop` is cancelled.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    let cluster = ctx.raft.cluster_id();
    let read = timeout(STOP_TIMEOUT, Saved::read(ctx.data_dir.clone(), cluster)).await;
    let saved = read.unwrap_or_else(|elapsed| Err(elapsed.into())).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot read the record of sent alerts; a message may be repeated");
        Saved { cluster, ..Saved::default() }
    });
    ctx.reporter.ledger.update(|ledger| ledger.merge(&saved.ledger));
    let mut engine = Engine::new(ctx, &saved);
    let (to_save, changes) = watch::channel(saved);
    let work = async move {
        while stop.run_until_cancelled(engine.step()).await.is_some() {
            engine.publish(&to_save);
        }
        engine.finish().await;
        engine.publish(&to_save);
    };
    // Saving runs beside the polls, because alerts matter most when a disk hangs.
    let mut saving = Box::pin(save(ctx, changes));
    tokio::select! {
        () = work => {}
        () = &mut saving => return,
    }
    if timeout(STOP_TIMEOUT, saving).await.is_err() {
        tracing::warn!("the disk did not save the record of sent alerts in time; a message may be repeated");
    }
}

/// Writes each state, and ends after the last one.
async fn save(ctx: &Context, mut changes: watch::Receiver<Saved>) {
    let throttle = LogThrottle::default();
    while changes.changed().await.is_ok() {
        if let Err(error) = changes.latest().write(ctx.data_dir.clone()).await
            && throttle.is_due()
        {
            tracing::warn!(%error, "cannot save the record of sent alerts; a restart may repeat a message");
        }
    }
}

impl<'a> Engine<'a> {
    fn new(ctx: &'a Context, saved: &Saved) -> Self {
        let (client, mut monitor, in_flight, merged, zone, throttle): (_, Monitor, _, _, _, _) = Default::default();
        monitor.memory = saved.memory.clone();
        // A run that panicked may have left some.
        ctx.reporter.ledger.report().sending_alerts.iter().for_each(|id| ctx.reporter.ledger.set_sending(*id, false));
        Self {
            ctx,
            client,
            monitor,
            notes: Notes::default(),
            in_flight,
            merged,
            pruned: Instant::now(),
            zone,
            throttle,
        }
    }

    /// Polls once, and waits for the next poll or for the end of a delivery.
    async fn step(&mut self) {
        let view = self.ctx.view.now();
        self.merge(&view);
        if self.zone.0 != view.settings.zone() {
            let zone = autoradio_timetable::time_zone(&view.settings.zone()).await;
            let zone =
                zone.inspect_err(|error| tracing::warn!("alerts and timelines cannot notice shows: {error}")).ok();
            self.zone = (view.settings.zone(), zone);
        }
        self.poll(&view);
        tokio::select! {
            () = aligned::sleep(POLL_INTERVAL) => {}
            Some((dispatch, error)) = self.in_flight.next() => self.record(dispatch, error),
        }
    }

    fn merge(&mut self, view: &ClusterView) {
        let others = view.loads.iter().filter(|(id, _)| **id != view.me);
        let ledgers: BTreeMap<_, _> =
            others.filter_map(|(id, report)| Some((*id, report.load.ledger.clone()?))).collect();
        let is_new = |id, ledger| self.merged.get(id).is_none_or(|merged| !Arc::ptr_eq(merged, ledger));
        let new: Vec<_> = ledgers.iter().filter(|(id, ledger)| is_new(*id, *ledger)).collect();
        if !new.is_empty() || self.pruned.elapsed() >= PRUNE_INTERVAL {
            self.ctx.reporter.ledger.update(|ledger| {
                new.iter().for_each(|(_, other)| ledger.merge(other));
                ledger.prune(&view.catalog, self.ctx.raft.clock().now_ms());
            });
            self.pruned = Instant::now();
        }
        self.merged = ledgers;
    }

    fn poll(&mut self, view: &ClusterView) {
        let (raft, shared, place) = (&self.ctx.raft, &self.ctx.reporter.ledger, &view.settings.backup.url);
        let last_backup = (!place.is_empty()).then(|| LastBackup::read(raft, true)).flatten();
        let last_backup_ms = last_backup.filter(|last| last.place == *place).map(|last| last.time_ms);
        let (now_ms, level) = (raft.clock().now_ms(), raft.read(Machine::level));
        let facts = Facts { view, zone: self.zone.1.as_ref(), now_ms, last_backup_ms, level };
        let report = shared.report();
        let is_idle = |id| !report.sending_alerts.contains(&id);
        for dispatch in self.monitor.poll(&facts, &report.ledger, is_idle, raft.now_ms()) {
            shared.set_sending(dispatch.alert.id, true);
            let (client, greeting) = (self.client.with_own_lookups(), channel::Greeting::of(view));
            self.in_flight.push(Box::pin(async move {
                let error = channel::deliver(&client, greeting, &dispatch.alert, &dispatch.message).await;
                (dispatch, error)
            }));
        }
        self.ctx.reporter.lost_sources.send_replace(self.monitor.memory.lost_sources());
        if raft.clock().is_settled() {
            let history = &self.ctx.reporter.history;
            self.notes.update(history, &self.monitor.observation, history.now_ms());
        }
    }

    fn record(&self, dispatch: Dispatch, error: Option<Failure>) {
        let (raft, shared, id) = (&self.ctx.raft, &self.ctx.reporter.ledger, dispatch.alert.id);
        match &error {
            None if dispatch.message.condition.is_some() => {
                tracing::info!("sent alert {id}: {}", dispatch.message.title)
            }
            Some(Failure { error, .. }) if self.throttle.is_due() => {
                let origin = redact::origin(&dispatch.alert.url);
                tracing::warn!("cannot deliver alert {id} to {origin}: {error}; see radioctl alert list");
            }
            _ => {}
        }
        shared.update(|ledger| dispatch.record(ledger, raft.node_id(), raft.clock().now_ms(), error));
        shared.set_sending(id, false);
    }

    /// Passes the state to the task that saves it, if it has changed.
    fn publish(&self, to_save: &watch::Sender<Saved>) {
        let (ledger, memory) = (self.ctx.reporter.ledger.now(), &self.monitor.memory);
        if to_save.with_value(|saved| saved.ledger != *ledger || saved.memory != *memory) {
            to_save.send_modify(|saved| (saved.ledger, saved.memory) = (Ledger::clone(&ledger), memory.clone()));
        }
    }

    /// Waits for the messages in flight, so that the next sender does not repeat them.
    async fn finish(&mut self) {
        let deadline = tokio::time::Instant::now() + STOP_TIMEOUT;
        while let Ok(Some((dispatch, error))) = tokio::time::timeout_at(deadline, self.in_flight.next()).await {
            self.record(dispatch, error);
        }
    }
}
