//! Reads the access rules for sources and listeners: passwords in Icecast 2.4, roles in 2.5.

use super::xml::{Element, children, option, text};

/// The `<role>` elements of Icecast 2.5. In 2.4, `<authentication type="…">` is itself a role.
fn roles(parent: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    let all = children(parent, "authentication").flat_map(|it| std::iter::once(it).chain(children(it, "role")));
    all.filter(|role| role.has_attribute("type"))
}

/// Whether the comma-separated list in `attribute` contains one of `words`.
fn list_contains(role: Element<'_>, attribute: &str, words: &[&str]) -> bool {
    let list = role.attribute(attribute).unwrap_or_default().to_ascii_lowercase();
    list.split(',').any(|word| words.contains(&word.trim()))
}

/// The username and password for sources, from a `<mount>` or from the root element.
pub(super) fn source_credentials(parent: Element<'_>) -> Option<(&str, &str)> {
    let own = text(parent, "password").map(|password| (text(parent, "username").unwrap_or("source"), password));
    let shared = children(parent, "authentication").chain([parent]).find_map(|it| text(it, "source-password"));
    let by_role = roles(parent).filter(|role| role.attribute("type") == Some("static") && is_for_sources(*role));
    let mut by_role = by_role.filter_map(|role| option(role, "username").zip(option(role, "password")));
    own.or(shared.map(|password| ("source", password))).or_else(|| by_role.next())
}

fn is_for_sources(role: Element<'_>) -> bool {
    let names_source_method =
        |it| ["allow-method", "match-method", "method"].iter().any(|list| list_contains(it, list, &["source", "put"]));
    names_source_method(role) || children(role, "acl").any(names_source_method)
}

/// Whether the element restricts who may listen. An unknown type of role counts as a restriction.
pub(super) fn restricts_listeners(parent: Element<'_>) -> bool {
    let denies = |it: Element<'_>| {
        it.has_attribute("deny-all") || it.has_attribute("deny-web") || list_contains(it, "deny-method", &["get"])
    };
    let applies_to_listeners =
        |role: &Element<'_>| !role.has_attribute("match-method") || list_contains(*role, "match-method", &["get", "*"]);
    roles(parent).filter(applies_to_listeners).any(|role| match role.attribute("type") {
        Some("static") => false,
        Some("anonymous") => denies(role) || children(role, "acl").any(denies),
        Some("url") => option(role, "listener_add").or(option(role, "client_add")).is_some(),
        _ => true,
    })
}

/// Whether any role authenticates against an external program or file.
pub(super) fn has_external_auth(parent: Element<'_>) -> bool {
    roles(parent).any(|role| !matches!(role.attribute("type"), Some("static" | "anonymous")))
}
