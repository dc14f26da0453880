//! Makes the HTTP requests of one check: redirects, cookies, the login, conditional requests, and the limits of a body.

use std::{
    io::Write,
    net::IpAddr,
    sync::{Arc, LazyLock},
    time::Duration,
};

use autoradio_http_client::{self as http_client, Body, BoxError, CookieJar, is_same_server};
use autoradio_icy::response::authorization;
use bytes::Bytes;
use flate2::write::MultiGzDecoder;
use http_body_util::BodyExt;
use hyper::{HeaderMap, Method, StatusCode, body::Body as _, header};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};
use url::Url;

use crate::DownloadError;

/// The connect timeout for each address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The most addresses that are tried for one host name.
const ADDRESSES_MAX: usize = 4;
/// Podcasts pass through several statistics and advertising services.
const REDIRECTS_MAX: usize = 15;
/// How long a server may send nothing. Some put a file together only when it is requested.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest time for one body. It is enough for the largest file at 8 Mbit/s.
const BODY_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// Compressed bytes are expanded in parts of this size, because they can grow a thousandfold.
const COMPRESSED_BYTES_MAX: usize = 4_096;
/// Limits the concurrent DNS lookups of all downloads together.
static DNS_LOOKUPS: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(16)));

/// The headers that make a request conditional. An empty one is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Validators {
    pub(crate) etag: String,
    pub(crate) last_modified: String,
}

/// Every request opens its connection through this client, so none can avoid the address filter.
pub(crate) struct Client(http_client::Client);

impl Client {
    pub(crate) fn new(address_filter: impl Fn(&str, IpAddr) -> Result<(), BoxError> + Send + Sync + 'static) -> Self {
        let client = http_client::Client::new(CONNECT_TIMEOUT).with_address_filter(ADDRESSES_MAX, address_filter);
        Self(client.with_lookup_limits(std::slice::from_ref(&*DNS_LOOKUPS)))
    }

    /// Requests `url`, and follows redirects. The login of `configured` goes only to that URL's server. Returns `None`
    /// if a URL on the way still matches its validators.
    pub(crate) async fn get(
        &self,
        url: &Url,
        configured: &Url,
        validators_of: impl Fn(&Url) -> Validators,
    ) -> Result<Option<Response>, DownloadError> {
        let (mut url, jar) = (url.clone(), CookieJar::default());
        for _ in 0..=REDIRECTS_MAX {
            let mut request = http_client::request(Method::GET, &url)?
                .header(header::ACCEPT, "*/*")
                .header(header::ACCEPT_ENCODING, "identity")
                // A cache on the way may have the previous hour's file.
                .header(header::CACHE_CONTROL, "max-age=0")
                .header(header::CONNECTION, "close");
            let inherited = || authorization(configured).filter(|_| is_same_server(configured, &url));
            let login = authorization(&url).or_else(inherited).unwrap_or_default();
            let (validators, cookies) = (validators_of(&url), jar.header_for(&url).unwrap_or_default());
            for (name, value) in [
                (header::COOKIE, &cookies),
                (header::AUTHORIZATION, &login),
                (header::IF_NONE_MATCH, &validators.etag),
                (header::IF_MODIFIED_SINCE, &validators.last_modified),
            ] {
                if !value.is_empty() {
                    request = request.header(name, value);
                }
            }
            let request = request.body(Bytes::new()).map_err(|error| DownloadError::Url(error.to_string()))?;
            let (head, body) = before_stall(self.0.send(request)).await??.into_parts();
            jar.store(&url, head.headers.get_all(header::SET_COOKIE).iter().filter_map(|value| value.to_str().ok()));
            let location = head.headers.get(header::LOCATION).filter(|_| head.status.is_redirection());
            match (head.status, location) {
                (StatusCode::OK | StatusCode::NON_AUTHORITATIVE_INFORMATION, _) => {
                    let (headers, started) = (head.headers, Instant::now());
                    return Ok(Some(Response { url, headers, body, started, received_bytes: 0, gzip: None }));
                }
                (StatusCode::NOT_MODIFIED, _) if validators != Validators::default() => return Ok(None),
                (_, Some(to)) => {
                    let next = url.join(&String::from_utf8_lossy(to.as_bytes()));
                    url = next.map_err(|error| DownloadError::Url(error.to_string()))?;
                }
                (status, None) => return Err(DownloadError::Status(status.as_u16())),
            }
        }
        Err(DownloadError::RedirectLoop)
    }
}

async fn before_stall<T>(step: impl Future<Output = T>) -> Result<T, DownloadError> {
    timeout(STALL_TIMEOUT, step).await.map_err(|_| DownloadError::Stalled(STALL_TIMEOUT.as_secs()))
}

/// The limit on a body's size, and the body's name in the error.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SizeLimit {
    pub(crate) what: &'static str,
    pub(crate) bytes_max: u64,
}

impl SizeLimit {
    pub(crate) fn check(self, bytes: u64) -> Result<(), DownloadError> {
        let Self { what, bytes_max } = self;
        if bytes > bytes_max { Err(DownloadError::TooLarge { what, bytes_max }) } else { Ok(()) }
    }
}

/// A successful response. Dropping it closes the connection.
pub(crate) struct Response {
    /// The URL after the redirects.
    pub(crate) url: Url,
    headers: HeaderMap,
    body: Body,
    started: Instant,
    received_bytes: u64,
    /// The decoder of a compressed body, and the bytes that wait for it.
    gzip: Option<(MultiGzDecoder<Vec<u8>>, Bytes)>,
}

impl Response {
    /// A header's value, or an empty text.
    pub(crate) fn header(&self, name: header::HeaderName) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Whether it has ICY headers and no length, as only a streaming server's response does.
    pub(crate) fn is_live_stream(&self) -> bool {
        self.headers.keys().any(|name| name.as_str().starts_with("icy-"))
            && !self.headers.contains_key(header::CONTENT_LENGTH)
    }

    /// Reads the body as gzip from now on. `start` is what has been read of it.
    pub(crate) fn decompress(&mut self, start: Vec<u8>) {
        self.gzip = Some((MultiGzDecoder::new(Vec::new()), start.into()));
    }

    /// Appends the next bytes of the body to `buffer`. Returns false at the body's end.
    pub(crate) async fn read(&mut self, buffer: &mut Vec<u8>, limit: SizeLimit) -> Result<bool, DownloadError> {
        // The hint is the rest of the declared length.
        limit.check(self.received_bytes.saturating_add(self.body.size_hint().lower()))?;
        if self.started.elapsed() > BODY_TIMEOUT {
            return Err(DownloadError::TimedOut(BODY_TIMEOUT.as_secs() / 60));
        }
        let data = match self.gzip.as_mut().map(|(_, waiting)| std::mem::take(waiting)).filter(|it| !it.is_empty()) {
            Some(waiting) => Some(waiting),
            None => {
                let frame = before_stall(self.body.frame()).await?.transpose().map_err(DownloadError::Truncated)?;
                frame.map(|frame| frame.into_data().unwrap_or_default())
            }
        };
        let (has_more, length) = (data.is_some(), buffer.len());
        match (&mut self.gzip, data) {
            (None, data) => buffer.extend_from_slice(&data.unwrap_or_default()),
            (Some((decoder, waiting)), Some(mut data)) => {
                *waiting = data.split_off(data.len().min(COMPRESSED_BYTES_MAX));
                decoder.write_all(&data).map_err(DownloadError::Truncated)?;
                buffer.append(decoder.get_mut());
                tokio::task::coop::consume_budget().await;
            }
            (Some((decoder, _)), None) => {
                decoder.try_finish().map_err(DownloadError::Truncated)?;
                buffer.append(decoder.get_mut());
            }
        }
        self.received_bytes += (buffer.len() - length) as u64;
        Ok(has_more)
    }
}
