//! Computes the response to each DNS query for the cluster's zone, without IO.

mod sample;

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use autoradio_machine::{Member, NodeId};
use autoradio_placement::host::nameservers;
use autoradio_placement::{
    ClusterView,
    balance::weigh,
    eligibility::{has_fresh_report, usable},
    host::node_host,
    seeded_hash::Rng,
    settings::ClusterSettings,
};

/// The maximum number of addresses in a response. It keeps the response well under 512 bytes, and no client tries more
/// addresses than this.
pub const MAX_ADDRESSES: usize = 8;
/// TTL of ACME challenge records. It is short, because the next order has different challenges and may follow within
/// seconds.
const CHALLENGE_TTL_S: u32 = 1;

/// A DNS question. The class and the type have their wire values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The name in lower case, without the trailing dot. Answers repeat it, so the caller must restore the query's case
    /// (DNS 0x20).
    pub name: String,
    /// The type, e.g. [`qtype::A`].
    pub qtype: u16,
    /// The class; 1 is IN.
    pub qclass: u16,
}

/// The query types that the zone recognizes.
pub mod qtype {
    /// IPv4 address.
    pub const A: u16 = 1;
    /// Name server.
    pub const NS: u16 = 2;
    /// Start of authority.
    pub const SOA: u16 = 6;
    /// Text.
    pub const TXT: u16 = 16;
    /// IPv6 address.
    pub const AAAA: u16 = 28;
    /// Incremental zone transfer.
    pub const IXFR: u16 = 251;
    /// Full zone transfer.
    pub const AXFR: u16 = 252;
    /// All record types.
    pub const ANY: u16 = 255;
}

/// The class IN.
pub const CLASS_IN: u16 = 1;

/// A response code (RFC 1035 §4.1.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Rcode {
    /// The name exists. The answer section may still be empty (NODATA).
    NoError = 0,
    /// The name does not exist.
    NxDomain = 3,
    /// The query is outside the zone, has another class than IN, or is a zone transfer.
    Refused = 5,
}

/// A resource record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The owner name, without the trailing dot.
    pub name: String,
    /// How long resolvers may cache the record, in seconds.
    pub ttl_s: u32,
    /// The record's type and data.
    pub data: RecordData,
}

/// The type and data of a record. Names have no trailing dot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordData {
    /// An IPv4 address.
    A(Ipv4Addr),
    /// An IPv6 address.
    Aaaa(Ipv6Addr),
    /// A name server's name.
    Ns(String),
    /// The start of authority.
    Soa(Soa),
    /// A text record, used for ACME challenges.
    Txt(String),
    /// The minimal response to an ANY query (RFC 8482).
    Hinfo {
        /// Always `RFC8482`.
        cpu: String,
        /// The OS field of the HINFO record, which is always empty.
        os: String,
    },
}

/// The data of the SOA record (RFC 1035 §3.3.13).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Soa {
    /// The first name server.
    pub mname: String,
    /// The contact address, `hostmaster.DOMAIN`.
    pub rname: String,
    /// The store's revision, modulo 2^32.
    pub serial: u32,
    /// Seconds between refreshes by secondaries.
    pub refresh_s: u32,
    /// Seconds before a secondary retries a failed refresh.
    pub retry_s: u32,
    /// Seconds after which a secondary that cannot refresh stops serving the zone.
    pub expire_s: u32,
    /// Seconds that a negative answer may be cached.
    pub minimum_s: u32,
}

/// The contents of a DNS response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The response code.
    pub rcode: Rcode,
    /// The AA bit.
    pub authoritative: bool,
    /// Answer section.
    pub answers: Vec<Record>,
    /// Authority section.
    pub authority: Vec<Record>,
    /// Additional section, without OPT.
    pub additional: Vec<Record>,
}

/// All names in the zone, the apex first; empty without a domain. The server returns NXDOMAIN for other names without
/// calling [`answer`].
#[must_use]
pub fn names(view: &ClusterView) -> Vec<String> {
    let Some(domain) = view.settings.domain() else { return Vec::new() };
    let mut names = vec![domain.to_owned(), format!("_acme-challenge.{domain}")];
    for host in view.catalog.members.values().filter_map(|member| node_host(member, domain)) {
        let upwards = std::iter::successors(Some(host.as_str()), |name| Some(name.split_once('.')?.1));
        names.extend(upwards.take_while(|name| *name != domain && is_in_zone(domain, name)).map(str::to_owned));
    }
    names
}

fn is_in_zone(domain: &str, name: &str) -> bool {
    !domain.is_empty() && (name == domain || name.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.')))
}

fn soa(view: &ClusterView) -> Record {
    let ClusterSettings { domain, dns_negative_ttl_s: minimum_s, .. } = &*view.settings;
    let mname = nameservers(view).into_iter().next().unwrap_or_else(|| domain.clone());
    let serial = u32::try_from(view.catalog.revision.rem_euclid(1 << 32)).unwrap_or(0);
    let rname = format!("hostmaster.{domain}");
    let soa = Soa { mname, rname, serial, refresh_s: 60, retry_s: 10, expire_s: 3600, minimum_s: *minimum_s };
    Record { name: domain.clone(), ttl_s: *minimum_s, data: RecordData::Soa(soa) }
}

/// Answers a question. `seed` selects the addresses that are returned for the apex, and their order.
#[must_use]
pub fn answer(view: &ClusterView, question: &Question, seed: u64) -> Answer {
    let domain = &view.settings.domain;
    let name = question.name.trim_end_matches('.').to_ascii_lowercase();
    let transfer = matches!(question.qtype, qtype::AXFR | qtype::IXFR);
    if question.qclass != CLASS_IN || transfer || !is_in_zone(domain, &name) {
        return Answer {
            rcode: Rcode::Refused,
            authoritative: false,
            answers: Vec::new(),
            authority: Vec::new(),
            additional: Vec::new(),
        };
    }
    let answers = if name == *domain {
        apex_records(view, question.qtype, seed)
    } else {
        subdomain_records(view, &name, question.qtype)
    };
    let (rcode, answers) = match answers {
        Some(_) if question.qtype == qtype::ANY => (Rcode::NoError, vec![minimal_any(view, &name)]),
        Some(answers) => (Rcode::NoError, answers),
        None => (Rcode::NxDomain, Vec::new()),
    };
    let authority = if answers.is_empty() { vec![soa(view)] } else { Vec::new() };
    let wants_glue = answers.iter().any(|r| matches!(r.data, RecordData::Ns(_)));
    let additional = if wants_glue { glue(view) } else { Vec::new() };
    Answer { rcode, authoritative: true, answers, authority, additional }
}

fn apex_records(view: &ClusterView, kind: u16, seed: u64) -> Option<Vec<Record>> {
    Some(match kind {
        qtype::A | qtype::AAAA => {
            let of_kind = |ip: &IpAddr| is_kind(ip, kind);
            // Choose per address family: an eligible IPv6-only node must not hide the other nodes from IPv4-only
            // listeners.
            let mut nodes = usable(view, |member| member.public.ips.iter().any(of_kind));
            // Omit nodes whose load report is overdue, because they may be dead. HLS players resolve the name for each
            // request, and VLC hangs for minutes on a dead address.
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
            let ips = all.into_iter().filter(|ip| seen.insert(*ip)).take(MAX_ADDRESSES);
            ips.map(|ip| address(view, &view.settings.domain, ip)).collect()
        }
        qtype::NS => nameserver_records(view),
        qtype::SOA => vec![soa(view)],
        _ => Vec::new(),
    })
}

/// The records of a name below the apex; `None` if the name does not exist.
fn subdomain_records(view: &ClusterView, name: &str, kind: u16) -> Option<Vec<Record>> {
    let (domain, below) = (&view.settings.domain, format!(".{name}"));
    // The challenge name also exists between ACME orders, without records.
    let mut exists = name.strip_suffix(domain.as_str()) == Some("_acme-challenge.");
    let challenges =
        view.catalog.acme_challenge.as_deref().filter(|_| exists && kind == qtype::TXT).unwrap_or_default();
    let challenge =
        |text: &str| Record { name: name.to_owned(), ttl_s: CHALLENGE_TTL_S, data: RecordData::Txt(text.into()) };
    let mut records: Vec<_> = challenges.lines().take(MAX_ADDRESSES).map(challenge).collect();
    for member in view.catalog.members.values() {
        let Some(host) = node_host(member, domain) else { continue };
        // A name that only has names below it (an empty non-terminal) counts as existing, without records (RFC 8020,
        // RFC 4592 §2.2.2).
        exists |= host == name || host.ends_with(&below);
        if host == name {
            records.extend(addresses(view, member, name).into_iter().filter(|r| record_is_kind(r, kind)));
        }
    }
    records.truncate(MAX_ADDRESSES);
    exists.then_some(records)
}

fn nameserver_records(view: &ClusterView) -> Vec<Record> {
    let ClusterSettings { domain, dns_ns_ttl_s: ttl_s, .. } = &*view.settings;
    let record = |host| Record { name: domain.clone(), ttl_s: *ttl_s, data: RecordData::Ns(host) };
    nameservers(view).into_iter().map(record).collect()
}

fn glue(view: &ClusterView) -> Vec<Record> {
    let hosts = nameservers(view);
    let of = |host: &String| {
        let members =
            view.catalog.members.values().filter(|m| node_host(m, &view.settings.domain).as_ref() == Some(host));
        members.flat_map(|member| addresses(view, member, host)).collect::<Vec<_>>()
    };
    hosts.iter().flat_map(of).collect()
}

fn addresses(view: &ClusterView, member: &Member, name: &str) -> Vec<Record> {
    if autoradio_placement::own_address::is_behind_nat(view, member) {
        return Vec::new();
    }
    member.public.ips.iter().take(MAX_ADDRESSES).map(|ip| address(view, name, *ip)).collect()
}

fn address(view: &ClusterView, name: &str, ip: IpAddr) -> Record {
    let data = match ip {
        IpAddr::V4(ip) => RecordData::A(ip),
        IpAddr::V6(ip) => RecordData::Aaaa(ip),
    };
    Record { name: name.to_owned(), ttl_s: view.settings.dns_ttl_s, data }
}

fn is_kind(ip: &IpAddr, kind: u16) -> bool {
    ip.is_ipv4() && kind == qtype::A || ip.is_ipv6() && kind == qtype::AAAA
}

fn record_is_kind(record: &Record, kind: u16) -> bool {
    match &record.data {
        RecordData::A(_) => kind == qtype::A,
        RecordData::Aaaa(_) => kind == qtype::AAAA,
        _ => false,
    }
}

fn minimal_any(view: &ClusterView, name: &str) -> Record {
    let data = RecordData::Hinfo { cpu: "RFC8482".into(), os: String::new() };
    Record { name: name.to_owned(), ttl_s: view.settings.dns_ttl_s, data }
}

#[cfg(test)]
mod tests;
