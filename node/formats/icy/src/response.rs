//! Parses the responses of other servers, in HTTP or SHOUTcast's `ICY 200 OK` form.

use std::collections::BTreeMap;

use autoradio_text::Title;
use url::Url;

use crate::{
    charset::{self, to_text},
    head::{MAX_HEAD_BYTES, MAX_HEADERS, basic_authorization, first_header, ice_headers, mime_type},
    target::percent_decode,
};

/// SHOUTcast's status line starts with this instead of an HTTP version.
const ICY: &[u8] = b"ICY ";
/// Replaces [`ICY`] before the response is parsed as HTTP.
const ICY_REPLACEMENT: &[u8] = b"HTTP/1.0 ";
/// `icy-*` headers that do not describe the programme: framing details, and notices for people who open the stream in a
/// browser.
const IGNORED_ICY_HEADERS: [&str; 4] = ["metaint", "notice1", "notice2", "reset"];
const URL_PREFIX: &[u8] = b"';StreamUrl='";
const TITLE_PREFIX: &[u8] = b"StreamTitle='";

/// The result of parsing the response bytes received so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResponseHeadResult {
    /// More bytes are needed.
    Incomplete,
    /// The head is complete.
    Complete {
        /// The parsed head.
        response: ResponseHead,
        /// Offset of the body in the input.
        body_offset: usize,
    },
    /// The input is not an HTTP or ICY response, or its head is too long.
    Bad,
}

/// The status and headers of a response from another server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResponseHead {
    /// The HTTP status code.
    pub status: u16,
    /// The headers in order, names in lower case, values trimmed.
    pub headers: Vec<(String, String)>,
}

impl ResponseHead {
    /// Builds a head from raw headers. `decode` converts each value to text.
    pub fn decode(
        status: u16,
        headers: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<[u8]>)>,
        decode: impl Fn(&[u8]) -> String,
    ) -> Self {
        let headers = headers
            .into_iter()
            .map(|(name, value)| (name.as_ref().trim().to_ascii_lowercase(), decode(value.as_ref()).trim().to_owned()));
        Self { status, headers: headers.collect() }
    }

    /// The first header of this (lower-case) name.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        first_header(&self.headers, name)
    }

    /// The MIME type in lower case, without parameters. Empty if the header is missing.
    #[must_use]
    pub fn content_type(&self) -> String {
        mime_type(&self.headers).unwrap_or_default()
    }

    /// Whether the body uses chunked transfer coding.
    #[must_use]
    pub fn is_chunked(&self) -> bool {
        self.header("transfer-encoding").is_some_and(|coding| coding.eq_ignore_ascii_case("chunked"))
    }

    /// The `Content-Length` in bytes, if present.
    #[must_use]
    pub fn content_length(&self) -> Option<u64> {
        self.header("content-length").and_then(|v| v.parse().ok())
    }

    /// The number of audio bytes between two metadata blocks, or `None` if the stream has no inline titles.
    #[must_use]
    pub fn metaint_bytes(&self) -> Option<usize> {
        self.header("icy-metaint").and_then(|v| v.parse().ok()).filter(|bytes| *bytes > 0)
    }

    /// The stream information from the `ice-*` and `icy-*` headers, in the form of [`crate::head::RequestHead::ice`].
    #[must_use]
    pub fn ice(&self) -> BTreeMap<String, String> {
        let mut ice = ice_headers(&self.headers);
        ice.retain(|name, _| !IGNORED_ICY_HEADERS.contains(&name.as_str()));
        ice
    }
}

/// Parses a response head from the start of a connection's bytes. Lenient, because many radio servers do not follow the
/// standard.
#[must_use]
pub fn parse_response(bytes: &[u8]) -> ResponseHeadResult {
    let window = bytes.get(..MAX_HEAD_BYTES).unwrap_or(bytes);
    let known = window.len().min(ICY.len());
    let is_icy = window.get(..known) == ICY.get(..known) && known > 0;
    if is_icy && known < ICY.len() {
        return ResponseHeadResult::Incomplete;
    }
    let (text, added) = match window.strip_prefix(ICY) {
        Some(rest) => ([ICY_REPLACEMENT, rest].concat(), ICY_REPLACEMENT.len() - ICY.len()),
        None => (window.to_vec(), 0),
    };
    let mut header_slots = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut response = httparse::Response::new(&mut header_slots);
    let read = httparse::ParserConfig::default()
        .allow_spaces_after_header_name_in_responses(true)
        .allow_multiple_spaces_in_response_status_delimiters(true)
        .allow_obsolete_multiline_headers_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        .parse_response(&mut response, &text);
    match read {
        Ok(httparse::Status::Complete(len)) => {
            let headers = response.headers.iter().map(|header| (header.name, header.value));
            let response =
                ResponseHead::decode(response.code.unwrap_or_default(), headers, |value| to_text(value, None));
            ResponseHeadResult::Complete { response, body_offset: len.saturating_sub(added) }
        }
        Ok(httparse::Status::Partial) if bytes.len() < MAX_HEAD_BYTES => ResponseHeadResult::Incomplete,
        _ => ResponseHeadResult::Bad,
    }
}

/// The `Authorization` value for the credentials in the URL, if it has any.
#[must_use]
pub fn authorization(url: &Url) -> Option<String> {
    if url.username().is_empty() && url.password().is_none() {
        return None;
    }
    let plain = |text: &str| percent_decode(text.as_bytes()).unwrap_or_else(|| text.as_bytes().to_vec());
    Some(basic_authorization(plain(url.username()), plain(url.password().unwrap_or_default())))
}

/// Extracts the title from an ICY metadata block (`StreamTitle='…';StreamUrl='…';`) in any charset.
/// Returns `None` if the block has no `StreamTitle`.
#[must_use]
pub fn parse_title(block: &[u8], charset: Option<&str>) -> Option<Title> {
    title_fields(block, charset).map(|(text, url)| Title::new(&text, &url))
}

/// Like [`parse_title`], for a block in the response of a relayed server.
///
/// Icecast converts a title to its mount's charset with libxml2, which writes each character that the charset lacks as
/// a decimal reference, such as `&#324;`. It escapes nothing else, so all other text stays as it is.
#[must_use]
pub fn parse_relayed_title(head: &ResponseHead, block: &[u8], charset: Option<&str>) -> Option<Title> {
    let (text, url) = title_fields(block, charset)?;
    let is_icecast = head.header("server").is_some_and(|server| server.to_ascii_lowercase().starts_with("icecast"));
    // Icecast's default charset is Latin-1.
    let first_missing = if charset.is_some() { '\u{a0}' } else { '\u{100}' };
    Some(Title::new(&if is_icecast { decode_references(&text, first_missing) } else { text }, &url))
}

/// Replaces the decimal references to the characters from `first` on.
fn decode_references(text: &str, first: char) -> String {
    let mut parts = text.split("&#");
    let mut decoded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let reference = part.split_once(';').filter(|(digits, _)| digits.bytes().all(|byte| byte.is_ascii_digit()));
        match reference.and_then(|(digits, rest)| Some((char::from_u32(digits.parse().ok()?)?, rest))) {
            Some((letter, rest)) if letter >= first => {
                decoded.push(letter);
                decoded.push_str(rest);
            }
            _ => decoded.extend(["&#", part]),
        }
    }
    decoded
}

/// The text and the URL of a metadata block.
fn title_fields(block: &[u8], charset: Option<&str>) -> Option<(String, String)> {
    let find = |text: &[u8], needle: &[u8]| text.windows(needle.len()).position(|window| window == needle);
    let from = find(block, TITLE_PREFIX)? + TITLE_PREFIX.len();
    let rest = block.get(from..)?;
    let rest = rest.split(|byte| *byte == 0).next().unwrap_or_default();
    // A title may contain `';`. It ends at the next field if there is one, and otherwise at the last `';`.
    let end = find(rest, b"';Stream").or_else(|| rest.windows(2).rposition(|window| window == b"';"));
    let (title, after) = rest.split_at_checked(end.unwrap_or(rest.len()))?;
    let url = after.strip_prefix(URL_PREFIX).and_then(|url| url.get(..find(url, b"';")?)).unwrap_or_default();
    let fallback = charset.and_then(|name| charset::by_label(name.as_bytes()));
    Some((to_text(title, fallback), to_text(url, fallback)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_decoded_only_where_icecast_writes_them() {
        let relayed = |server: &str, text: &str, charset| {
            let head = ResponseHead { status: 200, headers: vec![("server".into(), server.into())] };
            parse_relayed_title(&head, format!("StreamTitle='{text}';").as_bytes(), charset).unwrap().text().to_owned()
        };
        assert_eq!(relayed("Icecast 2.4.4", "Odcie&#324; &#1050;&#324;", None), "Odcień Кń");
        assert_eq!(relayed("Icecast 2.4.4", "Caf&#233;", Some("cp1251")), "Café");
        assert_eq!(relayed("autoradio", "Odcie&#324;", None), "Odcie&#324;");
        let literal = "R&amp;B &#39; &#233; &#x144; &#+324; &#55296; &#99999999999; &#; &#324";
        assert_eq!(relayed("Icecast 2.4.4", literal, None), literal);
    }

    fn parse_complete(bytes: &[u8]) -> (ResponseHead, &[u8]) {
        match parse_response(bytes) {
            ResponseHeadResult::Complete { response, body_offset } => (response, &bytes[body_offset..]),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn http_and_icy_responses_are_parsed() {
        let (response, body) = parse_complete(
            b"ICY 200 OK\r\nicy-notice1:<BR>This stream requires <a href=\"http://x/\">Winamp</a><BR>\r\nicy-name:R\xe4dio\r\n\
              content-type:audio/mpeg\r\nicy-metaint:8192\r\nicy-br:128\r\n\r\n\xff\xfb",
        );
        assert_eq!((response.status, response.metaint_bytes(), body), (200, Some(8192), &b"\xff\xfb"[..]));
        assert_eq!(response.content_type(), "audio/mpeg");
        assert_eq!(response.ice(), [("bitrate".into(), "128".into()), ("name".into(), "Rädio".into())].into());
        let (response, body) = parse_complete(b"HTTP/1.1  302 Found\nLocation : /other\nbroken line\n\nx");
        assert_eq!((response.status, response.header("location"), body), (302, Some("/other"), &b"x"[..]));
        for part in [&b""[..], b"I", b"ICY", b"ICY 200 OK\r\n", b"HTTP/1.0 200 OK\r\nA: b\r\n"] {
            assert_eq!(parse_response(part), ResponseHeadResult::Incomplete, "{part:?}");
        }
        assert_eq!(parse_response(b"\xff\xfb\x90\x44 no head at all"), ResponseHeadResult::Bad);
        assert_eq!(
            parse_response(&[b"HTTP/1.0 200 OK\r\nA: ", &[b'b'; MAX_HEAD_BYTES][..]].concat()),
            ResponseHeadResult::Bad
        );
    }

    #[test]
    fn credentials_in_a_url_are_percent_decoded() {
        let url = Url::parse("https://us%40er:p%3Aw@radio.example:8443/live.mp3").unwrap();
        assert_eq!(authorization(&url).as_deref(), Some("Basic dXNAZXI6cDp3"));
        assert_eq!(authorization(&Url::parse("http://a/").unwrap()), None);
    }

    #[test]
    fn titles() {
        let title = |block: &[u8]| parse_title(block, None).map(|title| title.text().to_owned());
        let both = parse_title(b"StreamTitle='\xdf';StreamUrl='http://x/';", Some("cp1251")).unwrap();
        assert_eq!((both.text(), both.url()), ("Я", "http://x/"));
        assert_eq!(title(b"StreamTitle='A - B';StreamUrl='http://x/?a';\0\0").as_deref(), Some("A - B"));
        assert_eq!(title(b"StreamTitle='Rock 'n'; Roll';\0").as_deref(), Some("Rock 'n’; Roll"));
        assert_eq!(title(b"StreamTitle='';").as_deref(), Some(""));
        assert_eq!(title(b"StreamTitle='cut o").as_deref(), Some("cut o"));
        assert_eq!(title(b"StreamTitle='M\xfcller';").as_deref(), Some("Müller"));
        assert_eq!(title(b"StreamUrl='x';"), None);
    }
}
