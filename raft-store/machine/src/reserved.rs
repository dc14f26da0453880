//! The paths that the HTTP server reserves for its own routes. A test compares them with the server's route table.
//!
//! Reserved paths are checked when a mount is created, never in `apply`. A mount that was stored before its path was
//! reserved keeps working, because the HTTP server prefers the mount to the built-in route.

use crate::MountName;

/// Paths that are reserved together with all paths below them. New routes belong below `/api`, `/admin` or `/static`.
pub const RESERVED_FOLDERS: [&str; 12] = [
    "/.well-known",
    "/_stream",
    "/admin",
    "/admin.cgi",
    "/api",
    "/debug",
    "/favicon.ico",
    "/healthz",
    "/metrics",
    "/static",
    "/status-json.xsl",
    "/status.json",
];
/// Paths that are reserved only as exact matches.
pub const RESERVED_PAGES: [&str; 6] = ["/", "/player.html", "/player.js", "/readyz", "/robots.txt", "/status.xsl"];
/// A mount's path plus one of these suffixes is the path of its playlist.
pub const RESERVED_SUFFIXES: [&str; 4] = [".m3u", ".m3u8", ".pls", ".xspf"];

/// Whether `path` is `folder` or lies below it.
pub(crate) fn is_within(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether the HTTP server has reserved `path` for a page of its own.
#[must_use]
pub fn is_built_in_path(path: &str) -> bool {
    RESERVED_PAGES.contains(&path) || RESERVED_FOLDERS.iter().any(|folder| is_within(path, folder))
}

impl MountName {
    /// Checks that a new mount can have this path.
    ///
    /// # Errors
    /// The HTTP server uses the path for a page or a playlist.
    pub fn check_not_reserved(&self) -> Result<(), String> {
        if is_built_in_path(self.as_str()) {
            return Err(format!("{self} is used by the node itself; choose another path"));
        }
        match RESERVED_SUFFIXES.iter().find(|suffix| self.as_str().ends_with(*suffix)) {
            Some(suffix) => Err(format!("{self} must not end in {suffix}, which names a mount's playlist")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_folders_and_playlists_are_reserved() {
        let check = |path| MountName::parse(path).unwrap().check_not_reserved();
        for path in ["/administration.mp3", "/_streams", "/a.m3u.mp3", "/dj/player.js", "/stats"] {
            assert_eq!(check(path), Ok(()));
        }
        for path in ["/_stream/a", "/admin", "/debug/x", "/player.js", "/robots.txt", "/x.m3u8", "/x.pls"] {
            assert!(check(path).is_err(), "{path}");
        }
    }
}
