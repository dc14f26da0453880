//! A configuration for tests.

use std::time::Duration;

use super::Config;

/// The configuration of a node without listening sockets.
pub(crate) fn config() -> Config {
    Config {
        name: "host2".into(),
        data_dir: "/nonexistent".into(),
        given: Default::default(),
        peer_listen: Vec::new(),
        client_listen: Vec::new(),
        peer_urls: Vec::new(),
        client_urls: Vec::new(),
        initial_cluster: Vec::new(),
        initial_cluster_state: Default::default(),
        initial_cluster_token: String::new(),
        auth_token_ttl: Duration::from_secs(300),
        https: Default::default(),
        http_listen: Vec::new(),
        dns_rate_limit_per_s: autoradio_dns::DEFAULT_RATE_PER_S,
        rtmp_listen: Vec::new(),
        dns_listen: Vec::new(),
        icecast: Default::default(),
        liquidsoap: Default::default(),
        transcoder: Default::default(),
        icecast_proxy: true,
        icecast_listen: ([127, 0, 0, 1], 8000).into(),
        admin_socket: None,
        public_ips: Vec::new(),
        max_clients: 1_000,
        trusted_proxies: vec![],
        trusted_networks: Vec::new(),
        places: Default::default(),
        bwlimit_mbit_per_s: 100,
        buffer_memory_mib: 512,
        detected: Default::default(),
        heartbeat: Duration::from_millis(250),
        election: (Duration::from_secs(1), Duration::from_secs(2)),
        level: autoradio_machine::Level::LATEST,
        keeping: Default::default(),
        reporting: Default::default(),
        client_tls: Default::default(),
    }
}
