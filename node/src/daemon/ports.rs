//! Binds the node's ports at the beginning of startup.

use std::{io::ErrorKind, net::SocketAddr, time::Duration};

use autoradio_cluster::server;
use autoradio_runtime::{inherited, port_owner};
use tokio::{net::TcpListener, time::Instant};

use super::StartError;

/// How long to wait for a port that is in use. A killed daemon holds its ports until it has fully exited.
const BIND_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Binds all addresses. An error names the failed address and the option that sets it.
pub(super) async fn bind_all(
    addrs: &[SocketAddr],
    what: &'static str,
    option: &'static str,
) -> Result<Vec<TcpListener>, StartError> {
    let mut listeners = Vec::new();
    let deadline = Instant::now() + BIND_TIMEOUT;
    for &addr in addrs {
        listeners.push(loop {
            match bind(addr) {
                Ok(listener) => break listener,
                Err(error) if error.kind() == ErrorKind::AddrInUse && Instant::now() < deadline => {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                Err(error) => {
                    return Err(StartError::Listen {
                        addr,
                        what,
                        option,
                        reason: port_owner::explain(addr, error).await,
                    });
                }
            }
        });
    }
    Ok(listeners)
}

/// Uses the inherited socket for `addr`, or binds a new one.
fn bind(addr: SocketAddr) -> std::io::Result<TcpListener> {
    inherited::tcp_listener(addr)?.map_or_else(|| server::bind(addr), TcpListener::from_std)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn busy_port_is_retried_and_then_reported() {
        let addr = autoradio_launcher::free_addr();
        let (taken, addrs) = (std::net::TcpListener::bind(addr).unwrap(), [addr]);
        let mut binding = std::pin::pin!(bind_all(&addrs, "peers", "--listen-peer-urls"));
        assert!(binding.as_mut().now_or_never().is_none(), "it waits for the port");
        drop(taken);
        let bound = binding.await.unwrap();
        let again = bind_all(&[addr], "peers", "--listen-peer-urls").await.unwrap_err();
        let again = again.to_string();
        assert!(again.contains("--listen-peer-urls") && again.contains("(process "), "{again}");
        drop(bound);
    }
}
