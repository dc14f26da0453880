//! Finds the stored alias of a request.

use autoradio_icy::{
    head::RequestHead,
    paths::{self, HLS_PLAYLIST},
    route::split_playlist,
};
use autoradio_machine::{
    Catalog, MountName,
    alias::{Address, Alias, Kind},
};

/// The commands that set a title.
const TITLE_PATHS: [&str; 2] = ["/admin/metadata", "/admin/metadata.xsl"];

/// An alias whose target cannot be served at the alias's address: it has relative links, or apps must learn its URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Redirect {
    /// The target.
    pub alias: Alias,
    /// The part of the request's path for which the address has `*`.
    pub rest: String,
}

/// Applies the request's alias, if it has one. Streams and playlists replace `head.path` or the parameter `mount`, so
/// that the mount's own handlers serve them. `port` returns the port that the client used.
pub(super) fn apply(catalog: &Catalog, head: &mut RequestHead, port: &dyn Fn(&RequestHead) -> u16) -> Option<Redirect> {
    let is_read = matches!(head.method.as_str(), "GET" | "HEAD");
    if head.path.starts_with("/admin/") || head.path == "/admin.cgi" {
        replace_mount_parameter(catalog, head, port);
        return None;
    }
    let is_page = head.path == "/" && is_read && !head.wants_icy_metadata();
    if is_page || !(is_read || matches!(head.method.as_str(), "PUT" | "SOURCE")) {
        return None;
    }
    let path = free_path(catalog, &head.path)?;
    let found = find(catalog, port(head), &path, is_read)?;
    let (mount, rest) = (&found.alias.mount, found.rest.to_owned());
    head.path = match (found.alias.kind, found.suffix) {
        (Kind::Stream, HLS_PLAYLIST) => {
            return Some(Redirect { alias: Alias { kind: Kind::Hls, ..found.alias.clone() }, rest });
        }
        (Kind::Stream, suffix) => format!("{mount}{suffix}"),
        _ if !is_read => return None,
        (Kind::M3u, _) => format!("{mount}.m3u"),
        (Kind::Pls, _) => format!("{mount}.pls"),
        _ => return Some(Redirect { alias: found.alias.clone(), rest }),
    };
    None
}

fn replace_mount_parameter(catalog: &Catalog, head: &mut RequestHead, port: &dyn Fn(&RequestHead) -> u16) {
    // An encoder whose mount is `/` may leave it out.
    let given = head.parameter("mount").or(TITLE_PATHS.contains(&head.path.as_str()).then_some("/"));
    let Some(path) = given.and_then(|given| free_path(catalog, given)) else { return };
    if let Some(found) = find(catalog, port(head), &path, false).filter(|found| found.alias.kind == Kind::Stream) {
        head.query.retain(|(name, _)| name != "mount");
        head.query.push(("mount".to_owned(), found.alias.mount.to_string()));
    }
}

/// The tidy form of a path, unless a mount or the server itself has the path.
fn free_path(catalog: &Catalog, path: &str) -> Option<String> {
    if (path != "/" && Address::is_reserved(path)) || mount_at(catalog, path).is_some() {
        return None;
    }
    let tidy = super::tidy(path);
    ((tidy == "/" || !Address::is_reserved(&tidy)) && mount_at(catalog, &tidy).is_none()).then_some(tidy)
}

/// The existing mount whose stream, playlist or HLS file has this path.
fn mount_at(catalog: &Catalog, path: &str) -> Option<MountName> {
    let existing = |mount: &MountName| catalog.mounts.contains_key(mount);
    let named = MountName::parse(split_playlist(path).0).ok().filter(existing);
    named.or_else(|| paths::resource(path).map(|(mount, _)| mount).filter(existing))
}

struct Found<'a> {
    alias: &'a Alias,
    /// A playlist's suffix, which follows the address of a stream.
    suffix: &'a str,
    /// The part of the path for which the address has `*`.
    rest: &'a str,
}

/// Prefers the exact path, then a stream's playlist, then the longest folder. For each, an address with the port
/// comes before one without.
fn find<'a>(catalog: &'a Catalog, port: u16, path: &'a str, has_playlists: bool) -> Option<Found<'a>> {
    let at = |path: &str| {
        let alias = |port| catalog.aliases.get(&Address::new(port, path).ok()?).map(|alias| &**alias);
        alias(Some(port)).or_else(|| alias(None))
    };
    // A request for the literal path `FOLDER/*` is handled as any other path in the folder.
    let exact = || at(path).filter(|_| !path.ends_with('*')).map(|alias| Found { alias, suffix: "", rest: "" });
    let playlist = || {
        let stem = path.strip_suffix(HLS_PLAYLIST).unwrap_or(split_playlist(path).0);
        let alias = at(stem).filter(|alias| has_playlists && alias.kind == Kind::Stream)?;
        Some(Found { alias, suffix: &path[stem.len()..], rest: "" })
    };
    let in_folder = || {
        let slashes = path.rmatch_indices('/').map(|(slash, _)| slash).filter(|slash| *slash < Address::PATH_BYTES_MAX);
        let below = |slash: usize| {
            at(&format!("{}/*", &path[..slash])).map(|alias| Found { alias, suffix: "", rest: &path[slash + 1..] })
        };
        slashes.filter_map(below).next()
    };
    exact().or_else(playlist).or_else(in_folder)
}

/// Why an alias does not work now.
#[must_use]
pub fn problem(catalog: &Catalog, address: &Address, alias: &Alias) -> Option<String> {
    if let Some(owner) = mount_at(catalog, address.path()).filter(|owner| *owner != alias.mount) {
        return Some(format!("the mount {owner} has this path, and a mount always comes first"));
    }
    let Some(mount) = catalog.mounts.get(&alias.mount) else {
        return Some(format!("the mount {} was deleted; restore it, or change the alias", alias.mount));
    };
    match mount.show(alias.show?) {
        None => Some("its show was deleted; restore the show, or change the alias".to_owned()),
        Some(show) if alias.kind == Kind::Feed && !show.publishing.podcast => {
            Some(format!("the show {} has no podcast; turn it on in the show's settings", show.name))
        }
        Some(_) => None,
    }
}
