//! Request extensions that describe the client's connection.

use std::net::SocketAddr;

/// The common name of the client's verified certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerCommonName(pub String);

/// The remote address of the client's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerAddress(pub SocketAddr);
