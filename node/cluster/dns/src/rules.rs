//! Computes the records of the cluster's zone, without IO. Names are relative to the domain, as in the store.

mod records;
mod sample;

use std::{
    collections::BTreeSet,
    iter::{once, successors},
    net::IpAddr,
};

use autoradio_machine::{
    NodeId,
    dns::{self, APEX, CHALLENGE_NAME, CNAME_CHAIN_MAX, Data},
};
use autoradio_placement::{
    ClusterView,
    nodes::{
        eligibility::{has_fresh_report, usable},
        host::{nameservers, node_host},
        own_address::is_behind_nat,
    },
    routing::{balance::weigh, zone::served},
    seeded_hash::Rng,
};
use hickory_proto::rr::{Name, RData, Record, RecordType};

pub(crate) use self::records::full_name;

/// The maximum number of node addresses in a response. It keeps the response well under 512 bytes, and no client tries
/// more addresses than this.
pub const MAX_ADDRESSES: usize = 8;
/// Maximum number of addresses that accompany MX and SRV records. More would push common responses over 512 bytes.
const ADDITIONAL_ADDRESSES_MAX: usize = 8;
/// TTL of ACME challenge records. It is short, because the next order has different challenges and may follow within
/// seconds.
const CHALLENGE_TTL_S: u32 = 1;

/// The records for a name that exists. `answers` is empty if the name has no records of the requested type.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Answer {
    pub(crate) answers: Vec<Record>,
    /// The addresses of the hosts that the answers name, if those hosts are inside the zone.
    pub(crate) additionals: Vec<Record>,
}

/// Looks up a name, and follows aliases inside the zone. Returns `None` if the name does not exist. `seed` selects the
/// addresses of the apex, and their order.
pub(crate) fn lookup(view: &ClusterView, name: &Name, kind: RecordType, seed: u64) -> Option<Answer> {
    let mut source = source_of(view, name)?;
    if kind == RecordType::ANY && !served(view, &source).any(|record| matches!(record.data, Data::Cname(_))) {
        return Some(Answer { answers: vec![records::minimal_any(view, name)], additionals: Vec::new() });
    }
    let (mut owner, mut answers) = (name.clone(), Vec::<Record>::new());
    for _ in 0..=CNAME_CHAIN_MAX {
        let found = records_at(view, &source, &owner, kind, seed);
        let target = found.first().and_then(|record| match &record.data {
            RData::CNAME(target) if !matches!(kind, RecordType::CNAME | RecordType::ANY) => Some(target.0.clone()),
            _ => None,
        });
        answers.extend(found);
        // The resolver continues at a target that is outside the zone, does not exist, or closes a loop.
        let Some(target) = target.filter(|target| answers.iter().all(|record| record.name != *target)) else { break };
        let Some(next) = source_of(view, &target) else { break };
        (owner, source) = (target, next);
    }
    Some(Answer { additionals: additionals(view, &answers), answers })
}

/// All names in the zone, including those that only have names below them (RFC 8020).
pub(crate) fn names(view: &ClusterView) -> BTreeSet<String> {
    let nodes = node_names(view);
    let owners = nodes.iter().chain(view.catalog.dns_records.keys()).map(String::as_str).chain([CHALLENGE_NAME]);
    owners.flat_map(ancestors).map(str::to_owned).collect()
}

/// Iterates over a name and its ancestors, up to the apex.
fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    successors(Some(name), |name| (*name != APEX).then(|| name.split_once('.').map_or(APEX, |(_, parent)| parent)))
}

fn node_names(view: &ClusterView) -> Vec<String> {
    let domain = &view.settings.domain;
    let hosts = view.catalog.members.values().filter_map(|member| node_host(member, domain));
    hosts.filter_map(|host| dns::relative(&host, domain).map(str::to_owned)).collect()
}

/// The name whose records answer a query: the queried name if it exists, or else the wildcard below its closest
/// existing ancestor (RFC 4592 §3.3.1).
fn source_of(view: &ClusterView, name: &Name) -> Option<String> {
    let text = records::name_text(name);
    let name = dns::relative(&text, &view.settings.domain)?;
    let stored = &view.catalog.dns_records;
    if name == APEX || stored.contains_key(name) {
        return Some(name.to_owned());
    }
    let nodes = node_names(view);
    let owners = || nodes.iter().chain(stored.keys()).map(String::as_str).chain([CHALLENGE_NAME]);
    let shared_labels = |owner: &str| owner.rsplit('.').zip(name.rsplit('.')).take_while(|(a, b)| a == b).count();
    let missing_labels = name.split('.').count() - owners().map(shared_labels).max().unwrap_or(0);
    if missing_labels == 0 {
        return Some(name.to_owned());
    }
    let wildcard = once("*").chain(name.split('.').skip(missing_labels)).collect::<Vec<_>>().join(".");
    stored.contains_key(&wildcard).then_some(wildcard)
}

/// The records of one type at `source`, or its CNAME record. They are returned under the name `owner`.
fn records_at(view: &ClusterView, source: &str, owner: &Name, kind: RecordType, seed: u64) -> Vec<Record> {
    let settings = &view.settings;
    let record = |ttl_s, data| Record::from_rdata(owner.clone(), ttl_s, data);
    let address = |ip: IpAddr| record(settings.dns_ttl_s, ip.into());
    let mut found: Vec<Record> = match (source, kind) {
        (APEX, RecordType::A | RecordType::AAAA) => {
            apex_addresses(view, kind == RecordType::A, seed).into_iter().map(address).collect()
        }
        (APEX, RecordType::NS) => {
            let hosts = nameservers(view);
            hosts.iter().filter_map(|host| Some(record(settings.dns_ns_ttl_s, records::ns(host)?))).collect()
        }
        (APEX, RecordType::SOA) => {
            records::soa(view).map(|soa| record(settings.dns_negative_ttl_s, soa)).into_iter().collect()
        }
        (CHALLENGE_NAME, RecordType::TXT) => {
            let challenges = view.catalog.acme_challenge.as_deref().unwrap_or_default().lines();
            challenges.take(MAX_ADDRESSES).filter_map(records::txt).map(|txt| record(CHALLENGE_TTL_S, txt)).collect()
        }
        (_, RecordType::A | RecordType::AAAA) => {
            let of_kind = node_addresses(view, source).into_iter().filter(|ip| ip.is_ipv4() == (kind == RecordType::A));
            of_kind.take(MAX_ADDRESSES).map(address).collect()
        }
        _ => Vec::new(),
    };
    let own = served(view, source).filter_map(|it| Some(record(it.ttl_s, records::rdata(&it.data, &settings.domain)?)));
    found.extend(own.filter(|record| [kind, RecordType::CNAME].contains(&record.record_type())));
    found
}

fn node_addresses(view: &ClusterView, name: &str) -> Vec<IpAddr> {
    let domain = &view.settings.domain;
    let host = dns::absolute(name, domain);
    let named = view.catalog.members.values().filter(|member| node_host(member, domain).as_ref() == Some(&host));
    named.filter(|member| !is_behind_nat(view, member)).flat_map(|member| member.public.ips.iter().copied()).collect()
}

/// The addresses of the name servers, mail servers and services in `answers`.
fn additionals(view: &ClusterView, answers: &[Record]) -> Vec<Record> {
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    for answer in answers {
        let (host, limit) = match &answer.data {
            RData::NS(host) => (&host.0, usize::MAX),
            RData::MX(mx) => (&mx.exchange, ADDITIONAL_ADDRESSES_MAX),
            RData::SRV(srv) => (&srv.target, ADDITIONAL_ADDRESSES_MAX),
            _ => continue,
        };
        // Skip the apex, because its addresses are chosen for each query.
        let Some(source) = source_of(view, host).filter(|source| source != APEX && seen.insert(host)) else { continue };
        let both =
            [RecordType::A, RecordType::AAAA].into_iter().flat_map(|kind| records_at(view, &source, host, kind, 0));
        let addresses: Vec<_> = both.filter(|record| record.data.ip_addr().is_some()).collect();
        // Add all addresses of a host or none, because resolvers cache a partial set as if it were complete.
        if found.len() + addresses.len() <= limit {
            found.extend(addresses);
        }
    }
    found
}

/// The IPv4 or IPv6 addresses in one response for the domain itself. `seed` selects the nodes and their order.
#[must_use]
pub fn apex_addresses(view: &ClusterView, is_ipv4: bool, seed: u64) -> Vec<IpAddr> {
    let of_kind = |ip: &IpAddr| ip.is_ipv4() == is_ipv4;
    // Choose per address family: an eligible IPv6-only node must not hide the other nodes from IPv4-only listeners.
    let mut nodes = usable(view, |member| member.public.ips.iter().any(of_kind));
    // Omit nodes whose load report is overdue, because they may be dead. HLS players resolve the name for each request,
    // and VLC hangs for minutes on a dead address.
    if nodes.iter().any(|id| has_fresh_report(view, *id)) {
        nodes.retain(|id| has_fresh_report(view, *id));
    }
    let mut rng = Rng::new(seed);
    let sample = sample::sample(weigh(view, &view.settings.lb_policy, &nodes, 0), &mut rng);
    let ips_of =
        |node: &NodeId| view.catalog.members.get(node).into_iter().flat_map(|it| it.public.ips.iter().copied());
    let mut all: Vec<IpAddr> = sample.chosen.iter().flat_map(ips_of).filter(of_kind).collect();
    rng.shuffle(&mut all);
    all.extend(sample.backup.iter().flat_map(ips_of).filter(of_kind));
    let mut seen = BTreeSet::new();
    all.into_iter().filter(|ip| seen.insert(*ip)).take(MAX_ADDRESSES).collect()
}

#[cfg(test)]
mod tests;
