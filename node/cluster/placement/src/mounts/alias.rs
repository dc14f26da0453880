//! The further addresses of a mount. A mount's own paths come first, then the aliases that owners have stored, and
//! then the built-in ones: SHOUTcast-style links, and paths with extra slashes.

mod stored;
#[cfg(test)]
mod stored_tests;

use autoradio_icy::{
    head::RequestHead,
    paths,
    route::{
        Route, route_among,
        table::{self, Handler},
    },
};
use autoradio_machine::{Catalog, Mount, MountName};
use autoradio_text::{Action, InvalidValue, invalid};

pub use self::stored::{Redirect, problem};
use crate::mounts::visibility::is_hidden;

/// The handling of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// This route serves it.
    Route(Route),
    /// The client is sent to an alias's target.
    Redirect(Redirect),
}

/// Routes a request, given the catalog's mounts and aliases. If an alias is served in place, `head` then names the
/// mount. `port` returns the port that the client used.
#[must_use]
pub fn resolve(catalog: &Catalog, head: &mut RequestHead, port: &dyn Fn(&RequestHead) -> u16) -> Resolution {
    if !catalog.aliases.is_empty()
        && let Some(redirect) = stored::apply(catalog, head, port)
    {
        return Resolution::Redirect(redirect);
    }
    Resolution::Route(resolve_built_in(catalog, head))
}

/// Removes extra slashes, and the `;` and file name that players of SHOUTcast streams append.
fn tidy(path: &str) -> String {
    let stem = path.split(';').next().unwrap_or_default();
    format!("/{}", stem.split('/').filter(|segment| !segment.is_empty()).collect::<Vec<_>>().join("/"))
}

fn resolve_built_in(catalog: &Catalog, head: &mut RequestHead) -> Route {
    let route = |head: &RequestHead| route_among(head, &|mount| catalog.mounts.contains_key(mount));
    let direct = route(head);
    let mount_exists = match &direct {
        Route::Listen { mount, .. }
        | Route::Playlist { mount, .. }
        | Route::Source { mount, .. }
        | Route::Numbered(mount) => catalog.mounts.contains_key(mount),
        Route::Web | Route::Show => return direct,
        _ => false,
    };
    if mount_exists {
        return direct;
    }
    let is_read = matches!(head.method.as_str(), "GET" | "HEAD");
    if let Some((mount, resource)) = paths::resource(&head.path).filter(|_| is_read)
        && (catalog.mounts.contains_key(&mount) || mount.check_not_reserved().is_ok())
    {
        return Route::Hls(mount, resource);
    }
    let path = tidy(&head.path);
    let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    let chosen = || selected_mount(catalog, head).map(|mount| mount.to_string());
    let path = match segments[..] {
        _ if MountName::parse(&path).is_ok_and(|mount| catalog.mounts.contains_key(&mount)) => Some(path.clone()),
        _ if !is_read => None,
        _ if table::find(&head.method, &head.path) == Some(Handler::PanelPage) => return Route::Http,
        [] if head.path.contains(';') || head.wants_icy_metadata() => chosen(),
        ["listen.pls"] => chosen().map(|mount| mount + ".pls"),
        ["listen.m3u"] => chosen().map(|mount| mount + ".m3u"),
        ["stream", sid] => {
            sid.parse().ok().and_then(|sid| mount_with_sid(catalog, sid, false)).map(|mount| mount.to_string())
        }
        ["admin.cgi"] => {
            if let (Some("updinfo"), None, Some(password)) =
                (head.parameter("mode"), head.parameter("mount"), head.parameter("pass"))
                && catalog.mounts.values().any(|mount| mount.shoutcast)
            {
                return Route::ShoutcastTitle(password.to_owned());
            }
            let mount = chosen();
            head.query.extend(mount.map(|mount| ("mount".to_owned(), mount)));
            None
        }
        _ => None,
    };
    if let Some(path) = path {
        head.path = path;
    }
    route(head)
}

/// The mount that a SHOUTcast-style request selects with `mount=` or `sid=`. The default is stream id 1.
#[must_use]
pub fn selected_mount(catalog: &Catalog, head: &RequestHead) -> Option<MountName> {
    match head.parameter("mount") {
        Some(name) => MountName::parse(name).ok().filter(|mount| catalog.mounts.contains_key(mount)),
        None => {
            let sid = head.parameter("sid").map_or(Ok(1), str::parse).ok()?;
            mount_with_sid(catalog, sid, head.path == "/admin.cgi")
        }
    }
}

/// Returns the mount with this SHOUTcast stream id. Id 1 has a default if no mount is assigned to it: the cluster's
/// only mount, or else the only mount that is on air. Hidden mounts are ignored for this default, unless `needs_login`
/// is true.
fn mount_with_sid(catalog: &Catalog, sid: u32, needs_login: bool) -> Option<MountName> {
    let set = catalog.mounts.iter().find(|(_, mount)| mount.sid == Some(sid)).map(|(name, _)| name);
    if set.is_some() || sid != 1 {
        return set.cloned();
    }
    let counts = |name: &&MountName| needs_login || !is_hidden(catalog, name);
    only(catalog.mounts.keys().filter(counts)).or_else(|| only(catalog.origins.keys().filter(counts))).cloned()
}

fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    items.next().filter(|_| items.next().is_none())
}

/// Checks that no other mount has this mount's stream id or shortcode.
///
/// # Errors
/// Another mount has the id. The message names that mount.
pub fn check_sid(catalog: &Catalog, name: &MountName, mount: &Mount) -> Result<(), InvalidValue> {
    if let Some(code) = &mount.shortcode
        && let Some((other, _)) =
            catalog.mounts.iter().find(|(other, its)| *other != name && its.shortcode == mount.shortcode)
    {
        return Err(invalid!("{other} already uses the shortcode {code}; free it first")
            .with_advice(Action::EditMount.on(other).with("--clear shortcode")));
    }
    let Some(sid) = mount.sid else { return Ok(()) };
    match catalog.mounts.iter().find(|(other, its)| *other != name && its.sid == Some(sid)) {
        Some((other, _)) => Err(invalid!("{other} already uses sid {sid}; free this id first")
            .with_advice(Action::EditMount.on(other).with("--clear sid"))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use autoradio_icy::{
        head::{HeadResult, parse_head},
        route::table::ROUTES,
    };

    use super::*;

    fn resolved_mount(mounts: &[(&str, Option<u32>)], target: &str) -> Option<String> {
        let mut catalog = Catalog::default();
        for (mount, sid) in mounts {
            catalog.mounts.insert(MountName::parse(mount).unwrap(), Mount { sid: *sid, ..Mount::default() }.into());
        }
        let HeadResult::Head { mut head, .. } = parse_head(format!("GET {target} HTTP/1.1\r\n\r\n").as_bytes()) else {
            panic!("{target}")
        };
        match resolve_built_in(&catalog, &mut head) {
            Route::Listen { mount, .. } | Route::Playlist { mount, .. } | Route::Metadata { mount, .. } => {
                catalog.mounts.contains_key(&mount).then(|| mount.to_string())
            }
            _ => None,
        }
    }

    #[test]
    fn a_stored_mount_takes_precedence_over_a_later_page() {
        for link in
            ["/player.js", "/_stream/player.js", "/player.js.m3u", "/admin/metadata?mode=updinfo&mount=/player.js"]
        {
            assert_eq!(resolved_mount(&[("/player.js", None)], link).as_deref(), Some("/player.js"), "{link}");
        }
        let HeadResult::Head { mut head, .. } = parse_head(b"GET /player.js HTTP/1.1\r\n\r\n") else { panic!() };
        assert_eq!(resolve_built_in(&Catalog::default(), &mut head), Route::Http);
    }

    #[test]
    fn shoutcast_links_resolve_to_the_mount() {
        let links = "/a; /a/ //a /a/; /a/;stream.mp3 /a;stream.nsv /; /;stream.nsv /;stream/1 /stream/1/ /listen.pls?sid=1 /admin.cgi?mode=updinfo";
        for link in links.split(' ') {
            assert_eq!(resolved_mount(&[("/a", None)], link).as_deref(), Some("/a"), "{link}");
            assert_eq!(resolved_mount(&[("/0", None), ("/a", Some(1))], link).as_deref(), Some("/a"), "{link}");
        }
        for link in ["/", "/b;", "/stats", "/stream/2"] {
            assert_eq!(resolved_mount(&[("/a", None)], link), None, "{link}");
        }
        assert_eq!(resolved_mount(&[("/a", None), ("/b", None)], "/;"), None);
        for own in ["/a;b", "/stats"] {
            assert_eq!(resolved_mount(&[("/a", None), (own, None)], own).as_deref(), Some(own));
        }
    }

    #[test]
    fn every_route_reaches_its_handler() {
        let mut catalog = Catalog::default();
        catalog.mounts.insert(MountName::parse("/a").unwrap(), Mount::default().into());
        for (entry, method) in ROUTES.iter().flat_map(|entry| entry.methods.iter().map(move |method| (entry, method))) {
            let mut target = entry.path.to_string().replace("{mount}", "a");
            while let Some((start, end)) = target.find('{').zip(target.find('}')) {
                target.replace_range(start..=end, "1");
            }
            if entry.handler == Handler::Metadata {
                target += "?mode=updinfo&mount=/a";
            }
            let text = format!("{method} {target} HTTP/1.1\r\n\r\n");
            let HeadResult::Head { mut head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            let route = resolve_built_in(&catalog, &mut head);
            let is_reached = match (entry.handler, &route) {
                (Handler::Playlist(expected), Route::Playlist { kind, .. }) => expected == *kind,
                (Handler::Alias, Route::Listen { mount, .. } | Route::Playlist { mount, .. }) => mount.as_str() == "/a",
                (Handler::Source, Route::Source { .. })
                | (Handler::Listen, Route::Listen { .. })
                | (Handler::Numbered, Route::Numbered(_))
                | (Handler::Hls, Route::Hls(..))
                | (Handler::Metadata, Route::Metadata { .. })
                | (Handler::IcecastLogin, Route::IcecastLogin)
                | (Handler::Poke, Route::Poke)
                | (Handler::Web, Route::Web)
                | (Handler::Show, Route::Show)
                | (Handler::Console, Route::Http)
                | (Handler::Options, Route::Options)
                | (
                    Handler::Page(_) | Handler::PanelPage | Handler::ShoutcastAdmin | Handler::IcecastAdmin,
                    Route::Http,
                ) => true,
                _ => false,
            };
            assert!(is_reached, "{method} {target} is routed to {route:?}, not to {:?}", entry.handler);
        }
    }
}
