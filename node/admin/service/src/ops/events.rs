//! Merges the events of all nodes into one stream, with a notice wherever events are missing.

use std::{collections::BTreeMap, time::Duration};

use autoradio_cluster::{caller::Requester, server::Announcements};
use autoradio_machine::NodeId;
use autoradio_placement::label::node_label;
use autoradio_proto::{
    admin::EventInfo,
    peer::{AnnouncedEvent, AnnouncementsRequest},
};
use autoradio_runtime::{backoff::Backoff, watched::WatchExt};
use futures_util::StreamExt;
use tokio::{
    sync::{Semaphore, mpsc, watch},
    time::{sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use crate::{context::Context, visibility::VisibleMounts};

/// Limits concurrent subscribers, because each subscriber opens an event stream from every node.
static SUBSCRIBERS: Semaphore = Semaphore::const_new(16);
/// Maximum events queued for one subscriber. Further events are dropped and counted in a notice. Applying backpressure
/// instead would fill the flow-control window of a connection that also carries audio.
const QUEUED_EVENTS_MAX: usize = 4_096;
/// How often the member list and the subscriber's permission are checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(2));

pub(super) type EventStream = ReceiverStream<Result<EventInfo, Status>>;
type Sink = mpsc::Sender<Result<EventInfo, Status>>;

/// Streams new events until the stream is dropped, the node stops, or the caller loses permission.
pub(super) fn follow(context: Context, asker: Requester) -> Result<EventStream, Status> {
    let permit = SUBSCRIBERS.try_acquire();
    let permit =
        permit.map_err(|_| Status::resource_exhausted("too many event subscribers on this node; use another node"))?;
    let (sink, merged) = mpsc::channel(QUEUED_EVENTS_MAX);
    context.tasks.clone().spawn(async move {
        tokio::select! {
            refused = follow_members(&context, &asker, &sink) => drop(sink.try_send(Err(refused))),
            () = sink.closed() => {}
            () = context.stop.cancelled() => {}
        }
        drop(permit);
    });
    Ok(ReceiverStream::new(merged))
}

async fn follow_members(context: &Context, asker: &Requester, sink: &Sink) -> Status {
    let (mut nodes, visible) = (BTreeMap::new(), watch::Sender::default());
    loop {
        match VisibleMounts::of(&context.raft, asker).await {
            Ok(mounts) => drop(visible.send_replace(mounts)),
            Err(refused) => return refused,
        }
        let members = context.raft.catalog().members;
        nodes.retain(|node, _| members.contains_key(node));
        for &node in members.keys() {
            let follow = || context.tasks.spawn(follow_node(context.clone(), node, visible.subscribe(), sink.clone()));
            nodes.entry(node).or_insert_with(|| AbortOnDropHandle::new(follow()));
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn follow_node(context: Context, node: NodeId, visible: watch::Receiver<VisibleMounts>, sink: Sink) {
    let notice = |text: &str| {
        let notice = format!("{}: {text}", node_label(&context.view.now(), node));
        sink.try_send(Ok(EventInfo { json: String::new(), notice })).is_ok()
    };
    let (mut backoff, mut outage_reported) = (Backoff::new(BACK_OFF.0, BACK_OFF.1), false);
    loop {
        if let Some(mut events) = call(&context, node).await {
            notice("receiving events");
            outage_reported = false;
            let mut dropped = 0;
            while let Some(Ok(AnnouncedEvent { json, missed })) = events.next().await {
                backoff.reset();
                dropped += missed;
                if dropped > 0 && notice(&format!("dropped {dropped} events for a slow reader")) {
                    dropped = 0;
                }
                let is_wanted = !json.is_empty() && visible.with_value(|mounts| mounts.includes_event(&json));
                if is_wanted && sink.try_send(Ok(EventInfo { json, notice: String::new() })).is_err() {
                    dropped += 1;
                }
            }
        }
        outage_reported = outage_reported || notice("cannot receive events from this node; retrying");
        sleep(backoff.next_delay()).await;
    }
}

async fn call(context: &Context, node: NodeId) -> Option<Announcements> {
    if node == context.raft.node_id() {
        return Some(context.inspector.events());
    }
    let mut client = context.peers.client(node).ok()?;
    Some(timeout(CALL_TIMEOUT, client.announcements(AnnouncementsRequest {})).await.ok()?.ok()?.into_inner().boxed())
}
