//! The port by which a request selects an alias, and the URLs to which aliases redirect. This module does no IO.

use autoradio_icy::{
    forwarded::Client,
    head::RequestHead,
    paths::{HLS_FOLDER, HLS_PLAYLIST, url_path},
    route::{Route, table::CONSOLE_PATH},
    target::percent_encode,
};
use autoradio_machine::{Catalog, alias::Kind};
use autoradio_placement::mounts::alias::Redirect;
use autoradio_podcast::{audio_path, feed_path};

use super::listener_admission::with_query;

/// The port in the client's URL. A proxy or a router may have forwarded it to another port, so the host's port counts
/// unless the client has reached an extra port directly.
pub(super) fn port(client: &Client, http_port: u16) -> u16 {
    let of_host = client.host.as_deref().and_then(|host| host.rsplit_once(':')?.1.parse().ok());
    let direct = client.extra_port.filter(|_| !client.is_proxied);
    direct.or(of_host).or(client.extra_port).unwrap_or(if client.is_secure { 443 } else { http_port })
}

/// The response to an alias that redirects. The request's query is passed on, because it may hold the credentials that
/// the target's access rules need.
pub(super) fn route(catalog: &Catalog, redirect: &Redirect, head: &RequestHead, now_ms: u64) -> Route {
    let Some(target) = target(catalog, redirect, now_ms) else {
        return Route::Bad { status: 404, reason: "this address has moved, but its target is not available".into() };
    };
    let query = head.target.split('#').next().and_then(|target| target.split_once('?')).map_or("", |(_, query)| query);
    let location = with_query(target, &percent_encode(query, b"-._~!$&'()*+,;=:@/?%"));
    // Podcast apps store a feed's new URL after a permanent redirect. Other clients must notice a changed alias.
    Route::Redirect { location, is_permanent: redirect.alias.kind == Kind::Feed }
}

/// A URL without a host, so that the client keeps its scheme, its port and its proxy.
fn target(catalog: &Catalog, Redirect { alias, rest }: &Redirect, now_ms: u64) -> Option<String> {
    let (name, mount) = (&alias.mount, catalog.mounts.get(&alias.mount)?);
    let (path, parameter) = (url_path(name), percent_encode(name.as_str(), b"/-._~"));
    Some(match alias.kind {
        Kind::Stream => path,
        Kind::M3u => path + ".m3u",
        Kind::Pls => path + ".pls",
        Kind::Hls if mount.variants.is_empty() => path + HLS_PLAYLIST,
        Kind::Hls => format!("{path}{HLS_FOLDER}/variants{HLS_PLAYLIST}"),
        Kind::Page => format!("/?station={parameter}"),
        Kind::Player => format!("/player.html?mount={parameter}"),
        Kind::Schedule => format!("/api/schedule.html?mount={parameter}"),
        Kind::Dj => CONSOLE_PATH.to_owned(),
        Kind::Feed => feed_path(name, mount.show(alias.show?)?)?,
        Kind::Episodes => {
            let (show, guid) = (mount.show(alias.show?)?, rest.split('/').next()?);
            audio_path(name, show, &catalog.public_episode_with_guid(name, show, guid, now_ms)?)
        }
    })
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};
    use autoradio_machine::{Mount, MountName, alias::Alias};

    use super::*;

    #[test]
    fn port_is_that_of_the_clients_url() {
        for (extra_port, host, is_proxied, expected) in [
            (Some(8005), None, false, 8005),
            (Some(8005), Some("radio.test:8015"), false, 8005),
            (Some(8000), Some("radio.test:8010"), true, 8010),
            (None, Some("[2001:db8::1]:8010"), false, 8010),
            (None, Some("[2001:db8::1]"), false, 80),
            (None, Some("radio.test"), true, 80),
        ] {
            let host = host.map(str::to_owned);
            let client = Client { extra_port, host, is_proxied, ..Client::at(([192, 0, 2, 1], 9).into()) };
            assert_eq!(port(&client, 80), expected, "{client:?}");
        }
    }

    #[test]
    fn redirect_encodes_the_mount_and_keeps_the_query() {
        let (mut catalog, name) = (Catalog::default(), MountName::parse("/r&b").unwrap());
        let request = "GET /old?token=a%2Bb&x=\"é\"#top HTTP/1.1\r\n\r\n";
        let HeadResult::Head { head, .. } = parse_head(request.as_bytes()) else { panic!("{request}") };
        let location = |catalog: &Catalog, kind| {
            let redirect = Redirect { alias: Alias { mount: name.clone(), kind, show: None }, rest: String::new() };
            match route(catalog, &redirect, &head, 0) {
                Route::Redirect { location, is_permanent: false } => Some(location),
                _ => None,
            }
        };
        assert_eq!(location(&catalog, Kind::Player), None, "the mount does not exist");
        catalog.mounts.insert(name.clone(), Mount::default().into());
        assert_eq!(location(&catalog, Kind::Player).unwrap(), "/player.html?mount=/r%26b&token=a%2Bb&x=%22%C3%A9%22");
        assert!(location(&catalog, Kind::Hls).unwrap().starts_with("/r&b.m3u8?token="));
        let variants = vec![MountName::parse("/low").unwrap()];
        catalog.mounts.insert(name.clone(), Mount { variants, ..Mount::default() }.into());
        assert!(location(&catalog, Kind::Hls).unwrap().starts_with("/r&b.hls/variants.m3u8?token="));
    }
}
