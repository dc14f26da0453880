//! A minimal HTTP/1.0 client that leaves the connection to its caller.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
    net::TcpStream,
};

use data_encoding::BASE64;

use crate::TIMEOUT;

/// Where sources and listeners connect to host 1.
pub(super) const HTTP_PORT: &str = "10.77.0.1:80";
/// Where etcd clients connect to host 1.
pub(super) const CLIENT_PORT: &str = "10.77.0.1:2379";

/// A response whose body has not been read.
pub(super) struct Response {
    pub(super) status: u16,
    /// The response headers. Their names are in lower case.
    pub(super) headers: BTreeMap<String, String>,
    pub(super) stream: TcpStream,
}

impl Response {
    /// The content type without its parameters.
    pub(super) fn media_type(&self) -> &str {
        self.headers.get("content-type").and_then(|value| value.split(';').next()).unwrap_or_default()
    }
}

/// Sends a request such as `GET /path`, with complete header lines.
pub(super) fn request(address: &str, line: &str, headers: &[&str], body: &str) -> io::Result<Response> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    let (first, length) = (format!("{line} HTTP/1.0\r\nHost: radio.test"), format!("Content-Length: {}", body.len()));
    let mut head = [&[first.as_str()], headers].concat();
    head.extend((!body.is_empty()).then_some(length.as_str()));
    stream.write_all(format!("{}\r\n\r\n{body}", head.join("\r\n")).as_bytes())?;
    let (mut head, mut byte) = (Vec::new(), [0]);
    while !head.ends_with(b"\r\n\r\n") {
        stream.read_exact(&mut byte)?;
        head.extend(byte);
    }
    let head = String::from_utf8_lossy(&head);
    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).ok_or(io::ErrorKind::InvalidData)?;
    let headers = head.lines().skip(1).filter_map(|line| line.split_once(':'));
    let headers = headers.map(|(name, value)| (name.to_ascii_lowercase(), value.trim().to_owned())).collect();
    Ok(Response { status, headers, stream })
}

pub(super) fn basic_auth(user: &str, password: &str) -> String {
    format!("Authorization: Basic {}", BASE64.encode(format!("{user}:{password}").as_bytes()))
}

/// Connects as a source. Returns `None` if the node refuses it.
pub(super) fn source(mount: &str, user: &str, password: &str, media_type: &str) -> Option<TcpStream> {
    let headers = [basic_auth(user, password), format!("Content-Type: {media_type}")];
    let response = request(HTTP_PORT, &format!("PUT {mount}"), &headers.each_ref().map(String::as_str), "").ok()?;
    (response.status == 200).then_some(response.stream)
}

/// Connects as a listener. Returns `None` unless the node responds with audio.
pub(super) fn listener(mount: &str, headers: &[&str]) -> Option<TcpStream> {
    let response = request(HTTP_PORT, &format!("GET {mount}"), headers, "").ok()?;
    let is_audio = response.media_type().starts_with("audio/") || response.media_type() == "application/ogg";
    (response.status == 200 && is_audio).then_some(response.stream)
}
