//! Queries other name servers for `radioctl doctor`. The results are only reported, and are never cached.

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use autoradio_placement::status::doctor::Delegation;
use hickory_proto::{
    op::{Edns, Message, Query, ResponseCode},
    rr::{Name, RData, Record, RecordType},
};
use tokio::{net::UdpSocket, time::timeout};

/// How long to wait for a response to each attempt.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_500);
const ATTEMPTS: usize = 2;
/// The advertised UDP payload size. It fits 13 name servers with their glue records.
const PAYLOAD_BYTES: u16 = 1_232;
/// Maximum number of the parent zone's name servers to try.
const SERVERS_MAX: usize = 3;
const PORT: u16 = 53;

/// Checks that a server is authoritative for a domain over UDP.
///
/// # Errors
/// The server does not respond, returns an error, or is not authoritative.
pub async fn probe(server: SocketAddr, domain: &str) -> io::Result<()> {
    let answer = query(server, &name(domain)?, RecordType::SOA, false).await?;
    if answer.metadata.authoritative {
        Ok(())
    } else {
        Err(io::Error::other("the name server at that address is not authoritative for the domain"))
    }
}

/// Looks up a domain's delegation. Queries the parent zone directly, because a resolver would return the domain's own
/// NS records.
///
/// # Errors
/// The resolver does not respond, or none of the parent zone's servers does.
pub async fn delegation(resolver: IpAddr, domain: &str) -> io::Result<Delegation> {
    let (resolver, domain) = (SocketAddr::new(resolver, PORT), name(domain)?);
    let (parent, hosts) = parent(resolver, &domain).await?;
    let mut failure = io::Error::other(format!("no name server of {} has an address", text(&parent)));
    for host in hosts.iter().take(SERVERS_MAX) {
        for ip in resolve(resolver, host).await {
            let referral = match query((ip, PORT).into(), &domain, RecordType::NS, false).await {
                Ok(referral) => referral,
                Err(error) => {
                    failure = error;
                    continue;
                }
            };
            let glue = |host: &Name| addresses(referral.additionals.iter().filter(|record| record.name == *host));
            let servers = nameservers(&referral, &domain).iter().map(|host| (text(host), glue(host))).collect();
            return Ok(Delegation { parent: text(&parent), servers, resolved: resolve(resolver, &domain).await });
        }
    }
    Err(failure)
}

/// Finds the closest parent zone of a domain, and its name servers.
async fn parent(resolver: SocketAddr, domain: &Name) -> io::Result<(Name, Vec<Name>)> {
    let mut zone = domain.base_name();
    while !zone.is_root() {
        let hosts = nameservers(&query(resolver, &zone, RecordType::NS, true).await?, &zone);
        if !hosts.is_empty() {
            return Ok((zone, hosts));
        }
        zone = zone.base_name();
    }
    Err(io::Error::other(format!("the resolver {} found no parent zone", resolver.ip())))
}

/// Returns a host's addresses; empty if it does not resolve.
async fn resolve(resolver: SocketAddr, host: &Name) -> BTreeSet<IpAddr> {
    let (v4, v6) =
        tokio::join!(query(resolver, host, RecordType::A, true), query(resolver, host, RecordType::AAAA, true));
    addresses(v4.iter().chain(&v6).flat_map(|message| &message.answers))
}

fn addresses<'a>(records: impl Iterator<Item = &'a Record>) -> BTreeSet<IpAddr> {
    records.filter_map(|record| record.data.ip_addr()).collect()
}

fn nameservers(message: &Message, zone: &Name) -> Vec<Name> {
    let host = |record: &Record| if let RData::NS(host) = &record.data { Some(host.0.clone()) } else { None };
    message.all_sections().filter(|record| record.name == *zone).filter_map(host).collect()
}

async fn query(server: SocketAddr, name: &Name, kind: RecordType, recursive: bool) -> io::Result<Message> {
    let (mut question, mut edns) = (Message::query(), Edns::new());
    edns.set_max_payload(PAYLOAD_BYTES);
    question.add_query(Query::query(name.clone(), kind)).set_edns(edns).metadata.recursion_desired = recursive;
    let failed = |why: String| io::Error::other(format!("{} {why}", server.ip()));
    let answer = exchange(server, &question).await.map_err(|error| failed(format!("did not respond ({error})")))?;
    match answer.metadata.response_code {
        _ if answer.metadata.truncation => Err(failed("sent a truncated response".into())),
        ResponseCode::NoError | ResponseCode::NXDomain => Ok(answer),
        code => Err(failed(format!("returned \"{code}\" for {}", text(name)))),
    }
}

async fn exchange(server: SocketAddr, question: &Message) -> io::Result<Message> {
    let any: IpAddr = if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(server).await?;
    let bytes = question.to_vec().map_err(io::Error::other)?;
    for _ in 0..ATTEMPTS {
        socket.send(&bytes).await?;
        let mut received = Vec::with_capacity(PAYLOAD_BYTES.into());
        let Ok(read) = timeout(RESPONSE_TIMEOUT, socket.recv_buf(&mut received)).await else { continue };
        read?;
        let answer = Message::from_vec(&received).map_err(io::Error::other)?;
        if answer.metadata.id == question.metadata.id {
            return Ok(answer);
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

fn name(domain: &str) -> io::Result<Name> {
    Name::from_ascii(format!("{domain}.")).map_err(io::Error::other)
}

fn text(name: &Name) -> String {
    name.to_lowercase().to_ascii().trim_end_matches('.').to_owned()
}
