//! Checks that other nodes can reach each node's public ports. The peer port is monitored continuously by
//! [`crate::nodes::reach`].

use std::{collections::BTreeMap, net::SocketAddr};

use autoradio_machine::NodeId;
use serde::{Deserialize, Serialize};
use url::Url;

use super::{DiagnosticsResult, Finding};
use crate::{
    ClusterView,
    label::{node_label, node_labels},
    nodes::eligibility::is_alive,
    status::health::DNS_SERVING,
};

const TOPIC: &str = "ports";
/// Resolvers always query this port, whichever port a node listens on.
const DNS_PORT: u16 = 53;
/// How many other nodes each node probes. A node probes the ports of the nodes that follow it in id order. Probing all
/// nodes would need 10,000 connections in a cluster of 50.
const NEIGHBOURS: usize = 4;

/// The service behind a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Service {
    /// HTTP, HTTPS, RTMP or an extra port, for sources and listeners.
    Front,
    /// The local Icecast.
    Icecast,
    /// DNS over UDP.
    DnsUdp,
    /// DNS over TCP.
    DnsTcp,
}

/// A port to probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Probe {
    /// The node that serves the port.
    pub node: NodeId,
    /// The service behind the port.
    pub service: Service,
    /// The address to connect to.
    pub address: SocketAddr,
}

/// The ports that this node must probe: those that its neighbours serve, in the address families that this node has.
#[must_use]
pub fn probes(view: &ClusterView) -> Vec<Probe> {
    let members = &view.catalog.members;
    let own = members.get(&view.me).map(|me| me.public.ips.clone()).unwrap_or_default();
    let ring = members.values().filter(|it| it.id > view.me).chain(members.values().filter(|it| it.id < view.me));
    let mut probes = Vec::new();
    for member in ring.filter(|member| is_alive(view, member.id)).take(NEIGHBOURS) {
        let Some(report) = view.loads.get(&member.id) else { continue };
        let mut ports = vec![(Service::Front, member.public.http_port)];
        let https = Url::parse(&report.load.https.url).ok().and_then(|url| url.port_or_known_default());
        ports.extend(https.into_iter().chain(report.load.rtmp_port).map(|port| (Service::Front, port)));
        ports.extend(report.load.extra_ports.iter().map(|port| (Service::Front, *port)));
        if report.load.icecast == "running" {
            ports.push((Service::Icecast, member.public.icecast_port));
        }
        if report.load.dns == DNS_SERVING {
            ports.extend([(Service::DnsUdp, DNS_PORT), (Service::DnsTcp, DNS_PORT)]);
        }
        for ip in member.public.ips.iter().filter(|ip| own.iter().any(|own| own.is_ipv4() == ip.is_ipv4())) {
            let probe = |&(service, port): &_| Probe { node: member.id, service, address: SocketAddr::new(*ip, port) };
            probes.extend(ports.iter().filter(|(_, port)| *port != 0).map(probe));
        }
    }
    probes
}

pub(super) fn check(view: &ClusterView, nodes: &BTreeMap<NodeId, DiagnosticsResult>) -> Vec<Finding> {
    let mut failures: BTreeMap<Probe, Vec<(NodeId, &String)>> = BTreeMap::new();
    for (from, result) in nodes {
        for (probe, failure) in result.response.iter().flat_map(|answer| &answer.ports) {
            failures.entry(*probe).or_default().extend(failure.iter().map(|why| (*from, why)));
        }
    }
    let mut findings: Vec<_> =
        failures.iter().filter_map(|(probe, failed)| unreachable_port(view, probe, failed)).collect();
    if failures.is_empty() {
        let fix = "Test from another machine: curl http://NODE/healthz; dig @NODE DOMAIN.";
        findings.push(Finding::note(TOPIC, "There is no other node to test the ports from.", fix));
    } else if findings.is_empty() {
        findings
            .push(Finding::ok(TOPIC, format!("All {} public ports are reachable from other nodes.", failures.len())));
    }
    findings
}

fn unreachable_port(view: &ClusterView, probe: &Probe, failed: &[(NodeId, &String)]) -> Option<Finding> {
    let (_, why) = failed.first()?;
    let from = node_labels(view, &failed.iter().map(|(from, _)| *from).collect::<Vec<_>>());
    let (name, ip, port) = (node_label(view, probe.node), probe.address.ip(), probe.address.port());
    let protocol = if probe.service == Service::DnsUdp { "udp" } else { "tcp" };
    let text = format!("Port {port}/{protocol} of {name} ({ip}) is not reachable from {from}: {why}.");
    Some(match probe.service {
        Service::Icecast => {
            Finding::note(TOPIC, text, "Open the port if listeners should connect to Icecast directly.")
        }
        _ => Finding::problem(
            TOPIC,
            text,
            format!("Open the port in the firewall of {name}, or correct the node's --public-ip."),
        ),
    })
}
