//! Publishes this node's name, URLs and public addresses in the member list, at startup and whenever the stored entry
//! differs.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Command, Machine, Member, MemberUpdate, PublicFace};
use autoradio_placement::{Load, nodes::moved};
use autoradio_runtime::backoff::Backoff;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use futures_util::future::BoxFuture;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::{
    peer::MemberEntry,
    raft::{RaftError, RaftHandle},
    trust::TlsMode,
};

/// How long to wait for an update that the leader has accepted to be applied on this node.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Keeps this node's entry in the member list equal to [`crate::peer::Peers::own_entry`], until `stop`.
pub fn publish_self(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut catalog = raft.watch_catalog();
        let mut status = raft.watch_status();
        let mut wire = raft.peers().keyring().watch_tls_mode();
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
        let (mut leaders, mut options_checked) = (raft.watch_leader(), false);
        let mut entries = raft.peers().own_entry().subscribe();
        loop {
            leaders.mark_unchanged();
            let own = entries.latest();
            let (mode, known) = (wire.latest(), catalog.latest().members.get(&raft.node_id()).cloned());
            // Until a voter has the CA's key, the members must be able to start again with another CA.
            let awaits_key = mode == TlsMode::Both
                && raft.peers().keyring().authority().is_none()
                && raft.status().voters.contains(&raft.node_id())
                && known.as_ref().is_none_or(|member| !member.uses_tls());
            let peer_urls = peer_urls(&own, if awaits_key { TlsMode::Plain } else { mode });
            let peer_urls = unless_taken(&raft, &own.name, peer_urls);
            let address_changed = known.as_ref().is_some_and(|member| addresses_differ(&member.peer_urls, &peer_urls));
            if let Some(member) = known.as_ref().filter(|_| !options_checked) {
                options_checked = true;
                if let Some(other) = changed_options_warning(member, &own.public) {
                    tracing::warn!("{other}");
                }
            }
            let (me, level) = (raft.node_id(), raft.consensus().supported_level());
            let changed = known.and_then(|member| difference(&member, &own, &peer_urls)).map(Command::MemberUpdate);
            let level_changed = || raft.read(|machine| machine.needs_level_report(me, level));
            let Some(command) = changed.or_else(|| level_changed().then_some(Command::MemberLevel { id: me, level }))
            else {
                tokio::select! {
                    () = stop.cancelled() => return,
                    Ok(()) = wire.changed() => continue,
                    Ok(()) = entries.changed() => continue,
                    Ok(()) = catalog.changed() => continue,
                    // Another node may record the minimum level for this one, which does not change the catalog.
                    Ok(()) = status.changed(), if raft.read(Machine::level) < level => continue,
                }
            };
            let Some(done) = stop.run_until_cancelled(publish(&raft, command, address_changed)).await else { return };
            match done {
                Ok(()) => {
                    backoff.reset();
                    // Wait for the update to be applied on this node, because it may have been proposed through another
                    // member. After a timeout, the loop proposes the update again.
                    let _applied = stop
                        .run_until_cancelled(timeout(raft.peers().consensus_timeout(APPLY_TIMEOUT), catalog.changed()))
                        .await;
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot update this node's entry in the member list; retrying");
                    // Retry at once with a new leader, because other writes may be waiting for this node's level.
                    tokio::select! {
                        () = stop.cancelled() => return,
                        Ok(()) = leaders.changed() => {}
                        () = tokio::time::sleep(backoff.next_delay()) => {}
                    }
                }
            }
        }
    })
}

/// Two members cannot store the same address. If this node has taken over that of a member that has moved too, it first
/// publishes its host name. That frees its old address, which the other member may be waiting for.
fn unless_taken(raft: &RaftHandle, name: &str, urls: Vec<String>) -> Vec<String> {
    let (members, moved) = (raft.catalog().members, raft.peers().moved());
    let has_left = |member: &&Arc<Member>| moved.contains_key(&member.id) && member.is_at(&urls);
    members.values().find(has_left).map(|other| vec![moved::url_at(other, name)]).unwrap_or(urls)
}

/// Adds the addresses that the member list does not have yet to this node's load report.
pub fn report_new_addresses(raft: &RaftHandle, load: &mut Load) {
    load.moved = raft.peers().moved();
    let Some(member) = raft.with_catalog(|catalog| catalog.members.get(&raft.node_id()).cloned()) else { return };
    let own = raft.peers().own_entry().value();
    let urls = peer_urls(&own, TlsMode::Tls);
    if has_moved(&member, &urls) && addresses_differ(&member.peer_urls, &urls) {
        load.moved.extend(urls.into_iter().next().map(|url| (member.id, url)));
    }
    if own.public.ips != member.public.ips {
        load.public_ips = own.public.ips;
    }
}

async fn publish(raft: &RaftHandle, command: Command, address_changed: bool) -> Result<(), RaftError> {
    let is_readdressed = matches!(&command, Command::MemberUpdate(update) if update.peer_urls.is_some());
    if is_readdressed && address_changed {
        // The leader still sends heartbeats to this node's old address. Publish the new address before this node times
        // out and starts an election, because the election's higher term would depose the leader.
        match raft.propose_via_members(&command).await {
            Err(RaftError::NoLeader) => {}
            done => return done,
        }
    }
    match raft.propose(command.clone()).await {
        Ok(_) => Ok(()),
        Err(RaftError::NoLeader) if is_readdressed => raft.propose_via_members(&command).await,
        Err(error) => Err(error),
    }
}

/// Whether the URLs differ in more than their scheme.
fn addresses_differ(known: &[String], now: &[String]) -> bool {
    let without_scheme = |url: &String| url.split_once("://").map_or_else(|| url.clone(), |(_, rest)| rest.to_owned());
    !known.iter().map(without_scheme).eq(now.iter().map(without_scheme))
}

/// This node's peer URLs, with the scheme that the cluster uses now. The configured scheme only matters when the
/// cluster is created, and may be out of date after a migration to TLS.
fn peer_urls(own: &MemberEntry, wire: TlsMode) -> Vec<String> {
    let scheme = if wire == TlsMode::Plain { "http" } else { "https" };
    let with =
        |url: &String| url.split_once("://").map_or_else(|| url.clone(), |(_, rest)| format!("{scheme}://{rest}"));
    own.peer_urls.iter().map(with).collect()
}

/// Returns a warning if options that affect listeners have changed since the last run. This can happen because options
/// given only on the command line of `init` are lost at the next start.
fn changed_options_warning(member: &Member, now: &PublicFace) -> Option<String> {
    let before = &member.public;
    let ips = |face: &PublicFace| face.ips.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let options = [
        ("public-ip", ips(before), ips(now)),
        ("max-clients", before.max_clients.to_string(), now.max_clients.to_string()),
        ("bwlimit", before.bwlimit_mbit_per_s.to_string(), now.bwlimit_mbit_per_s.to_string()),
    ];
    let differing = || options.iter().filter(|(_, before, now)| before != now && !before.is_empty() && !now.is_empty());
    let all: Vec<_> =
        differing().map(|(name, before, now)| format!("--{name} was {before} and is now {now}")).collect();
    let variable = |name: &str| name.replace('-', "_").to_uppercase();
    let assignments = differing().map(|(name, before, _)| format!("AUTORADIO_{}={before}", variable(name)));
    (!member.client_urls.is_empty() && !all.is_empty()).then(|| {
        format!(
            "options changed since the last run: {}. To keep the previous values, add to /etc/default/autoradio: {}",
            all.join("; "),
            assignments.collect::<Vec<_>>().join(" ")
        )
    })
}

/// The update that makes `member` match this node's configuration, if one is needed.
fn difference(member: &Member, own: &MemberEntry, peer_urls: &[String]) -> Option<MemberUpdate> {
    let mut public = own.public.clone();
    // If the node finds no public address, it started before its network was up. Keep the previous addresses.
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

/// Whether this node's peer URLs have changed. A change to loopback does not count, because it means that the node
/// started before its network was up.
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

    fn known() -> (Member, MemberEntry) {
        let public = PublicFace {
            ips: vec!["203.0.113.7".parse().unwrap()],
            max_clients: 5_000,
            bwlimit_mbit_per_s: 100,
            ..PublicFace::default()
        };
        let urls = |port| vec![format!("https://192.0.2.1:{port}")];
        let member = Member { peer_urls: urls(2380), client_urls: urls(2379), public, ..Member::default() };
        let own = MemberEntry { peer_urls: urls(2380), client_urls: urls(2379), ..MemberEntry::default() };
        (member, own)
    }

    /// If the stored addresses were overwritten, the node would be missing from DNS responses after a reboot, until its
    /// next restart.
    #[test]
    fn node_started_before_its_network_keeps_its_addresses() {
        let (member, mut own) = known();
        own.peer_urls = vec!["https://127.0.0.1:2380".into()];
        let update = difference(&member, &own, &own.peer_urls).unwrap();
        assert_eq!((update.peer_urls, update.public.unwrap().ips), (None, member.public.ips.clone()));
        own.public.ips = vec!["203.0.113.8".parse().unwrap()];
        let update = difference(&member, &own, &own.peer_urls).unwrap();
        assert_eq!(update.public.unwrap().ips, own.public.ips, "a new address is published");
    }

    /// After `init --public-ip`, a reboot and `run`, listeners are sent to a private address. The operator needs a
    /// warning.
    #[test]
    fn changed_options_produce_a_warning() {
        let (member, _) = known();
        let mut now = PublicFace { ips: Vec::new(), ..member.public.clone() };
        assert_eq!(changed_options_warning(&member, &now), None, "a missing address is not a change");
        (now.ips, now.max_clients) = (vec!["10.0.0.7".parse().unwrap()], 1_000);
        let warning = changed_options_warning(&member, &now).unwrap();
        assert!(
            warning
                .contains("--public-ip was 203.0.113.7 and is now 10.0.0.7; --max-clients was 5000 and is now 1000."),
            "{warning}"
        );
        let new = Member { client_urls: Vec::new(), ..member };
        assert_eq!(changed_options_warning(&new, &now), None, "the node has not run before");
    }
}
