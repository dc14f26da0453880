//! Sends the directory requests that are due, and stores their results.

use std::{collections::BTreeMap, time::Duration};

use autoradio_events::http_client::{FORM, HttpClient, Post, PostError};
use autoradio_machine::MountName;
use autoradio_runtime::{
    aligned,
    problems::{Problem, Scope},
};
use autoradio_text::redact;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use url::Url;

use crate::{
    Context,
    rules::{
        Broadcast, Session, Sessions,
        protocol::{self, Accepted, Failure, Outcome},
        schedule::{Action, REQUESTS_MAX, Role, Schedule},
    },
    store::{self, StoreError},
};

/// How often the schedule is checked. It matches the interval of load reports.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of one request. This is the longest timeout that Icecast allows.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a stopping node waits for requests in flight. Without the wait, a new entry's session id could be lost, and
/// the next leader would add the mount a second time.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

struct Announcer<'a> {
    ctx: &'a Context,
    client: HttpClient,
    schedule: Schedule,
    started: Instant,
    /// The Raft term in which this node last caught up with the log.
    synced_term: Option<u64>,
    shown: BTreeMap<String, Problem>,
}

/// Announces mounts until `stop` is cancelled. The entries then stay in the directory, because another node takes over
/// their updates.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    let mut announcer = Announcer {
        ctx,
        client: HttpClient::default(),
        schedule: Schedule::default(),
        started: Instant::now(),
        synced_term: None,
        shown: BTreeMap::new(),
    };
    while !stop.is_cancelled() {
        let stopped = async {
            stop.cancelled().await;
            sleep(STOP_TIMEOUT).await;
        };
        let sent = tokio::select! { sent = announcer.round() => sent, () = stopped => return };
        let sent = sent.unwrap_or_else(|error| {
            tracing::info!(%error, "cannot read the directory's entries; retrying");
            0
        });
        if sent < REQUESTS_MAX {
            stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await;
        }
    }
}

impl Announcer<'_> {
    fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Sends the requests that are due. Returns their number.
    async fn round(&mut self) -> Result<usize, StoreError> {
        let (raft, view, now_ms) = (&self.ctx.raft, self.ctx.view.now(), self.now_ms());
        // The stored entries of a restored cluster are the original's.
        if view.settings.trial {
            self.show(Vec::new());
            return Ok(0);
        }
        let (role, term) = (self.schedule.role(&view, now_ms), raft.term());
        if role == Role::Leader && !view.settings.directory.is_empty() && self.synced_term != Some(term) {
            store::catch_up(raft).await?;
            self.synced_term = Some(term);
            return Ok(0);
        }
        let sessions = if role == Role::Standby { Sessions::new() } else { store::load(raft)? };
        let plan = self.schedule.plan(&view, role, &sessions, now_ms);
        self.show(plan.problems);
        let directory = &view.settings.directory;
        let requests = plan.actions.iter().map(|(mount, action)| self.perform(role, directory, mount, action));
        let outcomes = join_all(requests).await;
        let now_ms = self.now_ms();
        for ((mount, action), outcome) in plan.actions.iter().zip(outcomes) {
            self.schedule.record(mount, action, outcome, now_ms);
        }
        Ok(plan.actions.len())
    }

    fn show(&mut self, problems: Vec<(Option<MountName>, String)>) {
        self.shown.retain(|text, _| problems.iter().any(|(_, current)| current == text));
        for (mount, text) in problems {
            let scope = mount.map_or(Scope::Node, Scope::Mount);
            self.shown.entry(text).or_insert_with_key(|text| self.ctx.problems.raise(scope, text));
        }
    }

    async fn perform(&self, role: Role, directory: &str, mount: &MountName, action: &Action) -> Outcome {
        match action {
            Action::Add(broadcast) => self.add(directory, mount, broadcast).await,
            Action::Touch(session, broadcast) => {
                let outcome = self.post(directory, &protocol::touch(&session.id, broadcast)).await;
                if role == Role::Leader && matches!(outcome, Err(Failure::Refused { .. })) {
                    self.forget(mount, session).await;
                }
                outcome
            }
            Action::Remove(session) => {
                self.remove(mount, session).await;
                self.forget(mount, session).await;
                Ok(Accepted::default())
            }
        }
    }

    async fn add(&self, directory: &str, mount: &MountName, broadcast: &Broadcast) -> Outcome {
        let accepted = self.post(directory, &protocol::add(broadcast)).await?;
        let session = accepted.session(directory, &broadcast.listing)?;
        if let Err(error) = store::create(&self.ctx.raft, mount, &session).await {
            // The session id was not stored, so a later attempt would add a duplicate. Remove the new entry.
            self.remove(mount, &session).await;
            return Err(Failure::Transient(format!("the cluster cannot store the directory entry: {error}")));
        }
        tracing::info!(%mount, directory = redact::origin(directory), "added the mount to the directory");
        Ok(accepted)
    }

    /// Sends one request to remove the mount's entry. If the request fails, the entry expires, because it is no longer
    /// updated.
    async fn remove(&self, mount: &MountName, session: &Session) {
        let directory = redact::origin(&session.directory);
        match self.post(&session.directory, &protocol::remove(&session.id)).await {
            Ok(_) => tracing::info!(%mount, directory, "removed the mount from the directory"),
            Err(error) => {
                tracing::info!(%mount, directory, %error, "cannot remove the mount from the stream directory; its entry will expire")
            }
        }
    }

    async fn forget(&self, mount: &MountName, session: &Session) {
        if let Err(error) = store::delete(&self.ctx.raft, mount, session).await {
            tracing::info!(%mount, %error, "cannot delete the stored directory entry; retrying later");
        }
    }

    async fn post(&self, directory: &str, body: &str) -> Outcome {
        let failed = |error: PostError| Failure::Transient(error.to_string());
        let url = &Url::parse(directory).map_err(|error| failed(error.into()))?;
        let post = Post { url, content_type: FORM, body, authorization: None, timeout: REQUEST_TIMEOUT };
        protocol::outcome(&self.client.post(&post).await.map_err(failed)?)
    }
}
