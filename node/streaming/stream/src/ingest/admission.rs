//! Admits a source: runs the admission checks in order, then claims the mount.

use std::{net::IpAddr, sync::Arc, time::Duration};

use autoradio_icy::sender_messages::SenderOptions;
use autoradio_machine::{MountName, Origin};
use autoradio_placement::{
    deadline::{FRAME_INTERVAL_MAX, STORE_TIMEOUT},
    failover::takeover::{HolderResponse, SOURCE_STALLED_MS, is_same_sender, may_return},
    nodes::eligibility::eligibility,
};
use autoradio_runtime::connection_limits::ConnectionPermit;
use autoradio_text::sanitize;
use tokio::time::{Instant, timeout};

use super::{
    Credentials, Identity, Ingest, IngestError, PublishRequest, Publisher,
    publisher::{Start, new_control},
    rules::{self, Deferral},
};
use crate::{
    logs::{LiveMount, SourceControl},
    origin::{ClaimError, Login, Urgency, seize},
};

/// The longest user agent that is stored in a claim.
const USER_AGENT_CHARS_MAX: usize = 200;

impl Ingest {
    /// Authenticates a source, applies priorities, and claims the mount.
    ///
    /// A source whose priority differs from that of the mount's current source may be accepted without a claim, and so
    /// is a DJ who connects before their slot. Such a source waits, and goes on air later. `permit` is the connection's
    /// permit from the connection limiter. Once authenticated, the connection cannot be evicted.
    ///
    /// # Errors
    /// The reason to send to the client. It has been logged, and nothing needs to be released.
    pub async fn publish(&self, request: PublishRequest, permit: &ConnectionPermit) -> Result<Publisher, IngestError> {
        let (mount, from) = (request.mount.clone(), request.from.ip());
        self.admit(request, Some(permit)).await.inspect_err(|error| self.report(mount.as_str(), from, error))
    }

    /// Like [`Ingest::publish`], for a source within this process, which has no connection.
    ///
    /// # Errors
    /// Why the source is rejected. The caller must log it.
    pub async fn publish_internal(&self, request: PublishRequest) -> Result<Publisher, IngestError> {
        self.admit(request, None).await
    }

    async fn admit(
        &self,
        request: PublishRequest,
        permit: Option<&ConnectionPermit>,
    ) -> Result<Publisher, IngestError> {
        let (ctx, requested) = (self.context(), Instant::now());
        let is_transcoder = request.credentials.is_transcoder();
        if !is_transcoder {
            self.check_majority(request.sender_options).await?;
        }
        let (identity, login) = self.log_in(&request, permit).await?;
        // A drained node still accepts a transcoder, because the transcoding job was already running here.
        if !is_transcoder && self.is_drained() {
            return Err(IngestError::Drained);
        }
        let live = ctx.logs.open(&request.mount, &ctx.raft.catalog());
        let is_early = identity.access.is_early();
        let origin = self.origin(&request, identity);
        let (mut control, titles) = new_control(ctx, origin.priority);
        if let Credentials::Transcoder { stop, .. } = request.credentials {
            control.stop = stop;
        }
        let kind = rules::source_kind(&origin, request.sender_options);
        let start = if is_early {
            Start::Deferred(Deferral::UntilSlot)
        } else {
            self.claim_or_defer(&live, (&origin, &control), request.sender_options).await?
        };
        let (claims, from, user_agent) = (self.claims().clone(), request.from, request.user_agent);
        let waited = Duration::from_millis(request.sender_options.waited_ms.into());
        let began = requested.checked_sub(waited).unwrap_or(requested);
        Ok(Publisher { claims, live, control, titles, origin, login, start, kind, began, from, user_agent })
    }

    /// Checks in advance whether a source would be rejected. For protocols that must respond to the client before they
    /// can call [`Ingest::publish`], which makes the final decision.
    ///
    /// # Errors
    /// This node takes no sources now, or a working source with the same priority holds the mount.
    pub async fn check_in_advance(
        &self,
        mount: &MountName,
        identity: &Identity,
        from: IpAddr,
    ) -> Result<(), IngestError> {
        let ctx = self.context();
        self.check_majority(SenderOptions::default()).await?;
        if self.is_drained() {
            return Err(IngestError::Drained);
        }
        let is_other = ctx.raft.catalog().origins.get(mount).is_some_and(|it| identity.is_rival_of(&it.origin, from));
        let local = ctx.logs.get(mount).and_then(|live| live.slot().source());
        if is_other
            && local
                .is_some_and(|it| it.priority == identity.priority && it.idle < FRAME_INTERVAL_MAX && !it.is_dead_air)
        {
            return Err(IngestError::MountInUse);
        }
        self.check_remote_holder(mount, identity, from).await
    }

    /// The part of [`Ingest::check_in_advance`] that concerns sources on other nodes.
    ///
    /// # Errors
    /// [`IngestError::MountInUse`] if a working source with the same priority holds the mount on another node.
    pub async fn check_remote_holder(
        &self,
        mount: &MountName,
        identity: &Identity,
        from: IpAddr,
    ) -> Result<(), IngestError> {
        let ctx = self.context();
        let catalog = ctx.raft.catalog();
        let live = ctx.logs.open(mount, &catalog);
        let holder = catalog.origins.get(mount).map(|claim| &claim.origin);
        if let Some(rival) = holder.filter(|it| identity.is_rival_of(it, from))
            && rival.node != ctx.raft.node_id()
            && let HolderResponse::Responded { has_source: true, source_idle_ms: ..SOURCE_STALLED_MS, .. } =
                self.claims().elsewhere().query_holder(rival.node, &live).await
        {
            return Err(IngestError::MountInUse);
        }
        Ok(())
    }

    /// Rejects a source that needs a majority if this node has none. With `sources-need-majority`, the node also catches
    /// up with the leader first, so that it knows every revoked password.
    async fn check_majority(&self, options: SenderOptions) -> Result<(), IngestError> {
        let ctx = self.context();
        if options.needs_majority && !ctx.raft.has_majority() {
            return Err(IngestError::SenderNeedsMajority);
        }
        if ctx.raft.settings().sources_need_majority {
            let barrier = timeout(ctx.peers.consensus_timeout(STORE_TIMEOUT), ctx.raft.barrier()).await;
            if !matches!(barrier, Ok(Ok(()))) {
                return Err(IngestError::ClusterNeedsMajority);
            }
        }
        Ok(())
    }

    /// Authenticates the source. Its connection cannot be evicted while the password check is queued, or after it succeeds.
    async fn log_in(
        &self,
        request: &PublishRequest,
        permit: Option<&ConnectionPermit>,
    ) -> Result<(Identity, Option<Login>), IngestError> {
        let ctx = self.context();
        let mount = ctx.find_mount(&request.mount).await.ok_or(IngestError::UnknownMount)?;
        let _in_flight = permit.map(|permit| permit.begin_request().ok_or(IngestError::Evicted)).transpose()?;
        let revision = u64::try_from(ctx.raft.catalog().revision).unwrap_or_default();
        let identity = self.identify(&request.mount, &mount, &request.credentials, request.from.ip()).await?;
        let dj_hash = mount.djs.get(identity.account()).map(|dj| dj.password_hash.clone()).unwrap_or_default();
        let login = (!request.credentials.is_transcoder()).then_some(Login { revision, dj_hash });
        if permit.is_some_and(|permit| !permit.pin()) {
            return Err(IngestError::Evicted);
        }
        Ok((identity, login))
    }

    /// Whether this node is drained and another node is healthy. A drained node still accepts a source that has no alternative.
    fn is_drained(&self) -> bool {
        let ctx = self.context();
        let view = ctx.view.now();
        let drained = ctx.raft.catalog().members.get(&view.me).is_some_and(|me| me.drained);
        drained && view.catalog.members.keys().any(|id| *id != view.me && eligibility(&view, *id).is_ok())
    }

    /// Describes the source for its claim.
    fn origin(&self, request: &PublishRequest, identity: Identity) -> Origin {
        let ctx = self.context();
        let user_agent = request.user_agent.chars().filter(|c| !sanitize::is_unsafe(*c)).take(USER_AGENT_CHARS_MAX);
        let mut origin = Origin {
            node: ctx.raft.node_id(),
            content_type: request.content_type.clone().unwrap_or_else(|| "audio/mpeg".into()),
            source: request.from.ip().to_string(),
            user_agent: user_agent.collect(),
            ice: request.stream_info.clone(),
            since_ms: Some(ctx.clock.now_ms()),
            priority: identity.priority,
            slot_start_ms: identity.access.slot_start_ms(),
            dj: identity.dj.unwrap_or_default(),
            sender: request.sender,
            ..Origin::default()
        };
        let catalog = ctx.raft.catalog();
        if let Credentials::Transcoder { input, .. } = &request.credentials {
            origin = rules::transcoded(origin, input, &catalog);
        }
        if let Some(own) = catalog.origins.get(&request.mount).filter(|claim| is_same_sender(&claim.origin, &origin)) {
            // A sender whose priority was raised by a takeover keeps its rank when it reconnects.
            if own.origin.rank() > origin.rank() {
                origin.priority = own.origin.priority;
                origin.slot_start_ms = own.origin.slot_start_ms;
            }
        }
        origin
    }

    /// Whether a source of a higher rank holds the mount. Its claim may still be pending, or on its way to this node.
    async fn is_outranked(&self, live: &LiveMount, origin: &Origin) -> bool {
        let is_higher = |priority: Option<i32>| priority > Some(origin.priority);
        match self.context().raft.catalog().origins.get(live.name()).map(|claim| &claim.origin) {
            _ if is_higher(live.slot().source().map(|source| source.priority)) => true,
            Some(holder) if holder.rank() > origin.rank() => true,
            Some(holder) if holder.node != origin.node => {
                let response = self.claims().elsewhere().query_holder(holder.node, live).await;
                matches!(response, HolderResponse::Responded { priority, .. } if is_higher(priority))
            }
            _ => false,
        }
    }

    /// Claims the mount for a source, unless the source must wait.
    async fn claim_or_defer(
        &self,
        live: &Arc<LiveMount>,
        (origin, control): (&Origin, &SourceControl),
        options: SenderOptions,
    ) -> Result<Start, IngestError> {
        let ctx = self.context();
        if let Some(present) = ctx.raft.catalog().origins.get(live.name()) {
            let may_return = || may_return(&ctx.view.now(), live.name(), Some(present), origin);
            if let Some(deferral) = rules::deferral(&present.origin, origin, options, may_return) {
                return Ok(Start::Deferred(deferral));
            }
        }
        match seize(self.claims(), live, (origin, control), Urgency::Normal).await {
            Ok((handle, held)) => Ok(Start::OnAir(handle, held)),
            Err(ClaimError::MountInUse) if self.is_outranked(live, origin).await => {
                Ok(Start::Deferred(Deferral::Covered))
            }
            Err(error) => Err(error.into()),
        }
    }
}
