//! Records each time for which a timed insert is ordered, when that time comes.
//!
//! It needs neither a majority nor playout. Every node follows the orders of all mounts, and two nodes record those of
//! each mount. A query lists an order without an airing as missed.

mod rules;

use std::time::Duration;

use autoradio_events::history::{Observer, PartGuard};
use autoradio_machine::MountName;
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_runtime::aligned;
use autoradio_stream::Context;
use autoradio_timetable::time_zone;
use tokio::task::spawn_blocking;

use self::rules::OrderBook;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn start(ctx: &Context, history: &Observer) {
    ctx.supervisor.supervise("orders of inserts", (ctx.clone(), history.clone()), |(ctx, history), stop| {
        Box::pin(async move {
            let mut recorder = Recorder::default();
            while stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await.is_some() {
                if ctx.clock.is_settled() {
                    stop.run_until_cancelled(recorder.poll(ctx, history)).await;
                }
            }
        })
    });
}

#[derive(Default)]
struct Recorder {
    book: OrderBook,
    /// Open from the first timed insert on. A query warns about the times at which no node had such a record.
    watch: Option<PartGuard>,
    lacks_zone: bool,
}

impl Recorder {
    async fn poll(&mut self, ctx: &Context, history: &Observer) {
        let zone = match time_zone(&ctx.raft.settings().zone()).await {
            Ok(zone) => zone,
            Err(error) => {
                self.watch = None;
                if !std::mem::replace(&mut self.lacks_zone, true) {
                    tracing::warn!(%error, "cannot record when inserts are due");
                }
                return;
            }
        };
        self.lacks_zone = false;
        let (catalog, view) = (ctx.raft.catalog(), ctx.view.now());
        self.book.advance(&catalog, &zone, ctx.clock.now_ms());
        if let Some(mount) = self.book.first_mount().filter(|_| self.watch.is_none()) {
            self.watch = Some(history.watch_orders(mount));
        }
        let others: Vec<_> = catalog.members.keys().copied().filter(|node| is_alive(&view, *node)).collect();
        let due = self.book.take_due(&catalog, |mount: &MountName| rules::is_recorder(mount, view.me, &others));
        if due.is_empty() {
            return;
        }
        // Finding a playlist's tracks reads the whole library.
        match spawn_blocking(move || rules::describe(&catalog, &zone, due)).await {
            Ok(orders) => {
                for (mount, order) in orders {
                    history.order(&mount, order);
                }
            }
            Err(error) => tracing::warn!(%error, "cannot record when inserts are due"),
        }
    }
}
