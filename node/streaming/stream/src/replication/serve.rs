//! Serves other nodes' requests about this node's logs.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::server::{BatchStream, ReplicationService};
use autoradio_machine::MountName;
use autoradio_placement::deadline::{SENDING_WITHIN, millis};
use autoradio_proto::peer::{
    HeadReply, HeadRequest, ListenersReply, ListenersRequest, SetTitleReply, SetTitleRequest, SubscribeRequest,
    listeners_request::Action,
};
use autoradio_text::Title;
use futures_util::{StreamExt, TryStreamExt, stream};
use tonic::Status;

use super::{
    publish::Publisher,
    wire::{audio_bytes, position_to_wire},
};
use crate::{
    context::Context,
    logs::{LiveMount, SourceState, Subscriber},
};

/// This node's replication service. It also sends the queries that this node makes to other nodes as a mount's origin.
#[derive(Clone)]
pub struct Replication {
    pub(super) ctx: Context,
}

impl Replication {
    /// Creates the service for the logs in `ctx`.
    #[must_use]
    pub fn new(ctx: Context) -> Self {
        Self { ctx }
    }

    fn live(&self, mount: &str) -> Result<Option<Arc<LiveMount>>, Status> {
        let name = MountName::parse(mount).map_err(Status::invalid_argument)?;
        Ok(self.ctx.logs.get(&name))
    }
}

#[tonic::async_trait]
impl ReplicationService for Replication {
    async fn subscribe(&self, request: SubscribeRequest) -> Result<BatchStream, Status> {
        let is_same_mount = |live: &Arc<LiveMount>| request.created == 0 || request.created == live.created();
        let live = self
            .live(&request.mount)?
            .filter(is_same_mount)
            .ok_or_else(|| Status::not_found("this node has no audio log for the requested mount"))?;
        // Find the start position inside the stream, so that the subscriber receives the response headers without
        // waiting for it.
        let ctx = self.ctx.clone();
        let started = async move { Publisher::start(&ctx, Subscriber::new(live), &request).await };
        let batches = stream::once(started).map_ok(|publisher| {
            stream::try_unfold(Box::new(publisher), |mut it| async {
                Ok::<_, Status>(it.next().await?.map(|batch| (batch, it)))
            })
        });
        let sent = self.ctx.metrics.replication_sent_bytes_total.clone();
        let counted = batches.try_flatten().inspect_ok(move |batch| {
            sent.inc_by(audio_bytes(batch));
        });
        Ok(Box::pin(counted.take_until(self.ctx.stop.child_token().cancelled_owned())))
    }

    async fn head(&self, request: HeadRequest) -> Result<HeadReply, Status> {
        let Some(live) = self.live(&request.mount)? else { return Ok(HeadReply::default()) };
        let source = live.slot().source();
        if request.needs_merge && source.is_some() {
            live.slot().set_needs_merge(true);
        }
        let will_contest = |source: &SourceState| {
            let is_working = !source.is_dead_air && source.idle < SENDING_WITHIN + self.ctx.player_buffer(&live).frame;
            is_working && request.priority.is_some_and(|rival| rival < source.priority)
        };
        if source.is_some_and(|source| source.epoch < request.epoch && !will_contest(&source)) {
            // Fence the log, so that the end reported below is final.
            live.fence(request.epoch);
        }
        let (newest, oldest, sender_next) =
            live.with_log(|log| (log.newest(), log.oldest(), request.sender.map(|id| log.sender_next(id))));
        Ok(HeadReply {
            newest: newest.map(position_to_wire),
            oldest: oldest.map(position_to_wire),
            has_source: source.is_some(),
            source_epoch: source.map_or(0, |s| s.epoch),
            source_idle_ms: source.map_or(0, |s| millis(s.idle)),
            source_priority: source.map(|s| s.priority),
            lead_us: live.playout().lead_us(),
            sender_next,
            timeline_ms: (request.epoch > 0 && live.live())
                .then(|| live.with_log(autoradio_media::MountLog::timeline_ms))
                .flatten(),
        })
    }

    async fn listeners(&self, request: ListenersRequest) -> Result<ListenersReply, Status> {
        let mount = MountName::parse(&request.mount).map_err(Status::invalid_argument)?;
        let action = request.action.ok_or_else(|| {
            Status::unimplemented("this node's version does not support the requested listener action")
        })?;
        Ok(match action {
            Action::ListAfter(after) => {
                let bits_per_s =
                    self.ctx.logs.get(&mount).map_or(0, |live| live.with_log(|log| log.bitrate_bits_per_s()));
                self.ctx.logs.audience().list(&mount, after, bits_per_s)
            }
            Action::Kill(id) => ListenersReply {
                affected: self.ctx.logs.audience().disconnect(&mount, id),
                ..ListenersReply::default()
            },
            // The HTTP server handles these actions, because they concern HLS or the access rules.
            Action::MoveTo(_) | Action::Fetched(_) | Action::Counts(_) | Action::Sessions(_) => {
                ListenersReply::default()
            }
        })
    }

    async fn set_title(&self, request: SetTitleRequest) -> Result<SetTitleReply, Status> {
        let live = self.live(&request.mount)?;
        let (title, age) = (Title::decode(request.title.as_bytes()), Duration::from_millis(request.age_ms));
        Ok(SetTitleReply { done: live.is_some_and(|live| live.slot().set_title_for(request.epoch, age, title)) })
    }
}
