//! What a node says of itself in the store: name, URLs, public face. It says so when it starts, and when another has
//! changed it.

use std::time::Duration;

use autoradio_machine::{Command, Member, MemberUpdate, PublicFace};
use autoradio_process::backoff::Backoff;
use autoradio_watched::News;
use futures_util::future::BoxFuture;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::{
    raft::{RaftError, RaftHandle},
    trust::Wire,
};

/// How long it may take until what the leader has taken is applied here.
const APPLIED_LIMIT: Duration = Duration::from_secs(1);

/// What a node says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// Its name.
    pub name: String,
    /// Where its peers reach it.
    pub peer_urls: Vec<String>,
    /// Where etcd's clients do.
    pub client_urls: Vec<String>,
    /// Where listeners do, and how many it takes.
    pub public: PublicFace,
}

/// Keeps this node's entry in the member list as it says, until `stop`.
pub fn publish_self(raft: RaftHandle, own: Entry, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut catalog = raft.watch_catalog();
        let mut wire = raft.peers().keyring().watch_wire();
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
        let mut told = false;
        loop {
            let peer_urls = peer_urls(&own, wire.latest());
            let known = catalog.latest().members.get(&raft.node_id()).cloned();
            let elsewhere = known.as_ref().is_some_and(|member| is_elsewhere(&member.peer_urls, &peer_urls));
            if let Some(member) = known.as_ref().filter(|_| !told) {
                told = true;
                if let Some(other) = other_options(member, &own.public) {
                    tracing::warn!("{other}");
                }
            }
            let (me, level) = (raft.node_id(), raft.consensus().level_known());
            let changed = known.and_then(|member| difference(&member, &own, &peer_urls)).map(Command::MemberUpdate);
            let level_is_news = || raft.read(|machine| machine.is_news_of(me, level));
            let Some(command) = changed.or_else(|| level_is_news().then_some(Command::MemberLevel { id: me, level }))
            else {
                tokio::select! {
                    () = stop.cancelled() => return,
                    Ok(()) = wire.changed() => continue,
                    Ok(()) = catalog.changed() => continue,
                }
            };
            let Some(done) = stop.run_until_cancelled(publish(&raft, command, elsewhere)).await else { return };
            match done {
                Ok(()) => {
                    backoff.reset();
                    // By hearsay it may not have come here yet; what does not come is said again.
                    let _applied = stop
                        .run_until_cancelled(timeout(raft.peers().consensus_timeout(APPLIED_LIMIT), catalog.changed()))
                        .await;
                }
                Err(error) => {
                    tracing::warn!(%error, "this node's entry in the member list could not be brought up to date yet");
                    if stop.run_until_cancelled(tokio::time::sleep(backoff.step())).await.is_none() {
                        return;
                    }
                }
            }
        }
    })
}

async fn publish(raft: &RaftHandle, command: Command, elsewhere: bool) -> Result<(), RaftError> {
    let is_readdressed = matches!(&command, Command::MemberUpdate(update) if update.peer_urls.is_some());
    if is_readdressed && elsewhere {
        // The leader calls it where it was. Before it misses one, and stands for election: its higher term would cost the
        // others their leader.
        match raft.propose_by_hearsay(&command).await {
            Err(RaftError::NoLeader) => {}
            done => return done,
        }
    }
    match raft.propose(command.clone()).await {
        Ok(_) => Ok(()),
        Err(RaftError::NoLeader) if is_readdressed => raft.propose_by_hearsay(&command).await,
        Err(error) => Err(error),
    }
}

/// Whether URLs name other places, and not only another scheme.
fn is_elsewhere(known: &[String], now: &[String]) -> bool {
    let place = |url: &String| url.split_once("://").map_or_else(|| url.clone(), |(_, rest)| rest.to_owned());
    !known.iter().map(place).eq(now.iter().map(place))
}

/// Where this node is reached. Whether by TLS is not the configuration's matter: that is a word at the cluster's
/// founding, and may be left in a file when the cluster has changed to TLS.
fn peer_urls(own: &Entry, wire: Wire) -> Vec<String> {
    let scheme = if wire == Wire::Plain { "http" } else { "https" };
    let with =
        |url: &String| url.split_once("://").map_or_else(|| url.clone(), |(_, rest)| format!("{scheme}://{rest}"));
    own.peer_urls.iter().map(with).collect()
}

/// What a node that ran before is told otherwise now, of what listeners depend on: options that were typed once, for `init`, are not
/// there when it is started again.
fn other_options(member: &Member, now: &PublicFace) -> Option<String> {
    let before = &member.public;
    let ips = |face: &PublicFace| face.ips.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let options = [
        ("public-ip", ips(before), ips(now)),
        ("max-clients", before.max_clients.to_string(), now.max_clients.to_string()),
        ("bwlimit", before.bwlimit_mbit_per_s.to_string(), now.bwlimit_mbit_per_s.to_string()),
    ];
    let differing = || options.iter().filter(|(_, before, now)| before != now && !before.is_empty() && !now.is_empty());
    let all: Vec<_> = differing().map(|(name, before, now)| format!("--{name} {before}, and now {now}")).collect();
    let variable = |name: &str| name.replace('-', "_").to_uppercase();
    let lasting = differing().map(|(name, before, _)| format!("AUTORADIO_{}={before}", variable(name)));
    (!member.client_urls.is_empty() && !all.is_empty()).then(|| {
        format!(
            "when this node ran last, it had {}. Options that are to last belong into /etc/default/autoradio: {}",
            all.join("; "),
            lasting.collect::<Vec<_>>().join(" ")
        )
    })
}

/// What has to change so that `member` says what the node does.
fn difference(member: &Member, own: &Entry, peer_urls: &[String]) -> Option<MemberUpdate> {
    let mut public = own.public.clone();
    // One that finds no address at all was started before its network was: it has those that it had.
    if public.ips.is_empty() {
        public.ips.clone_from(&member.public.ips);
    }
    let update = MemberUpdate {
        id: member.id,
        name: (member.name != own.name).then(|| own.name.clone()),
        peer_urls: has_moved(member, peer_urls).then(|| peer_urls.to_vec()),
        client_urls: (member.client_urls != own.client_urls).then(|| own.client_urls.clone()),
        public: (member.public != public).then_some(public),
        ..MemberUpdate::default()
    };
    (update != MemberUpdate { id: member.id, ..MemberUpdate::default() }).then_some(update)
}

/// Whether this node is reached elsewhere now. One that finds itself with the loopback address only, since it was started
/// before its network was, has not moved.
fn has_moved(member: &Member, peer_urls: &[String]) -> bool {
    let is_local = |url: &String| {
        let host = url.parse::<tonic::transport::Uri>().ok().and_then(|uri| uri.host().map(str::to_owned));
        let ip = host.as_deref().and_then(|host| host.trim_matches(['[', ']']).parse::<std::net::IpAddr>().ok());
        host.as_deref() == Some("localhost") || ip.is_some_and(|ip| ip.is_loopback() || ip.is_unspecified())
    };
    let was_local = member.peer_urls.iter().any(is_local);
    !peer_urls.is_empty() && member.peer_urls != peer_urls && (was_local || !peer_urls.iter().any(is_local))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known() -> (Member, Entry) {
        let public = PublicFace {
            ips: vec!["203.0.113.7".parse().unwrap()],
            max_clients: 5_000,
            bwlimit_mbit_per_s: 100,
            ..PublicFace::default()
        };
        let urls = |port| vec![format!("https://192.0.2.1:{port}")];
        let member = Member { peer_urls: urls(2380), client_urls: urls(2379), public, ..Member::default() };
        let own = Entry { peer_urls: urls(2380), client_urls: urls(2379), ..Entry::default() };
        (member, own)
    }

    /// After a reboot it was in no DNS answer, until somebody started it once more.
    #[test]
    fn a_node_that_was_started_before_its_network_keeps_its_place() {
        let (member, mut own) = known();
        own.peer_urls = vec!["https://127.0.0.1:2380".into()];
        let update = difference(&member, &own, &own.peer_urls).unwrap();
        assert_eq!((update.peer_urls, update.public.unwrap().ips), (None, member.public.ips.clone()));
        own.public.ips = vec!["203.0.113.8".parse().unwrap()];
        let update = difference(&member, &own, &own.peer_urls).unwrap();
        assert_eq!(update.public.unwrap().ips, own.public.ips, "another address is one");
    }

    /// `init --public-ip`, a reboot, `run`: listeners were sent to an address behind the router, and nothing said so.
    #[test]
    fn options_that_were_typed_once_are_missed_when_they_are_gone() {
        let (member, _) = known();
        let mut now = PublicFace { ips: Vec::new(), ..member.public.clone() };
        assert_eq!(other_options(&member, &now), None, "no address is no other one");
        (now.ips, now.max_clients) = (vec!["10.0.0.7".parse().unwrap()], 1_000);
        let said = other_options(&member, &now).unwrap();
        assert!(
            said.contains("--public-ip 203.0.113.7, and now 10.0.0.7; --max-clients 5000, and now 1000."),
            "{said}"
        );
        let new = Member { client_urls: Vec::new(), ..member };
        assert_eq!(other_options(&new, &now), None, "it has not run before");
    }
}
