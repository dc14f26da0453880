//! The calls of the Recordings service.
//!
//! A viewer may list recordings. [`autoradio_machine::Catalog::permit_audio`] decides who may download them.

pub(crate) mod download;

use autoradio_cluster::caller::Requester;
use autoradio_history::SourceSession;
use autoradio_machine::{Command, MountName, Reassignment, UniqueId};
use autoradio_proto::{
    admin::{
        GetRecordingReply, GetRecordingRequest, ListRecordingsReply, ListRecordingsRequest, ReassignRecordingsReply,
        ReassignRecordingsRequest, RecordedShow, RecordingSpan,
        recordings_server::{Recordings, RecordingsServer},
    },
    failure,
};
use autoradio_text::{Action, advise};
use futures_util::stream::BoxStream;
use tonic::{Request, Response, Status};

use self::download::{Downloader, RecordingDownload};
use crate::{
    context::{Context, NodeHandle},
    error::{from_raft, from_refusal},
    mounts,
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
        .ok_or_else(|| failure::invalid("the start of the time range must be before its end"))
}

/// A show, with the id of its DJ.
pub(crate) type Show = (RecordedShow, UniqueId);

/// The sessions of encoders and DJs of which some audio is stored.
fn shows(sessions: Vec<SourceSession>, spans: &[RecordingSpan]) -> Vec<Show> {
    let show = |session: SourceSession| {
        let overlap_ms =
            |span: &RecordingSpan| span.until_ms.min(session.end_ms).saturating_sub(span.from_ms.max(session.start_ms));
        let recorded_ms =
            spans.iter().map(overlap_ms).sum::<u64>().min(session.end_ms.saturating_sub(session.start_ms));
        let id = session.dj_id.map_or_else(|| UniqueId::of_dj_name(&session.dj), UniqueId);
        let (from_ms, until_ms) = (session.start_ms, session.end_ms);
        (RecordedShow { dj: session.dj, from_ms, until_ms, recorded_ms, earlier_dj_id: String::new() }, id)
    };
    let live = sessions.into_iter().filter(|session| matches!(session.kind.as_str(), "source" | "dj"));
    live.map(show).filter(|(show, _)| show.recorded_ms > 0).take(SHOWS_MAX + 1).collect()
}

/// Lists the spans and gaps that were recorded under a name, and separately the shows. `with_earlier` includes the
/// recordings of earlier mounts.
pub(crate) async fn list(
    context: &Context,
    mount: &MountName,
    range_ms: (u64, u64),
    with_earlier: bool,
) -> (ListRecordingsReply, Vec<Show>) {
    let catalog = context.raft.catalog();
    let mut reply = context.recordings.list(mount, range_ms, &|it| with_earlier || catalog.owns(mount, it)).await;
    let (starts, mut all) = (reply.spans.iter().map(|span| span.from_ms), Vec::new());
    let Some((first_ms, last_ms)) = starts.min().zip(reply.spans.iter().map(|span| span.until_ms).max()) else {
        return (reply, all);
    };
    match context.history.source_sessions(mount, first_ms, last_ms).await {
        Ok(found) => {
            all = shows(found.sessions, &reply.spans);
            reply.warnings.extend(found.warnings.iter().map(|warning| format!("shows may be missing: {warning}")));
        }
        Err(status) => reply.warnings.push(format!("the shows are not listed: {}", status.message())),
    }
    if all.len() > SHOWS_MAX {
        all.truncate(SHOWS_MAX);
        reply.warnings.push(format!("only the first {SHOWS_MAX} shows are listed; give a later --from"));
    }
    let djs: Vec<_> = catalog.mounts.get(mount).iter().flat_map(|settings| settings.djs.keys()).collect();
    for (show, id) in all.iter_mut().filter(|(show, _)| !show.dj.is_empty()) {
        if !std::iter::once(&show.dj).chain(djs.iter().copied()).any(|dj| catalog.is_show_of(mount, dj, *id)) {
            show.earlier_dj_id = id.to_string();
        }
    }
    (reply, all)
}

impl AdminService {
    /// Starts the download of [`Recordings::get`].
    ///
    /// # Errors
    /// The caller may not get the audio, or nothing was recorded.
    pub async fn download(&self, request: Request<GetRecordingRequest>) -> Result<RecordingDownload, Status> {
        let (requester, GetRecordingRequest { mount, from_ms, until_ms }) =
            (Requester::of(&request), request.into_inner());
        let mount = parse(&mount)?;
        let context = self.for_mount(&requester, &mount).await?;
        let range_ms = (from_ms, range_end_ms(from_ms, until_ms)?);
        Box::pin(download::open(&context, Downloader::Account(requester), mount, range_ms)).await
    }
}

#[tonic::async_trait]
impl Recordings for AdminService {
    type GetStream = BoxStream<'static, Result<GetRecordingReply, Status>>;

    async fn list(&self, request: Request<ListRecordingsRequest>) -> Result<Response<ListRecordingsReply>, Status> {
        let (requester, ListRecordingsRequest { mount, from_ms, until_ms }) =
            (Requester::of(&request), request.into_inner());
        let mount = parse(&mount)?;
        let context = self.for_viewer_of(&requester, &mount).await?;
        let is_owner = context.raft.read_as(&requester, |machine, who| Ok(machine.is_owner(who))).await;
        let exists = context.raft.catalog().mounts.contains_key(&mount);
        let with_earlier = is_owner.map_err(|refusal| from_refusal(&refusal))? || !exists;
        let (reply, shows) = list(&context, &mount, (from_ms, range_end_ms(from_ms, until_ms)?), with_earlier).await;
        if !exists && reply.spans.is_empty() && reply.warnings.is_empty() {
            return Err(failure::not_found(advise!(
                Action::ListMounts,
                "there is no mount {mount}, and no recording of it for that time"
            )));
        }
        Ok(Response::new(ListRecordingsReply { shows: shows.into_iter().map(|(show, _)| show).collect(), ..reply }))
    }

    async fn get(&self, request: Request<GetRecordingRequest>) -> Result<Response<Self::GetStream>, Status> {
        Ok(Response::new(self.download(request).await?.replies))
    }

    async fn reassign(
        &self,
        request: Request<ReassignRecordingsRequest>,
    ) -> Result<Response<ReassignRecordingsReply>, Status> {
        let (requester, ReassignRecordingsRequest { mount, id, dj, undo }) =
            (Requester::of(&request), request.into_inner());
        let (context, mount) = (self.for_owner(&requester).await?, parse(&mount)?);
        let (settings, _) = mounts::get(&context.raft, &mount).await?;
        let (dj, see) = (Some(dj).filter(|dj| !dj.is_empty()), Action::ListRecordings.on(&mount));
        if let Some(dj) = dj.as_ref().filter(|dj| !settings.djs.contains_key(*dj)) {
            return Err(crate::djs::no_dj(&mount, dj));
        }
        let id: UniqueId = id.parse().map_err(|_| failure::invalid(format!("{id:?} is not an id{see}")))?;
        if !undo {
            // An id with a typing error would otherwise be accepted, and have no effect.
            let (reply, shows) = list(&context, &mount, (0, u64::MAX), true).await;
            let catalog = context.raft.catalog();
            let (what, is_known) = match dj {
                Some(_) => ("show", shows.iter().any(|(show, dj_id)| *dj_id == id && !show.dj.is_empty())),
                None => {
                    let is_own = catalog.identity(&mount).is_some_and(|it| it.own.owns(id));
                    ("recording", is_own || reply.spans.iter().any(|span| span.earlier_mount_id == id.to_string()))
                }
            };
            if !is_known {
                return Err(failure::not_found(format!("{mount} has no {what} with the id {id}{see}")));
            }
        }
        let command = Command::Reassign(Reassignment { mount, dj, id, undo });
        context.raft.propose_as(&requester, command).await.map_err(|error| from_raft(&error))?;
        Ok(Response::new(ReassignRecordingsReply {}))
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
            dj_id: None,
        };
        let sessions = vec![
            session("dj", "expired", 0, 90),
            session("dj", "ada", 90, 350),
            session("fallback", "", 350, 380),
            session("source", "", 380, 400),
        ];
        let span = |from_ms, until_ms| RecordingSpan { from_ms, until_ms, ..RecordingSpan::default() };
        let shows = shows(sessions, &[span(100, 200), span(300, 400)]);
        let shows: Vec<_> = shows.iter().map(|(show, _)| (show.dj.as_str(), show.recorded_ms)).collect();
        assert_eq!(shows, [("ada", 150), ("", 20)]);
    }
}
