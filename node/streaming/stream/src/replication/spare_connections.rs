//! Keeps an unused audio connection open to each distant node. After a failover, that saves the TCP and TLS handshakes.

use std::time::Duration;

use autoradio_machine::NodeId;
use autoradio_placement::{
    deadline::REVIEW_INTERVAL,
    nodes::{
        eligibility::is_alive,
        link::{self, LOSSY_ROUND_TRIPS, NEAR_ROUND_TRIP_MAX},
    },
};
use autoradio_proto::peer::HeadRequest;
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::context::Context;

/// Interval of the request that checks each connection. The check also reopens lost connections.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) async fn keep_open(ctx: &Context, stop: CancellationToken) {
    while stop.run_until_cancelled(sleep(CHECK_INTERVAL)).await.is_some() {
        let view = ctx.view.now();
        let is_distant = |node: &NodeId| is_alive(&view, *node) && ctx.peers.round_trip(*node) > NEAR_ROUND_TRIP_MAX;
        let distant: Vec<_> = view.catalog.members.keys().copied().filter(is_distant).collect();
        let spares = ctx.logs.connections().spares(&ctx.peers, &distant);
        let checks = spares.into_iter().map(|(node, mut client)| async move {
            // The mount need not exist. Any response shows that the connection works.
            let request = HeadRequest { mount: "/spare".into(), ..HeadRequest::default() };
            // After a brief outage, TCP delays its retransmissions for seconds, and a new connection is faster.
            let limit = link::timeout(REVIEW_INTERVAL, ctx.peers.round_trip(node), LOSSY_ROUND_TRIPS);
            if !matches!(timeout(limit, client.head(request)).await, Ok(Ok(_))) {
                ctx.logs.connections().take_spare(node);
            }
        });
        stop.run_until_cancelled(join_all(checks)).await;
    }
}
