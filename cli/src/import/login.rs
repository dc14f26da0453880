//! Finds the credentials that encoders use for a mount. This module does no IO.

use autoradio_text::file::trim;

use super::{
    config::Config,
    roles::{self, kind, roles},
    xml::{Element, option, take_option, take_text},
};

/// The well-known password from Icecast's example configuration.
const EXAMPLE_PASSWORD: &str = "hackme";

/// The username and the password of a mount's encoder.
pub(super) struct SourceLogin<'a> {
    /// Empty if the encoder uses the default username.
    pub(super) username: &'a str,
    /// The source password to import, or the reason why the mount gets a newly generated password instead.
    pub(super) password: Result<&'a str, &'static str>,
}

/// Finds the login for a mount's source. Searches the `<mount>` elements in `layers` first, and then the server-wide
/// settings.
pub(super) fn source_login<'a>(config: &Config<'a>, layers: &[Element<'a>]) -> SourceLogin<'a> {
    let username = || layers.iter().find_map(|mount| take_text(*mount, "username")).unwrap_or("source");
    let with_password = |password| SourceLogin { username: username(), password: Ok(password) };
    let of_mount = |mount: &Element<'a>| {
        let for_sources = roles(*mount).filter(|role| roles::may_send(*role) || is_named_for_sources(*role));
        take_text(*mount, "password").map(with_password).or_else(|| of_roles(for_sources))
    };
    let shared = || config.source_password.inspect(|it| it.mark_used(&[])).map(|it| with_password(trim(it.text())));
    let of_server = || of_roles(config.roles.iter().copied().filter(|role| is_named_for_sources(*role)));
    let missing = SourceLogin { username: "", password: Err("the file has no source password for this mount") };
    let login = layers.iter().find_map(of_mount).or_else(shared).or_else(of_server).unwrap_or(missing);
    if login.password == Ok(EXAMPLE_PASSWORD) {
        let reason = "the password from Icecast's example configuration is replaced";
        return SourceLogin { password: Err(reason), ..login };
    }
    login
}

fn is_named_for_sources(role: Element<'_>) -> bool {
    roles::names_source_method(role) || option(role, "stream_auth").is_some()
}

/// Finds the encoder's login in these roles. A static username and password are preferred, because other kinds of login
/// cannot be imported.
fn of_roles<'a>(roles: impl Iterator<Item = Element<'a>>) -> Option<SourceLogin<'a>> {
    let mut external = None;
    for role in roles {
        if kind(role) == "static" && option(role, "username").and(option(role, "password")).is_some() {
            roles::mark_used(role);
            let (username, password) = take_option(role, "username").zip(take_option(role, "password"))?;
            return Some(SourceLogin { username: username.text, password: Ok(password.text) });
        }
        if !matches!(kind(role), "static" | "anonymous") {
            let reason = "Icecast authenticated encoders with a URL or a password file";
            external = Some(SourceLogin { username: "", password: Err(reason) });
        }
    }
    external
}
