//! A small cluster, for tests of other crates.

use std::sync::Arc;

use crate::{ClusterView, Load, LoadReport, MountLoad};
use autoradio_machine::{Claim, Member, Mount, MountName, Origin, PublicFace};

/// Three voters. host1 is the leader and the origin of `/live.ogg`, and host2 has a copy of its log.
#[must_use]
pub fn view() -> ClusterView {
    let mut view =
        ClusterView { me: 2, leader: Some(1), voters: vec![1, 2, 3], quorum: true, ..ClusterView::default() };
    let name = MountName::parse("/live.ogg").expect("the mount name is valid");
    for id in 1..=3_u64 {
        let public = PublicFace { version: "0.1.0".into(), ..PublicFace::default() };
        let member = Member { id, name: format!("host{id}"), public, ..Member::default() };
        view.catalog.members.insert(id, Arc::new(member));
        let mut load = Load { ready: true, listeners: 5, uptime_s: 60, icecast: "off".into(), ..Load::default() };
        if id < 3 {
            let log = MountLoad {
                epoch: 7,
                seq: 100 - id,
                live: true,
                listeners: 5,
                listener_peak: 10,
                codec: "ogg vorbis".into(),
                title: format!("as host{id} has it").as_str().into(),
                bitrate_bits_per_s: 128_000,
                ..MountLoad::default()
            };
            load.mounts.insert(name.clone(), log);
        }
        view.loads.insert(id, LoadReport { age_ms: 10, load: Arc::new(load) });
    }
    let mount = Mount {
        username: "source".into(),
        password_hash: "$argon2id$secret".into(),
        title: Some("Radio <b>Test</b>".into()),
        ..Mount::default()
    };
    view.catalog.mounts.insert(name.clone(), Arc::new(mount));
    let origin = Origin {
        node: 1,
        content_type: "application/ogg".into(),
        source: "192.0.2.9:4000".into(),
        user_agent: "Lavf".into(),
        ..Origin::default()
    };
    view.catalog.origins.insert(name, Claim { epoch: 7, origin: Arc::new(origin) });
    view
}
