//! Both sides of the peer RPC `Recording`.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    ops::RangeInclusive,
    sync::Arc,
    time::Duration,
};

use autoradio_cluster::peer::Lane;
use autoradio_machine::{NodeId, hex_id};
use autoradio_placement::{ClusterView, nodes::eligibility::is_alive};
use autoradio_proto::peer::{
    FileHolding, RecordingDays, RecordingMountSummary, RecordingRead, RecordingReply, RecordingRequest,
    recording_request::What,
};
use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::{Code, Status};

use crate::{
    DataError, File, Files, Kind, Part,
    data::leaving_nodes,
    layout::{Day, Group},
    rules::{
        copies::{Holder, Stored},
        holdings::{Amount, Holdings},
    },
};

const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout of a call that transfers data or checks a whole file.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(30);
/// A list of files ends with the day on which it exceeds this length, which is about 1 MB of names.
const FILES_PER_REPLY: usize = 10_000;

/// Another node's last response to the survey.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerState {
    pub can_store: bool,
    pub can_archive: bool,
    pub stamp: u64,
    /// For each group and day, a digest of the node's files.
    pub groups: Arc<BTreeMap<Group, BTreeMap<Day, u64>>>,
    pub holdings: Arc<Holdings>,
    /// Whether the node has ever responded.
    pub has_responded: bool,
    /// Whether `holdings` covers all the node's files.
    pub is_counted: bool,
    pub previous_keep_s: Arc<BTreeMap<String, u64>>,
}

/// A member's name, or else its id.
#[must_use]
pub fn node_name(view: &ClusterView, node: NodeId) -> String {
    view.catalog.members.get(&node).map_or_else(|| hex_id(node), |member| member.name.clone())
}

impl<K: Kind> Files<K> {
    /// Sends a request to another node.
    pub async fn call(&self, node: NodeId, group: &str, what: What) -> Result<RecordingReply, DataError> {
        let name = || node_name(&self.ctx.view.now(), node);
        let failed = |reason: String| DataError::Peer { node: name(), reason };
        let base = if matches!(what, What::Read(_) | What::Verify(_)) { TRANSFER_TIMEOUT } else { CALL_TIMEOUT };
        let mut client = self.ctx.peers.client_on(node, Lane::Data).map_err(|error| failed(error.to_string()))?;
        let request = RecordingRequest { mount: group.to_owned(), what: Some(what), kind: K::NAME.into() };
        let reply = timeout(self.ctx.peers.request_timeout(node, base), Box::pin(client.recording(request))).await;
        let reply = reply.map_err(|_| failed("the request timed out".into()))?;
        let rejected = |status: Status| match status.code() {
            Code::Unimplemented => DataError::EarlierRelease(name()),
            _ => failed(status.message().to_owned()),
        };
        Ok(reply.map_err(rejected)?.into_inner())
    }

    pub(crate) async fn list_on_peer(
        &self,
        node: NodeId,
        group: &Group,
        days: RangeInclusive<Day>,
    ) -> Result<Vec<K::File>, DataError> {
        let (mut files, mut next_day) = (Vec::new(), Some(*days.start()));
        while let Some(first) = next_day {
            let reply =
                self.call(node, group.as_str(), What::Files(RecordingDays { first, last: *days.end() })).await?;
            files.extend(reply.files.iter().filter_map(|name| K::File::parse(name)));
            next_day = reply.next_day.filter(|next| *next > first);
        }
        Ok(files)
    }

    pub(crate) async fn read_on_peer(
        &self,
        node: NodeId,
        group: &Group,
        file: K::File,
        Part { first, last, from_ms }: Part,
    ) -> Result<Bytes, DataError> {
        let read = RecordingRead { file: file.to_string(), first_seq: first, last_seq: last, from_ms };
        Ok(self.call(node, group.as_str(), What::Read(read)).await?.data)
    }

    /// Polls all reachable nodes for the state of their disks and a summary of their files.
    pub(crate) async fn survey(&self) {
        let view = self.ctx.view.now();
        self.peer_states.with(|states| states.retain(|node, _| view.catalog.members.contains_key(node)));
        let peers = view.catalog.members.keys().copied().filter(|node| *node != view.me && is_alive(&view, *node));
        let polls: Vec<_> = peers.map(|node| self.poll(node)).collect();
        join_all(polls).await;
    }

    /// A node that does not respond counts as unable to store files.
    async fn poll(&self, node: NodeId) {
        let mut state = self.peer_states.with(|states| states.get(&node).cloned()).unwrap_or_default();
        match self.call(node, "", What::Summary(state.stamp)).await {
            Ok(reply) => state.update(reply),
            Err(error) => {
                tracing::debug!(%error, "cannot poll a node for its files");
                let has_responded = state.has_responded || matches!(error, DataError::EarlierRelease(_));
                state = PeerState { can_store: false, can_archive: false, has_responded, ..state };
            }
        }
        self.peer_states.with(|states| states.insert(node, state));
    }

    /// Handles another node's request.
    pub async fn serve(&self, request: RecordingRequest) -> Result<RecordingReply, Status> {
        let group = || Group::parse(&request.mount).map_err(Status::invalid_argument);
        let file = |name: &str| K::File::parse(name).ok_or_else(|| Status::invalid_argument("invalid file name"));
        let is_leaving = || leaving_nodes(&self.ctx.raft).contains(&self.me());
        match &request.what {
            Some(What::Summary(known_stamp)) => {
                if !self.has_summary() {
                    self.refresh_summary().await?;
                }
                Ok(self.summary_reply(*known_stamp, is_leaving()))
            }
            Some(What::Files(days)) => {
                let (group, days) = (group()?, days.first..=days.last);
                let (files, next_day) = self.on_disk(move |folder| folder.list(&group, days, FILES_PER_REPLY)).await?;
                let files = files.iter().map(ToString::to_string).collect();
                Ok(RecordingReply { files, next_day, ..RecordingReply::default() })
            }
            // The caller would delete its own copy.
            Some(What::Verify(_)) if is_leaving() => Err(Status::failed_precondition("it is leaving the cluster")),
            Some(What::Verify(name)) => {
                let (group, file) = (group()?, file(name)?);
                self.on_disk(move |folder| folder.verify(&group, &file)).await?;
                Ok(RecordingReply::default())
            }
            Some(What::Read(read)) => {
                let stored = Stored { holder: Holder::Node(self.me()), file: file(&read.file)? };
                let part = Part { first: read.first_seq, last: read.last_seq, from_ms: read.from_ms };
                Ok(RecordingReply { data: self.read(&group()?, stored, part).await?, ..RecordingReply::default() })
            }
            Some(What::Marks(_)) | None => {
                Err(Status::unimplemented("this node does not know the request; upgrade it"))
            }
        }
    }

    fn summary_reply(&self, known_stamp: u64, is_leaving: bool) -> RecordingReply {
        let (summary, health, count) = (self.summary(), self.health.with(|it| *it), self.count.with(|it| it.clone()));
        let mut hasher = DefaultHasher::new();
        count.holdings.hash(&mut hasher);
        for (group, days) in summary.iter() {
            group.hash(&mut hasher);
            days.values().for_each(|day| day.digest.hash(&mut hasher));
        }
        let stamp = hasher.finish();
        let mounts = summary.iter().filter(|_| stamp != known_stamp).map(|(group, days)| RecordingMountSummary {
            mount: group.to_string(),
            days: days.keys().copied().collect(),
            digests: days.values().map(|day| day.digest).collect(),
        });
        let holdings = count.holdings.0.iter().filter(|_| stamp != known_stamp).map(|(others, amount)| FileHolding {
            others: others.iter().copied().collect(),
            bytes: amount.bytes,
            from_ms: amount.time_ms.0,
            until_ms: amount.time_ms.1,
            mounts: amount.groups.iter().map(ToString::to_string).collect(),
        });
        RecordingReply {
            can_record: health.can_store() && !is_leaving,
            has_archive_failure: health.has_archive_failure,
            stamp,
            mounts: mounts.collect(),
            holdings: holdings.collect(),
            is_counted: count.is_complete,
            previous_keep_s: self.ctx.guard.shortened().into_iter().collect(),
            ..RecordingReply::default()
        }
    }
}

impl PeerState {
    fn update(&mut self, reply: RecordingReply) {
        (self.can_store, self.can_archive) = (reply.can_record, !reply.has_archive_failure);
        (self.has_responded, self.is_counted) = (true, reply.is_counted);
        self.previous_keep_s = Arc::new(reply.previous_keep_s.into_iter().collect());
        if std::mem::replace(&mut self.stamp, reply.stamp) == reply.stamp {
            return;
        }
        let days = |it: RecordingMountSummary| {
            Some((Group::parse(&it.mount).ok()?, it.days.into_iter().zip(it.digests).collect()))
        };
        let holding = |it: FileHolding| {
            let groups = it.mounts.iter().filter_map(|name| Group::parse(name).ok()).collect();
            (it.others.into_iter().collect(), Amount { bytes: it.bytes, time_ms: (it.from_ms, it.until_ms), groups })
        };
        self.groups = Arc::new(reply.mounts.into_iter().filter_map(days).collect());
        self.holdings = Arc::new(Holdings(reply.holdings.into_iter().map(holding).collect()));
    }
}
