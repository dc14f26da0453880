//! Checks that the parent zone delegates the domain to this cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use autoradio_machine::dns;
use autoradio_text::Action;

use super::Finding;
use crate::{
    ClusterView,
    nodes::host::nameservers,
    routing::zone::{self, addresses},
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

/// Compares public DNS with the cluster's name servers. `found` is `None` if the cluster has no domain.
#[must_use]
pub fn check(view: &ClusterView, found: Option<&Result<Delegation, String>>) -> Vec<Finding> {
    let domain = &view.settings.domain;
    let found = match found {
        Some(Ok(found)) => found,
        Some(Err(why)) => {
            let fix = "Check the domain's spelling, or try another resolver: radioctl doctor --resolver ADDRESS.";
            return vec![Finding::problem(TOPIC, format!("{domain} cannot be looked up: {why}."), fix)];
        }
        None => {
            let text = "The cluster has no domain, so listeners must use the address of a single node.";
            return vec![Finding::note(
                TOPIC,
                text,
                format!("Set a domain{}", Action::SetClusterSetting.with("domain radio.example.org")),
            )];
        }
    };
    let mut findings = plain_records(view, found).map_or_else(|| check_records(view, found), |note| vec![note]);
    let foreign = comma_separated(found.resolved.iter().filter(|ip| !is_node_address(view, ip)));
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

/// Describes a domain that is not delegated, but whose address records survive the loss of a node.
fn plain_records(view: &ClusterView, found: &Delegation) -> Option<Finding> {
    let members = &view.catalog.members;
    let listed = members.values().filter(|it| it.public.ips.iter().any(|ip| found.resolved.contains(ip))).count();
    if !found.servers.is_empty() || listed < members.len().clamp(1, 2) {
        return None;
    }
    let fix = missing_servers(view, &found.parent, &Vec::from_iter(&nameservers(view)), 0)?.fix;
    let (domain, parent) = (&view.settings.domain, &found.parent);
    let text = format!(
        "{domain} has plain address records in {parent}, so DNS keeps offering a node that has died. Each node's name \
         needs a record there too, which was not checked."
    );
    Some(Finding::note(TOPIC, text, fix))
}

/// Finds missing or wrong NS, glue and address records.
fn check_records(view: &ClusterView, found: &Delegation) -> Vec<Finding> {
    let (domain, wanted, Delegation { parent, servers, .. }) = (&view.settings.domain, nameservers(view), found);
    let (unlisted, listed): (Vec<_>, Vec<_>) = servers.keys().partition(|host| !wanted.contains(host));
    let missing: Vec<_> = wanted.iter().filter(|host| !servers.contains_key(*host)).collect();
    let mut findings = Vec::new();
    // A parent zone that names the nodes differently, such as ns1 and ns2, needs no change.
    let reaches_nodes = |host: &&String| {
        let glue = &servers[*host];
        !glue.is_empty() && glue.iter().all(|ip| is_node_address(view, ip))
    };
    if !unlisted.is_empty() && unlisted.iter().all(reaches_nodes) {
        let text = format!(
            "{parent} delegates to {}, which the cluster does not list among its name servers.",
            comma_separated(&unlisted)
        );
        let commands: String = unlisted.iter().map(|host| add_commands(view, host, &servers[*host])).collect();
        let all = servers.keys().map(String::as_str).collect::<Vec<_>>().join(",");
        let fix = format!("Use the same names in the cluster:{commands}\nradioctl cluster set nameservers {all}");
        findings.push(Finding::problem(TOPIC, text, fix));
    } else {
        findings.extend(missing_servers(view, parent, &missing, listed.len()));
        findings.extend(unlisted.iter().map(|host| unlisted_server(view, parent, host)));
    }
    findings.extend(listed.iter().filter_map(|host| check_server(view, parent, host, &servers[*host])));
    for host in wanted.iter().filter(|host| dns::relative(host, domain).is_some()) {
        let foreign = comma_separated(addresses(view, host).iter().filter(|ip| !is_node_address(view, ip)));
        if !foreign.is_empty() {
            let text =
                format!("The name server {host} has the address {foreign}, which is not the address of any node.");
            let fix =
                "Only nodes can serve the zone. Correct the address with radioctl dns add and radioctl dns delete.";
            findings.push(Finding::problem(TOPIC, text, fix));
        }
    }
    findings
}

fn missing_servers(view: &ClusterView, parent: &str, missing: &[&String], delegated: usize) -> Option<Finding> {
    let domain = &view.settings.domain;
    let lines = missing.iter().map(|host| format!("\n{domain}. 3600 IN NS {host}.{}", glue(view, host)));
    let fix = format!("Add these records to the zone {parent}:{}", lines.collect::<String>());
    let text = format!("{parent} does not delegate {domain} to {}.", comma_separated(missing));
    // Report only a note if at least two name servers are delegated, because DNS then survives the loss of one server.
    let finding = if delegated >= 2 { Finding::note } else { Finding::problem };
    (!missing.is_empty()).then(|| finding(TOPIC, text, fix))
}

fn unlisted_server(view: &ClusterView, parent: &str, host: &str) -> Finding {
    let text = format!("{parent} delegates to {host}, which is not one of the cluster's name servers.");
    let address = if zone::lacks_address(view, host) {
        format!("give it that node's address (radioctl dns add {host} A ADDRESS) and ")
    } else {
        String::new()
    };
    let fix = format!(
        "Remove that NS record. If the name stands for a node, {address}list it with the other name servers{}.",
        Action::SetClusterSetting.with("nameservers NAME,NAME")
    );
    Finding::problem(TOPIC, text, fix)
}

/// Checks a name server that both zones list. `given` is its glue in the parent zone.
fn check_server(view: &ClusterView, parent: &str, host: &str, given: &BTreeSet<IpAddr>) -> Option<Finding> {
    if zone::lacks_address(view, host) {
        let text = format!(
            "{parent} delegates to {host}, but the cluster has no address for that name. Resolvers such as BIND then \
             fail to resolve the domain."
        );
        let usable = given.iter().copied().filter(|ip| is_node_address(view, ip)).collect();
        let commands = Some(add_commands(view, host, &usable)).filter(|commands| !commands.is_empty());
        let commands = commands.unwrap_or_else(|| format!("\nradioctl dns add {host} A ADDRESS"));
        return Some(Finding::problem(TOPIC, text, format!("Give the name a node's address:{commands}")));
    }
    let own = addresses(view, host);
    if own.is_empty() || (!given.is_empty() && given.is_subset(&own)) {
        return None;
    }
    let given = if given.is_empty() { "missing".to_owned() } else { comma_separated(given) };
    let text = format!("The glue record of {host} is {given}; it must list the name server's own addresses.");
    Some(Finding::problem(
        TOPIC,
        text,
        format!("Replace its glue records in the zone {parent} with:{}", glue(view, host)),
    ))
}

/// The commands that give a name server inside the zone these addresses, each on a new line.
fn add_commands(view: &ClusterView, host: &str, ips: &BTreeSet<IpAddr>) -> String {
    let command = |ip: &IpAddr| format!("\nradioctl dns add {host} {} {ip}", record_type(ip));
    if zone::lacks_address(view, host) { ips.iter().map(command).collect() } else { String::new() }
}

fn is_node_address(view: &ClusterView, ip: &IpAddr) -> bool {
    view.catalog.members.values().any(|member| member.public.ips.contains(ip))
}

fn record_type(ip: &IpAddr) -> &'static str {
    if ip.is_ipv4() { "A" } else { "AAAA" }
}

fn glue(view: &ClusterView, host: &str) -> String {
    let line = |ip: &IpAddr| format!("\n{host}. 3600 IN {} {ip}", record_type(ip));
    addresses(view, host).iter().map(line).collect()
}

fn comma_separated(all: impl IntoIterator<Item = impl ToString>) -> String {
    all.into_iter().map(|one| one.to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{example::Example, status::doctor::Severity};

    #[test]
    fn advice_for_ns1_and_ns2_leads_to_a_working_delegation() {
        let mut view = Example::nodes(3).view;
        Arc::make_mut(&mut view.settings).domain = "radio.test".into();
        let ip = |n: u8| IpAddr::from([192, 0, 2, n]);
        let servers = [1, 2].map(|n| (format!("ns{n}.radio.test"), [ip(n)].into())).into();
        let found = Ok(Delegation { parent: "test".into(), servers, resolved: [ip(1)].into() });
        let fixes = |view: &ClusterView| -> Vec<String> {
            check(view, Some(&found)).into_iter().filter(|it| it.severity != Severity::Ok).map(|it| it.fix).collect()
        };
        let add = |view: &mut ClusterView, name: &str, last: u8| {
            let record = dns::Record { ttl_s: 60, data: dns::Data::A([192, 0, 2, last].into()) };
            view.catalog.dns_records.insert(name.into(), [record].into());
        };
        assert_eq!(
            fixes(&view),
            ["Use the same names in the cluster:\nradioctl dns add ns1.radio.test A 192.0.2.1\nradioctl dns add \
              ns2.radio.test A 192.0.2.2\nradioctl cluster set nameservers ns1.radio.test,ns2.radio.test"]
        );
        Arc::make_mut(&mut view.settings).nameservers = vec!["ns1.radio.test".into(), "ns2".into()];
        add(&mut view, "ns1", 1);
        assert_eq!(fixes(&view), ["Give the name a node's address:\nradioctl dns add ns2.radio.test A 192.0.2.2"]);
        add(&mut view, "ns2", 99);
        assert!(fixes(&view).iter().any(|fix| fix.starts_with("Only nodes can serve the zone")));
        add(&mut view, "ns2", 2);
        assert_eq!(fixes(&view), [""; 0]);
    }
}
