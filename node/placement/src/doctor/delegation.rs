//! Checks that the parent zone delegates the domain to this cluster.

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

/// A domain as public DNS sees it. Names are in lower case, without the trailing dot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Delegation {
    /// The parent zone.
    pub parent: String,
    /// The name servers that the parent zone lists for the domain, each with its glue addresses.
    pub servers: BTreeMap<String, BTreeSet<IpAddr>>,
    /// The addresses that a resolver returns for the domain.
    pub resolved: BTreeSet<IpAddr>,
}

pub(super) fn check(view: &ClusterView, found: Option<&Result<Delegation, String>>) -> Vec<Finding> {
    let domain = &view.settings.domain;
    let found = match found {
        Some(Ok(found)) => found,
        Some(Err(why)) => {
            let fix = "Check the domain's spelling, or try another resolver: radioctl doctor --resolver ADDRESS.";
            return vec![Finding::problem(TOPIC, format!("{domain} cannot be looked up: {why}."), fix)];
        }
        None => {
            let text = "The cluster has no domain, so listeners must use the address of a single node.";
            return vec![Finding::note(TOPIC, text, "radioctl cluster set domain radio.example.org")];
        }
    };
    let mut findings = check_records(view, found);
    let is_ours = |ip: &&IpAddr| view.catalog.members.values().any(|member| member.public.ips.contains(ip));
    let foreign = comma_separated(found.resolved.iter().filter(|ip| !is_ours(ip)));
    if !foreign.is_empty() {
        let fix =
            format!("Remove the address records of {domain} from {}, and wait for their TTL to expire.", found.parent);
        findings.push(Finding::problem(
            TOPIC,
            format!("{domain} resolves to {foreign}, which is not the address of any node."),
            fix,
        ));
    } else if findings.is_empty() && found.resolved.is_empty() {
        let fix = "Open UDP and TCP port 53 to the internet. After a change, wait for the resolver's cache to expire.";
        findings.push(Finding::problem(TOPIC, format!("{domain} is delegated, but does not resolve."), fix));
    } else if findings.is_empty() {
        let (servers, resolved) = (comma_separated(found.servers.keys()), comma_separated(&found.resolved));
        findings.push(Finding::ok(TOPIC, format!("{domain} is delegated to {servers}, and resolves to {resolved}.")));
    }
    findings
}

/// Finds missing or wrong NS and glue records.
fn check_records(view: &ClusterView, Delegation { parent, servers, .. }: &Delegation) -> Vec<Finding> {
    let (domain, wanted) = (&view.settings.domain, nameservers(view));
    let mut findings = Vec::new();
    let missing: Vec<_> = wanted.iter().filter(|host| !servers.contains_key(*host)).collect();
    if !missing.is_empty() {
        let lines = missing.iter().map(|host| format!("\n{domain}. 3600 IN NS {host}.{}", glue(view, host)));
        let fix = format!("Add these records to the zone {parent}:{}", lines.collect::<String>());
        let text = format!("{parent} does not delegate {domain} to {}.", comma_separated(&missing));
        // Report only a note if at least two name servers are delegated, because DNS then survives the loss of one
        // server.
        let finding = if wanted.len() - missing.len() >= 2 { Finding::note } else { Finding::problem };
        findings.push(finding(TOPIC, text, fix));
    }
    for (host, given) in servers {
        let own = addresses(view, host);
        if !wanted.contains(host) {
            let text = format!("{parent} delegates to {host}, which is not one of the cluster's name servers.");
            let fix =
                "Remove that NS record, or add the server to the cluster: radioctl cluster set nameservers NAME,NAME.";
            findings.push(Finding::problem(TOPIC, text, fix));
        } else if !own.is_empty() && (given.is_empty() || !given.is_subset(&own)) {
            let given = if given.is_empty() { "missing".to_owned() } else { comma_separated(given) };
            let fix = format!("Replace its glue records in the zone {parent} with:{}", glue(view, host));
            findings.push(Finding::problem(
                TOPIC,
                format!("The glue record of {host} is {given}; it must list the name server's own addresses."),
                fix,
            ));
        }
    }
    findings
}

/// The addresses of the node with this host name. Empty for a name outside the cluster's domain, because such a name
/// needs no glue records.
fn addresses(view: &ClusterView, host: &str) -> BTreeSet<IpAddr> {
    let members = view.catalog.members.values();
    let named = members.filter(|member| node_host(member, &view.settings.domain).as_deref() == Some(host));
    named.flat_map(|member| member.public.ips.clone()).collect()
}

fn glue(view: &ClusterView, host: &str) -> String {
    let line = |ip: &IpAddr| format!("\n{host}. 3600 IN {} {ip}", if ip.is_ipv4() { "A" } else { "AAAA" });
    addresses(view, host).iter().map(line).collect()
}

fn comma_separated(all: impl IntoIterator<Item = impl ToString>) -> String {
    all.into_iter().map(|one| one.to_string()).collect::<Vec<_>>().join(", ")
}
