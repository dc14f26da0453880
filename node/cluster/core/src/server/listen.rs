//! The gRPC server on the peer port. All incoming peer connections pass through its TLS and membership checks.

use std::{net::SocketAddr, sync::Arc};

use autoradio_proto::peer::{join_server::JoinServer, peer_server::PeerServer};
use autoradio_runtime::connection_limits::ConnectionLimiter;
use futures_util::future::BoxFuture;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::TcpListener;
use tokio_stream::{StreamExt, wrappers::ReceiverStream};
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;

use super::{
    Inspector, RecordsService, ReplicationService,
    accept::{Incoming, accept},
    service::PeerService,
};
use crate::{
    membership::{join::JoinService, join_limits::JoinLimits},
    peer::{Loads, MESSAGE_MAX_BYTES, envelope::CheckEnvelope, monitor::KeepAlive},
    raft::RaftHandle,
    write_coalescing::CoalescingStream,
};

/// Maximum number of streams per connection: enough to replicate 1,000 mounts, with room to spare.
const STREAMS_MAX: u32 = 4_096;

/// The listen backlog.
const BACKLOG: i32 = 1_024;

/// HTTP/2 flow control windows per stream and per connection. Snapshots arrive in chunks of 3 MiB.
const WINDOW_BYTES: (u32, u32) = (4 << 20, 16 << 20);

/// The stream limit for clients without a certificate, which can only ask to join.
const ANONYMOUS_STREAMS_MAX: u32 = 4;
/// The size of the HTTP/2 stream and connection flow control windows for clients without a certificate.
const ANONYMOUS_WINDOW_BYTES: u32 = 64 << 10;

/// Binds a listener. An IPv6 socket is IPv6-only, so that the IPv4 wildcard can be bound separately.
///
/// # Errors
/// Fails if the port is in use or the address is not local.
pub fn bind(addr: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM.nonblocking(), Some(Protocol::TCP))?;
    if addr.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    // Set `SO_REUSEADDR`, so that a restart need not wait for the previous process's connections to leave `TIME_WAIT`.
    socket.set_reuse_address(true)?;
    socket.bind(&addr.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

/// Serves other nodes on `listener` until `stop`. `limits` bounds the number of connections.
///
/// # Errors
/// Fails if the gRPC server fails.
pub fn serve(
    listener: Arc<TcpListener>,
    raft: RaftHandle,
    loads: Loads,
    replication: Arc<dyn ReplicationService>,
    node: Arc<impl Inspector + RecordsService>,
    limits: ConnectionLimiter,
    stop: CancellationToken,
) -> BoxFuture<'static, Result<(), tonic::transport::Error>> {
    Box::pin(async move {
        let check = CheckEnvelope { cluster_id: raft.cluster_id(), node_id: raft.node_id() };
        let service = PeerService {
            raft: raft.clone(),
            loads,
            replication,
            inspector: node.clone(),
            records: node,
            stop: stop.clone(),
        };
        let peer = PeerServer::new(service)
            .max_decoding_message_size(MESSAGE_MAX_BYTES)
            .max_encoding_message_size(MESSAGE_MAX_BYTES);
        let peer = tonic::service::interceptor::InterceptedService::new(peer, check);
        let (members, anonymous, accepting) = accept(listener, raft.peers().clone(), limits, stop.clone());
        let join = JoinServer::new(JoinService { raft, limits: JoinLimits::default() });
        let serve = |incoming: Incoming, streams: u32, (stream, connection): (u32, u32)| {
            let incoming = ReceiverStream::new(incoming).map(|accepted| accepted.map(CoalescingStream::new));
            Server::builder()
                .http2_keepalive_interval(Some(KeepAlive::DEFAULT.interval))
                .http2_keepalive_timeout(Some(KeepAlive::DEFAULT.timeout_max()))
                .max_concurrent_streams(streams)
                // After a partition or a pause, many requests arrive together with their cancellation. By default,
                // more than 20 would close the connection just as it recovers.
                .http2_max_pending_accept_reset_streams(Some(streams as usize))
                .initial_stream_window_size(stream)
                .initial_connection_window_size(connection)
                .add_service(peer.clone())
                .add_service(join.clone())
                .serve_with_incoming_shutdown(incoming, stop.clone().cancelled_owned())
        };
        let small_windows = (ANONYMOUS_WINDOW_BYTES, ANONYMOUS_WINDOW_BYTES);
        let (members, anonymous, ()) = tokio::join!(
            serve(members, STREAMS_MAX, WINDOW_BYTES),
            serve(anonymous, ANONYMOUS_STREAMS_MAX, small_windows),
            accepting
        );
        members.and(anonymous)
    })
}
