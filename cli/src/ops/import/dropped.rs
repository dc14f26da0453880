//! Reports every element and attribute that the import has not used. No IO.
//!
//! The import marks each element that it uses, and this module reports the unmarked elements. The table `ADVICE` only
//! adds advice to the notes.

use std::collections::HashMap;

use autoradio_text::file::trim;

use super::xml::Element;

/// Maximum length of a name or value that a note quotes, in characters. Icecast's longest name has 24 characters.
const QUOTED_CHARS_MAX: usize = 64;
/// Attributes that identify their element and are never secret.
const SHOWN_ATTRIBUTES: [&str; 3] = ["type", "name", "source"];
/// Sections that have no effect if they are empty.
const SECTIONS: [&str; 7] = ["icecast", "limits", "paths", "logging", "security", "tls-context", "http-headers"];

/// The advice for unused elements, options and attributes, keyed by their space-separated names. An element without an
/// entry gets its parent's advice.
const ADVICE: &[(&str, &str)] = &[
    (
        "burst-size burst-on-connect",
        "the burst is measured in seconds (5 s by default); set it with edit-mount --burst",
    ),
    (
        "on-connect on-disconnect event-bindings kartoffelsalat mount_add mount_remove",
        "use a webhook instead; see radioctl hook add",
    ),
    ("fallback-override", "listeners always return to the source when it reconnects"),
    ("http-headers", "the nodes send their own headers, including those for CORS"),
    ("fallback-when-full", "a mount that has reached its listener limit rejects new listeners"),
    (
        "master-server master-server-port master-update-interval master-username master-password",
        "relay each mount of the master server with create-mount --relay",
    ),
    (
        "relay-user relay-password",
        "there is no master relay; other servers can relay each mount by connecting as a listener",
    ),
    ("include", "wrap the contents of each included file in an <icecast> element, then import that file separately"),
    ("clients", "use --max-clients on each node"),
    ("sources queue-size client-timeout header-timeout", "the nodes have their own limits"),
    ("source-timeout", "the source timeout is 2 minutes by default; change it with edit-mount --source-timeout"),
    ("accesslog", "use --access-log on each node"),
    ("playlistlog", "song titles are reported as events; see radioctl events title and radioctl hook add"),
    ("logging logdir", "the nodes log to standard error or the journal"),
    (
        "ssl-certificate tls-certificate ssl-private-key ssl-allowed-ciphers tls-allowed-ciphers tls-context",
        "the nodes serve HTTPS with their own certificates; see radioctl doctor",
    ),
    (
        "admin-user admin-password",
        "control panels log in with a mount's password, or as a user created with radioctl user add",
    ),
    ("hostname", "set the cluster's domain with radioctl cluster set domain"),
    ("bind-address", "each node listens on the addresses that are set with its --http-listen option"),
    ("geoipdb", "copy the file to each node, and run radioctl cluster set country-database"),
    ("webroot adminroot fileserve", "the nodes serve only their built-in pages and cannot serve static files"),
    ("basedir chroot changeowner pidfile", "the service manager sets the user and the sandbox"),
    ("bitrate subtype", "the nodes read the format from the stream"),
    ("allow_duplicate_users connections-per-user", "an account can be used by several listeners at once"),
    ("stream_auth", "encoders log in with the mount's password, or with a DJ account (see radioctl dj create)"),
    (
        "role",
        "no imported mount uses this role; to add logins, use radioctl dj create, radioctl listener add or radioctl user add",
    ),
    ("directory yp-directory", "a cluster uses only one stream directory, and that directory sets the update interval"),
    (
        "mount-name source-password username password stream-name stream-description stream-url genre charset public hidden \
         intro fallback-mount max-listeners max-listener-duration shoutcast-mount port",
        "no imported mount uses this setting, or another setting overrides it",
    ),
];

/// Builds one note for each kind of unused element or attribute, in file order. Each note lists all the lines on which
/// that kind occurs.
pub(super) fn notes(root: Element<'_>) -> Vec<String> {
    let (mut kinds, mut positions) = (Vec::<(String, &str, Vec<usize>)>::new(), HashMap::new());
    for element in root.descendants() {
        for (what, advice) in unused_parts(element) {
            let position = *positions.entry(what.clone()).or_insert(kinds.len());
            if position == kinds.len() {
                kinds.push((what, advice, Vec::new()));
            }
            kinds[position].2.push(element.line());
        }
    }
    let note = |(what, advice, mut lines): (String, &str, Vec<usize>)| {
        lines.dedup();
        let (word, lines) =
            (if lines.len() == 1 { "line" } else { "lines" }, lines.iter().map(usize::to_string).collect::<Vec<_>>());
        format!("{word} {}: {what} is not imported: {advice}.", lines.join(", "))
    };
    kinds.into_iter().map(note).collect()
}

/// Describes the element if it is unused, or else its unused attributes, each with advice.
fn unused_parts(element: Element<'_>) -> Vec<(String, &'static str)> {
    let (has_children, has_text) = (element.children().next().is_some(), !trim(element.text()).is_empty());
    let is_empty_section = !has_text && SECTIONS.contains(&element.name());
    let has_attributes = !element.attributes().is_empty();
    let is_dropped = if has_children {
        has_attributes && !element.children().any(Element::is_used)
    } else {
        has_attributes || !is_empty_section
    };
    if !element.is_used() && is_dropped {
        return vec![(describe(element), advice(element))];
    }
    // Report only the unused attributes and text. Each unused child gets its own note, which names this element.
    let unused = element.attributes().iter().filter(|it| !it.is_used.get());
    let mut parts: Vec<_> = unused
        .map(|it| {
            let what = format!("the attribute {} of <{}>", short(&it.name), short(element.name()));
            (what, advice_for(&it.name).unwrap_or_else(|| advice(element)))
        })
        .collect();
    if has_children && has_text {
        parts.push((
            format!("the text between the elements in <{}>", short(element.name())),
            "text outside a setting's element has no effect",
        ));
    }
    parts
}

/// Describes an element by its start tag and its parent. Attribute values that could be secret are omitted.
fn describe(element: Element<'_>) -> String {
    let attribute = |name: &str, value: &str| {
        format!(" {}=\"{}\"", short(name), if SHOWN_ATTRIBUTES.contains(&name) { short(value) } else { "…" })
    };
    let attributes: Vec<_> = element.attributes().iter().map(|it| attribute(&it.name, &it.value)).collect();
    let parent = element.parent_element().filter(|it| it.parent_element().is_some());
    let place = parent.map(|it| format!(" in <{}>", short(it.name()))).unwrap_or_default();
    format!("<{}{}>{place}", short(element.name()), attributes.concat())
}

fn advice(element: Element<'_>) -> &'static str {
    // Icecast's deepest element is four levels below the root.
    let mut upwards = std::iter::successors(Some(element), |it| it.parent_element()).take(4);
    let option = element.attribute("name").filter(|name| element.has_tag_name("option") && name.contains('_'));
    let found = option.and_then(advice_for).or_else(|| upwards.find_map(|it| advice_for(it.name())));
    found.unwrap_or("autoradio has no equivalent")
}

fn advice_for(name: &str) -> Option<&'static str> {
    ADVICE.iter().find(|(names, _)| names.split(' ').any(|it| it == name)).map(|(_, advice)| *advice)
}

fn short(text: &str) -> &str {
    text.char_indices().nth(QUOTED_CHARS_MAX).map_or(text, |(end, _)| &text[..end])
}
