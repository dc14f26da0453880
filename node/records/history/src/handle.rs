//! The interface of this crate.

use std::sync::Arc;

use autoradio_files::data::Dataset;
use autoradio_machine::MountName;
use autoradio_placement::reports::history::HistoryLoad;
use autoradio_proto::{
    admin::{
        CalendarReply, PlaysReply, PlaysRequest, RoyaltyReportReply, RoyaltyReportRequest, SpotsReply, SpotsRequest,
        StatsReply, StatsRequest, TimelineReply, TimelineRequest,
    },
    peer::{
        HistoryQuery, HistoryReply, HistoryRequest, SourceSessionsReply, SourceSessionsRequest, history_query::Kind,
        history_request::Call,
    },
};
use bytes::Bytes;
use futures_util::{
    FutureExt, StreamExt, TryStreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use prost::Message;
use tonic::Status;

use crate::{
    Context,
    copy::{self, Fetcher, serve},
    erasure,
    error::HistoryError,
    export, gaps, query,
    storage::{self, Database},
};

/// The most bytes in one reply to another node.
const REPLY_BYTES_MAX: usize = 1 << 20;

/// The messages of a result. Dropping the stream cancels the query.
pub type Replies<T> = BoxStream<'static, Result<T, Status>>;

/// The listener history of the whole cluster, as one node serves it. Cheap to clone.
///
/// The query methods check no permissions. They fail with `INVALID_ARGUMENT` for an invalid request, and with
/// `UNAVAILABLE` if no node can read its copy.
#[derive(Clone)]
pub struct History {
    fetcher: Fetcher,
}

impl History {
    /// Creates the handle. It does not touch the disk.
    #[must_use]
    pub fn new(context: Context) -> Self {
        Self { fetcher: Fetcher::new(Database::new(context)) }
    }

    fn context(&self) -> &Context {
        &self.fetcher.database.context
    }

    /// Starts the tasks that store, copy, maintain and export the history. They run until the node stops.
    pub fn start(&self) {
        self.context().supervisor.supervise("history recorder", self.fetcher.database.clone(), |database, stop| {
            Box::pin(storage::record(database, stop))
        });
        self.supervise("history replicator", |fetcher| copy::replicate(fetcher).boxed());
        self.supervise("history maintenance", |fetcher| storage::maintain(&fetcher.database).boxed());
        self.supervise("history restore", |fetcher| copy::import_backups(fetcher).boxed());
        self.supervise("history erasure", |fetcher| erasure::erase(&fetcher.database).boxed());
        self.supervise("history gaps", |fetcher| gaps::store(&fetcher.database).boxed());
        self.supervise("history export", |fetcher| export::export(&fetcher.database).boxed());
    }

    fn supervise(&self, name: &'static str, task: for<'a> fn(&'a Fetcher) -> BoxFuture<'a, ()>) {
        self.context().supervisor.supervise(name, self.fetcher.clone(), move |fetcher, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(task(fetcher)).await;
            })
        });
    }

    /// The interface for hand-overs and backups.
    #[must_use]
    pub fn dataset(&self) -> Arc<dyn Dataset> {
        Arc::new(self.fetcher.clone())
    }

    /// The history's fields of this node's load report.
    #[must_use]
    pub fn load(&self) -> HistoryLoad {
        let uptime_ms = self.context().raft.now_ms();
        self.fetcher.database.state(|state| state.load(uptime_ms))
    }

    /// The cluster's time and time zone.
    #[must_use]
    pub fn calendar(&self) -> CalendarReply {
        let context = self.context();
        let zone = context.raft.settings().zone();
        let tzif = zone.rules.map(|rules| rules.tzif.clone().into()).unwrap_or_default();
        CalendarReply { timezone: zone.name, now_ms: context.observer.now_ms(), tzif }
    }

    async fn query<T: Message + Default + 'static>(&self, kind: Kind, request: Vec<u8>) -> Result<Replies<T>, Status> {
        let messages = query::route(&self.fetcher, HistoryQuery { kind: kind.into(), request: request.into() }).await?;
        Ok(messages.map(|message| Ok(T::decode(message?).map_err(HistoryError::from)?)).boxed())
    }

    /// Listener statistics.
    pub async fn stats(&self, request: StatsRequest) -> Result<Replies<StatsReply>, Status> {
        self.query(Kind::Stats, request.encode_to_vec()).await
    }

    /// The titles that a mount played, with their audience.
    pub async fn plays(&self, request: PlaysRequest) -> Result<Replies<PlaysReply>, Status> {
        self.query(Kind::Plays, request.encode_to_vec()).await
    }

    /// The airings of a mount's inserts, also the missed ones. The caller adds the links to recordings.
    pub async fn spots(&self, request: SpotsRequest) -> Result<Replies<SpotsReply>, Status> {
        self.query(Kind::Spots, request.encode_to_vec()).await
    }

    /// A mount's timeline, or its months on air. The caller adds the changes and the links to recordings.
    pub async fn timeline(&self, request: TimelineRequest) -> Result<Replies<TimelineReply>, Status> {
        self.query(Kind::Timeline, request.encode_to_vec()).await
    }

    /// A royalty report.
    pub async fn report(&self, request: RoyaltyReportRequest) -> Result<Replies<RoyaltyReportReply>, Status> {
        self.query(Kind::Report, request.encode_to_vec()).await
    }

    /// The source sessions of a mount that overlap a time range, oldest first. An `until_ms` of 0 means now.
    pub async fn source_sessions(
        &self,
        mount: &MountName,
        from_ms: u64,
        until_ms: u64,
    ) -> Result<SourceSessionsReply, Status> {
        let request = SourceSessionsRequest { mount: mount.to_string(), from_ms, until_ms };
        let mut replies = self.query::<SourceSessionsReply>(Kind::Sources, request.encode_to_vec()).await?;
        let mut all = SourceSessionsReply::default();
        while let Some(reply) = replies.try_next().await? {
            all.sessions.extend(reply.sessions);
            all.warnings.extend(reply.warnings);
        }
        Ok(all)
    }

    /// Handles another node's `History` RPC.
    pub fn serve_peer(&self, request: HistoryRequest) -> Replies<HistoryReply> {
        let fetcher = self.fetcher.clone();
        let respond = async move {
            let database = &fetcher.database;
            let response = match request.call {
                Some(Call::Query(request)) => return Ok(query::execute(fetcher.clone(), request)),
                Some(call) => serve::respond(database, call).await,
                None => return Err(Status::unimplemented("this node does not know the history call; upgrade it")),
            };
            let response = Bytes::from(response?);
            let chunks: Vec<_> = response.chunks(REPLY_BYTES_MAX).map(|chunk| Ok(response.slice_ref(chunk))).collect();
            Ok::<query::Encoded, Status>(stream::iter(chunks).boxed())
        };
        stream::once(respond).try_flatten().map_ok(|data| HistoryReply { data }).boxed()
    }
}
