//! Decides from Icecast's roles who may listen to a mount. No IO.
//!
//! An unknown rule is an error, so that the import never opens a protected mount by mistake.

use autoradio_proto::admin::MountSettings;
use url::Url;

use super::{
    roles::{self, is_legacy, kind},
    xml::{Element, is_true, option, take_option},
};

/// A mount's listener rules.
pub(super) enum Protection<'a> {
    /// Everybody may listen. Holds the role that admits listeners without a login, if there is such a role.
    Open(Option<Element<'a>>),
    /// A listener must be accepted by one of the roles in `admitting`.
    Restricted {
        admitting: Vec<Element<'a>>,
        /// The role that rejects all other listeners. If there is no such role, the mount looks restricted, but Icecast
        /// 2.5 admits listeners without a login.
        rejecting: Option<Element<'a>>,
    },
}

/// Decides who may listen, by evaluating the roles in Icecast's order for a listener who has no login.
pub(super) fn evaluate<'a>(stack: impl Iterator<Item = Element<'a>>) -> Result<Protection<'a>, String> {
    let (mut admitting, mut anonymous) = (Vec::new(), None);
    for role in stack.filter(|role| roles::applies_to_listeners(*role)) {
        let unsupported = |what: &str| Err(format!("line {} has {what}, which autoradio cannot enforce", role.line()));
        if role.has_attribute("match-origin") || role.has_attribute("nomatch-origin") {
            return unsupported("a rule that matches the request's Origin header");
        }
        let asks_url = option(role, add_option(role)).is_some();
        let (has_logins, is_last) = match (kind(role), is_legacy(role)) {
            ("htpasswd", is_legacy) => (true, is_legacy),
            ("static", false) => (true, false),
            ("url", _) if asks_url => (true, true),
            // A misspelled option must not open the mount.
            ("url", _) if has_unknown_url_option(role) => {
                return unsupported("URL authentication with unknown options");
            }
            ("url", true) => continue,
            ("url" | "anonymous", false) if roles::may_listen(role) => {
                anonymous = Some(role);
                break;
            }
            ("url" | "anonymous", false) => (false, true),
            _ => return unsupported("a type of authentication other than htpasswd and url"),
        };
        admitting.extend((has_logins && roles::may_listen(role)).then_some(role));
        if is_last {
            return Ok(Protection::Restricted { admitting, rejecting: Some(role) });
        }
    }
    // A password file is optional only if a role in the same element admits everybody else.
    let parent = |role: Element<'_>| role.parent_element().map(Element::index);
    let is_required = |role: &Element<'_>| {
        kind(*role) == "htpasswd" && roles::is_only_for_listeners(*role) && parent(*role) != anonymous.and_then(parent)
    };
    if admitting.iter().any(is_required) {
        return Ok(Protection::Restricted { admitting, rejecting: None });
    }
    Ok(Protection::Open(anonymous))
}

/// Rejects a `<mount>` that contains an element that looks like a listener restriction but is not recognized as an
/// authentication role.
pub(super) fn check_spelling(mount: Element<'_>) -> Result<(), String> {
    let is_role = |it: Element<'_>| it.has_tag_name("role") && it.has_attribute("type");
    let is_unclear = |it: &Element<'_>| match it.name() {
        "authentication" => !it.has_attribute("type") && !it.children().all(is_role),
        "role" | "include" => true,
        other => other.to_ascii_lowercase().starts_with("auth"),
    };
    mount.children().find(is_unclear).map_or(Ok(()), |it| {
        Err(format!(
            "<{}> in line {} may restrict listeners, but is not a valid <authentication>",
            it.name(),
            it.line()
        ))
    })
}

fn add_option(role: Element<'_>) -> &'static str {
    if is_legacy(role) { "listener_add" } else { "client_add" }
}

fn has_unknown_url_option(role: Element<'_>) -> bool {
    const HARMLESS: &str = "mount_add mount_remove listener_remove client_remove action_add action_remove stream_auth \
        username password headers header_prefix auth_header timelimit_header header_auth header_timelimit \
        header_message allow_duplicate_users";
    let is_harmless = |name: &str| HARMLESS.split(' ').any(|known| known == name);
    super::xml::children(role, "option").any(|it| !it.attribute("name").is_some_and(is_harmless))
}

/// Marks a `<role>` element as imported. Also marks its `allow_duplicate_users` option if that is enabled, because
/// autoradio always allows duplicate users.
pub(super) fn mark_used(role: Element<'_>) {
    roles::mark_used(role);
    if option(role, "allow_duplicate_users").is_some_and(|value| is_true(value.text)) {
        take_option(role, "allow_duplicate_users");
    }
}

/// Copies the options of a role of type `url` to the settings.
pub(super) fn set_url_authentication(role: Element<'_>, settings: &mut MountSettings) -> Result<(), String> {
    let line = role.line();
    if settings.auth_url.is_some() {
        return Err(format!("line {line} has a second authentication URL, and a mount can have only one"));
    }
    let given = |name| take_option(role, name).map(|value| value.text.trim());
    for (name, action) in [("action_add", "listener_add"), ("action_remove", "listener_remove")] {
        if given(name).is_some_and(|other| other != action) {
            return Err(format!("line {line} sets a custom {name}, but autoradio always sends action={action}"));
        }
    }
    let login = given("username").zip(given("password"));
    let url = |name| {
        let invalid = || format!("{name} in line {line} is not a valid URL");
        given(name).map(|url| with_login(url, login).ok_or_else(invalid)).transpose()
    };
    settings.auth_url = url(add_option(role))?;
    settings.auth_remove_url = url(if is_legacy(role) { "listener_remove" } else { "client_remove" })?;
    // Icecast 2.5 takes only the header's name, and admits the listener if its value is "ok".
    settings.auth_header =
        given("auth_header").map(Into::into).or_else(|| Some(format!("{}: ok", given("header_auth")?)));
    settings.auth_timelimit_header = given("timelimit_header").or_else(|| given("header_timelimit")).map(Into::into);
    let names = given("headers").into_iter().flat_map(|list| list.split(',')).map(str::trim);
    settings.auth_forward_headers = names.filter(|name| !name.is_empty()).map(Into::into).collect();
    settings.auth_header_prefix = given("header_prefix").map(Into::into);
    Ok(())
}

/// Adds the login to the URL, unless the URL has its own.
fn with_login(url: &str, login: Option<(&str, &str)>) -> Option<String> {
    // Icecast uses curl, which assumes HTTP if there is no scheme.
    let mut url = Url::parse(&if url.contains("://") { url.into() } else { format!("http://{url}") }).ok()?;
    if let Some((username, password)) = login.filter(|_| url.username().is_empty()) {
        super::relay::set_login(&mut url, username, password)?;
    }
    Some(url.into())
}
