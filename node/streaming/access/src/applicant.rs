//! A request to listen, and the credentials in it.

use std::net::IpAddr;

use autoradio_icy::{
    forwarded::Client,
    head::{RequestHead, first_chars},
    paths,
    target::percent_encode,
};
use autoradio_machine::{Mount, MountName};
use autoradio_stream::logs::AGENT_CHARS_MAX;

use crate::keys::{Keys, Login};

/// The maximum length of the query on a mount with access rules. The query is stored for each listener and repeated in
/// playlists. Icecast applies the same limit to its whole request to an authentication backend.
pub(crate) const QUERY_BYTES_MAX: usize = 4_096;
/// The query parameter with an encrypted login.
pub(crate) const LOGIN: &str = "_login";
/// The query parameter with which the web player distinguishes its sessions.
const PLAYER: &str = "_player";
/// The query parameter with which playlists and the web player skip the intro.
const INTRO: &str = "intro";
/// The punctuation characters that need no percent-encoding in a query parameter, even when the URL is quoted in a
/// playlist.
const PLAIN: &[u8] = b"-._~!$'()*+,;=:@/?%[]";

/// A request to listen to a mount.
#[derive(Clone, Copy)]
pub struct Applicant<'a> {
    /// The requested mount.
    pub mount: &'a MountName,
    /// The requested mount's settings.
    pub settings: &'a Mount,
    /// The HTTP request line and headers.
    pub head: &'a RequestHead,
    /// The client, after the headers of trusted proxies have been applied.
    pub client: &'a Client,
}

impl<'a> Applicant<'a> {
    pub(crate) fn ip(&self) -> IpAddr {
        self.client.address.ip().to_canonical()
    }

    /// The user agent, truncated as in the listener registry.
    pub(crate) fn user_agent(&self) -> &'a str {
        first_chars(self.head.user_agent(), AGENT_CHARS_MAX)
    }

    /// The login from the `Authorization` header, or else from the URL.
    pub(crate) fn login(&self, keys: Option<&Keys>) -> Option<Login> {
        let basic = self.head.basic_auth().map(|(user, password)| Login { user, password });
        basic.or_else(|| keys?.decrypt_login(self.head.parameter(LOGIN)?))
    }

    /// The decoded parameters that are the same in all requests of one player.
    pub(crate) fn stable_parameters(&self) -> impl Iterator<Item = &'a (String, String)> + '_ {
        self.head.query.iter().filter(|(name, _)| self.is_stable(name))
    }

    /// The query parameters to copy into the URLs of redirects and playlists, exactly as the player sent them.
    pub(crate) fn stable_query(&self) -> String {
        self.query_where(|name| self.is_stable(name))
    }

    /// The query without the parameters that autoradio added. The authentication backend receives this query.
    pub(crate) fn station_query(&self) -> String {
        self.query_where(|name| self.is_stable(name) && name != PLAYER && name != INTRO)
    }

    fn is_stable(&self, name: &str) -> bool {
        match name {
            "after" | "packed" | "_intro" | "redirected" | LOGIN => false,
            "v" | "ago" => paths::resource(&self.head.path).is_none(),
            _ => true,
        }
    }

    /// The length of the query string in bytes, not counting the value of the encrypted login parameter.
    pub(crate) fn query_bytes(&self) -> usize {
        self.raw_query().len().saturating_sub(self.head.parameter(LOGIN).map_or(0, str::len))
    }

    fn raw_query(&self) -> &'a str {
        let target = self.head.target.split('#').next().unwrap_or_default();
        target.split_once('?').map_or("", |(_, query)| query)
    }

    fn query_where(&self, keep: impl Fn(&str) -> bool) -> String {
        let is_kept = |pair: &&str| !pair.is_empty() && keep(pair.split('=').next().unwrap_or_default());
        let pairs = self.raw_query().split('&').filter(is_kept);
        pairs.map(|pair| percent_encode(pair, PLAIN)).collect::<Vec<_>>().join("&")
    }
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};

    use super::*;

    #[test]
    fn queries_keep_the_stations_parameters_and_are_safe_in_playlists() {
        let (mount, settings) = (MountName::parse("/a").unwrap(), Mount::default());
        let client = Client::at(([192, 0, 2, 1], 1).into());
        for (target, stable, station) in [
            ("/a", "", ""),
            ("/a?intro=0", "intro=0", ""),
            ("/a?v=2&t=a%2Bb+c&_login=x&&flag", "v=2&t=a%2Bb+c&flag", "v=2&t=a%2Bb+c&flag"),
            ("/a.hls/1.mp3?redirected=1&v=2&t=1", "t=1", "t=1"),
            ("/a.hls/rewind.m3u8?ago=60&t=1", "t=1", "t=1"),
            ("/a?ago=60", "ago=60", "ago=60"),
            ("/a?after=1.2&packed=&_intro=3&_player=7&t=1#x", "_player=7&t=1", "t=1"),
            ("/a?t=\"<é>", "t=%22%3C%C3%A9%3E", "t=%22%3C%C3%A9%3E"),
        ] {
            let text = format!("GET {target} HTTP/1.0\r\n\r\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            let applicant = Applicant { mount: &mount, settings: &settings, head: &head, client: &client };
            assert_eq!([applicant.stable_query(), applicant.station_query()], [stable, station], "{target}");
        }
    }
}
