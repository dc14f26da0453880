//! A response that can be sent on either HTTP/1 or HTTP/2.

use std::borrow::Cow;

/// Initial capacity of the header list. It fits the headers of every response, so the list is allocated only once.
const HEADERS_CAPACITY: usize = 24;

/// A response with its headers in order and in their original case, because some players depend on both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The protocol version in an HTTP/1 status line.
    pub version: &'static str,
    /// The three-digit status code.
    pub status: u16,
    /// The reason phrase in an HTTP/1 status line.
    pub phrase: &'static str,
    /// The names and values of the headers. They must not contain control characters.
    pub headers: Vec<(Cow<'static, str>, Cow<'static, str>)>,
    /// The body. Empty for HEAD, and if the caller sends the body separately.
    pub body: Vec<u8>,
}

impl Response {
    /// An HTTP/1.0 response without headers or body.
    #[must_use]
    pub fn new(status: u16, phrase: &'static str) -> Self {
        Self { version: "HTTP/1.0", status, phrase, headers: Vec::with_capacity(HEADERS_CAPACITY), body: Vec::new() }
    }

    /// Appends a header.
    pub fn add_header(&mut self, name: impl Into<Cow<'static, str>>, value: impl Into<Cow<'static, str>>) {
        self.headers.push((name.into(), value.into()));
    }

    /// Appends headers with constant values.
    pub fn add_headers(&mut self, headers: &[(&'static str, &'static str)]) {
        self.headers.extend(headers.iter().map(|&(name, value)| (name.into(), value.into())));
    }

    /// The length of [`Self::to_bytes`].
    #[must_use]
    pub fn http1_len(&self) -> usize {
        let status_line = self.version.len() + " 200 ".len() + self.phrase.len() + "\r\n".len();
        let headers: usize = self.headers.iter().map(|(name, value)| name.len() + value.len() + ": \r\n".len()).sum();
        status_line + headers + "\r\n".len() + self.body.len()
    }

    /// The response in HTTP/1 form.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.encode(None)
    }

    /// The response in HTTP/1 form, with `keep-alive` as the value of its `Connection` header.
    #[must_use]
    pub fn to_keep_alive_bytes(&self) -> Vec<u8> {
        self.encode(Some("keep-alive"))
    }

    fn encode(&self, connection: Option<&str>) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.http1_len() + connection.map_or(0, str::len));
        let [hundreds, tens, ones] = [100, 10, 1].map(|place| b'0' + (self.status / place % 10) as u8);
        for part in [self.version.as_bytes(), &[b' ', hundreds, tens, ones, b' '], self.phrase.as_bytes(), b"\r\n"] {
            out.extend_from_slice(part);
        }
        for (name, value) in &self.headers {
            let value = connection.filter(|_| name == "Connection").unwrap_or(value);
            for part in [name.as_bytes(), b": ", value.as_bytes(), b"\r\n"] {
                out.extend_from_slice(part);
            }
        }
        out.extend_from_slice(b"\r\n");
        out.extend_from_slice(&self.body);
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http1_form_keeps_the_order_and_case_of_headers() {
        let mut response = Response::new(404, "File Not Found");
        response.add_headers(&[("Connection", "Close"), ("icy-name", "Café")]);
        response.body = b"body".to_vec();
        let text = "HTTP/1.0 404 File Not Found\r\nConnection: Close\r\nicy-name: Café\r\n\r\nbody";
        assert_eq!((response.to_bytes(), response.http1_len()), (text.as_bytes().to_vec(), text.len()));
        assert_eq!(response.to_keep_alive_bytes(), text.replace("Close", "keep-alive").as_bytes());
    }
}
