//! Reads Icecast's roles: which requests a role applies to, and what it allows. No IO.
//!
//! Icecast 2.5 has `<role>` elements. In 2.4, `<authentication type="…">` is itself a role.

use super::xml::{Element, children, is_true};

/// The attributes whose effect on listeners and sources the import reproduces.
const EVALUATED_ATTRIBUTES: [&str; 14] = [
    "type",
    "name",
    "method",
    "match-method",
    "nomatch-method",
    "match-web",
    "nomatch-web",
    "allow-method",
    "deny-method",
    "allow-web",
    "deny-web",
    "allow-all",
    "deny-all",
    "deny-admin",
];
const SOURCE_METHODS: [&str; 2] = ["source", "put"];

/// The roles of a mount, a socket or the whole server, in the order in which Icecast tries them.
pub(super) fn roles(parent: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    let all = children(parent, "authentication").flat_map(|it| std::iter::once(it).chain(children(it, "role")));
    all.filter(|role| role.has_attribute("type"))
}

pub(super) fn kind(role: Element<'_>) -> &str {
    role.attribute("type").unwrap_or_default()
}

/// Whether the role is an Icecast 2.4 `<authentication>` element. Such a role rejects every client that it does not
/// explicitly admit.
pub(super) fn is_legacy(role: Element<'_>) -> bool {
    role.has_tag_name("authentication")
}

/// The element that holds the role's permissions.
pub(super) fn acl(role: Element<'_>) -> Element<'_> {
    children(role, "acl").next().unwrap_or(role)
}

/// Marks the role as imported. Its options are marked one by one.
pub(super) fn mark_used(role: Element<'_>) {
    role.mark_used(&EVALUATED_ATTRIBUTES);
    acl(role).mark_used(&EVALUATED_ATTRIBUTES);
}

/// Whether Icecast consults the role when a listener connects.
pub(super) fn applies_to_listeners(role: Element<'_>) -> bool {
    let matches_web =
        role.attribute("match-web").is_none_or(|it| it == "*") && role.attribute("nomatch-web") != Some("*");
    matches_web && matches_method(role, &["get"])
}

pub(super) fn may_listen(role: Element<'_>) -> bool {
    allows(role, "method", &["get"], true) && allows(role, "web", &[], true)
}

pub(super) fn may_send(role: Element<'_>) -> bool {
    matches_method(role, &SOURCE_METHODS) && allows(role, "method", &SOURCE_METHODS, false)
}

/// Whether the role lets its users listen, and is not meant for sources or administrators.
pub(super) fn is_only_for_listeners(role: Element<'_>) -> bool {
    may_listen(role) && !may_send(role) && !allows(role, "admin", &[], false)
}

/// Whether the role explicitly lists an HTTP method that sources use. An administrator's role allows those methods only
/// through a wildcard.
pub(super) fn names_source_method(role: Element<'_>) -> bool {
    let lists = [acl(role).attribute("allow-method"), role.attribute("match-method"), role.attribute("method")];
    lists.into_iter().flatten().any(|list| contains(list, &SOURCE_METHODS))
}

fn matches_method(role: Element<'_>, methods: &[&str]) -> bool {
    let lists = |name| role.attribute(name).map(|list| contains(list, methods) || contains(list, &["*"]));
    let matches = [lists("method"), lists("match-method")];
    (matches == [None, None] || matches.contains(&Some(true))) && lists("nomatch-method") != Some(true)
}

/// Applies the `allow-…` and `deny-…` attributes for `subject` in file order, as Icecast does.
fn allows(role: Element<'_>, subject: &str, words: &[&str], default: bool) -> bool {
    acl(role).attributes().iter().fold(default, |allowed, attribute| {
        let (verb, scope) = attribute.name.split_once('-').unwrap_or_default();
        let (is_allow, value) = (verb == "allow", attribute.value.as_str());
        match scope {
            _ if !is_allow && verb != "deny" => allowed,
            _ if scope != "all" && scope != subject => allowed,
            "all" | "web" => is_allow == (value.contains('*') || is_true(value)),
            _ if contains(value, words) || contains(value, &["*"]) => is_allow,
            _ => allowed,
        }
    })
}

/// Whether a comma-separated list contains one of `words`.
fn contains(list: &str, words: &[&str]) -> bool {
    list.split(',').any(|item| words.iter().any(|word| item.trim().eq_ignore_ascii_case(word)))
}
