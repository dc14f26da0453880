//! The paths that the HTTP server reserves for its own routes. A test compares them with the server's route table.
//!
//! The reserved paths must never change. Any other path may be in a station's scripts, and below feature level 3
//! `apply` rejects exactly these paths.

use crate::{InvalidValue, MountName, invalid};

/// Paths that are reserved together with all paths below them. New routes belong below `/api`, `/admin` or `/static`.
pub const RESERVED_FOLDERS: [&str; 11] = [
    "/.well-known",
    "/_stream",
    "/admin",
    "/admin.cgi",
    "/api",
    "/favicon.ico",
    "/healthz",
    "/metrics",
    "/static",
    "/status-json.xsl",
    "/status.json",
];
/// A mount's path plus one of these suffixes is the path of its playlist.
pub const RESERVED_SUFFIXES: [&str; 4] = [".m3u", ".m3u8", ".pls", ".xspf"];
/// Pages outside the reserved folders. A mount may have such a path, and then replaces the page.
pub const UNRESERVED_PAGES: [&str; 6] = ["/", "/player.html", "/player.js", "/readyz", "/robots.txt", "/status.xsl"];

fn is_in_reserved_folder(path: &str) -> bool {
    let is_within =
        |folder: &&str| path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    RESERVED_FOLDERS.iter().any(is_within)
}

/// Whether the HTTP server handles `path` itself, unless a mount has that path.
#[must_use]
pub fn is_built_in_path(path: &str) -> bool {
    UNRESERVED_PAGES.contains(&path) || is_in_reserved_folder(path)
}

impl MountName {
    /// Checks that a new mount can have this path.
    ///
    /// # Errors
    /// The HTTP server uses the path for a page or a playlist.
    pub fn check_not_reserved(&self) -> Result<(), InvalidValue> {
        if is_in_reserved_folder(self.as_str()) {
            return Err(invalid!("{self} is used by the node itself; choose another path"));
        }
        match RESERVED_SUFFIXES.iter().find(|suffix| self.as_str().ends_with(*suffix)) {
            Some(suffix) => Err(invalid!("{self} must not end in {suffix}, which names a mount's playlist")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_paths_that_every_release_rejects_are_reserved() {
        let check = |path| MountName::parse(path).unwrap().check_not_reserved();
        let pages = UNRESERVED_PAGES.into_iter().skip(1);
        for path in pages.chain(["/administration.mp3", "/_streams", "/a.m3u.mp3", "/debug/x", "/stats"]) {
            assert_eq!(check(path), Ok(()));
        }
        for path in ["/_stream/a", "/admin", "/x.m3u8", "/x.pls"] {
            assert!(check(path).is_err(), "{path}");
        }
        assert_eq!(
            [&RESERVED_FOLDERS[..], &RESERVED_SUFFIXES].concat().join(" "),
            "/.well-known /_stream /admin /admin.cgi /api /favicon.ico /healthz /metrics /static /status-json.xsl \
             /status.json .m3u .m3u8 .pls .xspf"
        );
    }
}
