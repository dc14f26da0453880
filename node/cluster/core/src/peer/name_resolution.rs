//! Resolves a node's host name with one lookup at a time, and caches the last result.
//!
//! The system resolver blocks a thread, for many seconds if no name server responds. An unreachable node is retried
//! several times a second, so unlimited lookups would exhaust the blocking thread pool.
//! If a lookup fails, the cached address is most likely still correct.

use std::{
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::{net::TcpStream, sync::Semaphore, time::timeout};

/// How long to wait for a lookup before using the cached addresses. A nearby name server takes a few milliseconds.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(300);

/// A host name and port. Clones share the cached addresses.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    name: String,
    port: u16,
    cached: Mutex<Vec<SocketAddr>>,
    lookup_permits: Arc<Semaphore>,
}

impl Host {
    pub(crate) fn new(name: &str, port: u16) -> Self {
        let lookup_permits = Arc::new(Semaphore::new(1));
        Self { inner: Arc::new(Inner { name: name.to_owned(), port, cached: Mutex::default(), lookup_permits }) }
    }

    pub(crate) async fn connect(&self) -> io::Result<TcpStream> {
        TcpStream::connect(&self.resolve().await?[..]).await
    }

    pub(crate) async fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        if let Ok(ip) = self.inner.name.parse::<IpAddr>() {
            return Ok(vec![(ip, self.inner.port).into()]);
        }
        self.addresses(|host| (host.name.as_str(), host.port).to_socket_addrs()).await
    }

    /// Resolves the host, and falls back to the cached addresses if the lookup is slow or fails.
    async fn addresses<I: Iterator<Item = SocketAddr>>(
        &self,
        look_up: impl FnOnce(&Inner) -> io::Result<I> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let cached = self.cached();
        let permit = match self.inner.lookup_permits.clone().try_acquire_owned() {
            Ok(permit) => permit,
            Err(_) if !cached.is_empty() => return Ok(cached),
            Err(_) => {
                let permit = self.inner.lookup_permits.clone().acquire_owned().await.map_err(io::Error::other)?;
                match self.cached() {
                    found if found.is_empty() => permit,
                    found => return Ok(found),
                }
            }
        };
        let inner = self.inner.clone();
        // The lookup outlives a caller that stops waiting, and holds the permit until it finishes.
        let looked_up = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            let found: Vec<_> = look_up(&inner)?.collect();
            if found.is_empty() {
                return Err(io::Error::new(io::ErrorKind::NotFound, format!("{} has no address", inner.name)));
            }
            inner.cached.lock().expect(UNPOISONED).clone_from(&found);
            Ok(found)
        });
        if cached.is_empty() {
            return looked_up.await.map_err(io::Error::other)?;
        }
        match timeout(LOOKUP_TIMEOUT, looked_up).await {
            Ok(Ok(Ok(found))) => Ok(found),
            _ => Ok(cached),
        }
    }

    fn cached(&self) -> Vec<SocketAddr> {
        self.inner.cached.lock().expect(UNPOISONED).clone()
    }
}

const UNPOISONED: &str = "the address cache lock is not poisoned";

#[cfg(test)]
mod tests {
    use std::sync::{
        atomic::{AtomicU32, Ordering::Relaxed},
        mpsc::channel,
    };

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(20);

    fn at(last: u8) -> SocketAddr {
        ([192, 0, 2, last], 2380).into()
    }

    /// Without a reachable name server, retries to an unreachable node must not exhaust the blocking thread pool.
    #[tokio::test]
    async fn hanging_resolver_uses_one_thread_and_cached_addresses() {
        let host = Host::new("host2", 2380);
        let found = host.addresses(|_| Ok([at(2)].into_iter())).await.unwrap();
        assert_eq!(found, [at(2)]);
        let (release, hanging) = channel();
        let hangs = move |_: &Inner| {
            hanging.recv_timeout(TIMEOUT).map_err(io::Error::other)?;
            Ok([at(3)].into_iter())
        };
        assert_eq!(host.addresses(hangs).await.unwrap(), [at(2)]);
        let others = Arc::new(AtomicU32::new(0));
        for _ in 0..100 {
            let others = others.clone();
            let another = move |_: &Inner| {
                others.fetch_add(1, Relaxed);
                Ok(std::iter::empty())
            };
            assert_eq!(host.addresses(another).await.unwrap(), [at(2)]);
        }
        assert_eq!(others.load(Relaxed), 0, "only one lookup runs at a time");
        release.send(()).unwrap();
        let next = async {
            while host.cached() == [at(2)] {
                tokio::task::yield_now().await;
            }
        };
        timeout(TIMEOUT, next).await.expect("a late result is cached");
        assert_eq!(host.cached(), [at(3)]);
        let fails = |_: &Inner| Err::<std::vec::IntoIter<SocketAddr>, _>(io::ErrorKind::TimedOut.into());
        assert_eq!(host.addresses(fails).await.unwrap(), [at(3)]);
    }

    #[tokio::test]
    async fn unknown_host_fails_and_ip_address_needs_no_lookup() {
        let unknown = Host::new("host2", 2380);
        let none = unknown.addresses(|_| Ok(std::iter::empty())).await.unwrap_err();
        assert!(none.to_string().contains("host2"), "{none}");
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        Host::new("127.0.0.1", port).connect().await.unwrap();
    }
}
