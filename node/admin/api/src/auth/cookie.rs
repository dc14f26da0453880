//! The session cookie. It has no `Domain`, so a browser sends it only to the host that set it.

use autoradio_icy::{forwarded::Client, head::RequestHead};

/// The cookie's name over HTTPS. The prefix stops other hosts of the domain, and plain HTTP, from setting the cookie.
pub(super) const SECURE_NAME: &str = "__Host-autoradio_session";
/// The cookie's name over plain HTTP, where browsers reject the prefix.
pub(super) const PLAIN_NAME: &str = "autoradio_session";

/// The session's secret in a request.
pub(super) fn read<'a>(client: &Client, head: &'a RequestHead) -> Option<&'a str> {
    let find = |name: &str| {
        let headers = head.headers.iter().filter(|(header, _)| header == "cookie");
        let mut pairs = headers.flat_map(|(_, value)| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
    };
    find(SECURE_NAME).or_else(|| find(PLAIN_NAME).filter(|_| !client.is_secure))
}

/// The value of `Set-Cookie`. A `max_age_s` of 0 deletes the cookie.
pub(super) fn write(client: &Client, head: &RequestHead, secret: &str, max_age_s: u64) -> String {
    // If a proxy terminates TLS and does not report it, only the browser's `Origin` shows the scheme.
    let is_secure = client.is_secure || head.header("origin").is_some_and(|origin| origin.starts_with("https://"));
    let (name, secure) = if is_secure { (SECURE_NAME, "; Secure") } else { (PLAIN_NAME, "") };
    format!("{name}={secret}; Path=/; Max-Age={max_age_s}; HttpOnly; SameSite=Strict{secure}")
}

#[cfg(test)]
mod tests {
    use super::{super::rules::tests::request, *};

    #[test]
    fn https_uses_only_the_prefixed_cookie() {
        let (plain, head) = request("127.0.0.1", "Cookie: a=1; autoradio_session=abc");
        let secure = Client { is_secure: true, ..plain.clone() };
        assert_eq!((read(&plain, &head), read(&secure, &head)), (Some("abc"), None));
        let (_, both) = request("127.0.0.1", "Cookie: autoradio_session=abc|Cookie: __Host-autoradio_session=def");
        assert_eq!(read(&secure, &both), Some("def"));
        assert_eq!(
            write(&plain, &head, "abc", 9),
            "autoradio_session=abc; Path=/; Max-Age=9; HttpOnly; SameSite=Strict"
        );
        assert_eq!(
            write(&secure, &head, "def", 9),
            "__Host-autoradio_session=def; Path=/; Max-Age=9; HttpOnly; SameSite=Strict; Secure"
        );
    }
}
