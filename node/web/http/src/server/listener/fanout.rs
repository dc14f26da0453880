//! The loops that write to listeners. There is one loop per core, each with its own table.

use std::{
    io,
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use autoradio_runtime::aligned;
use tokio::{runtime::Handle, sync::mpsc};

use super::{Delivery, LIVENESS_INTERVAL, Listener, row::Row, table::Table};
use crate::{context::Context, server::socket::Socket};

/// The maximum number of fan-out loops. More loops would not increase network throughput, and each loop uses a file
/// descriptor.
const LOOPS_MAX: usize = 16;
/// The number of listeners that can wait to join a busy fan-out loop. In a surge, a few thousand arrive while the loop
/// writes one chunk to its listeners. If the queue is full, a listener stays in its own task for one more chunk.
const QUEUE_MAX: usize = 8_192;
/// How often to check for players that have disconnected.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The channels that pass listeners to the fan-out loops.
#[derive(Default)]
pub(crate) struct Fanout {
    loops: OnceLock<Vec<mpsc::Sender<Row>>>,
    turn: AtomicUsize,
}

/// A reserved slot in a fan-out loop's channel.
pub(crate) struct LoopSlot<'a>(mpsc::Permit<'a, Row>);

impl Fanout {
    /// Starts the fan-out loops, once. They run until the node stops.
    pub(crate) fn start(&self, delivery: &Delivery) {
        let start_one = |_| {
            let table = Table::new(delivery.clone());
            let table = table.inspect_err(
                |error| tracing::warn!(%error, "cannot start a shared poll loop for listeners; serving them will use more CPU"),
            );
            let (sender, waiting) = mpsc::channel(QUEUE_MAX);
            let own = (delivery.clone(), table.ok()?, waiting);
            delivery.context().supervisor.supervise("listener loop", own, |(delivery, table, waiting), stop| {
                Box::pin(async move {
                    stop.run_until_cancelled(run(delivery.context(), table, waiting)).await;
                })
            });
            Some(sender)
        };
        let cores = Handle::current().metrics().num_workers();
        self.loops.get_or_init(|| (0..cores.min(LOOPS_MAX)).filter_map(start_one).collect());
    }

    /// Reserves a slot in the channel of the next fan-out loop, chosen round-robin. `None` if that channel is full.
    pub(crate) fn reserve(&self) -> Option<LoopSlot<'_>> {
        let loops = self.loops.get()?;
        let turn = self.turn.fetch_add(1, Ordering::Relaxed).checked_rem(loops.len())?;
        loops[turn].try_reserve().ok().map(LoopSlot)
    }
}

impl LoopSlot<'_> {
    /// Passes the listener to the fan-out loop, where it becomes a [`Row`].
    pub(super) fn enter(self, ctx: &Context, socket: Socket, listener: Box<Listener>) -> io::Result<()> {
        self.0.send(Row { socket: socket.into_std()?, listener, request: ctx.handover.request() });
        Ok(())
    }
}

/// Runs one fan-out loop, which writes each new chunk to the listeners in `table`.
async fn run(ctx: &Context, table: &mut Table, waiting: &mut mpsc::Receiver<Row>) {
    let (mut sealed, mut orders) = (ctx.logs.watch_sealed(), ctx.logs.audience().watch_commands());
    let [mut poll_ticks, mut liveness_ticks] = [POLL_INTERVAL, LIVENESS_INTERVAL].map(aligned::interval);
    let mut is_frozen = false;
    loop {
        tokio::select! {
            Ok(()) = sealed.changed() => table.send_due().await,
            Some(row) = waiting.recv() => table.insert(row),
            _ = poll_ticks.tick(), if !table.is_empty() => if let Err(error) = table.poll_sockets().await {
                return tracing::error!(%error, "a task that sends audio to listeners failed to poll their sockets");
            },
            Ok(()) = orders.changed() => table.keep_all_where(|row| !row.has_order()).await,
            _ = liveness_ticks.tick() => table.drop_dead_rows().await,
            () = ctx.handover.frozen.cancelled(), if !is_frozen => {
                is_frozen = true;
                table.keep_all_where(|_| false).await;
            }
        }
    }
}
