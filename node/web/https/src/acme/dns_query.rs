//! Single DNS queries over UDP, for the checks that precede validation.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use hickory_proto::{
    op::{Message, Query},
    rr::{Name, RData, RecordType},
};
use tokio::{net::UdpSocket, time::timeout};

/// The port on which name servers and resolvers are queried.
pub(super) const PORT: u16 = 53;
/// The largest response to a query without EDNS (RFC 1035 §4.2.1).
const RESPONSE_BYTES_MAX: usize = 512;

/// The name whose TXT records the CA looks up.
pub(super) fn challenge_name(domain: &str) -> String {
    format!("_acme-challenge.{domain}.")
}

/// Sends one query with recursion desired. An authoritative server ignores that flag.
pub(super) async fn query(server: SocketAddr, name: &str, kind: RecordType, limit: Duration) -> io::Result<Message> {
    let mut request = Message::query();
    request.add_query(Query::query(Name::from_ascii(name).map_err(io::Error::other)?, kind));
    request.metadata.recursion_desired = true;
    let local: IpAddr = if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((local, 0)).await?;
    socket.connect(server).await?;
    socket.send(&request.to_vec().map_err(io::Error::other)?).await?;
    let mut packet = [0; RESPONSE_BYTES_MAX];
    let length = timeout(limit, socket.recv(&mut packet)).await.map_err(|_| io::ErrorKind::TimedOut)??;
    let response = Message::from_vec(&packet[..length]).map_err(io::Error::other)?;
    if response.metadata.id != request.metadata.id {
        return Err(io::Error::other("the response belongs to another query"));
    }
    Ok(response)
}

/// The values of the TXT records in a response.
pub(super) fn texts(response: &Message) -> Vec<String> {
    let values = response.answers.iter().filter_map(|record| match &record.data {
        RData::TXT(text) => Some(text.to_string()),
        _ => None,
    });
    values.collect()
}
