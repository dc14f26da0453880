//! Whether the zone above sends resolvers to this cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use super::Finding;
use crate::{
    ClusterView,
    host::{nameservers, node_host},
};

const TOPIC: &str = "delegation";

/// What the outside has of a domain. Names are in lower case, without the dot at the end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delegation {
    /// The zone above.
    pub parent: String,
    /// The name servers that it names for the domain, each with its glue.
    pub servers: BTreeMap<String, BTreeSet<IpAddr>>,
    /// The addresses that a resolver gives for the domain.
    pub resolved: BTreeSet<IpAddr>,
}

pub(super) fn judge(view: &ClusterView, found: Option<&Result<Delegation, String>>) -> Vec<Finding> {
    let domain = &view.settings.domain;
    let found = match found {
        Some(Ok(found)) => found,
        Some(Err(why)) => {
            let cure = "Check the domain's spelling, or ask another resolver: radioctl doctor --resolver ADDRESS.";
            return vec![Finding::problem(TOPIC, format!("{domain} cannot be looked up: {why}."), cure)];
        }
        None => {
            let text = "The cluster has no domain: listeners know single nodes only.";
            return vec![Finding::note(TOPIC, text, "radioctl cluster set domain radio.example.org")];
        }
    };
    let mut findings = records(view, found);
    let is_ours = |ip: &&IpAddr| view.catalog.members.values().any(|member| member.public.ips.contains(ip));
    let foreign = listed(found.resolved.iter().filter(|ip| !is_ours(ip)));
    if !foreign.is_empty() {
        let cure = format!("Take {domain}'s own addresses out of {}, and wait for their TTL.", found.parent);
        findings.push(Finding::problem(TOPIC, format!("{domain} resolves to {foreign}, which is no node."), cure));
    } else if findings.is_empty() && found.resolved.is_empty() {
        let cure = "Open port 53, UDP and TCP, to everybody; after a change, wait for the resolver's cache.";
        findings.push(Finding::problem(TOPIC, format!("{domain} is delegated, but does not resolve."), cure));
    } else if findings.is_empty() {
        let (servers, resolved) = (listed(found.servers.keys()), listed(&found.resolved));
        findings.push(Finding::ok(TOPIC, format!("{domain} is delegated to {servers}, and resolves to {resolved}.")));
    }
    findings
}

/// NS records and glue that are missing or wrong.
fn records(view: &ClusterView, Delegation { parent, servers, .. }: &Delegation) -> Vec<Finding> {
    let (domain, wanted) = (&view.settings.domain, nameservers(view));
    let mut findings = Vec::new();
    let missing: Vec<_> = wanted.iter().filter(|host| !servers.contains_key(*host)).collect();
    if !missing.is_empty() {
        let lines = missing.iter().map(|host| format!("\n{domain}. 3600 IN NS {host}.{}", glue(view, host)));
        let cure = format!("Add to the zone {parent}:{}", lines.collect::<String>());
        let text = format!("{parent} does not delegate {domain} to {}.", listed(&missing));
        // Two bear the death of one.
        let finding = if wanted.len() - missing.len() >= 2 { Finding::note } else { Finding::problem };
        findings.push(finding(TOPIC, text, cure));
    }
    for (host, given) in servers {
        let own = addresses(view, host);
        if !wanted.contains(host) {
            let text = format!("{parent} names {host}, which is none of the cluster's name servers.");
            let cure = "Take that NS record out, or name it here too: radioctl cluster set nameservers NAME,NAME.";
            findings.push(Finding::problem(TOPIC, text, cure));
        } else if !own.is_empty() && (given.is_empty() || !given.is_subset(&own)) {
            let given = if given.is_empty() { "missing".to_owned() } else { listed(given) };
            let cure = format!("Let the zone {parent} have only:{}", glue(view, host));
            findings.push(Finding::problem(TOPIC, format!("The glue of {host} is {given}."), cure));
        }
    }
    findings
}

/// Those of a node's name; none for a name outside the domain, which needs no glue.
fn addresses(view: &ClusterView, host: &str) -> BTreeSet<IpAddr> {
    let members = view.catalog.members.values();
    let named = members.filter(|member| node_host(member, &view.settings.domain).as_deref() == Some(host));
    named.flat_map(|member| member.public.ips.clone()).collect()
}

fn glue(view: &ClusterView, host: &str) -> String {
    let line = |ip: &IpAddr| format!("\n{host}. 3600 IN {} {ip}", if ip.is_ipv4() { "A" } else { "AAAA" });
    addresses(view, host).iter().map(line).collect()
}

fn listed(all: impl IntoIterator<Item = impl ToString>) -> String {
    all.into_iter().map(|one| one.to_string()).collect::<Vec<_>>().join(", ")
}
