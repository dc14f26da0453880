//! Who may send and who may listen, by 2.4's passwords and by 2.5's roles.

use super::xml::{Element, children, option, text};

/// 2.5's roles; in 2.4 `<authentication type="…">` is one itself.
fn roles(parent: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    let all = children(parent, "authentication").flat_map(|it| std::iter::once(it).chain(children(it, "role")));
    all.filter(|role| role.has_attribute("type"))
}

/// Whether a role's list of methods or pages has one of these.
fn lists(role: Element<'_>, attribute: &str, words: &[&str]) -> bool {
    let list = role.attribute(attribute).unwrap_or_default().to_ascii_lowercase();
    list.split(',').any(|word| words.contains(&word.trim()))
}

/// User and password of sources, as a mount or the root has them.
pub(super) fn of_source(parent: Element<'_>) -> Option<(&str, &str)> {
    let own = text(parent, "password").map(|password| (text(parent, "username").unwrap_or("source"), password));
    let shared = children(parent, "authentication").chain([parent]).find_map(|it| text(it, "source-password"));
    let by_role = roles(parent).filter(|role| role.attribute("type") == Some("static") && is_for_sources(*role));
    let mut by_role = by_role.filter_map(|role| option(role, "username").zip(option(role, "password")));
    own.or(shared.map(|password| ("source", password))).or_else(|| by_role.next())
}

fn is_for_sources(role: Element<'_>) -> bool {
    let names_them =
        |it| ["allow-method", "match-method", "method"].iter().any(|list| lists(it, list, &["source", "put"]));
    names_them(role) || children(role, "acl").any(names_them)
}

/// Whether something stands in listeners' way here. In doubt, it does.
pub(super) fn restricts_listeners(parent: Element<'_>) -> bool {
    let denies = |it: Element<'_>| {
        it.has_attribute("deny-all") || it.has_attribute("deny-web") || lists(it, "deny-method", &["get"])
    };
    let meets_them =
        |role: &Element<'_>| !role.has_attribute("match-method") || lists(*role, "match-method", &["get", "*"]);
    roles(parent).filter(meets_them).any(|role| match role.attribute("type") {
        Some("static") => false,
        Some("anonymous") => denies(role) || children(role, "acl").any(denies),
        Some("url") => option(role, "listener_add").or(option(role, "client_add")).is_some(),
        _ => true,
    })
}

/// Whether another program or file is asked about anybody.
pub(super) fn asks_elsewhere(parent: Element<'_>) -> bool {
    roles(parent).any(|role| !matches!(role.attribute("type"), Some("static" | "anonymous")))
}
