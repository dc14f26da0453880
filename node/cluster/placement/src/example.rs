//! Small clusters for the tests of this crate and of others.

#![allow(clippy::unwrap_used, reason = "only tests use this module")]

use std::{net::IpAddr, sync::Arc};

use autoradio_machine::{Claim, Member, Mount, MountName, NodeId, Origin, PublicFace};

use crate::{ClusterView, Load, LoadReport, MountLoad};

/// A cluster view that tests can modify.
pub struct Example {
    pub view: ClusterView,
}

/// Parses a mount name.
pub fn name(text: &str) -> MountName {
    MountName::parse(text).unwrap()
}

/// A mount without settings.
pub fn mount() -> Mount {
    Mount { username: "source".into(), password_hash: "$argon2id$...".into(), ..Mount::default() }
}

impl Example {
    /// Healthy nodes 1 to n, named host1 to hostN, at 192.0.2.N and 2001:db8::N. Node 1 is the leader and the local
    /// node.
    pub fn nodes(n: u8) -> Self {
        let mut example = Self { view: ClusterView { me: 1, leader: Some(1), quorum: true, ..ClusterView::default() } };
        example.view.catalog.revision = 41;
        for id in 1..=n {
            let node = NodeId::from(id);
            let ips = vec![IpAddr::from([192, 0, 2, id]), IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, u16::from(id)])];
            let member = Member {
                id: node,
                name: format!("host{id}"),
                peer_urls: vec![format!("https://192.0.2.{id}:2380")],
                client_urls: vec![format!("http://192.0.2.{id}:2379")],
                public: PublicFace {
                    ips,
                    http_port: 80,
                    icecast_port: 8000,
                    version: "0.1.0".into(),
                    ..PublicFace::default()
                },
                drained: false,
                learner: false,
            };
            example.view.catalog.members.insert(node, Arc::new(member));
            let load = Load {
                ready: true,
                version: "0.1.0".into(),
                icecast: "running".into(),
                uptime_s: 60,
                ..Load::default()
            };
            example.view.loads.insert(node, LoadReport { age_ms: 0, load: Arc::new(load) });
            if id <= 5 {
                example.view.voters.push(node);
            }
        }
        example
    }

    pub fn view(&self) -> ClusterView {
        self.view.clone()
    }

    pub fn member(&mut self, id: NodeId) -> &mut Member {
        Arc::make_mut(self.view.catalog.members.get_mut(&id).unwrap())
    }

    pub fn report(&mut self, id: NodeId) -> &mut LoadReport {
        self.view.loads.get_mut(&id).unwrap()
    }

    pub fn load(&mut self, id: NodeId) -> &mut Load {
        Arc::make_mut(&mut self.report(id).load)
    }

    /// Adds a mount whose origin is node `origin`, and whose log is at `seq` on `holders`.
    pub fn on_air(&mut self, path: &str, origin: NodeId, epoch: u64, seq: u64, holders: &[NodeId]) {
        self.mount(path);
        let claim = Claim {
            epoch,
            origin: Arc::new(Origin {
                node: origin,
                content_type: "audio/mpeg".into(),
                source: "198.51.100.7".into(),
                user_agent: "Lavf/59".into(),
                ice: [("name".to_owned(), "Radio X".to_owned())].into(),
                ..Origin::default()
            }),
        };
        self.view.catalog.origins.insert(name(path), claim);
        for holder in holders {
            self.log(path, *holder, epoch, seq);
        }
    }

    /// Gives a node a log of the mount.
    pub fn log(&mut self, path: &str, node: NodeId, epoch: u64, seq: u64) -> &mut MountLoad {
        let log = MountLoad {
            epoch,
            seq,
            live: true,
            codec: "mp3 44100 Hz stereo".into(),
            bitrate_bits_per_s: 128_000,
            ..MountLoad::default()
        };
        self.load(node).mounts.insert(name(path), log);
        self.load(node).mounts.get_mut(&name(path)).unwrap()
    }

    /// Adds a mount without settings.
    pub fn mount(&mut self, path: &str) -> &mut Mount {
        let mounts = &mut self.view.catalog.mounts;
        Arc::make_mut(mounts.entry(name(path)).or_insert_with(|| Arc::new(mount())))
    }
}
