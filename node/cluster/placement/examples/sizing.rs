//! Simulates which nodes hold, copy and serve which mounts, with the real DNS, follower and tree code.
//!
//! Reads a `Scenario` as JSON from standard input and prints an `Outcome`. `scripts/bench sizing` turns the counts
//! into bandwidth, memory and CPU time (docs/operating/sizing.md), and compares them with real clusters.

use std::{
    collections::BTreeMap,
    error::Error,
    io::{stdin, stdout},
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use autoradio_dns::rules::apex_addresses;
use autoradio_machine::{Claim, Member, MountName, NodeId, Origin, PublicFace};
use autoradio_placement::{
    ClusterView, Load, LoadReport, MountLoad,
    nodes::{bandwidth::with_overhead, link::Link},
    replication::{followers::FollowerPool, tree::Topology},
    seeded_hash::Rng,
    settings::ClusterSettings,
};
use serde::{Deserialize, Serialize};

const DOMAIN: &str = "radio.test";
/// The audience arrives in this many waves. Nodes report their load after each wave.
const WAVES: u64 = 10;
/// The number of simulated DNS resolvers. Each sends one query per wave, and its listeners share the response.
const RESOLVERS: u64 = 1_000;

#[derive(Deserialize)]
struct Scenario {
    nodes: Vec<Node>,
    mounts: Vec<Mount>,
    bits_per_s: u64,
    bwlimit_mbit_per_s: u32,
    /// The round trip between nodes of different sites.
    site_rtt_ms: u32,
    /// Whether each request of a listener may go to a different node, as with HLS. All nodes then hold the listener's
    /// mount.
    listeners_roam: bool,
}

#[derive(Deserialize)]
struct Node {
    id: NodeId,
    site: u32,
}

#[derive(Deserialize)]
struct Mount {
    name: MountName,
    origin: NodeId,
    /// The nodes that each have one listener of this mount.
    listeners_at: Vec<NodeId>,
    /// Further listeners, which find their node through DNS.
    audience: u64,
}

#[derive(Default, Serialize)]
struct Outcome {
    nodes: BTreeMap<NodeId, Work>,
    /// The most hops from an origin to a node.
    depth: usize,
    copies_between_sites: usize,
}

#[derive(Default, Serialize)]
struct Work {
    listeners: u32,
    /// The mounts that the node holds.
    logs: usize,
    /// The streams that the node sends to other nodes.
    copies: usize,
    most_copies_of_a_mount: usize,
}

struct Simulation<'a> {
    scenario: &'a Scenario,
    view: ClusterView,
    node_by_address: BTreeMap<Ipv4Addr, NodeId>,
}

impl<'a> Simulation<'a> {
    fn new(scenario: &'a Scenario) -> Self {
        let settings = Arc::new(ClusterSettings { domain: DOMAIN.into(), ..ClusterSettings::default() });
        let mut view = ClusterView { settings, quorum: true, ..ClusterView::default() };
        let mut node_by_address = BTreeMap::new();
        for (number, node) in (1..).zip(&scenario.nodes) {
            let address = Ipv4Addr::from_bits(Ipv4Addr::new(10, 0, 0, 0).to_bits() + number);
            node_by_address.insert(address, node.id);
            let (ips, bwlimit_mbit_per_s) = (vec![IpAddr::V4(address)], scenario.bwlimit_mbit_per_s);
            let public = PublicFace { ips, bwlimit_mbit_per_s, ..PublicFace::default() };
            let member = Member { id: node.id, name: format!("host{number}"), public, ..Member::default() };
            view.catalog.members.insert(node.id, Arc::new(member));
            let link = |peer: &Node| {
                let rtt_ms = if peer.site == node.site { 0 } else { scenario.site_rtt_ms };
                (peer.id, Link { rtt_ms, ..Link::default() })
            };
            let links = scenario.nodes.iter().filter(|peer| peer.id != node.id).map(link).collect();
            let load = Arc::new(Load { ready: true, links, ..Load::default() });
            view.loads.insert(node.id, LoadReport { age_ms: 0, load });
        }
        Self { scenario, view, node_by_address }
    }

    fn load(&mut self, node: NodeId) -> &mut Load {
        Arc::make_mut(&mut self.view.loads.get_mut(&node).expect("the scenario lists this node").load)
    }

    fn hold(&mut self, node: NodeId, mount: &MountName, listeners: u32) {
        let bitrate_bits_per_s = self.scenario.bits_per_s;
        let new = || MountLoad { epoch: 1, live: true, bitrate_bits_per_s, ..MountLoad::default() };
        let load = self.load(node);
        load.listeners += listeners;
        load.mounts.entry(mount.clone()).or_insert_with(new).listeners += listeners;
    }

    fn connect_sources(&mut self) {
        let (scenario, spread) = (self.scenario, FollowerPool::of(&self.view));
        for mount in &scenario.mounts {
            let origin = Arc::new(Origin { node: mount.origin, ..Origin::default() });
            self.view.catalog.mounts.insert(mount.name.clone(), Arc::default());
            self.view.catalog.origins.insert(mount.name.clone(), Claim { epoch: 1, origin });
            for node in spread.followers(&mount.name, mount.origin).into_iter().chain([mount.origin]) {
                self.hold(node, &mount.name, 0);
            }
            mount.listeners_at.iter().for_each(|node| self.hold(*node, &mount.name, 1));
            if scenario.listeners_roam && mount.audience > 0 {
                scenario.nodes.iter().for_each(|node| self.hold(node.id, &mount.name, 0));
            }
        }
    }

    /// The node with the first address of a DNS response.
    fn resolve(&self, seed: u64) -> NodeId {
        match apex_addresses(&self.view, true, seed).first() {
            Some(std::net::IpAddr::V4(address)) => self.node_by_address[address],
            other => panic!("DNS responded with {other:?} instead of an address"),
        }
    }

    fn admit_wave(&mut self, wave: u64, rng: &mut Rng) {
        let responses: Vec<NodeId> = (0..RESOLVERS).map(|_| self.resolve(rng.next_u64())).collect();
        for mount in &self.scenario.mounts {
            let arrived_before = |wave: u64| mount.audience * wave / WAVES;
            let mut arrivals = BTreeMap::new();
            for _ in arrived_before(wave)..arrived_before(wave + 1) {
                *arrivals.entry(responses[rng.below(RESOLVERS) as usize]).or_insert(0) += 1;
            }
            arrivals.into_iter().for_each(|(node, listeners)| self.hold(node, &mount.name, listeners));
        }
    }

    /// Builds every mount's tree, and puts the resulting traffic into the load reports.
    fn report(&mut self) -> Outcome {
        let sites: BTreeMap<_, _> = self.scenario.nodes.iter().map(|node| (node.id, node.site)).collect();
        let mut outcome = Outcome::default();
        for (node, LoadReport { load, .. }) in &self.view.loads {
            outcome.nodes.insert(*node, Work { listeners: load.listeners, logs: load.mounts.len(), ..Work::default() });
        }
        let topology = Topology::of(&self.view);
        for mount in &self.scenario.mounts {
            let tree = topology.tree(&mount.name, None);
            for (node, work) in &mut outcome.nodes {
                let children = tree.children(*node);
                work.copies += children.len();
                work.most_copies_of_a_mount = work.most_copies_of_a_mount.max(children.len());
                outcome.copies_between_sites += children.iter().filter(|child| sites[*child] != sites[node]).count();
                outcome.depth = outcome.depth.max(tree.depth(*node));
            }
        }
        for (node, work) in &outcome.nodes {
            let streams = u64::from(work.listeners) + work.copies as u64;
            self.load(*node).sent_bytes_per_s = with_overhead(streams * self.scenario.bits_per_s / 8);
        }
        outcome
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let scenario: Scenario = serde_json::from_reader(stdin().lock())?;
    let (mut simulation, mut rng) = (Simulation::new(&scenario), Rng::new(1));
    simulation.connect_sources();
    let mut outcome = simulation.report();
    if scenario.mounts.iter().any(|mount| mount.audience > 0) {
        for wave in 0..WAVES {
            simulation.admit_wave(wave, &mut rng);
            outcome = simulation.report();
        }
    }
    Ok(serde_json::to_writer(stdout().lock(), &outcome)?)
}
