//! Answers the queries of one TCP connection, in order. Each message follows its length in two bytes (RFC 1035 §4.2.2).
//!
//! TCP has no rate limit, because its addresses cannot be forged.

use std::{io, net::SocketAddr, time::Duration};

use autoradio_runtime::connection_limits::ConnectionPermit;
use hickory_proto::serialize::binary::NameEncoding;
use hickory_server::net::xfer::Protocol;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, BufWriter},
    net::{TcpStream, tcp::ReadHalf},
    task::coop::consume_budget,
    time::{Instant, timeout, timeout_at},
};

use crate::{exchange::exchange, query::is_request, shared::Shared};

/// How long a client may take to send a query, or to read a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves a connection until the client closes it or times out.
pub(super) async fn serve(
    shared: &Shared,
    mut stream: TcpStream,
    client: SocketAddr,
    permit: &ConnectionPermit,
) -> io::Result<()> {
    let (reader, writer) = stream.split();
    let (mut reader, mut writer) = (BufReader::new(reader), BufWriter::new(writer));
    let mut views = shared.views.clone();
    let mut cache = shared.cache(&mut views);
    let mut deadline = Instant::now() + IDLE_TIMEOUT;
    while let Some(request) = timeout_at(deadline, read_message(&mut reader)).await?? {
        if views.has_changed().unwrap_or(false) {
            cache = shared.cache(&mut views);
        }
        if is_request(&request)
            && let Some(response) = exchange(&cache.handler, &request, client, Protocol::Tcp, NameEncoding::Compressed)
        {
            shared.metrics.queries_total.inc();
            // Record the activity, but drop the guard: a client that does not read must remain evictable.
            drop(permit.begin_request());
            let length = u16::try_from(response.len()).map_err(io::Error::other)?;
            timeout(IDLE_TIMEOUT, writer.write_all(&[&length.to_be_bytes()[..], &response].concat())).await??;
            deadline = Instant::now() + IDLE_TIMEOUT;
        }
        // The responses to pipelined queries share one write.
        if !has_message(reader.buffer()) {
            timeout(IDLE_TIMEOUT, writer.flush()).await??;
        }
    }
    Ok(())
}

/// Returns `None` if the client has closed its sending side.
async fn read_message(reader: &mut BufReader<ReadHalf<'_>>) -> io::Result<Option<Vec<u8>>> {
    // Reading from the buffer never yields, so a client that pipelines queries would otherwise delay all others.
    consume_budget().await;
    if reader.fill_buf().await?.is_empty() {
        return Ok(None);
    }
    let mut message = vec![0; reader.read_u16().await?.into()];
    reader.read_exact(&mut message).await?;
    Ok(Some(message))
}

fn has_message(buffer: &[u8]) -> bool {
    buffer.split_first_chunk().is_some_and(|(length, rest)| rest.len() >= usize::from(u16::from_be_bytes(*length)))
}
