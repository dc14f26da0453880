//! Removes secrets and personal addresses from the text of a bug report.
//!
//! The nodes already keep known secrets out of their messages. A report may be published, so this also removes what
//! only might be secret, such as a URL's path or a long random word.

use std::{
    collections::HashMap,
    net::{IpAddr, SocketAddr},
};

use autoradio_text::{
    redact::{self, HIDDEN},
    sanitize,
};

/// Generated passwords, tokens and hashes are at least this long. Node ids and cluster ids have 16 characters.
const RANDOM_WORD_CHARS_MIN: usize = 20;

/// The scrubbed text, without a final line feed.
pub(super) fn text(text: &str) -> String {
    let mut scrubber = Scrubber::default();
    text.lines().map(|line| scrubber.line(line)).collect::<Vec<_>>().join("\n")
}

#[derive(Default)]
struct Scrubber {
    /// The number that stands for each public address.
    addresses: HashMap<IpAddr, usize>,
}

impl Scrubber {
    fn line(&mut self, line: &str) -> String {
        let line: String = sanitize::line(line).split_inclusive(' ').map(without_url_secrets).collect();
        let (mut scrubbed, mut rest) = (String::new(), line.as_str());
        while let Some(start) = rest.find(is_word_char) {
            let (before, from_word) = rest.split_at(start);
            let (word, after) = from_word.split_at(from_word.find(|c| !is_word_char(c)).unwrap_or(from_word.len()));
            scrubbed += before;
            if is_secret_field(word, after) {
                // The value may contain spaces and quotes, so its end is unknown.
                return format!("{scrubbed}{} {HIDDEN}", self.word(word));
            }
            scrubbed += &self.word(word);
            rest = after;
        }
        scrubbed + rest
    }

    fn word(&mut self, word: &str) -> String {
        let bare = word.trim_end_matches(['.', ':']);
        let punctuation = &word[bare.len()..];
        if let Ok(ip) = bare.parse() {
            return self.address(ip) + punctuation;
        }
        if let Ok(socket) = bare.parse::<SocketAddr>() {
            return format!("{}:{}{punctuation}", self.address(socket.ip()), socket.port());
        }
        let is_email = bare.split_once('@').is_some_and(|(user, host)| !user.is_empty() && !host.is_empty());
        if is_email || bare.split(['.', ':']).any(looks_random) { [HIDDEN, punctuation].concat() } else { word.into() }
    }

    /// Private addresses identify no person, and often explain a fault.
    fn address(&mut self, ip: IpAddr) -> String {
        let ip = ip.to_canonical();
        let (version, is_private) = match ip {
            IpAddr::V4(ip) => (4, ip.is_private()),
            IpAddr::V6(ip) => (6, ip.is_unique_local()),
        };
        if is_private || ip.is_loopback() || ip.is_unspecified() {
            return ip.to_string();
        }
        let next = self.addresses.len() + 1;
        format!("(IPv{version} address {})", self.addresses.entry(ip).or_insert(next))
    }
}

fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() || ".:_-+@".contains(c)
}

/// Matches `password=…`, `"password":…` and `Authorization: …`.
fn is_secret_field(word: &str, after: &str) -> bool {
    let has_value = after.starts_with('=') || after.starts_with("\":");
    (has_value && redact::is_secret_name(word)) || word.eq_ignore_ascii_case("authorization:")
}

/// Names such as `autoradio_listeners_total` are long too, but have no capitals or digits inside their parts.
fn looks_random(word: &str) -> bool {
    let is_plain = |part: &str| {
        part.bytes().all(|byte| byte.is_ascii_digit()) || part.bytes().skip(1).all(|byte| byte.is_ascii_lowercase())
    };
    let has_long_part = word.split(['-', '_']).any(|part| part.len() >= RANDOM_WORD_CHARS_MIN);
    let is_time = word.get(..11).is_some_and(|start| start.trim_end_matches('T').parse::<jiff::civil::Date>().is_ok());
    let is_constant = word.contains('_') && word.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    let is_mixed = !is_time && !is_constant && !word.split(['-', '_']).all(is_plain);
    word.is_ascii() && word.len() >= RANDOM_WORD_CHARS_MIN && (has_long_part || is_mixed)
}

/// Keeps only the origin of a URL, because a webhook's or a feed's path is its secret. A path loses its query.
fn without_url_secrets(word: &str) -> String {
    let bare = word.trim_end_matches([' ', '.', ',', ';', ':', ')', ']', '"', '\'', '`']);
    let punctuation = &word[bare.len()..];
    if let Some((before, rest)) = bare.split_once("://") {
        let origin = redact::origin(&format!("//{rest}"));
        let mark = if origin.strip_prefix("//") == Some(rest) { "" } else { "/…" };
        return format!("{before}:{origin}{mark}{punctuation}");
    }
    match bare.split_once('?') {
        Some((path, query)) if query.contains('=') => format!("{path}?…{punctuation}"),
        _ => word.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_of_every_form_are_removed() {
        for (line, expected) in [
            ("relay http://anna:s3cret@a.test:8000/live failed", "relay http://a.test:8000/… failed"),
            ("url=https://chat.test/hooks/s3cret, retrying", "url=https://chat.test/…, retrying"),
            (r#"url = "smtp://anna:s3/cret@mail.test""#, r#"url = "smtp://mail.test/…""#),
            ("https://a.test?key=s3cret#s3cret", "https://a.test/…"),
            ("http://a.test/1,http://anna:s3cret@b.test/2", "http://b.test/…"),
            ("GET /live.mp3?sig=s3cret&expires=1 403", "GET /live.mp3?… 403"),
            (r#"user=anna password="two s3cret words" ok"#, "user=anna password (hidden)"),
            (r#"{"api_token":"s3cret","n":1}"#, r#"{"api_token (hidden)"#),
            ("Authorization: Basic czNjcmV0", "Authorization: (hidden)"),
            ("joined with arj1qpzry9x8gf2tvdw0s3jn54khce6mua7l.", "joined with (hidden)."),
            ("key Zm9v-YmFyX2J_heg4Kq1-x9TT", "key (hidden)"),
            ("mail to anna+radio@example.org bounced", "mail to (hidden) bounced"),
        ] {
            assert_eq!(text(line), expected);
        }
    }

    #[test]
    fn public_address_has_one_number_in_all_its_forms() {
        assert_eq!(
            text("203.0.113.9:4711 [2001:db8::1]:80\nfrom=::ffff:203.0.113.9, http://203.0.113.9/a 198.51.100.1."),
            "(IPv4 address 1):4711 [(IPv6 address 2)]:80\n\
             from=(IPv4 address 1), http://(IPv4 address 1)/… (IPv4 address 3)."
        );
    }

    #[test]
    fn facts_that_explain_a_fault_are_kept() {
        for line in [
            "2027-01-04T20:15:03.123456Z WARN autoradio_stream::origin: source refused: wrong password mount=/live.mp3",
            "2027-01-04T20:15:03+0000 node 8e9e05c52164694d at http://10.0.0.2:2380 and 127.0.0.1, version 1.1.0-dev",
            "history-totals-retention 400d, AUTORADIO_ADMIN_SOCKET, allow-private = true. Why? Ünïcödé 日本語",
        ] {
            assert_eq!(text(line), line);
        }
    }

    #[test]
    fn control_characters_do_not_reach_the_readers_terminal() {
        assert!(!text("title \u{1b}[2J").contains('\u{1b}'));
    }
}
