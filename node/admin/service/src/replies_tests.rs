use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{Catalog, Claim, Origin, PublicFace, SharedMap};
use autoradio_placement::{Load, LoadReport, MountLoad, settings::ClusterSettings};

use super::*;

/// Three nodes, of which the third is unreachable. The first is the origin of a mount, and the second follows it.
fn view() -> (ClusterView, MountName, Mount) {
    let name = MountName::parse("/live.ogg").unwrap();
    let mount = crate::settings::new_mount("source".into(), "secret-hash".into());
    let member = |id: u64| {
        let public = PublicFace {
            ips: vec![format!("192.0.2.{id}").parse().unwrap()],
            http_port: 8080,
            ..PublicFace::default()
        };
        let client_urls = vec!["http://127.0.0.1:2379".into()];
        (id, Arc::new(Member { id, name: format!("host{id}"), client_urls, public, ..Member::default() }))
    };
    let log = |listeners| MountLoad { live: true, epoch: 7, listeners, title: "Song".into(), ..MountLoad::default() };
    let report = |id: u64, age_ms, listeners| {
        let mounts = BTreeMap::from([(name.clone(), log(listeners))]);
        (id, LoadReport { age_ms, load: Arc::new(Load { ready: true, mounts, ..Load::default() }) })
    };
    let origin = Origin {
        node: 1,
        content_type: "application/ogg".into(),
        source: "198.51.100.1:5".into(),
        user_agent: "enc".into(),
        ice: BTreeMap::new(),
        ..Origin::default()
    };
    let catalog = Catalog {
        revision: 9,
        mounts: SharedMap::unit(name.clone(), Arc::new(mount.clone())),
        members: SharedMap::from_iter([member(1), member(2), member(3)]),
        origins: SharedMap::unit(name.clone(), Claim { epoch: 7, origin: Arc::new(origin) }),
        created: SharedMap::unit(name.clone(), 5),
        ..Catalog::default()
    };
    let loads = [report(1, 0, 2), report(2, 100, 3), report(3, 60_000, 50)].into();
    let voters = vec![1, 2, 3];
    let view = ClusterView { me: 2, catalog, leader: Some(1), voters, quorum: true, loads, ..ClusterView::default() };
    (view, name, mount)
}

#[test]
fn mount_info_has_origin_followers_listeners_and_urls() {
    let (mut view, name, mount) = view();
    let info = super::mount(&view, &LogHolders::of(&view), &name, &mount);
    assert_eq!((info.origin.as_str(), info.epoch, info.title.as_str()), ("host1", 7, "Song"));
    assert_eq!(info.listeners, 5, "listeners of an unreachable node must not be counted");
    assert_eq!(info.followers, ["host2"]);
    assert_eq!((info.listen_urls[0].as_str(), info.node_url.as_str()), ("http://192.0.2.1:8080/live.ogg", ""));
    view.settings = Arc::new(ClusterSettings { domain: "radio.example".into(), ..ClusterSettings::default() });
    let info = super::mount(&view, &LogHolders::of(&view), &name, &mount);
    assert_eq!(info.listen_urls, ["http://radio.example:8080/live.ogg"]);
    assert_eq!(info.node_url, "http://192.0.2.1:8080/live.ogg", "a domain may not be delegated yet");
}

#[test]
fn rtmp_url_has_the_domain_only_if_all_reachable_nodes_accept_rtmp() {
    let (mut view, ..) = view();
    view.settings = Arc::new(ClusterSettings { domain: "radio.example".into(), ..ClusterSettings::default() });
    assert!(rtmp_urls(&view).is_empty());
    for (id, port, expected) in [
        (1, 1935, &["rtmp://192.0.2.1/live"][..]),
        (2, 1936, &["rtmp://192.0.2.1/live", "rtmp://192.0.2.2:1936/live"]),
        (2, 1935, &["rtmp://radio.example/live"]),
    ] {
        Arc::make_mut(&mut view.loads.get_mut(&id).unwrap().load).rtmp_port = Some(port);
        assert_eq!(rtmp_urls(&view), expected);
    }
}

/// Regression test: a mount was shown as on air for ten seconds after its encoder's node had died.
#[test]
fn mount_without_incoming_audio_is_waiting() {
    let (mut view, name, mount) = view();
    let mut waiting = |live| {
        for report in view.loads.values_mut() {
            Arc::make_mut(&mut report.load).mounts.get_mut(&name).unwrap().live = live;
        }
        super::mount(&view, &LogHolders::of(&view), &name, &mount).waiting
    };
    assert!(waiting(false) && !waiting(true));
}

#[test]
fn status_has_roles_and_problems_but_no_secrets() {
    let (view, ..) = view();
    let reply = status(&view, 0xc1);
    let shown: Vec<_> = reply.nodes.iter().map(|n| (n.name.as_str(), n.role.as_str(), n.state.as_str())).collect();
    assert_eq!(shown, [("host1", "leader", "ok"), ("host2", "voter", "ok"), ("host3", "voter", "silent")]);
    assert_eq!((reply.health.as_str(), reply.can_lose, reply.voters), ("degraded", 0, 3));
    assert!(reply.problems.iter().any(|problem| problem.contains("host3")), "{:?}", reply.problems);
    assert_eq!((reply.cluster_id.as_str(), reply.answered_by.as_str(), reply.revision), ("c1", "host2", 9));
    assert!(!format!("{reply:?}").contains("secret-hash"));
}
