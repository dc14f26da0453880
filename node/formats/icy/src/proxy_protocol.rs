//! HAProxy's PROXY protocol, versions 1 and 2. A proxy sends the client's address in a header at the start of the
//! connection.

use std::net::SocketAddr;

use ppp::{PartialResult, v1, v2};

use crate::forwarded::Client;

const V1_PREFIX: &[u8] = b"PROXY ";
/// Maximum header size. Version 1 needs up to 107 bytes, and version 2 a few hundred with all TLS fields.
const HEADER_BYTES_MAX: usize = 4 * 1024;
/// A client that connected to the proxy on this port is assumed to use TLS, because version 1 of the PROXY protocol has
/// no TLS flag.
const HTTPS_PORT: u16 = 443;

/// The result of looking for a PROXY header at the start of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Preamble {
    /// More bytes are needed.
    Incomplete,
    /// The connection does not start with a PROXY header.
    None,
    /// The header's length in bytes, and the client. The proxy's own connections, such as health checks, have no
    /// client.
    Header(usize, Option<Client>),
    /// The header is malformed or too long.
    Bad,
}

/// Parses the first bytes of a connection from a trusted proxy.
#[must_use]
pub fn preamble(bytes: &[u8]) -> Preamble {
    let begins = |with: &[u8]| bytes.iter().zip(with).all(|(one, other)| one == other);
    let found = match (begins(V1_PREFIX), begins(v2::PROTOCOL_PREFIX)) {
        (true, _) => parse_v1(bytes),
        (_, true) => parse_v2(bytes),
        _ => Preamble::None,
    };
    if found == Preamble::Incomplete && bytes.len() >= HEADER_BYTES_MAX { Preamble::Bad } else { found }
}

fn client(address: impl Into<SocketAddr>, to_port: u16, has_tls: bool) -> Option<Client> {
    Some(Client { is_secure: has_tls || to_port == HTTPS_PORT, is_proxied: true, ..Client::at(address.into()) })
}

fn parse_v1(bytes: &[u8]) -> Preamble {
    let Some(end) = bytes.iter().position(|byte| *byte == b'\n') else { return Preamble::Incomplete };
    let line = Some(&bytes[..=end]).filter(|line| line.is_ascii());
    let client = match line.and_then(|line| v1::Header::try_from(line).ok()).map(|header| header.addresses) {
        Some(v1::Addresses::Tcp4(it)) => client((it.source_address, it.source_port), it.destination_port, false),
        Some(v1::Addresses::Tcp6(it)) => client((it.source_address, it.source_port), it.destination_port, false),
        Some(v1::Addresses::Unknown) => None,
        None => return Preamble::Bad,
    };
    Preamble::Header(end + 1, client)
}

fn parse_v2(bytes: &[u8]) -> Preamble {
    let header = match v2::Header::try_from(bytes) {
        Ok(header) => header,
        Err(error) => return if error.is_incomplete() { Preamble::Incomplete } else { Preamble::Bad },
    };
    let mut tlvs = header.tlvs().map_while(Result::ok);
    let has_tls =
        tlvs.any(|tlv| tlv.kind == v2::Type::SSL as u8 && tlv.value.first().is_some_and(|flags| flags & 1 != 0));
    let client = match header.addresses {
        _ if header.command == v2::Command::Local => None,
        v2::Addresses::IPv4(it) => client((it.source_address, it.source_port), it.destination_port, has_tls),
        v2::Addresses::IPv6(it) => client((it.source_address, it.source_port), it.destination_port, has_tls),
        v2::Addresses::Unix(_) | v2::Addresses::Unspecified => None,
    };
    Preamble::Header(header.len(), client)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_are_parsed_incrementally() {
        let second = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x14\xc0\0\x02\x07\x0a\0\0\x01\0\x09\0\x50\x20\0\x05\x01\0\0\0\0";
        for header in [&b"PROXY TCP4 192.0.2.7 10.0.0.1 9 443\r\n"[..], second] {
            assert!((0..header.len()).all(|len| preamble(&header[..len]) == Preamble::Incomplete));
            let expected = Preamble::Header(header.len(), client(([192, 0, 2, 7], 9), 0, true));
            assert_eq!(preamble(&[header, b"GET /\xff"].concat()), expected);
        }
        assert_eq!(preamble(b"PROXY UNKNOWN\r\n"), Preamble::Header(15, None));
        assert_eq!((preamble(b"PUT /a"), preamble(b"PROXY TCP4 a b\r\n")), (Preamble::None, Preamble::Bad));
    }
}
