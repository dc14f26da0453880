//! Builds the admin API's responses from the cluster view. No IO.

use std::{net::IpAddr, sync::Arc};

use autoradio_http::status_json::unreached_by;
use autoradio_machine::{Member, Mount, MountName, NodeId, OriginKind, hex_id};
use autoradio_placement::{
    ClusterView,
    label::{compare_names, node_label, sorted_labels},
    nodes::{
        eligibility::{is_alive, is_in_service, is_unknown},
        link::peer_status,
        reach::{BlockedPort, find_blocked},
    },
    replication::log_holders::{LogHolders, NodeLog},
    routing::balance::{NodeRating, explain},
    status::{
        data_copies::DataCopies,
        health::{health, without_majority},
        link_problems, mount_warnings,
        playing::{Playing, fallback_name, playing},
        rejected_sources,
    },
};
use autoradio_proto::admin::{self as wire, ExplainRouteReply, MountInfo, NodeInfo, RouteInfo, StatusReply};
use autoradio_rtmp::{secure_server_url, server_url};
use autoradio_settings::Resource;

/// The status of the whole cluster.
pub(super) fn status(view: &ClusterView, cluster_id: u64) -> StatusReply {
    let (health, closed) = (health(view), find_blocked(view));
    let link_problems = link_problems::problems(view, &closed);
    let mut members: Vec<_> = view.catalog.members.values().collect();
    // Sort by name, because the store's order by id is meaningless to a reader.
    members.sort_by(|a, b| compare_names(&a.name, &b.name).then(a.id.cmp(&b.id)));
    StatusReply {
        cluster_id: hex_id(cluster_id),
        domain: view.settings.domain.clone(),
        nodes: members.into_iter().map(|member| node(view, &closed, &link_problems, member)).collect(),
        mounts: mounts(view),
        health: health.status.to_string(),
        quorum: view.quorum,
        can_lose: count(health.can_lose()),
        voters_spare: count(health.fault_tolerance.can_lose),
        data: health.data.iter().map(data).collect(),
        last_backup: None,
        // A member that has left is a voter for another moment.
        voters: count(view.voters.iter().filter(|id| view.catalog.members.contains_key(*id)).count()),
        answered_by: node_label(view, view.me),
        revision: view.catalog.revision,
        problems: health.messages(),
        without_majority: without_majority(view),
        rejected_sources: rejected_sources::sentences(view),
    }
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn data(kind: &DataCopies) -> wire::DataInfo {
    wire::DataInfo {
        name: kind.name.clone(),
        copies: kind.copies.map(count),
        wanted_copies: count(kind.wanted),
        lacking_bytes: kind.lacking_bytes,
        repair_s: kind.repair_s,
    }
}

/// All mounts, sorted by name.
pub(super) fn mounts(view: &ClusterView) -> Vec<MountInfo> {
    let (logs, mut warnings) = (LogHolders::of(view), mount_warnings::by_mount(view));
    view.catalog
        .mounts
        .iter()
        .map(|(name, mount)| mount_with(view, &logs, name, mount, warnings.remove(name)))
        .collect()
}

fn node(
    view: &ClusterView,
    closed: &[BlockedPort],
    link_problems: &[link_problems::Problem],
    member: &Member,
) -> NodeInfo {
    let report = view.loads.get(&member.id);
    let load = report.map(|report| report.load.clone()).unwrap_or_default();
    let state = match (is_alive(view, member.id), member.drained) {
        (false, _) if is_unknown(view, member.id) => "unknown",
        (false, _) => "silent",
        (true, true) => "drained",
        (true, false) => "ok",
    };
    let role = if view.leader == Some(member.id) {
        "leader"
    } else if view.voters.contains(&member.id) {
        "voter"
    } else if member.client_urls.is_empty() {
        "joining"
    } else {
        "learner"
    };
    let peer = peer_status(view, member.id);
    let link = peer.and_then(|peer| peer.link);
    NodeInfo {
        id: hex_id(member.id),
        name: node_label(view, member.id),
        role: role.into(),
        state: state.into(),
        listeners: load.listeners,
        sent_bytes_per_s: load.sent_bytes_per_s,
        bwlimit_mbit_per_s: member.public.bwlimit_mbit_per_s,
        max_clients: member.public.max_clients,
        icecast: load.icecast.clone(),
        dns: load.dns.clone(),
        transcoder: load.transcoder.program.clone(),
        encodes: load.transcoder.codecs.iter().cloned().collect(),
        version: member.public.version.clone(),
        commit: load.commit.clone(),
        uptime_s: load.uptime_s,
        peer_urls: member.peer_urls.clone(),
        public_ips: member.public.ips.iter().map(ToString::to_string).collect(),
        heard_ms: report.map(|report| report.age_ms),
        url: base_url(member),
        unreached_by: unreached_by(view, closed, member.id),
        rtt_ms: link.map(|link| link.rtt_ms),
        loss_ppm: link.map(|link| link.loss_ppm),
        replication_lag_ms: peer.map(|peer| peer.replication_lag_ms),
        log_lag_entries: peer.map(|peer| peer.log_lag_entries),
        link_problems: link_problems.iter().filter(|it| it.node == member.id).map(|it| it.text.clone()).collect(),
    }
}

/// The state and settings of one mount.
pub(super) fn mount(view: &ClusterView, logs: &LogHolders<'_>, name: &MountName, mount: &Mount) -> MountInfo {
    mount_with(view, logs, name, mount, mount_warnings::by_mount(view).remove(name))
}

fn mount_with(
    view: &ClusterView,
    logs: &LogHolders<'_>,
    name: &MountName,
    mount: &Mount,
    warnings: Option<Vec<String>>,
) -> MountInfo {
    let claim = view.catalog.origins.get(name);
    let (fallback, source) = match claim.map(|claim| &claim.origin) {
        Some(origin) if origin.kind() == OriginKind::Playout => (None, None),
        Some(origin) if origin.is_stand_in() => (Some(origin), None),
        source => (None, source),
    };
    let holders = || logs.of_mount(name).iter();
    let origin_log = claim.and_then(|claim| logs.on(name, claim.origin.node)).cloned().unwrap_or_default();
    let is_copy = |(id, log): &&NodeLog<'_>| log.live && claim.is_none_or(|claim| claim.origin.node != *id);
    let urls = urls(view, name);
    MountInfo {
        waiting: claim.is_some_and(|claim| logs.receiving(name, claim).is_none()),
        name: name.to_string(),
        username: mount.username.clone(),
        origin: claim.map(|claim| node_label(view, claim.origin.node)).unwrap_or_default(),
        epoch: claim.map_or(0, |claim| claim.epoch),
        codec: origin_log.codec.to_string(),
        content_type: claim.map(|claim| logs.content_type(name, claim).to_owned()).unwrap_or_default(),
        bitrate_bits_per_s: origin_log.bitrate_bits_per_s,
        listeners: holders().map(|(_, log)| log.listeners).fold(0, u32::saturating_add),
        title: origin_log.title.text().to_owned(),
        source: source.map(|origin| origin.source.clone()).unwrap_or_default(),
        user_agent: source.map(|origin| origin.user_agent.clone()).unwrap_or_default(),
        dj: source.map(|origin| origin.dj.clone()).unwrap_or_default(),
        fallback: fallback.map(|origin| fallback_name(logs, name, origin).to_owned()).unwrap_or_default(),
        settings: Some(mount.read()),
        followers: sorted_labels(view, holders().filter(is_copy).map(|(id, _)| *id)),
        source_url: urls.first().cloned().unwrap_or_default(),
        node_url: view
            .settings
            .domain()
            .and_then(|_| http_members(view).next())
            .map_or_else(String::new, url_at_node(name)),
        listen_urls: urls,
        rtmp_urls: rtmp_urls(view),
        warnings: warnings.unwrap_or_default(),
        playing: Some(playing_to_wire(playing(view, logs, name, mount))),
    }
}

fn playing_to_wire(playing: Playing) -> wire::Playing {
    wire::Playing {
        kind: playing.kind.to_string(),
        name: playing.name.or(playing.dj).unwrap_or_default(),
        since_ms: playing.since_ms,
        for_s: playing.for_s,
        reason: playing.reason,
        detail: playing.detail.unwrap_or_default(),
        impaired: playing.impaired,
        waiting_sources: playing.waiting_sources,
    }
}

/// Explains to which nodes a listener at `ip` would be sent.
pub(super) fn route(view: &ClusterView, ip: IpAddr, mount: &MountName) -> ExplainRouteReply {
    let policy = &view.settings.lb_policy;
    let has_same_ip_family = |member: &Arc<Member>| member.public.ips.iter().any(|own| own.is_ipv4() == ip.is_ipv4());
    let info = |node: NodeRating| RouteInfo {
        node: node_label(view, node.node),
        unfit: node.ineligible.map(|unfit| unfit.to_string()).unwrap_or_default(),
        has_log: node.has_log,
        score: u32::try_from(node.score_percent).unwrap_or(u32::MAX),
        share: node.share_percent,
        reachable: view.catalog.members.get(&node.node).is_some_and(has_same_ip_family),
    };
    let mut nodes: Vec<_> = explain(view, policy, mount).into_iter().map(info).collect();
    nodes.sort_by(|a, b| compare_names(&a.node, &b.node));
    ExplainRouteReply { policy: policy.to_string(), nodes }
}

/// The members whose addresses may be given to encoders and listeners. If none is in service, all accept them.
fn http_members(view: &ClusterView) -> impl Iterator<Item = &Arc<Member>> {
    let all = || view.catalog.members.values().filter(|member| member.public.http_port != 0);
    let tiers: [fn(&ClusterView, NodeId) -> bool; 2] = [is_in_service, is_alive];
    let tier = tiers.into_iter().find(|keep| all().any(|member| keep(view, member.id)));
    all().filter(move |member| tier.is_none_or(|keep| keep(view, member.id)))
}

fn url_at_node(name: &MountName) -> impl Fn(&Arc<Member>) -> String {
    move |member| format!("{}{name}", base_url(member))
}

/// The mount's URLs: a single URL with the cluster's domain, or one URL per node if there is no domain.
pub(super) fn urls(view: &ClusterView, name: &MountName) -> Vec<String> {
    match view.settings.domain() {
        Some(domain) => {
            // Take the port of any node, because the domain works only if all nodes use the same port.
            let port = http_members(view).map(|member| member.public.http_port).next().unwrap_or(80);
            vec![format!("{}{name}", http_url(domain, port))]
        }
        None => http_members(view).map(url_at_node(name)).collect(),
    }
}

/// The server URLs for RTMP encoders. The domain works only if all reachable nodes accept RTMP on the same port. An
/// RTMPS URL follows it if they also have a certificate.
fn rtmp_urls(view: &ClusterView) -> Vec<String> {
    let port = |member: &Member| view.loads.get(&member.id)?.load.rtmp_port;
    let mut ports = http_members(view).filter(|member| is_alive(view, member.id)).map(|member| port(member));
    let common_port = ports.next().flatten().filter(|first| ports.all(|other| other == Some(*first)));
    match view.settings.domain().zip(common_port) {
        Some((domain, port)) => {
            let has_certificate =
                |member: &Member| view.loads.get(&member.id).is_some_and(|it| !it.load.https.url.is_empty());
            let is_secure = http_members(view).all(|member| !is_alive(view, member.id) || has_certificate(member));
            [server_url(domain, port)].into_iter().chain(is_secure.then(|| secure_server_url(domain, port))).collect()
        }
        None => http_members(view).filter_map(|member| port(member).map(|it| server_url(&host(member), it))).collect(),
    }
}

/// The URL of a node's HTTP server.
fn base_url(member: &Member) -> String {
    http_url(&host(member), member.public.http_port)
}

/// A node's public address, or else the host of its peer URL.
fn host(member: &Member) -> String {
    let ip = member.public.ips.first().map(|ip| match ip {
        std::net::IpAddr::V6(ip) => format!("[{ip}]"),
        std::net::IpAddr::V4(ip) => ip.to_string(),
    });
    let by_peer_url = || {
        let rest = member.peer_urls.first()?.split_once("://")?.1;
        Some(rest.rsplit_once(':').map_or(rest, |(host, _)| host).to_owned())
    };
    ip.or_else(by_peer_url).unwrap_or_default()
}

fn http_url(host: &str, port: u16) -> String {
    if matches!(port, 0 | 80) { format!("http://{host}") } else { format!("http://{host}:{port}") }
}

#[cfg(test)]
#[path = "replies_tests.rs"]
mod tests;
