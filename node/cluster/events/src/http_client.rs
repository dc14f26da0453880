//! Requests for webhooks, alerts, listener authentication and directory listings. Each request has its own connection, and
//! redirects are not followed.

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use autoradio_http_client::{Body, Client, Error, request};
use autoradio_icy::response::{ResponseHead, authorization};
use http_body_util::BodyExt;
use hyper::{
    Method,
    header::{AUTHORIZATION, CONNECTION, CONTENT_TYPE},
    http::request::Builder,
};
use tokio::{sync::Semaphore, time::timeout};
use url::Url;

/// The media type of a form.
pub const FORM: &str = "application/x-www-form-urlencoded";
/// The connect timeout for each address of the receiver.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Limits the concurrent DNS lookups of all `HttpClient`s together.
static DNS_LOOKUPS: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(32)));
/// Maximum number of concurrent DNS lookups per `HttpClient`. With this limit, one client's unresponsive name server
/// cannot block the lookups of other clients.
const CLIENT_LOOKUPS_MAX: usize = 8;

/// How much of a response's body is read, and for how long. It only explains the status.
const ANSWER_BYTES_MAX: usize = 4_096;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// A response whose body is still to be read.
pub struct Answer {
    /// The status and the headers.
    pub head: ResponseHead,
    body: Body,
}

impl Answer {
    /// The start of the body, as far as it arrives soon.
    pub async fn text(mut self) -> String {
        let mut data = Vec::new();
        let read = async {
            while data.len() < ANSWER_BYTES_MAX
                && let Some(Ok(frame)) = self.body.frame().await
            {
                data.extend(frame.into_data().unwrap_or_default());
            }
        };
        let _may_be_incomplete = timeout(ANSWER_TIMEOUT, read).await;
        data.truncate(ANSWER_BYTES_MAX);
        String::from_utf8_lossy(&data).into_owned()
    }
}

/// Why a request failed. No message contains the URL's credentials, path or query.
#[derive(Debug, thiserror::Error)]
pub enum PostError {
    /// The URL cannot be parsed.
    #[error("invalid URL: {0}")]
    Url(#[from] url::ParseError),
    /// The URL or a header is not valid in HTTP.
    #[error("invalid request: {0}")]
    InvalidRequest(#[from] hyper::http::Error),
    /// The connection failed, or the response is not HTTP.
    #[error(transparent)]
    Transport(#[from] Error),
    /// The response did not arrive in time.
    #[error("no response within {0:?}")]
    TimedOut(Duration),
    /// The response has a status that the caller does not accept.
    #[error("the receiver returned HTTP {0}")]
    Status(u16),
}

impl PostError {
    /// Whether another attempt may succeed.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Url(_) | Self::InvalidRequest(_) => false,
            Self::Status(status) => matches!(status, 408 | 429 | 500..),
            Self::Transport(_) | Self::TimedOut(_) => true,
        }
    }
}

/// One POST request.
#[derive(Clone, Copy)]
pub struct Post<'a> {
    /// The receiver. Credentials in the URL are sent as Basic authentication.
    pub url: &'a Url,
    /// The body's media type.
    pub content_type: &'static str,
    /// The body.
    pub body: &'a str,
    /// The value of the `Authorization` header, used only if the URL has no credentials.
    pub authorization: Option<&'a str>,
    /// The timeout from the DNS lookup to the response head.
    pub timeout: Duration,
}

/// An HTTP client that sends requests to URLs that an owner has configured. Cheap to clone.
///
/// Private addresses are allowed, because most receivers are on private networks.
#[derive(Clone, Debug)]
pub struct HttpClient(Client);

impl Default for HttpClient {
    fn default() -> Self {
        Self(Client::new(CONNECT_TIMEOUT)).with_own_lookups()
    }
}

impl HttpClient {
    /// A client that shares this client's CA certificates, but has its own limit on DNS lookups.
    #[must_use]
    pub fn with_own_lookups(&self) -> Self {
        Self(self.0.clone().with_lookup_limits(&[Arc::new(Semaphore::new(CLIENT_LOOKUPS_MAX)), DNS_LOOKUPS.clone()]))
    }

    /// Sends the request once, without retries. Returns the response head, even for an error status.
    ///
    /// # Errors
    /// No response arrived.
    pub async fn post(&self, post: &Post<'_>) -> Result<ResponseHead, PostError> {
        Ok(self.post_for_answer(post).await?.head)
    }

    /// Like [`Self::post`], for a caller that reads the response's body.
    ///
    /// # Errors
    /// No response arrived.
    pub async fn post_for_answer(&self, post: &Post<'_>) -> Result<Answer, PostError> {
        let request = request(Method::POST, post.url)?.header(CONTENT_TYPE, post.content_type);
        let credentials = authorization(post.url).or(post.authorization.map(str::to_owned));
        self.send(request, credentials, post.body, post.timeout).await
    }

    /// Like [`Self::post_for_answer`], for a GET request.
    ///
    /// # Errors
    /// No response arrived.
    pub async fn get(&self, url: &Url, limit: Duration) -> Result<Answer, PostError> {
        self.send(request(Method::GET, url)?, authorization(url), "", limit).await
    }

    async fn send(
        &self,
        mut request: Builder,
        credentials: Option<String>,
        body: &str,
        limit: Duration,
    ) -> Result<Answer, PostError> {
        if let Some(credentials) = credentials {
            request = request.header(AUTHORIZATION, credentials);
        }
        let response = self.0.send(request.header(CONNECTION, "close").body(body.to_owned().into())?);
        let response = timeout(limit, response).await.map_err(|_| PostError::TimedOut(limit))??;
        let head = ResponseHead::decode(response.status().as_u16(), response.headers(), |value| {
            String::from_utf8_lossy(value).into()
        });
        Ok(Answer { head, body: response.into_body() })
    }
}

/// Accepts a response with a 2xx status.
///
/// # Errors
/// The response has another status.
pub fn require_success(response: ResponseHead) -> Result<ResponseHead, PostError> {
    if (200..300).contains(&response.status) { Ok(response) } else { Err(PostError::Status(response.status)) }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::{TcpListener, TcpSocket, TcpStream},
    };

    use super::*;

    /// Posts to a receiver that sends this response head. Returns the raw request and the result.
    async fn exchange(head: &str) -> (String, Result<(), PostError>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://me:se%63ret@{}/secret?a=b#c", listener.local_addr().unwrap());
        let receive = async {
            let (mut stream, mut request) = (listener.accept().await.unwrap().0, Vec::new());
            while !request.ends_with(b"{}") && stream.read_buf(&mut request).await.unwrap() > 0 {}
            stream.write_all(format!("{head}\r\n\r\n").as_bytes()).await.unwrap();
            String::from_utf8(request).unwrap()
        };
        let (client, url) = (HttpClient::default(), Url::parse(&url).unwrap());
        let (authorization, timeout) = (Some("Basic unused"), Duration::from_secs(20));
        let post = Post { url: &url, content_type: "application/json", body: "{}", authorization, timeout };
        tokio::join!(receive, async { client.post(&post).await.and_then(require_success).map(drop) })
    }

    #[tokio::test]
    async fn request_has_credentials_and_title_case_headers() {
        let (request, result) = exchange("HTTP/1.0 200 OK").await;
        result.unwrap();
        assert!(request.starts_with("POST /secret?a=b HTTP/1.1\r\n"), "{request}");
        for header in [
            "Host: 127.0.0.1:",
            "User-Agent: autoradio/",
            "Content-Type: application/json\r\n",
            "Content-Length: 2\r\n",
            "Authorization: Basic bWU6c2VjcmV0\r\n",
            "Connection: close\r\n",
        ] {
            assert!(request.contains(&format!("\r\n{header}")), "{header} is missing from {request}");
        }
    }

    #[tokio::test]
    async fn redirect_is_not_followed_and_only_transient_statuses_are_retried() {
        for (code, is_retryable) in [(302, false), (404, false), (408, true), (429, true), (503, true)] {
            let error = exchange(&format!("HTTP/1.1 {code} X\r\nLocation: /other")).await.1.unwrap_err();
            assert!(matches!(error, PostError::Status(status) if status == code), "{error}");
            assert_eq!(error.is_retryable(), is_retryable, "{code}");
        }
    }

    #[tokio::test]
    async fn sloppy_headers_do_not_fail_a_successful_response() {
        for header in ["X-Space : a", "X-Folded: a\r\n\tb", "no colon", "Bad Name: a", "X-Bare: a\nX-Next: b", ": a"] {
            let result = exchange(&format!("HTTP/1.1 200 OK\r\n{header}\r\nServer: x")).await.1;
            assert!(result.is_ok(), "{header:?}: {result:?}");
        }
    }

    #[tokio::test]
    async fn connect_times_out_before_the_request_does() {
        // Linux drops the SYN of a new connection while the accept queue is full. A backlog of 0 holds one connection.
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(0).unwrap();
        let address = listener.local_addr().unwrap();
        let _queued = TcpStream::connect(address).await.unwrap();
        let (url, timeout) = (Url::parse(&format!("http://{address}/")).unwrap(), 20 * CONNECT_TIMEOUT);
        let post = Post { url: &url, content_type: FORM, body: "", authorization: None, timeout };
        let error = HttpClient::default().post(&post).await.map(drop).unwrap_err();
        let PostError::Transport(Error::Connect(_, cause)) = &error else { panic!("{error}") };
        assert!(cause.kind() == std::io::ErrorKind::TimedOut && error.is_retryable(), "{error}");
    }

    #[tokio::test]
    async fn invalid_response_is_retried_and_its_error_has_no_secret() {
        let error = exchange("not HTTP").await.1.unwrap_err();
        assert!(error.is_retryable() && !error.to_string().contains("secret"), "{error}");
    }
}
