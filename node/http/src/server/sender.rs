//! A source that numbers its frames (`radioctl send`): while they are pumped, it is told how far they have come.

use std::{io, time::Duration};

use autoradio_icy::{
    forwarded::Client,
    sender_messages::{REPORT_EVERY_MS, Report},
};
use autoradio_machine::MountName;
use autoradio_placement::senders::{addresses, should_be_left};
use autoradio_stream::origin::{Body, Ended, Pump, release};
use autoradio_text::Title;
use autoradio_watched::Watched;
use tokio::{
    io::{AsyncWrite, AsyncWriteExt},
    sync::{mpsc, watch},
    time::{MissedTickBehavior, interval},
};

use super::{FrontError, connection, transport::Transport};
use crate::context::Context;

/// One in this many reports names the nodes, if their order has changed. Two seconds are longer than load reports lag.
const NODES_EVERY: u64 = 2_000 / REPORT_EVERY_MS;

/// Pumps until the connection ends. It is not handed to the next process: the sender comes back by itself.
pub(crate) async fn run(
    ctx: &Context,
    (mount, client): (MountName, Client),
    mut stream: Transport,
    (mut pump, mut body): (Pump, Body),
    (titles, reports): (mpsc::Receiver<Title>, watch::Receiver<Report>),
) -> Result<(), FrontError> {
    if pump.would_repeat() {
        // Without a first report, every release of the sender tries the next node. That one takes this claim over.
        tracing::info!(%mount, from = %client.address, "sender refused: another node has more of its stream");
        return Ok(());
    }
    let counted = ctx.handover.stream();
    let (mut read, write) = tokio::io::split(&mut stream);
    let ended = tokio::select! {
        biased;
        () = ctx.handover.frozen.cancelled() => Ended::Stopped,
        // Each frame that came is to be in the log, also where nothing can be said to the sender any more.
        ended = pump.run(&mut read, &mut body, titles) => ended,
        error = report(ctx, (&mount, &client), &reports, write) => Ended::Broke(error.into()),
    };
    let (epoch, is_on_air, from) = (pump.epoch(), pump.is_on_air(), client.address);
    drop((pump, counted));
    tracing::info!(%mount, %from, epoch, "off air: {ended}");
    let is_kicked = is_on_air && ctx.raft.catalog().mounts.get(&mount).is_some_and(|it| it.kicked_epoch == epoch);
    let refused = match &ended {
        Ended::Done => String::new(),
        Ended::Unplayable(why) => {
            ctx.metrics.sources_refused_total.inc();
            ctx.on_air.shows().refuse(&mount, why.to_string());
            ended.to_string()
        }
        Ended::Deleted | Ended::Revoked => ended.to_string(),
        _ if is_kicked => "an operator has cut it off".to_owned(),
        // It is back in a moment, and nobody of a lower priority is to come between. If not, the claim is swept away.
        _ => return Ok(()),
    };
    if is_on_air {
        release(ctx.claims.context(), mount, epoch);
    }
    // The line's end first, since a report may have been broken off.
    connection::answer(&mut stream, &[&b"\n"[..], &Report { refused, ..reports.value() }.line()].concat()).await
}

/// Reports until the connection breaks, which TCP sees to where nothing is taken.
async fn report(
    ctx: &Context,
    (mount, client): (&MountName, &Client),
    reports: &watch::Receiver<Report>,
    mut to: impl AsyncWrite + Unpin,
) -> io::Error {
    let mut ticks = interval(Duration::from_millis(REPORT_EVERY_MS));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut count, mut named, mut recent) = (0, Vec::new(), None);
    loop {
        ticks.tick().await;
        let mut report = Report { alone: should_be_left(&ctx.view.now()), ..reports.value() };
        if count % NODES_EVERY == 0 {
            let view = ctx.view.now();
            report.node = view.catalog.members.get(&view.me).map(|me| me.name.clone()).unwrap_or_default();
            let newest = ctx.on_air.get(mount).and_then(|live| live.newest()).map(|at| (at.epoch, at.seq));
            let nodes = addresses(&view, client.is_secure, mount, std::mem::replace(&mut recent, newest));
            // Behind a proxy the nodes' own addresses lead nowhere.
            if !client.is_proxied && nodes != named {
                named.clone_from(&nodes);
                report.nodes = nodes;
            }
        }
        count += 1;
        if let Err(error) = async { to.write_all(&report.line()).await.and(to.flush().await) }.await {
            return error;
        }
    }
}
