//! The `radioctl send` protocol after its handshake: the node plays numbered frames and reports the sender's progress.

use std::{io, time::Duration};

use autoradio_icy::{
    forwarded::Client,
    sender_messages::{REPORT_INTERVAL_MS, Report, SenderOptions},
};
use autoradio_machine::MountName;
use autoradio_placement::failover::senders::{addresses, should_sender_leave};
use autoradio_runtime::watched::WatchExt;
use autoradio_stream::{
    ingest::Publication,
    origin::{Body, EndReason, release},
};
use tokio::{
    io::{AsyncWrite, AsyncWriteExt},
    sync::watch,
    time::{MissedTickBehavior, interval},
};

use super::{ConnectionError, auth, request::close_with, transport::Transport};
use crate::context::Context;

/// The number of progress reports in two seconds. Every two seconds, a progress report includes the node list if that
/// list has changed. The list is built from load reports, which lag by less than two seconds.
const REPORTS_PER_NODE_LIST: u64 = 2_000 / REPORT_INTERVAL_MS;

/// Plays the sender's frames until its connection ends. The connection is never handed over, because the sender
/// reconnects.
pub(crate) async fn run(
    ctx: &Context,
    (mount, client): (MountName, Client),
    mut stream: Transport,
    (publication, mut body): (Publication, Body),
    options: SenderOptions,
) -> Result<(), ConnectionError> {
    let (mut pump, titles) = publication.into_parts();
    // This never returns early: the caller passes only `radioctl send` connections, and their pumps always provide
    // reports.
    let Some(reports) = pump.enable_numbering(options.is_resumed) else { return Ok(()) };
    if pump.would_repeat() {
        // Close without sending a report. Every version of `radioctl send` then tries the next node, which takes over
        // this claim.
        tracing::info!(%mount, from = ctx.raft.source_detail(client.address), "sender refused: another node has already received newer audio from this sender");
        return Ok(());
    }
    let counted = ctx.handover.stream();
    let (mut read, write) = tokio::io::split(&mut stream);
    let ended = tokio::select! {
        biased;
        () = ctx.handover.frozen.cancelled() => EndReason::Stopped,
        // Poll the pump first, so that every received frame reaches the log even if reports can no longer be written.
        ended = pump.run(&mut read, &mut body, titles) => ended,
        error = report(ctx, (&mount, &client), &reports, write) => EndReason::ReadFailed(error.into()),
    };
    let (epoch, is_on_air, from) = (pump.epoch(), pump.is_on_air(), client.address);
    drop((pump, counted));
    tracing::info!(%mount, from = ctx.raft.source_detail(from), epoch, "off air: {ended}");
    let is_kicked = is_on_air && ctx.raft.catalog().mounts.get(&mount).is_some_and(|it| it.kicked_epoch == epoch);
    let refused = match &ended {
        EndReason::Finished => String::new(),
        EndReason::Unplayable(why) => {
            auth::report_reason(ctx, mount.as_str(), from.ip(), &why.to_string());
            ctx.logs.shows().record_refusal(&mount, why.to_string());
            ended.to_string()
        }
        EndReason::Deleted | EndReason::Revoked | EndReason::SlotEnded => ended.to_string(),
        _ if is_kicked => "an operator disconnected the source".to_owned(),
        // Keep the claim, so that no source of lower priority takes the mount before the sender reconnects. If the
        // sender does not reconnect, the periodic sweep of claims releases it.
        _ => return Ok(()),
    };
    if is_on_air {
        release(ctx.claims.context(), mount, epoch);
    }
    // Start with a newline, because the previous report may have been written only in part.
    close_with(&mut stream, &[&b"\n"[..], &Report { refused, ..reports.value() }.line()].concat()).await
}

/// Sends reports until a write fails. If the sender stops reading, a TCP timeout causes that failure.
async fn report(
    ctx: &Context,
    (mount, client): (&MountName, &Client),
    reports: &watch::Receiver<Report>,
    mut to: impl AsyncWrite + Unpin,
) -> io::Error {
    let mut ticks = interval(Duration::from_millis(REPORT_INTERVAL_MS));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut count, mut listed_nodes, mut recent) = (0, Vec::new(), None);
    loop {
        ticks.tick().await;
        let mut report = Report { alone: should_sender_leave(&ctx.view.now()), ..reports.value() };
        report.takes_tags = count == 0;
        if count % REPORTS_PER_NODE_LIST == 0 {
            let view = ctx.view.now();
            report.node = view.catalog.members.get(&view.me).map(|me| me.name.clone()).unwrap_or_default();
            let newest = ctx.logs.get(mount).and_then(|live| live.newest()).map(|at| (at.epoch, at.seq));
            let nodes = addresses(&view, client.is_secure, mount, std::mem::replace(&mut recent, newest));
            // Send no node list to a sender behind a proxy, because it cannot reach the nodes' own addresses.
            if !client.is_proxied && nodes != listed_nodes {
                listed_nodes.clone_from(&nodes);
                report.nodes = nodes;
            }
        }
        count += 1;
        if let Err(error) = async { to.write_all(&report.line()).await.and(to.flush().await) }.await {
            return error;
        }
    }
}
