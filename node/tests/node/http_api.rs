//! Tests the HTTP API below `/api/v1/`.

mod audio_access;
mod consequences;
mod djs;
mod editing;
mod ending_access;
mod episodes;
mod live;
mod music;
mod programme;
mod roles;
mod secrets;
mod shows;
mod stations;
mod volunteers;

use std::net::SocketAddr;

use autoradio_node::context::Context;
use autoradio_proto::admin::{CreateApiTokenRequest, logins_client::LoginsClient};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Request, Response, body::Incoming};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::{net::TcpStream, time::timeout};

use crate::support::{TIMEOUT, eventually};

/// A caller of one node's API.
#[derive(Clone)]
struct Client {
    address: SocketAddr,
    bearer: Option<String>,
}

struct Reply {
    status: u16,
    headers: HeaderMap,
    body: Bytes,
}

impl Reply {
    fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Checks the status, and that an error is a problem. Returns the body, or null if it is not JSON.
    #[track_caller]
    fn expect(&self, status: u16) -> Value {
        assert_eq!(self.status, status, "{:?}", self.body);
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        if status >= 400 {
            assert_eq!((self.header("content-type"), &json["status"]), ("application/problem+json", &status.into()));
            assert!(!text(&json["detail"]).is_empty());
        }
        json
    }
}

#[track_caller]
fn text(value: &Value) -> &str {
    value.as_str().expect("the value is a string")
}

impl Client {
    /// A client with an owner's API token.
    async fn owner(context: &Context) -> Self {
        let mut logins = LoginsClient::connect(context.config.client_urls[0].clone()).await.expect("the port is open");
        let request = CreateApiTokenRequest { role: "owner".into(), name: "test".into(), ..Default::default() };
        let issue = async || logins.create_api_token(request.clone()).await.ok();
        let secret = eventually("the cluster issues tokens", issue).await.into_inner().secret;
        Self { address: context.config.http_listen[0], bearer: Some(secret) }
    }

    fn at(&self, context: &Context) -> Self {
        Self { address: context.config.http_listen[0], ..self.clone() }
    }

    fn with_bearer(&self, bearer: Option<&str>) -> Self {
        Self { bearer: bearer.map(Into::into), ..self.clone() }
    }

    /// Sends a request such as `GET status`, and returns as soon as the response's head arrives.
    async fn open(&self, line: &str, headers: &[(&str, &str)], body: Vec<u8>) -> Response<Incoming> {
        let (method, path) = line.split_once(' ').expect("the line has a method and a path");
        let mut request = Request::builder().method(method).uri(format!("/api/v1/{path}"));
        request = request.header("host", self.address.to_string());
        if let Some(bearer) = &self.bearer {
            request = request.header("authorization", format!("Bearer {bearer}"));
        }
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let stream = TcpStream::connect(self.address).await.expect("the port is open");
        stream.set_nodelay(true).expect("the socket is open");
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.expect("HTTP starts");
        tokio::spawn(connection);
        let response = sender.send_request(request.body(Full::new(Bytes::from(body))).expect("the request is valid"));
        timeout(TIMEOUT, response).await.expect("the node responds").unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    async fn raw(&self, line: &str, headers: &[(&str, &str)], body: Vec<u8>) -> Reply {
        let (head, body) = self.open(line, headers, body).await.into_parts();
        let body = timeout(TIMEOUT, body.collect()).await.expect("the body ends").expect("the body is whole");
        Reply { status: head.status.as_u16(), headers: head.headers, body: body.to_bytes() }
    }

    async fn call(&self, line: &str) -> Reply {
        self.raw(line, &[], Vec::new()).await
    }

    async fn send(&self, line: &str, body: Value) -> Reply {
        self.raw(line, &[JSON], body.to_string().into()).await
    }

    async fn send_if(&self, line: &str, etag: &str, body: Value) -> Reply {
        self.raw(line, &[JSON, ("if-match", etag)], body.to_string().into()).await
    }
}

const JSON: (&str, &str) = ("content-type", "application/json");

/// Silent MP3 frames of 417 bytes and 26 ms each.
fn mp3(frames: usize) -> Vec<u8> {
    [&[0xff, 0xfb, 0x90, 0xc4][..], &[0; 413]].concat().repeat(frames)
}

/// A picture of two by two grey pixels.
fn bmp(grey: u8) -> Vec<u8> {
    let header = [70, 0, 54, 40, 2, 2, 24 << 16 | 1, 0, 16, 0, 0, 0, 0].map(u32::to_le_bytes).concat();
    [&b"BM"[..], &header, &[grey; 16]].concat()
}
