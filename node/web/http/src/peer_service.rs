//! Serves other nodes' RPCs about mounts. It wraps the replication service, and adds this node's HLS listeners to the
//! responses.

use autoradio_cluster::server::{BatchStream, ReplicationService};
use autoradio_machine::MountName;
use autoradio_proto::peer::{
    HeadReply, HeadRequest, ListenersReply, ListenersRequest, SetTitleReply, SetTitleRequest, SubscribeRequest,
    listeners_request::Action,
};
use autoradio_stream::Replication;
use tonic::Status;

use crate::{context::Context, hls};

/// The service that other nodes call for this node's logs and listeners.
pub struct PeerService {
    ctx: Context,
    replication: Replication,
}

impl PeerService {
    /// Creates the service for a node.
    #[must_use]
    pub fn new(ctx: Context) -> Self {
        Self { replication: Replication::new(ctx.claims.context().clone()), ctx }
    }
}

#[tonic::async_trait]
impl ReplicationService for PeerService {
    async fn subscribe(&self, request: SubscribeRequest) -> Result<BatchStream, Status> {
        self.replication.subscribe(request).await
    }

    async fn head(&self, request: HeadRequest) -> Result<HeadReply, Status> {
        self.replication.head(request).await
    }

    async fn listeners(&self, request: ListenersRequest) -> Result<ListenersReply, Status> {
        if let Some(Action::Sessions(shared)) = &request.action {
            let sessions = self.ctx.access.exchange_sessions(&shared.sessions);
            return Ok(ListenersReply { sessions, ..ListenersReply::default() });
        }
        let mount = MountName::parse(&request.mount).map_err(Status::invalid_argument)?;
        let (mut reply, by_hls) = (self.replication.listeners(request.clone()).await?, &self.ctx.hls);
        match request.action {
            Some(Action::ListAfter(after)) => by_hls.add_to_page(&mount, after, &mut reply),
            Some(Action::Kill(id)) => reply.affected += u32::from(by_hls.kick(&mount, id)),
            Some(Action::Fetched(fetched)) => hls::count(&self.ctx, &mount, fetched.fetches),
            Some(Action::Counts(household)) => reply.affected = by_hls.counts(&mount, household).into(),
            Some(Action::MoveTo(other)) => {
                let other = MountName::parse(&other).map_err(Status::invalid_argument)?;
                reply.affected = self.ctx.access.move_listeners(&mount, &other);
            }
            Some(Action::Sessions(_)) | None => {}
        }
        Ok(reply)
    }

    async fn set_title(&self, request: SetTitleRequest) -> Result<SetTitleReply, Status> {
        self.replication.set_title(request).await
    }
}
