//! The calls of the History service.
//!
//! Every call needs the viewer role, like the live listener counts in `radioctl status`. An operator of some mounts
//! gets only the history of those.

mod erasure;
mod timeline;

use autoradio_cluster::caller::Requester;
use autoradio_history::Replies;
use autoradio_machine::MountName;
use autoradio_proto::admin::{
    CalendarReply, CalendarRequest, EraseSessionsReply, EraseSessionsRequest, HistoryCoverage, ListRecordingsReply,
    PlaysReply, PlaysRequest, RecordingSpan, RoyaltyReportReply, RoyaltyReportRequest, SpotsReply, SpotsRequest,
    StatsReply, StatsRequest, TimelineReply, TimelineRequest,
    history_server::{History, HistoryServer},
};
use futures_util::{StreamExt, TryStreamExt};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tonic::{Request, Response, Status};

use crate::{
    context::{Context, NodeHandle},
    service::{AdminService, parse},
};

/// The recording of an airing begins this much earlier, and ends this much later.
const RECORDING_MARGIN_MS: u64 = 2_000;
/// An airing that starts within a range has ended this long after it.
const AIRING_MS_MAX: u64 = 86_400_000;
/// The spans that are searched for an airing. Spans overlap only after a partition.
const SPANS_SEARCHED: usize = 4;
/// The characters that are encoded in a segment of a path.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// The History service: listener statistics, the play log and royalty reports. Calls fail while the daemon has no
/// running node.
pub(crate) fn history(node: NodeHandle) -> HistoryServer<AdminService> {
    HistoryServer::new(AdminService::new(node))
}

/// The recorded times of a mount, or `None` if it has no recordings. An `until_ms` of 0 means now.
async fn recorded(context: &Context, mount: &MountName, from_ms: u64, until_ms: u64) -> Option<ListRecordingsReply> {
    if !context.recordings.mounts().contains(mount) {
        return None;
    }
    let until_ms = if until_ms == 0 { u64::MAX } else { until_ms.saturating_add(AIRING_MS_MAX) };
    let catalog = context.raft.catalog();
    let is_deleted = !catalog.mounts.contains_key(mount);
    Some(context.recordings.list(mount, (from_ms, until_ms), &|it| is_deleted || catalog.owns(mount, it)).await)
}

fn add_warnings(coverage: Option<&mut HistoryCoverage>, recorded: &ListRecordingsReply) {
    if let Some(coverage) = coverage {
        coverage
            .warnings
            .extend(recorded.warnings.iter().map(|it| format!("links to recordings may be missing: {it}")));
    }
}

/// The path and query with which the HTTP API downloads a period. `spans` are in order of their starts.
fn recording_link(mount: &MountName, spans: &[RecordingSpan], start_ms: u64, end_ms: u64) -> Option<String> {
    let earlier = &spans[..spans.partition_point(|span| span.from_ms < end_ms)];
    let is_recorded = start_ms < end_ms && earlier.iter().rev().take(SPANS_SEARCHED).any(|it| it.until_ms > start_ms);
    is_recorded.then(|| {
        let mount = utf8_percent_encode(mount.as_str().trim_start_matches('/'), SEGMENT);
        let (from_ms, until_ms) =
            (start_ms.saturating_sub(RECORDING_MARGIN_MS), end_ms.saturating_add(RECORDING_MARGIN_MS));
        format!("/api/v1/mounts/{mount}/recordings/audio?from_ms={from_ms}&until_ms={until_ms}")
    })
}

#[tonic::async_trait]
impl History for AdminService {
    type StatsStream = Replies<StatsReply>;
    type PlaysStream = Replies<PlaysReply>;
    type ReportStream = Replies<RoyaltyReportReply>;
    type SpotsStream = Replies<SpotsReply>;
    type TimelineStream = Replies<TimelineReply>;

    async fn calendar(&self, request: Request<CalendarRequest>) -> Result<Response<CalendarReply>, Status> {
        Ok(Response::new(self.for_viewer(&Requester::of(&request)).await?.history.calendar()))
    }

    async fn erase_sessions(
        &self,
        request: Request<EraseSessionsRequest>,
    ) -> Result<Response<EraseSessionsReply>, Status> {
        let asker = Requester::of(&request);
        erasure::erase(&self.for_owner(&asker).await?, &asker).await.map(Response::new)
    }

    async fn stats(&self, request: Request<StatsRequest>) -> Result<Response<Self::StatsStream>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let mount = visible.mount_of_query(&context.raft.catalog(), &request.get_ref().mount)?;
        context.history.stats(StatsRequest { mount, ..request.into_inner() }).await.map(Response::new)
    }

    async fn plays(&self, request: Request<PlaysRequest>) -> Result<Response<Self::PlaysStream>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let mount = visible.mount_of_query(&context.raft.catalog(), &request.get_ref().mount)?;
        context.history.plays(PlaysRequest { mount, ..request.into_inner() }).await.map(Response::new)
    }

    async fn report(&self, request: Request<RoyaltyReportRequest>) -> Result<Response<Self::ReportStream>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let mount = visible.mount_of_query(&context.raft.catalog(), &request.get_ref().mount)?;
        context.history.report(RoyaltyReportRequest { mount, ..request.into_inner() }).await.map(Response::new)
    }

    async fn spots(&self, request: Request<SpotsRequest>) -> Result<Response<Self::SpotsStream>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let mount = visible.mount_of_query(&context.raft.catalog(), &request.get_ref().mount)?;
        let request = SpotsRequest { mount, ..request.into_inner() };
        let replies = context.history.spots(request.clone()).await?;
        let mount: MountName = parse(&request.mount)?;
        let Some(recorded) = recorded(&context, &mount, request.from_ms, request.until_ms).await else {
            return Ok(Response::new(replies));
        };
        let add_links = move |mut reply: SpotsReply| {
            add_warnings(reply.coverage.as_mut(), &recorded);
            for airing in &mut reply.airings {
                let end_ms = airing.time_ms.saturating_add(airing.length_ms);
                airing.recording = recording_link(&mount, &recorded.spans, airing.time_ms, end_ms).unwrap_or_default();
            }
            reply
        };
        Ok(Response::new(replies.map_ok(add_links).boxed()))
    }

    async fn timeline(&self, request: Request<TimelineRequest>) -> Result<Response<Self::TimelineStream>, Status> {
        let (asker, mount) = (Requester::of(&request), parse(&request.get_ref().mount)?);
        let context = self.for_viewer_of(&asker, &mount).await?;
        timeline::read(&context, &asker, mount, request.into_inner()).await.map(Response::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recorded_airing_has_a_link() {
        let mount = MountName::parse("/dj/live.mp3").unwrap();
        let spans = [(10_000, 20_000), (50_000, 60_000)].map(|(from_ms, until_ms)| RecordingSpan {
            from_ms,
            until_ms,
            ..RecordingSpan::default()
        });
        let link = |time_ms: u64, length_ms: u64| recording_link(&mount, &spans, time_ms, time_ms + length_ms);
        let expected = "/api/v1/mounts/dj%2Flive.mp3/recordings/audio?from_ms=10000&until_ms=15000";
        assert_eq!(link(12_000, 1_000).as_deref(), Some(expected));
        assert_eq!([link(1_000, 1_000), link(20_000, 30_000), link(12_000, 0)], [None, None, None]);
    }
}
