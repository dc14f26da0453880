//! Runs a query on this node's copy, after fetching the newest records from all nodes.

use std::time::Duration;

use autoradio_history_db::{self as db, Reader, Selection};
use autoradio_placement::{label::node_label, reports::history::HistoryRole};
use autoradio_proto::{admin::HistoryCoverage, peer::HistoryQuery};
use futures_util::{FutureExt, StreamExt, future, stream};
use jiff::{Timestamp, tz::TimeZone};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{Encoded, QUERY_TIMEOUT, request::Query, results, sink::Sink};
use crate::{
    Context,
    copy::{Fetcher, Scope, update_role},
    erasure,
    error::HistoryError,
    gaps,
    rules::{
        coverage::{self, Absence, CopyState, MissingNode},
        replicas::{self, Peer},
    },
};

/// How long a query waits for the newest records, on a LAN. The result names the nodes that were slower.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(4);

/// Runs `query`. Nothing happens until the stream is polled, and dropping the stream cancels the query.
pub(crate) fn execute(fetcher: Fetcher, query: HistoryQuery) -> Encoded {
    let (sink, messages) = Sink::channel();
    let run = async move {
        let (database, context) = (&fetcher.database, fetcher.database.context.clone());
        context.metrics.queries_total.inc();
        // Take the time first, so that every heartbeat that the refresh fetches is later.
        let now_ms = context.now_ms();
        let role = database.state(|state| state.role());
        let (copy, generation) = refresh(&fetcher).await;
        // The refresh writes to the database, so it is often the first to find damage.
        let peers = replicas::peers(&context.view.now(), context.raft.now_ms());
        if replicas::should_yield_query(role, copy.role, &peers) {
            return Err(HistoryError::Replaced);
        }
        let started_ms = database.started_ms;
        let work = move |reader: &Reader| {
            let (zone, settings) = (context.time_zone()?, context.raft.settings());
            let query = Query::parse(&query, now_ms, &zone, settings.domain().unwrap_or("autoradio"))?;
            let mut warnings = coverage::of_copy(&copy, query.selection().until_ms, &zone);
            if warnings.is_empty() {
                check_mount(&context, reader, &query)?;
            }
            warnings.extend(gaps::warnings(&context, started_ms, reader, query.selection())?);
            let found = HistoryCoverage { node: copy.node, warnings, timezone: settings.timezone.clone() };
            let of_listeners = listener_warnings(&context, query.selection(), &zone)?;
            results::run(reader, &query, (found, of_listeners), (&zone, &context.raft.catalog()), &sink)
        };
        tokio::select! {
            result = database.read_generation(generation, QUERY_TIMEOUT, work) => result,
            error = database.stalled() => Err(error),
        }
    };
    let failure =
        run.into_stream().filter_map(|result| future::ready(result.err().map(|error| Err(Status::from(error)))));
    stream::select(ReceiverStream::new(messages).map(Ok), failure).boxed()
}

/// The warnings that concern only the figures of listeners.
fn listener_warnings(context: &Context, selection: &Selection, zone: &TimeZone) -> db::Result<Vec<String>> {
    let erased_ms = erasure::ordered_ms(&context.raft, context.now_ms());
    let (day_ms, _) = db::day_range(zone.to_datetime(Timestamp::from_millisecond(erased_ms)?).date(), zone)?;
    let is_erased = selection.from_ms < erased_ms && day_ms < selection.until_ms;
    let off = (!context.raft.settings().history).then(|| coverage::LISTENERS_ARE_OFF.to_owned());
    Ok(off.into_iter().chain(is_erased.then(|| coverage::erased(erased_ms, zone))).collect())
}

/// Rejects a mistyped mount, whose empty result would look like a real one. A deleted mount has records, and passes.
fn check_mount(context: &Context, reader: &Reader, query: &Query) -> db::Result<()> {
    // Recordings request source sessions, and can be older than the history.
    let mount = query.selection().mount.as_ref().filter(|_| !matches!(query, Query::Sources(_)));
    let Some(mount) = mount else { return Ok(()) };
    let exists = context.raft.with_catalog(|catalog| catalog.mounts.keys().any(|name| name.as_str() == mount));
    if exists || reader.has_mount(mount)? { Ok(()) } else { Err(db::Error::UnknownMount(mount.clone())) }
}

/// Fetches the newest records of one node. Returns the reason if they are missing.
async fn refresh_from(fetcher: &Fetcher, peer: &Peer) -> Option<Absence> {
    if peer.unreachable_ms.is_some() {
        return Some(Absence::Unreachable);
    }
    if peer.role == HistoryRole::Failed {
        return Some(Absence::NotStoring);
    }
    let limit = fetcher.database.context.peers.consensus_timeout(REFRESH_TIMEOUT);
    match timeout(limit, fetcher.fetch(peer.id, Scope::Observed)).await {
        Ok(Ok(())) => None,
        Ok(Err(_)) | Err(_) => Some(Absence::NotFetched),
    }
}

/// Brings this node's copy up to date, as far as that is possible in a few seconds. Returns the copy's state, and the
/// generation of the database that the state describes.
async fn refresh(fetcher: &Fetcher) -> (CopyState, u64) {
    let (database, context) = (&fetcher.database, &fetcher.database.context);
    let view = context.view.now();
    let peers = replicas::peers(&view, context.raft.now_ms());
    let flushed = timeout(REFRESH_TIMEOUT, database.flush()).await;
    update_role(database);
    let absences = future::join_all(peers.iter().map(|peer| refresh_from(fetcher, peer))).await;
    update_role(database);
    database.state(|state| {
        let is_storing = matches!(flushed, Ok(Ok(()))) && state.role() != HistoryRole::Failed;
        let own = (!is_storing).then(|| (context.name.clone(), Absence::NotStoring));
        let others =
            peers.iter().zip(absences).filter_map(|(peer, absence)| Some((node_label(&view, peer.id), absence?)));
        let missing = own.into_iter().chain(others).map(|(name, absence)| {
            let known_until_ms = state.inventory.known_until_ms(&name);
            MissingNode { name, absence, known_until_ms }
        });
        let copy = CopyState {
            node: context.name.clone(),
            role: state.duty,
            has_lost_database: state.has_lost_database,
            missing: missing.collect(),
        };
        (copy, state.inventory.generation())
    })
}
