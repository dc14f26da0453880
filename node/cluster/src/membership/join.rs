//! A node that is not a member yet asks to become one.

use std::time::Duration;

use autoradio_machine::{
    Catalog, ClusterId, Command, Level, Machine, Member, MemberAdd, NodeId, Response as Answer, hex_id,
};
use autoradio_proto::peer::{
    ClockReply, ClockRequest, JoinMember, JoinReply, JoinRequest, join_client::JoinClient, join_server::Join,
};
use autoradio_store::ConsensusError;
use autoradio_text::shell;
use futures_util::future::BoxFuture;
use tonic::{Code, Request, Response, Status, transport::Channel};

use super::{
    FIRST_RELEASE_UPGRADE, first_release::runs_first_release, join_limits::JoinLimits, missing_voters::silent_voters,
    token_join,
};
use crate::{
    caller::Asker,
    peer::{PeerUrl, stream::Met, wire},
    raft::{RaftError, RaftHandle},
    trust::now_ms,
};

/// How long the answer to one request may take: a proposal's time and a connection's, at the longest round trip.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(12);

/// How long a listed peer is given to say that it lives: a connection and a request at the longest round trip.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a node was not let in.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The address.
    #[error("{url}: {reason}")]
    Url {
        /// The URL.
        url: String,
        /// Why.
        reason: String,
    },
    /// Nobody there, or not now: worth another try.
    #[error("{url} could not be asked ({reason}); is autoradio-node running there, and is the port open?")]
    Unreachable {
        /// The URL.
        url: String,
        /// Why.
        reason: String,
    },
    /// It answered, and cannot let anybody in now: worth another try.
    #[error("{url} cannot let this node in now: {reason}")]
    NotNow {
        /// The URL.
        url: String,
        /// Why, and who is waited for.
        reason: String,
    },
    /// Its name or its address is a member's. Worth another try only where that cluster may be about to end.
    #[error("{url} refused: {reason}")]
    Taken {
        /// The URL.
        url: String,
        /// Why.
        reason: String,
    },
    /// Not who it should be.
    #[error("{url}: {reason}; nothing was said to it")]
    Distrusted {
        /// The URL.
        url: String,
        /// Why.
        reason: String,
    },
    /// A cluster without TLS.
    #[error(
        "{url} speaks plain HTTP: its cluster was founded without TLS. On a member run: radioctl cluster secure; or join \
         it as it is, unencrypted, by naming http:// before the host"
    )]
    Plain {
        /// The URL.
        url: String,
    },
    /// A cluster with TLS.
    #[error(
        "{url} speaks TLS: on a member run radioctl token create, and join by the token, with the host alone: \
         autoradio-node join HOST"
    )]
    Tls {
        /// The URL.
        url: String,
    },
    /// A cluster that this version cannot be a member of.
    #[error("cannot join {url}: {FIRST_RELEASE_UPGRADE}")]
    FirstRelease {
        /// The URL.
        url: String,
    },
    /// The cluster said no.
    #[error("{url} refused: {reason}")]
    Refused {
        /// The URL.
        url: String,
        /// Why.
        reason: String,
    },
}

impl JoinError {
    /// Whether the same question may be answered otherwise in a moment.
    #[must_use]
    pub fn is_for_now(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::NotNow { .. })
    }
}

/// What a node that wants to become a member says of itself. What it shows to be let in belongs here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applicant {
    /// Its name.
    pub name: String,
    /// Where its peers reach it.
    pub peer_urls: Vec<String>,
    /// Whether it wants to be let in only if it was added before by its peer URL, as etcd has it.
    pub must_be_added: bool,
}

/// Asks the member at `url` to make this node a member.
///
/// # Errors
/// [`JoinError`].
pub fn ask_to_join<'a>(url: &'a str, applicant: &'a Applicant) -> BoxFuture<'a, Result<JoinReply, JoinError>> {
    Box::pin(async move {
        let url = url.to_owned();
        let Applicant { name, peer_urls, must_be_added } = applicant.clone();
        let at: PeerUrl = url.parse().map_err(|reason| JoinError::Url { url: url.clone(), reason })?;
        if at.tls() {
            let reason = "it is reached by TLS, which needs a join token: run autoradio-node join".into();
            return Err(JoinError::Url { url, reason });
        }
        let version = env!("CARGO_PKG_VERSION").into();
        let request =
            JoinRequest { name, peer_urls, version, must_be_added, level: Level::KNOWN.number(), ..Default::default() };
        match ask(url, at.plain(), request).await {
            Err(JoinError::Unreachable { url, reason }) => {
                let tls = token_join::speaks_tls(&at).await;
                Err(if tls { JoinError::Tls { url } } else { JoinError::Unreachable { url, reason } })
            }
            asked => asked,
        }
    })
}

/// Asks, and tells refusals from what is worth another try.
pub(crate) async fn ask(url: String, channel: Channel, request: JoinRequest) -> Result<JoinReply, JoinError> {
    if runs_first_release(channel.clone()).await {
        return Err(JoinError::FirstRelease { url });
    }
    match tokio::time::timeout(ANSWER_TIMEOUT, JoinClient::new(channel).join(request)).await {
        Ok(Ok(reply)) => Ok(reply.into_inner()),
        // What has a source was not said by the other side: the connection broke.
        Ok(Err(status)) if status.code() == Code::Unimplemented || std::error::Error::source(&status).is_some() => {
            Err(JoinError::Unreachable { url, reason: status.message().into() })
        }
        Ok(Err(status)) => {
            let reason = status.message().into();
            Err(match status.code() {
                Code::Unavailable | Code::DeadlineExceeded => JoinError::NotNow { url, reason },
                Code::AlreadyExists => JoinError::Taken { url, reason },
                _ => JoinError::Refused { url, reason },
            })
        }
        Err(_) => Err(JoinError::Unreachable { url, reason: format!("no answer in {ANSWER_TIMEOUT:?}") }),
    }
}

fn is_connect_timeout(status: &Status) -> bool {
    let mut causes = std::iter::successors(std::error::Error::source(status), |error| error.source());
    causes
        .any(|error| error.downcast_ref::<std::io::Error>().is_some_and(|io| io.kind() == std::io::ErrorKind::TimedOut))
}

/// Whether a cluster that lives answers at `url`; `None` where nothing is said in time.
pub fn probe(url: &str) -> BoxFuture<'_, Option<bool>> {
    Box::pin(async move {
        let Ok(at) = url.parse::<PeerUrl>() else { return Some(false) };
        let mut client = JoinClient::new(at.plain());
        // A request without a name is refused by a member of a cluster that lives, and changes nothing.
        let answer = tokio::time::timeout(PROBE_TIMEOUT, client.join(JoinRequest::default())).await.ok()?;
        if answer.as_ref().is_err_and(is_connect_timeout) {
            return None;
        }
        Some(answer.is_err_and(|status| status.code() == Code::InvalidArgument))
    })
}

/// Lets nodes in. Any member does: the proposal finds the leader.
#[derive(Clone)]
pub(crate) struct JoinService {
    pub(crate) raft: RaftHandle,
    pub(crate) gate: JoinLimits,
}

#[tonic::async_trait]
impl Join for JoinService {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinReply>, Status> {
        let met = Met::of(request.extensions()).cloned();
        let Met { caller, guest, .. } = met.ok_or_else(|| Status::internal("the connection was not looked at"))?;
        let _work = guest.work().ok_or_else(|| Status::unavailable("too many connect to this node; try again"))?;
        let request = request.into_inner();
        self.check_level(&request)?;
        if let Some(tls) = caller.tls {
            return self.by_token(request, caller.addr.ip(), &tls.exporter).await.map(Response::new);
        }
        let begun = || self.raft.read(|machine| machine.cluster_id()).is_some();
        // Before the barrier: a cluster that is choosing a leader lives, and a probe must hear so at once.
        let peer_urls = match check(&request) {
            Err(reason) if begun() => return Err(Status::invalid_argument(reason)),
            checked => checked,
        };
        self.barrier().await?;
        if !begun() {
            let waits = silent_voters(&self.raft).map_or_else(String::new, |silent| format!(": {silent}"));
            return Err(Status::unavailable(format!("its cluster has not begun yet{waits}")));
        }
        let peer_urls = peer_urls.map_err(Status::invalid_argument)?;
        let member = match find(&self.raft.catalog(), &request.name, &peer_urls).map_err(Status::already_exists)? {
            Some(id) => (id, true),
            None if request.must_be_added => return Err(not_added(&request, self.raft.cluster_id())),
            None => (self.add(request.name, peer_urls).await?, false),
        };
        Ok(Response::new(self.reply(member.0, member.1)))
    }

    async fn clock(&self, _request: Request<ClockRequest>) -> Result<Response<ClockReply>, Status> {
        Ok(Response::new(ClockReply { clock_ms: now_ms() }))
    }
}

impl JoinService {
    /// Tells a node so whose version does not know what the members do.
    fn check_level(&self, request: &JoinRequest) -> Result<(), Status> {
        let (level, knows) = (self.raft.read(Machine::level), Level::of(request.level));
        // The new node would not know that it must keep a member of the first release out.
        if level == Level::FIRST && self.raft.consensus().is_upgraded_from_first_release && !request.name.is_empty() {
            return Err(Status::unavailable(
                "its upgrade from the first release is not complete: upgrade and start every member, or remove those \
                 that are gone (radioctl node remove)",
            ));
        }
        // Without a name it is a probe, which must be refused for that: else who asks takes this for no cluster, and founds one.
        if knows >= level || request.name.is_empty() {
            return Ok(());
        }
        let theirs = if request.version.is_empty() { "that asks" } else { &request.version };
        Err(Status::failed_precondition(format!(
            "autoradio {theirs} is too old for this cluster: it knows feature level {knows}, and the members are at {level}. \
             Install the version that they run ({}), and join again",
            env!("CARGO_PKG_VERSION")
        )))
    }

    /// Waits until this node knows who is a member; where it cannot, for want of a majority, it says who is missing.
    pub(crate) async fn barrier(&self) -> Result<(), Status> {
        self.raft.barrier().await.map_err(|error| {
            let status = unavailable(&error);
            match silent_voters(&self.raft).filter(|_| status.code() == Code::Unavailable) {
                Some(silent) => Status::unavailable(format!("its cluster has no majority: {silent}")),
                None => status,
            }
        })
    }

    pub(crate) fn reply(&self, node_id: NodeId, already: bool) -> JoinReply {
        let catalog = self.raft.catalog();
        let members = catalog.members.values().filter_map(|member| to_wire(member)).collect();
        JoinReply { cluster_id: self.raft.cluster_id(), node_id, already, members, certificate: None }
    }

    async fn add(&self, name: String, peer_urls: Vec<String>) -> Result<NodeId, Status> {
        let add = MemberAdd { name, peer_urls: peer_urls.clone(), learner: false };
        let asker = Asker::trusted("a node that joins without TLS", peer_urls.join(" "));
        match self.raft.propose_as(&asker, Command::MemberAdd(add)).await {
            Ok(proposed) => match proposed.response {
                Answer::Member(Member { id, .. }) => Ok(id),
                other => Err(Status::internal(format!("adding the member was answered with {other:?}"))),
            },
            Err(error) => match error.refusal() {
                Some(refusal) => Err(Status::already_exists(refusal.to_string())),
                None => Err(unavailable(&error)),
            },
        }
    }
}

fn to_wire(member: &Member) -> Option<JoinMember> {
    let peer_url = member.peer_urls.first()?.clone();
    Some(JoinMember { node_id: member.id, name: member.name.clone(), peer_url })
}

/// etcd's refusal (`ValidateClusterAndAssignIDs`), and the way out.
fn not_added(request: &JoinRequest, cluster_id: ClusterId) -> Status {
    let (name, urls) = (&request.name, request.peer_urls.join(","));
    Status::failed_precondition(format!(
        "error validating peerURLs: member count is unequal: {name} at {urls} has not been added to cluster {}; \
         on one of its members run: etcdctl member add {} --peer-urls={}",
        hex_id(cluster_id),
        shell::quote(name),
        shell::quote(&urls)
    ))
}

pub(crate) fn unavailable(error: &RaftError) -> Status {
    match error {
        RaftError::Consensus(ConsensusError::Refused(_)) => Status::internal(error.to_string()),
        RaftError::Consensus(error) => wire::to_status(error),
        _ => Status::unavailable(error.to_string()),
    }
}

/// The peer URLs of a request that is fit.
pub(crate) fn check(request: &JoinRequest) -> Result<Vec<String>, String> {
    if request.name.is_empty() {
        return Err("a node that joins must have a name; give it one by --name".into());
    }
    if request.peer_urls.is_empty() {
        return Err("a node that joins must say where its peers reach it; see --initial-advertise-peer-urls".into());
    }
    for url in &request.peer_urls {
        url.parse::<PeerUrl>().map_err(|reason| format!("{url:?} is no peer URL: {reason}"))?;
    }
    Ok(request.peer_urls.clone())
}

/// The id that a node has already, because the answer to its first request was lost, or because it was announced by
/// its peer URL. One that has started once is never let in again under the same id: what it acknowledged is gone.
pub(crate) fn find(catalog: &Catalog, name: &str, peer_urls: &[String]) -> Result<Option<NodeId>, String> {
    let same_urls = |member: &&std::sync::Arc<Member>| peer_urls.iter().any(|url| member.peer_urls.contains(url));
    let by_url = catalog.members.values().find(same_urls);
    let by_name = catalog.members.values().find(|member| member.name == name);
    match (by_url, by_name) {
        (None, None) => Ok(None),
        (Some(member), _) if !member.client_urls.is_empty() => Err(format!(
            "member {} has already been bootstrapped: {} at {} has run; if its data is lost, remove it from the cluster \
             and join anew",
            hex_id(member.id),
            member.name,
            member.peer_urls.join(", ")
        )),
        (Some(member), None) if member.name.is_empty() => Ok(Some(member.id)),
        (Some(member), Some(named)) if member.id == named.id => Ok(Some(member.id)),
        (Some(member), _) => Err(format!("{} is expected at {}; choose --name={0}", member.name, peer_urls.join(", "))),
        (None, Some(member)) => Err(format!(
            "a member named {name} exists already, at {}; choose another --name",
            member.peer_urls.join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn catalog() -> Catalog {
        let member = |id, name: &str, started: bool| Member {
            id,
            name: name.into(),
            peer_urls: vec![format!("http://host{id}:2380")],
            client_urls: if started { vec![format!("http://host{id}:2379")] } else { vec![] },
            ..Member::default()
        };
        let members = [member(1, "host1", true), member(2, "host2", false), member(3, "", false)];
        Catalog { members: members.into_iter().map(|m| (m.id, Arc::new(m))).collect(), ..Catalog::default() }
    }

    fn ask(name: &str, host: &str) -> Result<Option<NodeId>, String> {
        find(&catalog(), name, &[format!("http://{host}:2380")])
    }

    #[test]
    fn a_request_repeated_before_the_first_start_gets_the_same_id() {
        assert_eq!(ask("host4", "host4"), Ok(None));
        assert_eq!(ask("host2", "host2"), Ok(Some(2)));
        assert_eq!(ask("host3", "host3"), Ok(Some(3)), "announced by its URL only");
    }

    #[test]
    fn names_and_urls_in_use_are_refused_with_a_way_out() {
        let run = ask("host1", "host1").unwrap_err();
        assert!(run.starts_with("member 1 has already been bootstrapped") && run.contains("remove it"), "{run}");
        assert!(ask("host1", "host9").unwrap_err().contains("choose another --name"));
        assert!(ask("other", "host2").unwrap_err().contains("--name=host2"));
    }

    #[test]
    fn a_request_must_be_whole() {
        let request = |name: &str, url: &str| JoinRequest {
            name: name.into(),
            peer_urls: vec![url.into()],
            ..JoinRequest::default()
        };
        assert!(check(&request("a", "http://a:2380")).is_ok());
        assert!(check(&request("", "http://a:2380")).is_err());
        assert!(check(&request("a", "a:2380")).unwrap_err().contains("http://"));
        assert!(check(&JoinRequest { name: "a".into(), ..JoinRequest::default() }).is_err());
    }
}
