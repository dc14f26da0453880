//! The calls of the Recordings service.
//!
//! A viewer may list recordings. Only those who may change a mount may download its audio, because the mount's access
//! rules do not apply here.

use autoradio_cluster::caller::Requester;
use autoradio_history::SourceSession;
use autoradio_proto::admin::{
    GetRecordingReply, GetRecordingRequest, ListRecordingsReply, ListRecordingsRequest, RecordedShow, RecordingSpan,
    recordings_server::{Recordings, RecordingsServer},
};
use futures_util::{StreamExt, stream, stream::BoxStream};
use tonic::{Request, Response, Status};

use crate::{
    context::{NoNode, NodeHandle},
    service::{AdminService, parse},
};

/// Maximum number of shows in a response. Only a source that keeps disconnecting causes so many.
const SHOWS_MAX: usize = 20_000;

/// The Recordings service. Calls fail while the daemon has no running node.
pub(crate) fn recordings(node: NodeHandle) -> RecordingsServer<AdminService> {
    RecordingsServer::new(AdminService::new(node))
}

/// Returns the end of a requested range, in which 0 means that there is no end.
fn range_end_ms(from_ms: u64, until_ms: u64) -> Result<u64, Status> {
    Some(if until_ms == 0 { u64::MAX } else { until_ms })
        .filter(|until_ms| from_ms < *until_ms)
        .ok_or_else(|| Status::invalid_argument("the start of the time range must be before its end"))
}

/// The sessions of encoders and DJs of which some audio is stored.
fn shows(sessions: Vec<SourceSession>, spans: &[RecordingSpan]) -> Vec<RecordedShow> {
    let show = |session: SourceSession| {
        let overlap_ms =
            |span: &RecordingSpan| span.until_ms.min(session.end_ms).saturating_sub(span.from_ms.max(session.start_ms));
        let recorded_ms =
            spans.iter().map(overlap_ms).sum::<u64>().min(session.end_ms.saturating_sub(session.start_ms));
        RecordedShow { dj: session.dj, from_ms: session.start_ms, until_ms: session.end_ms, recorded_ms }
    };
    let live = sessions.into_iter().filter(|session| matches!(session.kind.as_str(), "source" | "dj"));
    live.map(show).filter(|show| show.recorded_ms > 0).take(SHOWS_MAX + 1).collect()
}

#[tonic::async_trait]
impl Recordings for AdminService {
    type GetStream = BoxStream<'static, Result<GetRecordingReply, Status>>;

    async fn list(&self, request: Request<ListRecordingsRequest>) -> Result<Response<ListRecordingsReply>, Status> {
        let context = self.for_viewer(&Requester::of(&request)).await?;
        let ListRecordingsRequest { mount, from_ms, until_ms } = request.into_inner();
        let mount = parse(&mount)?;
        let mut reply = context.recordings.list(&mount, from_ms, range_end_ms(from_ms, until_ms)?).await;
        let starts = reply.spans.iter().map(|span| span.from_ms);
        let Some((first_ms, last_ms)) = starts.min().zip(reply.spans.iter().map(|span| span.until_ms).max()) else {
            if reply.warnings.is_empty() && !context.raft.catalog().mounts.contains_key(&mount) {
                return Err(Status::not_found(format!(
                    "there is no mount {mount}, and no recording of it for that time; see: radioctl list-mounts"
                )));
            }
            return Ok(Response::new(reply));
        };
        match context.history.source_sessions(&mount, first_ms, last_ms).await {
            Ok(found) => {
                reply.shows = shows(found.sessions, &reply.spans);
                reply.warnings.extend(found.warnings.iter().map(|warning| format!("shows may be missing: {warning}")));
            }
            Err(status) => reply.warnings.push(format!("the shows are not listed: {}", status.message())),
        }
        if reply.shows.len() > SHOWS_MAX {
            reply.shows.truncate(SHOWS_MAX);
            reply.warnings.push(format!("only the first {SHOWS_MAX} shows are listed; give a later --from"));
        }
        Ok(Response::new(reply))
    }

    async fn get(&self, request: Request<GetRecordingRequest>) -> Result<Response<Self::GetStream>, Status> {
        let (requester, GetRecordingRequest { mount, from_ms, until_ms }) =
            (Requester::of(&request), request.into_inner());
        let mount = parse(&mount)?;
        let context = self.for_mount(&requester, &mount).await?;
        let download = context.recordings.download(mount, from_ms, range_end_ms(from_ms, until_ms)?).await?;
        let replies = stream::try_unfold((download, context.stop), |(mut download, stop)| async move {
            // A stopping node sends an error, so that the client does not take a part of the file for all of it.
            let reply = stop.run_until_cancelled(download.next_reply()).await.ok_or(NoNode::Stopping)??;
            Ok::<_, Status>(reply.map(|reply| (reply, (download, stop))))
        });
        Ok(Response::new(replies.boxed()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_are_the_live_sessions_with_stored_audio() {
        let session = |kind: &str, dj: &str, start_ms, end_ms| SourceSession {
            kind: kind.into(),
            dj: dj.into(),
            start_ms,
            end_ms,
        };
        let sessions = vec![
            session("dj", "expired", 0, 90),
            session("dj", "ada", 90, 350),
            session("fallback", "", 350, 380),
            session("source", "", 380, 400),
        ];
        let span = |from_ms, until_ms| RecordingSpan { from_ms, until_ms, ..RecordingSpan::default() };
        let shows = shows(sessions, &[span(100, 200), span(300, 400)]);
        let shows: Vec<_> = shows.iter().map(|show| (show.dj.as_str(), show.recorded_ms)).collect();
        assert_eq!(shows, [("ada", 150), ("", 20)]);
    }
}
