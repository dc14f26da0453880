//! A zone for tests.

use std::{net::SocketAddr, sync::Arc};

use autoradio_machine::dns::{Data, Record};
use autoradio_placement::{ClusterView, example::Example};
use tokio::sync::watch;

use crate::{Context, Metrics};

/// Three healthy nodes at 192.0.2.N and 2001:db8::N, and a station's records. The name `long` has a TXT record of 800
/// bytes, and `huge` has one that exceeds every UDP payload size.
pub(crate) fn view() -> ClusterView {
    let mut view = Example::nodes(3).view;
    view.catalog.revision = 41;
    Arc::make_mut(&mut view.settings).domain = "radio.test".into();
    for (name, kind, value) in [
        ("@", "MX", "10 mail"),
        ("@", "MX", "20 backup.example.net"),
        ("@", "CAA", "128 issue letsencrypt.org"),
        ("mail", "A", "198.51.100.25"),
        ("mail", "AAAA", "2001:db8:1::25"),
        ("www", "CNAME", "web"),
        ("web", "CNAME", "mail"),
        ("listen", "CNAME", "@"),
        ("shop", "CNAME", "shops.example.net"),
        ("_sip._udp", "SRV", "1 2 5060 host2"),
        ("*.shows", "A", "198.51.100.80"),
        ("news.daily.shows", "TXT", "news"),
        ("long", "TXT", &"k".repeat(800)),
        ("huge", "TXT", &"é".repeat(2_000)),
    ] {
        add(&mut view, name, kind, value);
    }
    view
}

pub(crate) fn add(view: &mut ClusterView, name: &str, kind: &str, value: &str) {
    let record = Record { ttl_s: 300, data: Data::parse(kind.parse().unwrap(), value, "radio.test").unwrap() };
    let before = view.catalog.dns_records.remove(name).unwrap_or_default();
    view.catalog.dns_records.insert(name.into(), before.iter().cloned().chain([record]).collect());
}

/// A server configuration for a free loopback port, with 16 TCP connections and no rate limit.
pub(crate) fn context(view: watch::Receiver<Arc<ClusterView>>) -> Context {
    let (_, listen) = tokio::sync::watch::channel(vec![SocketAddr::from(([127, 0, 0, 1], 0))]);
    Context { view, listen, connections: 16, rate_limit_per_s: 0, metrics: Metrics::default() }
}
