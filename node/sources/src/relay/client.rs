//! Asks other stations' servers. Each address is checked, and then that very one is connected to: what a name means may change
//! between two looks.

use std::{
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    sync::Arc,
    time::Duration,
};

use autoradio_cluster::tls::provider;
use autoradio_icy::response::{AnswerHead, ForeignAnswer, parse_answer, post_request, request};
use autoradio_stream::origin::Body;
use bytes::{Bytes, BytesMut};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
    sync::{OnceCell, Semaphore},
    time::timeout,
};
use tokio_rustls::TlsConnector;
use url::{Host, Url};

use super::{error::FetchError, stalled_playlists::StillLists};
use crate::relay::rules::{Listed, read_playlist};

/// A server that is asked answers within this, from another continent and with TLS too.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
/// How long one address may take to be reached, while there are others.
const CONNECT_LIMIT: Duration = Duration::from_millis(1_500);
/// Addresses of one name that are tried.
const ADDRESSES_MAX: usize = 4;
/// Stations send from a name to a server, and from http to https: two or three times.
const REDIRECTS_MAX: usize = 5;

/// A playlist of HLS names some hundred pieces at most.
const PLAYLIST_BYTES_MAX: usize = 256 * 1024;

/// A connection, with TLS or without.
pub(super) trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// What a server answered, and its body.
pub(super) struct Answer {
    pub(super) head: ForeignAnswer,
    /// Where it was in the end.
    pub(super) url: Url,
    pub(super) from: IpAddr,
    body: Body,
    stream: Box<dyn Connection>,
}

impl Answer {
    /// The next bytes of the body; `None` at its end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, FetchError> {
        Ok(self.body.next(&mut self.stream).await?)
    }

    /// What is in a playlist.
    pub(super) async fn playlist(&mut self) -> Result<Listed, FetchError> {
        let mut text = BytesMut::new();
        let read = async {
            while let Some(part) = self.next().await? {
                text.extend_from_slice(&part);
                if text.len() > PLAYLIST_BYTES_MAX {
                    return Err(FetchError::Playlist(format!(
                        "the playlist is longer than {PLAYLIST_BYTES_MAX} bytes"
                    )));
                }
            }
            Ok(())
        };
        timeout(ANSWER_LIMIT, read).await.map_err(|_| FetchError::Slow { what: "the playlist" })??;
        read_playlist(&String::from_utf8_lossy(&text), &self.url).map_err(FetchError::Playlist)
    }
}

/// Names that are looked up at once: the threads for it serve the disk, too.
static LOOK_UPS: Semaphore = Semaphore::const_new(32);

/// Whether a host may be connected to at an address; else why not.
type May = dyn Fn(&str, IpAddr) -> Result<(), String> + Send + Sync;

/// Asks servers. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    may: Arc<May>,
    tls: Arc<OnceCell<Arc<ClientConfig>>>,
    /// Lists of pieces that it found at their end.
    pub(super) still: StillLists,
}

impl Client {
    /// One that asks `may` before each connection.
    pub fn new(may: impl Fn(&str, IpAddr) -> Result<(), String> + Send + Sync + 'static) -> Self {
        Self { may: Arc::new(may), tls: Arc::default(), still: StillLists::default() }
    }

    /// What is at a URL, or where that sends to.
    pub(super) async fn get(&self, url: &Url) -> Result<Answer, FetchError> {
        let mut url = url.clone();
        for _ in 0..=REDIRECTS_MAX {
            let answer = timeout(ANSWER_LIMIT, self.ask(&url, &request(&url))).await;
            let answer = answer.map_err(|_| FetchError::Slow { what: "the server's answer" })??;
            let elsewhere = answer.head.header("location").filter(|_| (300..400).contains(&answer.head.status));
            match (answer.head.status, elsewhere) {
                (200..300, _) => return Ok(answer),
                (_, Some(to)) => url = url.join(to).map_err(|error| FetchError::Url(error.to_string()))?,
                (status, None) => return Err(FetchError::Status(status)),
            }
        }
        Err(FetchError::Circle)
    }

    /// The status that a POST is answered with. It is not sent on to anywhere else.
    pub async fn post_json(&self, url: &Url, body: &str) -> Result<u16, String> {
        let answer = timeout(ANSWER_LIMIT, self.ask(url, &post_request(url, "application/json", body))).await;
        let answer = answer.unwrap_or(Err(FetchError::Slow { what: "the server's answer" }));
        answer.map(|answer| answer.head.status).map_err(|error| error.to_string())
    }

    async fn ask(&self, url: &Url, request: &str) -> Result<Answer, FetchError> {
        let (mut stream, from) = self.connect(url).await?;
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        let mut read = BytesMut::with_capacity(1024);
        let (head, body_offset) = loop {
            if stream.read_buf(&mut read).await? == 0 {
                return Err(FetchError::NoHttp);
            }
            match parse_answer(&read) {
                AnswerHead::Incomplete => {}
                AnswerHead::Whole { answer, body_offset } => break (answer, body_offset),
                AnswerHead::Bad => return Err(FetchError::NoHttp),
            }
        };
        let body = Body::framed(head.is_chunked(), head.content_length(), read.split_off(body_offset));
        Ok(Answer { head, url: url.clone(), from, body, stream })
    }

    async fn connect(&self, url: &Url) -> Result<(Box<dyn Connection>, IpAddr), FetchError> {
        if !matches!(url.scheme(), "http" | "https") {
            return Err(FetchError::Url(format!("{}: is not fetched", url.scheme())));
        }
        let (host, addresses) = self.addresses(url).await?;
        let mut why = "nobody answers".to_owned();
        for address in addresses {
            match timeout(CONNECT_LIMIT, TcpStream::connect(address)).await {
                Ok(Ok(stream)) if url.scheme() == "http" => return Ok((Box::new(stream), address.ip())),
                Ok(Ok(stream)) => return Ok((self.secure(stream, host).await?, address.ip())),
                Ok(Err(error)) => why = error.to_string(),
                Err(_) => {}
            }
        }
        Err(FetchError::Connection { host, why })
    }

    /// The URL's host, and those of its addresses that may be connected to.
    async fn addresses(&self, url: &Url) -> Result<(String, Vec<SocketAddr>), FetchError> {
        let port = url.port_or_known_default().unwrap_or(80);
        let (host, found): (String, Vec<SocketAddr>) = match url.host() {
            Some(Host::Ipv4(ip)) => (ip.to_string(), vec![(ip, port).into()]),
            Some(Host::Ipv6(ip)) => (ip.to_string(), vec![(ip, port).into()]),
            Some(Host::Domain(name)) => {
                let host = name.trim_end_matches('.').to_owned();
                let found = look_up(host.clone(), port).await;
                (host.clone(), found.map_err(|why| FetchError::Address { host, why })?)
            }
            None => return Err(FetchError::Url("it has no host".into())),
        };
        let (mut may, mut forbidden) = (Vec::new(), None);
        for address in found {
            match (self.may)(&host, address.ip()) {
                Ok(()) => may.push(address),
                Err(why) => forbidden = Some(why),
            }
        }
        match forbidden {
            Some(why) if may.is_empty() => Err(FetchError::Forbidden(why)),
            _ => Ok((host, may)),
        }
    }

    async fn secure(&self, stream: TcpStream, host: String) -> Result<Box<dyn Connection>, FetchError> {
        let failed = |why: String| FetchError::Tls { host: host.clone(), why };
        let config = self.tls.get_or_try_init(trusting_the_system).await.map_err(failed)?;
        let name = ServerName::try_from(host.clone()).map_err(|error| failed(error.to_string()))?;
        let connected = TlsConnector::from(config.clone()).connect(name, stream).await;
        Ok(Box::new(connected.map_err(|error| failed(error.to_string()))?))
    }
}

/// A name's addresses, of both families in turn: where one of them is broken, the other is not the last that is tried.
async fn look_up(host: String, port: u16) -> Result<Vec<SocketAddr>, String> {
    let place = LOOK_UPS.acquire().await.map_err(|error| error.to_string())?;
    // A name server that does not answer holds a thread for half a minute, whoever waits for it: the place is the thread's.
    let found = tokio::task::spawn_blocking(move || {
        let found = (host.as_str(), port).to_socket_addrs().map(Iterator::collect::<Vec<_>>);
        drop(place);
        found
    });
    let found = found.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    let (v6, v4): (Vec<_>, Vec<_>) = found.into_iter().partition(SocketAddr::is_ipv6);
    let (mut v6, mut v4) = (v6.into_iter(), v4.into_iter());
    let both = std::iter::from_fn(|| Some([v6.next(), v4.next()]).filter(|pair| pair.iter().any(Option::is_some)));
    Ok(both.flatten().flatten().take(ADDRESSES_MAX).collect())
}

/// TLS with whom this system trusts.
async fn trusting_the_system() -> Result<Arc<ClientConfig>, String> {
    let loaded = tokio::task::spawn_blocking(rustls_native_certs::load_native_certs);
    let loaded = loaded.await.map_err(|error| error.to_string())?;
    let mut roots = RootCertStore::empty();
    let (added, _) = roots.add_parsable_certificates(loaded.certs);
    if added == 0 {
        return Err("this system trusts nobody; install the package ca-certificates".into());
    }
    let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let config = config.map_err(|error| error.to_string())?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}
