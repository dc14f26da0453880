//! The HTTP client for upstream servers: redirects, cookies, credentials and byte ranges.
//!
//! Every request opens its own connection through the same client, so no request can avoid the address checks.

use std::{
    future::ready,
    io,
    net::IpAddr,
    ops::Range,
    sync::{Arc, LazyLock},
    time::Duration,
};

use autoradio_http_client::{self as http_client, CookieJar, exchange, is_same_server};
use autoradio_icy::{
    charset,
    response::{ResponseHead, authorization},
};
use autoradio_placement::routing::relay_address::AddressError;
use bytes::Bytes;
use futures_util::StreamExt;
use http_body_util::BodyDataStream;
use hyper::{Method, header};
use tokio::sync::Semaphore;
use url::Url;

use super::{
    error::FetchError,
    icy_adapter::adapt,
    played_files::PlayedFiles,
    response::{CharsetSetting, UpstreamResponse, in_time},
    stalled_playlists::StalledPlaylists,
};

/// The connect timeout for each address.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The maximum number of addresses that are tried per host name.
const ADDRESSES_MAX: usize = 4;
/// The maximum number of redirects per request. Stations behind advertising and statistics services redirect several
/// times. ffmpeg follows 8.
const REDIRECTS_MAX: usize = 10;
/// Limits the concurrent DNS lookups of all relays together.
static DNS_LOOKUPS: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(32)));

/// The HTTP client of one relay. Cheap to clone.
#[derive(Clone)]
pub(super) struct Client {
    http: http_client::Client,
    cookies: CookieJar,
    /// The configured URL that the current attempt started from.
    station_url: Option<Arc<Url>>,
    pub(super) charset: CharsetSetting,
    /// The HLS playlists that this client has seen stall.
    pub(super) stalled_playlists: StalledPlaylists,
    pub(super) played_files: PlayedFiles,
    /// Whether a URL that leads straight to a file ends with that file. Otherwise the file repeats.
    pub(super) plays_file_once: bool,
}

impl Client {
    /// Creates a client that calls `address_filter` before each connection.
    pub(super) fn new(
        address_filter: impl Fn(&str, IpAddr) -> Result<(), AddressError> + Send + Sync + 'static,
    ) -> Self {
        Self {
            http: http_client::Client::new(CONNECT_TIMEOUT)
                .with_address_filter(ADDRESSES_MAX, move |host, ip| Ok(address_filter(host, ip)?))
                .with_lookup_limits(std::slice::from_ref(&*DNS_LOOKUPS)),
            cookies: CookieJar::default(),
            station_url: None,
            charset: Arc::new(|| None),
            stalled_playlists: StalledPlaylists::default(),
            played_files: PlayedFiles::default(),
            plays_file_once: false,
        }
    }

    /// Sets the charset for titles, headers and playlists that are not UTF-8.
    pub(super) fn with_charset(self, charset: impl Fn() -> Option<String> + Send + Sync + 'static) -> Self {
        Self { charset: Arc::new(charset), ..self }
    }

    /// Sets whether a URL that leads straight to a file ends with that file.
    pub(super) fn playing_file_once(self, plays_file_once: bool) -> Self {
        Self { plays_file_once, ..self }
    }

    /// Returns a client for one attempt to open `station_url`. It starts without cookies, because a stale session
    /// cookie could make every later attempt fail.
    pub(super) fn for_attempt(&self, station_url: &Url) -> Self {
        Self { cookies: CookieJar::default(), station_url: Some(Arc::new(station_url.clone())), ..self.clone() }
    }

    /// Sends a GET request and follows redirects.
    pub(super) async fn get(&self, url: &Url) -> Result<UpstreamResponse, FetchError> {
        self.fetch(url, None).await
    }

    /// Requests a byte range. The body holds only that range, even if the server sends the whole file.
    pub(super) async fn get_range(&self, url: &Url, range: Range<u64>) -> Result<UpstreamResponse, FetchError> {
        if range.is_empty() {
            return Err(FetchError::Playlist("the playlist lists an empty byte range".into()));
        }
        self.fetch(url, Some(range)).await
    }

    async fn fetch(&self, url: &Url, range: Option<Range<u64>>) -> Result<UpstreamResponse, FetchError> {
        let mut url = url.clone();
        for _ in 0..=REDIRECTS_MAX {
            let response = in_time("the server's response", self.send(&url, range.as_ref())).await?;
            let cookies = response.head.headers.iter().filter(|(name, _)| name == "set-cookie");
            self.cookies.store(&url, cookies.map(|(_, value)| value.as_str()));
            let location = response.head.header("location").filter(|_| (300..400).contains(&response.head.status));
            match (response.head.status, location) {
                (200..300, _) => return in_time("the first data of the response", response.decoded(range)).await,
                (_, Some(to)) => url = url.join(to).map_err(|error| FetchError::Url(error.to_string()))?,
                (status, None) => return Err(FetchError::Status(status)),
            }
        }
        Err(FetchError::RedirectLoop)
    }

    async fn send(&self, url: &Url, range: Option<&Range<u64>>) -> Result<UpstreamResponse, FetchError> {
        let mut request = http_client::request(Method::GET, url)?
            .header(header::ACCEPT, "*/*")
            .header("icy-metadata", "1")
            .header(header::CONNECTION, "close");
        // Compression is offered only for HLS playlists, which are long and polled often. A server that compressed a
        // live stream would hold its audio back.
        let coding = if range.is_none() && url.path().ends_with(".m3u8") { "gzip, deflate" } else { "identity" };
        for (name, value) in [
            (header::ACCEPT_ENCODING, Some(coding.to_owned())),
            (header::AUTHORIZATION, self.authorization(url)),
            (header::COOKIE, self.cookies.header_for(url)),
            (header::RANGE, range.map(|range| format!("bytes={}-{}", range.start, range.end - 1))),
        ] {
            if let Some(value) = value {
                request = request.header(name, value);
            }
        }
        let request = request.body(Bytes::new()).map_err(|error| FetchError::Url(error.to_string()))?;
        let (connection, from) = self.http.connect(request.uri()).await?;
        let (head, body) = exchange(adapt(connection), request).await?.into_parts();
        let setting = (self.charset)();
        let head = ResponseHead::decode(head.status.as_u16(), &head.headers, |value| {
            charset::decode(value, setting.as_deref())
        });
        // Radio servers announce lengths that they never send, and close TLS connections without a notice.
        let is_truncated = |error: &io::Error| error.kind() == io::ErrorKind::UnexpectedEof;
        let body = BodyDataStream::new(body).take_while(move |chunk| ready(!chunk.as_ref().is_err_and(is_truncated)));
        Ok(UpstreamResponse::new(head, url.clone(), from, body.fuse().boxed(), self.charset.clone()))
    }

    /// The URL's own credentials, or else those of the station's URL if both name the same server.
    fn authorization(&self, url: &Url) -> Option<String> {
        let station = self.station_url.as_deref().filter(|station| is_same_server(station, url));
        authorization(url).or_else(|| authorization(station?))
    }
}
