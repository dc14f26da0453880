//! Where a node's host name leads: one look-up at a time, and what was found last is remembered.
//!
//! The system's resolver keeps a thread while it waits, which is many seconds where no name server answers, and a node that
//! is away is called several times a second: all threads that may wait for disks and passwords would be taken by it. And a
//! node whose name cannot be looked up now is most likely where it was.

use std::{
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::{net::TcpStream, sync::Semaphore, time::timeout};

/// How long a look-up may take where it is known where the host was: name servers nearby take some milliseconds.
const FRESH_LIMIT: Duration = Duration::from_millis(300);

/// A host and a port of it. Clones are one.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    name: String,
    port: u16,
    known: Mutex<Vec<SocketAddr>>,
    turn: Arc<Semaphore>,
}

impl Host {
    pub(crate) fn new(name: &str, port: u16) -> Self {
        let turn = Arc::new(Semaphore::new(1));
        Self { inner: Arc::new(Inner { name: name.to_owned(), port, known: Mutex::default(), turn }) }
    }

    pub(crate) async fn connect(&self) -> io::Result<TcpStream> {
        if let Ok(ip) = self.inner.name.parse::<IpAddr>() {
            return TcpStream::connect((ip, self.inner.port)).await;
        }
        let addresses = self.addresses(|host| (host.name.as_str(), host.port).to_socket_addrs()).await?;
        TcpStream::connect(&addresses[..]).await
    }

    /// Where the host is, or was.
    async fn addresses<I: Iterator<Item = SocketAddr>>(
        &self,
        look_up: impl FnOnce(&Inner) -> io::Result<I> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let known = self.known();
        let turn = match self.inner.turn.clone().try_acquire_owned() {
            Ok(turn) => turn,
            Err(_) if !known.is_empty() => return Ok(known),
            Err(_) => {
                let turn = self.inner.turn.clone().acquire_owned().await.map_err(io::Error::other)?;
                match self.known() {
                    found if found.is_empty() => turn,
                    found => return Ok(found),
                }
            }
        };
        let inner = self.inner.clone();
        // It goes on where nobody waits for it any more, and has the turn until it ends.
        let looked_up = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let found: Vec<_> = look_up(&inner)?.collect();
            if found.is_empty() {
                return Err(io::Error::new(io::ErrorKind::NotFound, format!("{} has no address", inner.name)));
            }
            inner.known.lock().expect(UNPOISONED).clone_from(&found);
            Ok(found)
        });
        if known.is_empty() {
            return looked_up.await.map_err(io::Error::other)?;
        }
        match timeout(FRESH_LIMIT, looked_up).await {
            Ok(Ok(Ok(found))) => Ok(found),
            _ => Ok(known),
        }
    }

    fn known(&self) -> Vec<SocketAddr> {
        self.inner.known.lock().expect(UNPOISONED).clone()
    }
}

const UNPOISONED: &str = "nothing panics while it holds the addresses";

#[cfg(test)]
mod tests {
    use std::sync::{
        atomic::{AtomicU32, Ordering::Relaxed},
        mpsc::channel,
    };

    use super::*;

    const LIMIT: Duration = Duration::from_secs(20);

    fn at(last: u8) -> SocketAddr {
        ([192, 0, 2, last], 2380).into()
    }

    /// With no name server in reach, each call of a node that was away took another thread, until none was left for the
    /// passwords of sources.
    #[tokio::test]
    async fn a_resolver_that_hangs_has_one_thread_and_the_host_is_where_it_was() {
        let host = Host::new("host2", 2380);
        let found = host.addresses(|_| Ok([at(2)].into_iter())).await.unwrap();
        assert_eq!(found, [at(2)]);
        let (release, hanging) = channel();
        let hangs = move |_: &Inner| {
            hanging.recv_timeout(LIMIT).map_err(io::Error::other)?;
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
        assert_eq!(others.load(Relaxed), 0, "one at a time");
        release.send(()).unwrap();
        let next = async {
            while host.known() == [at(2)] {
                tokio::task::yield_now().await;
            }
        };
        timeout(LIMIT, next).await.expect("what it finds late is remembered");
        assert_eq!(host.known(), [at(3)]);
        let fails = |_: &Inner| Err::<std::vec::IntoIter<SocketAddr>, _>(io::ErrorKind::TimedOut.into());
        assert_eq!(host.addresses(fails).await.unwrap(), [at(3)]);
    }

    #[tokio::test]
    async fn a_host_that_was_never_found_is_an_error_and_an_address_is_itself() {
        let unknown = Host::new("host2", 2380);
        let none = unknown.addresses(|_| Ok(std::iter::empty())).await.unwrap_err();
        assert!(none.to_string().contains("host2"), "{none}");
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        Host::new("127.0.0.1", port).connect().await.unwrap();
    }
}
