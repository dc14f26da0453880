//! The server side of a TLS handshake.

use std::{io, sync::Arc};

use rustls::ServerConfig;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use super::{PeerCommonName, certificate_info};

/// The first byte of every TLS connection: a handshake record (RFC 8446, 5.1).
const HANDSHAKE_RECORD: u8 = 0x16;

/// The response to a plaintext HTTP request. It uses Go's wording, which etcd clients already know.
const PLAINTEXT_RESPONSE: &[u8] = b"HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n\
    Client sent an HTTP request to an HTTPS server.\n";

/// How much of a plaintext request is read. Closing with unread bytes resets the connection.
const PLAINTEXT_BYTES_MAX: usize = 4_096;

/// The start of libshout's plaintext probes. By default it tries TLS only if they get no response.
const LIBSHOUT_PROBES: [&[u8]; 2] = [b"OPTIONS * ", b"GET /admin/!POKE "];

/// Why a TLS connection could not be established.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The client did not start a TLS handshake.
    #[error("the client does not use TLS; it must use https://")]
    Plain,
    /// The client certificate is missing or untrusted, there is no common protocol, or the connection broke.
    #[error("the TLS handshake failed: {0}")]
    Failed(#[from] io::Error),
}

/// Performs the handshake. Returns the stream and the common name of the client certificate, if any. The caller must
/// apply a timeout.
///
/// # Errors
/// Fails if the client does not use TLS or the handshake fails.
pub async fn accept(
    mut stream: TcpStream,
    config: Arc<ServerConfig>,
) -> Result<(TlsStream<TcpStream>, Option<PeerCommonName>), HandshakeError> {
    let mut first = [0];
    if stream.peek(&mut first).await? > 0 && first[0] != HANDSHAKE_RECORD {
        let mut request = vec![0; PLAINTEXT_BYTES_MAX];
        let bytes = stream.read(&mut request).await?;
        if !LIBSHOUT_PROBES.iter().any(|probe| request[..bytes].starts_with(probe)) {
            stream.write_all(PLAINTEXT_RESPONSE).await?;
        }
        stream.shutdown().await?;
        return Err(HandshakeError::Plain);
    }
    let stream = TlsAcceptor::from(config).accept(stream).await?;
    let presented = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let name = presented.and_then(certificate_info).map(|facts| facts.common_name).filter(|name| !name.is_empty());
    Ok((stream, name.map(PeerCommonName)))
}
