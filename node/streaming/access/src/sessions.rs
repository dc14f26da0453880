//! Admits players that send many requests, possibly to different nodes: HLS players and the web player.
//!
//! The first request starts a session. A node that does not know a session requests it from the session's keepers, the
//! two nodes that store it (`rules/sessions.rs`). The player is therefore authenticated once, and its listening time
//! continues on every node.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use autoradio_cluster::{peer::Lane, trust::now_ms};
use autoradio_machine::NodeId;
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_proto::peer::{ListenersRequest, SharedSession, SharedSessions, listeners_request::Action};
use autoradio_runtime::{
    aligned,
    connection_limits::{FairLimiter, FairPermit},
};
use autoradio_stream::logs::Grant;
use bytes::Bytes;
use futures_util::{StreamExt, future::join_all, stream::FuturesUnordered};
use prost::Message;
use sha2::{Digest, Sha256};
use tokio::time::timeout;

use crate::{
    Access, Applicant, Denial, Pass,
    keys::Keys,
    link::LinkError,
    rules::{
        Rules, has_rules, needs_credentials,
        sessions::{OWN_SESSIONS_MAX, Record, SessionKey, SessionTable, keepers},
    },
};

/// How often this node reports the sessions that it serves to the nodes that store them.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of a request to a node that stores sessions. A report that times out is not retried, because the next
/// report replaces it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// The size at which a session report is split into several messages. It is far below gRPC's message size limit.
const MESSAGE_BYTES: usize = 256 << 10;
/// How long rejected requests keep a session alive after its listening time has ended. Otherwise the session would
/// expire, and a player that retries would start a new session.
const RETRIES_MS: u64 = 60_000;

/// This node's sessions.
pub(crate) struct Sessions {
    table: Mutex<SessionTable>,
    slots: FairLimiter,
}

impl Default for Sessions {
    fn default() -> Self {
        Self { table: Mutex::default(), slots: FairLimiter::new(OWN_SESSIONS_MAX) }
    }
}

/// Starts the task that reports and ends sessions.
pub(crate) fn start(access: &Access) {
    access.0.ctx.supervisor.supervise("listener sessions", access.clone(), |access, stop| {
        Box::pin(async move {
            while stop.run_until_cancelled(aligned::sleep(REPORT_INTERVAL)).await.is_some() {
                let unreported = access.table().take_unreported(now_ms());
                let ended = access.table().take_ended(now_ms());
                access.end_sessions(ended);
                stop.run_until_cancelled(access.report(unreported)).await;
            }
        })
    });
}

impl Access {
    /// Checks the access rules for a request from an HLS player, the web player or a redirected listener.
    ///
    /// # Errors
    /// A rule rejects the listener.
    pub async fn join(&self, applicant: &Applicant<'_>) -> Result<Pass, Denial> {
        let joined = if self.is_banned(applicant.ip(), applicant.user_agent()) {
            Err(Denial::Banned)
        } else if self.is_protected(applicant) {
            // Box this future, so that requests for open mounts use no memory for it.
            Box::pin(self.join_protected(applicant)).await
        } else {
            Ok(Pass::default())
        };
        joined.inspect_err(|denial| self.count(applicant, *denial))
    }

    /// Handles a list of sessions from another node. Sessions that come with a grant are stored, and the others are
    /// looked up locally. Returns this node's version of each session that differs from the version received.
    #[must_use]
    pub fn exchange_sessions(&self, sessions: &[SharedSession]) -> Vec<SharedSession> {
        let now_ms = now_ms();
        let differing = |session: &SharedSession| {
            let sent = decode(session, now_ms);
            self.merge(sent.clone(), None, now_ms);
            let known = self.table().get(key_of(session)?, now_ms)?;
            if sent.is_some_and(|sent| sent.grant.id == known.grant.id) { None } else { encode(&known, now_ms) }
        };
        sessions.iter().filter_map(differing).collect()
    }

    /// Serializes all sessions for the handover to the next process.
    #[must_use]
    pub fn save_sessions(&self) -> Bytes {
        let (all, now_ms) = (self.table().all(), now_ms());
        SharedSessions { sessions: all.iter().filter_map(|it| encode(it, now_ms)).collect() }.encode_to_vec().into()
    }

    /// Continues the sessions that the previous process saved.
    pub fn restore_sessions(&self, saved: Bytes) {
        match SharedSessions::decode(saved) {
            Ok(saved) => self.merge_all(&saved.sessions),
            Err(error) => {
                tracing::warn!(%error, "cannot read the saved listener sessions; HLS players will be authenticated again")
            }
        }
    }

    async fn join_protected(&self, applicant: &Applicant<'_>) -> Result<Pass, Denial> {
        let catalog = self.0.ctx.raft.catalog();
        let keys = self.keys(&catalog);
        let rules = Rules::new(&catalog, applicant.mount, keys.as_ref().map(|keys| keys.id));
        rules.check_country(|| self.0.countries.of(applicant.ip()))?;
        let key = session_key(applicant, &rules, keys.as_deref());
        let known = self.table().get(key, now_ms());
        let grant = match known {
            Some(record) => record.grant,
            None => self.find_or_start(applicant, key).await?,
        };
        let now_ms = now_ms();
        let checked = rules.check_grant(&grant, now_ms);
        let is_retry = checked == Err(Denial::TimeUp)
            && rules.ends_ms(grant.since_ms, grant.ends_ms).is_some_and(|ends_ms| now_ms < ends_ms + RETRIES_MS);
        if is_retry {
            self.table().touch(key, now_ms);
        }
        checked.map(|_| Pass::new(self, Some(grant)))
    }

    async fn find_or_start(&self, applicant: &Applicant<'_>, key: SessionKey) -> Result<Arc<Grant>, Denial> {
        // Screen first, so that wrong credentials cause no requests to other nodes. A link that has expired may still
        // belong to a session.
        let screening = self.screen_protected(applicant).await;
        if let Err(denial) = screening
            && denial != Denial::Link(LinkError::Expired)
        {
            return Err(denial);
        }
        if let Some(record) = self.find(key).await {
            return Ok(record.grant);
        }
        let (screening, slot) = (screening?, self.0.sessions.slots.acquire(applicant.ip()).map_err(|_| Denial::Busy)?);
        let grant = Arc::new(Grant { session: Some(key), ..self.ask_backends(applicant, screening).await? });
        let record = Record { key, grant: grant.clone(), last_seen_ms: now_ms() };
        self.merge(Some(record.clone()), Some(slot), record.last_seen_ms);
        // Wait for the keepers, because the player's next request may reach another node.
        self.report(vec![record]).await;
        let winner = self.table().get(key, now_ms());
        Ok(winner.map_or(grant, |record| record.grant))
    }

    /// Requests a session from the nodes that store it, and returns as soon as one of them has it.
    async fn find(&self, key: SessionKey) -> Option<Record> {
        let wanted = SharedSession { key: key.to_be_bytes().to_vec().into(), ..SharedSession::default() };
        let others = keepers(&self.live_nodes(), key).into_iter().filter(|node| *node != self.0.ctx.raft.node_id());
        let mut requests: FuturesUnordered<_> = others.map(|node| self.exchange(node, vec![wanted.clone()])).collect();
        loop {
            let found = self.table().get(key, now_ms());
            if found.is_some() {
                return found;
            }
            requests.next().await?;
        }
    }

    /// Sends sessions to their keepers.
    async fn report(&self, records: Vec<Record>) {
        if records.is_empty() {
            return;
        }
        let (nodes, me, now_ms) = (self.live_nodes(), self.0.ctx.raft.node_id(), now_ms());
        let (mut open, mut messages) = (BTreeMap::<NodeId, (usize, Vec<SharedSession>)>::new(), Vec::new());
        for (key, session) in records.iter().filter_map(|record| Some((record.key, encode(record, now_ms)?))) {
            for node in keepers(&nodes, key).into_iter().filter(|node| *node != me) {
                let (bytes, sessions) = open.entry(node).or_default();
                *bytes += session.encoded_len();
                sessions.push(session.clone());
                if *bytes >= MESSAGE_BYTES {
                    *bytes = 0;
                    messages.push((node, std::mem::take(sessions)));
                }
            }
        }
        messages.extend(open.into_iter().map(|(node, (_, sessions))| (node, sessions)).filter(|it| !it.1.is_empty()));
        join_all(messages.into_iter().map(|(node, sessions)| self.exchange(node, sessions))).await;
    }

    /// Sends one message to a node that stores these sessions (a keeper), and merges the sessions in its response into
    /// the local table.
    async fn exchange(&self, node: NodeId, sessions: Vec<SharedSession>) {
        let (peers, action) = (&self.0.ctx.peers, Action::Sessions(SharedSessions { sessions }));
        let call = async {
            let mut client = peers.client_on(node, Lane::Data).map_err(|error| error.to_string())?;
            let request = ListenersRequest { mount: String::new(), action: Some(action) };
            client.listeners(request).await.map_err(|status| status.to_string())
        };
        match timeout(peers.request_timeout(node, REQUEST_TIMEOUT), call).await {
            Ok(Ok(response)) => self.merge_all(&response.into_inner().sessions),
            Ok(Err(error)) => {
                tracing::debug!(node, error, "request to the node that stores the listener sessions failed")
            }
            Err(_) => tracing::debug!(node, "request to the node that tracks listener sessions timed out"),
        }
    }

    fn merge_all(&self, sessions: &[SharedSession]) {
        let now_ms = now_ms();
        for session in sessions {
            self.merge(decode(session, now_ms), None, now_ms);
        }
    }

    fn merge(&self, record: Option<Record>, slot: Option<FairPermit>, now_ms: u64) {
        let ended = record.and_then(|record| self.table().merge(record, slot, now_ms));
        self.end_sessions(ended.into_iter().collect());
    }

    /// Reports that the listeners of the `ended` sessions have left. Several nodes store each session, and only the
    /// first of those nodes sends the report.
    fn end_sessions(&self, mut ended: Vec<Record>) {
        ended.retain(|record| !record.grant.departures.is_empty());
        if ended.is_empty() {
            return;
        }
        let (nodes, me) = (self.live_nodes(), self.0.ctx.raft.node_id());
        for Record { key, grant, last_seen_ms } in ended {
            if keepers(&nodes, key).first() == Some(&me) {
                self.report_departure(&grant, last_seen_ms.min(grant.ends_ms.unwrap_or(u64::MAX)));
            }
        }
    }

    fn live_nodes(&self) -> Vec<NodeId> {
        let view = self.0.ctx.view.now();
        view.catalog.members.keys().copied().filter(|node| *node == view.me || is_alive(&view, *node)).collect()
    }

    pub(crate) fn table(&self) -> MutexGuard<'_, SessionTable> {
        self.0.sessions.table.lock().expect("the session lock is not poisoned")
    }
}

/// Computes the key that identifies a player's session.
///
/// The key is derived from the mounts that have access rules, not from the requested mount, so that the variants of an
/// HLS stream share a session. It also includes the account's password hash, so that a new password starts a new
/// session.
fn session_key(applicant: &Applicant<'_>, rules: &Rules<'_>, keys: Option<&Keys>) -> SessionKey {
    let (mut hash, login) = (Sha256::new(), applicant.login(keys).unwrap_or_default());
    let mut add = |text: &str| {
        hash.update((text.len() as u64).to_be_bytes());
        hash.update(text.as_bytes());
    };
    let playback = applicant.head.header("x-playback-session-id").unwrap_or_default();
    for text in [&applicant.ip().to_string(), applicant.user_agent(), playback, &login.user, &login.password] {
        add(text);
    }
    for (name, mount) in rules.mounts.iter().filter(|(_, mount)| has_rules(mount)) {
        add(name.as_str());
        add(if needs_credentials(mount) { "credentials" } else { "" });
        add(rules.catalog.account(name, &login.user).map_or("", |account| &account.password_hash));
    }
    add("?");
    for (name, value) in applicant.stable_parameters() {
        add(name);
        add(value);
    }
    SessionKey::from_be_bytes(*hash.finalize().first_chunk().expect("SHA-256 yields 32 bytes"))
}

fn key_of(session: &SharedSession) -> Option<SessionKey> {
    Some(SessionKey::from_be_bytes(session.key[..].try_into().ok()?))
}

/// Encodes a session for another node or process. The time of the last request is sent as an age, so that it does not
/// depend on the nodes' clocks.
fn encode(record: &Record, now_ms: u64) -> Option<SharedSession> {
    let grant = rmp_serde::to_vec_named(&*record.grant);
    Some(SharedSession {
        key: record.key.to_be_bytes().to_vec().into(),
        grant: grant.inspect_err(|error| tracing::error!(%error, "cannot encode a listener session")).ok()?.into(),
        idle_ms: now_ms.saturating_sub(record.last_seen_ms),
    })
}

/// Decodes a session received from another node. Returns `None` if the message is only a lookup (it has no grant), or
/// if this version cannot read the grant.
fn decode(session: &SharedSession, now_ms: u64) -> Option<Record> {
    let grant = Arc::new(rmp_serde::from_slice(&session.grant).ok()?);
    Some(Record { key: key_of(session)?, grant, last_seen_ms: now_ms.saturating_sub(session.idle_ms) })
}
