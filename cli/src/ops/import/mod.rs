//! From `icecast.xml` of 2.4 or 2.5 to mounts. What is not taken over is named. Pure.

mod login;
mod relay;
#[cfg(test)]
mod tests;
mod xml;

use std::collections::BTreeSet;

use autoradio_proto::admin::WantedMount;
use roxmltree::{Document, ParsingOptions};
use toml::Table;

use self::xml::{Element, children, is_default, is_true, text};
use super::mounts_file;

/// Elements of a mount whose text is a setting's, and that setting.
const SAME: &[(&str, &str)] = &[
    ("stream-name", "title"),
    ("stream-description", "description"),
    ("stream-url", "url"),
    ("genre", "genre"),
    ("charset", "charset"),
];
/// The others that are read.
const READ: [&str; 8] =
    ["mount-name", "username", "password", "authentication", "public", "max-listeners", "fallback-mount", "relay"];
/// What is not taken over wherever it stands, and what there is instead.
const INSTEAD: [(&[&str], &str); 7] = [
    (&["burst-size"], "a burst is a time here, 5 s or more unless edit-mount --burst says otherwise"),
    (&["on-connect", "on-disconnect", "event-bindings"], "see radioctl hook add"),
    (&["fallback-override"], "listeners always return to a source that is back"),
    (&["master-server"], "make each of its mounts with create-mount --relay"),
    (&["clients"], "each node has its --max-clients"),
    (&["accesslog"], "each node has its --access-log"),
    (&["alias", "resource", "directory", "yp-directory", "deny-ip", "allow-ip"], "there is no such setting"),
];
/// The password of Icecast's example, which everybody knows.
const KNOWN_PASSWORD: &str = "hackme";

/// What a configuration comes to.
#[derive(Debug, Default)]
pub(super) struct Imported {
    pub(super) mounts: Vec<WantedMount>,
    /// What is left out, or will be different.
    pub(super) notes: Vec<String>,
}

/// The mounts that it names, and `more`, but for `except`.
pub(super) fn read(bytes: &[u8], more: &[String], except: &[String]) -> Result<Imported, String> {
    // What is not UTF-8 was written in Latin-1.
    let file = String::from_utf8(bytes.to_vec()).unwrap_or_else(|_| bytes.iter().copied().map(char::from).collect());
    let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
    let document = Document::parse_with_options(&file, options).map_err(|error| format!("it is no XML: {error}"))?;
    let root = document.root_element();
    if !root.has_tag_name("icecast") {
        return Err("it is no configuration of Icecast: that begins with <icecast>".into());
    }
    let mut names: BTreeSet<String> = named(root).chain(more.iter().map(String::as_str)).map(path).collect();
    let mut imported = Imported::default();
    names.retain(|name| {
        let why = match name {
            _ if except.contains(name) => return false,
            _ if name.contains(['*', '?', '[']) => "it is a pattern; name each mount with --mount",
            _ if layers(root, name).into_iter().chain([root]).any(login::restricts_listeners) => {
                "its listeners must log in, and here it would be open to all"
            }
            _ => return true,
        };
        imported.notes.push(format!("{name} is left out: {why}."));
        false
    });
    for name in &names {
        imported.add(root, name, &names)?;
    }
    for (elements, instead) in INSTEAD {
        let found = elements.iter().filter(|name| root.descendants().any(|it| it.has_tag_name(**name)));
        imported.notes.extend(found.map(|name| format!("<{name}> is not taken over: {instead}.")));
    }
    if more.is_empty() {
        imported
            .notes
            .push("Icecast takes sources on mounts that its file does not name: add those with --mount.".into());
    }
    Ok(imported)
}

impl Imported {
    fn add(&mut self, root: Element<'_>, name: &str, all: &BTreeSet<String>) -> Result<(), String> {
        let layers = layers(root, name);
        let given = |element| layers.iter().find_map(|mount| text(*mount, element));
        let mut note = |text: &str| self.notes.push(format!("{name}: {text}."));
        let relay = relays(root).find(|it| relay::local_mount(*it).is_some_and(|local| path(local) == name));
        let relayed = relay.map(|it| relay::settings(root, it)).transpose().map_err(|why| format!("{name}: {why}"))?;
        let mut table: Table = relayed.unwrap_or_default();
        if fallbacks(root).any(|it| path(it) == name) && table.remove("relay-on-demand") == Some(true.into()) {
            note("it is fetched all the time, since it is a fallback");
        }
        let one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        table.extend(SAME.iter().filter_map(|&(element, key)| Some((key.into(), one_line(given(element)?).into()))));
        table.insert("public".into(), given("public").is_some_and(is_true).into());
        if let Some(most) = given("max-listeners").and_then(|most| most.parse::<u32>().ok()) {
            table.insert("max-listeners".into(), most.into());
        }
        match given("fallback-mount").map(path).filter(|other| other != name) {
            Some(other) if all.contains(&other) => drop(table.insert("fallback".into(), other.into())),
            Some(other) => note(&format!("it has no fallback, since {other} is left out")),
            None => {}
        }
        if relay.is_none() && layers.iter().all(is_default) && fallbacks(root).any(|it| path(it) == name) {
            note("it is only named as a fallback; if that was a file in the webroot, see radioctl put-file");
        }
        let elements = layers.iter().flat_map(Element::children).filter(Element::is_element);
        let unknown: BTreeSet<_> = elements.map(|it| it.tag_name().name()).filter(|it| !is_known(it)).collect();
        unknown.into_iter().for_each(|element| note(&format!("<{element}> is not taken over")));
        let logins = || layers.iter().copied().chain([root]);
        if logins().any(login::asks_elsewhere) {
            note("the URLs and files of <authentication> are not taken over");
        }
        let (user, mut password) = logins().find_map(login::of_source).unwrap_or_default();
        if password == KNOWN_PASSWORD {
            note("its password was that of Icecast's example, and is replaced");
            password = "";
        }
        self.mounts.push(WantedMount {
            username: user.into(),
            password: password.into(),
            ..mounts_file::mount(name, table)?
        });
        Ok(())
    }
}

fn is_known(element: &str) -> bool {
    READ.contains(&element)
        || SAME.iter().any(|(name, _)| *name == element)
        || INSTEAD.iter().any(|(names, _)| names.contains(&element))
}

/// Every mount that is mentioned.
fn named(root: Element<'_>) -> impl Iterator<Item = &str> {
    let own = children(root, "mount").filter(|it| !is_default(it)).filter_map(|it| text(it, "mount-name"));
    let shoutcast = children(root, "listen-socket").chain([root]).filter_map(|it| text(it, "shoutcast-mount"));
    own.chain(fallbacks(root)).chain(relays(root).filter_map(relay::local_mount)).chain(shoutcast)
}

fn fallbacks(root: Element<'_>) -> impl Iterator<Item = &str> {
    children(root, "mount").filter_map(|mount| text(mount, "fallback-mount"))
}

fn relays(root: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    root.descendants().filter(|it| it.has_tag_name("relay"))
}

/// The `<mount>`s that hold for a name: its own, and then the defaults.
fn layers<'a>(root: Element<'a>, name: &str) -> Vec<Element<'a>> {
    let holds = |it: &Element<'_>| text(*it, "mount-name").map_or(is_default(it), |own| matches(&path(own), name));
    let mut layers: Vec<_> = children(root, "mount").filter(holds).collect();
    layers.sort_by_key(is_default);
    layers
}

/// Whether a name is as a pattern says, as by `fnmatch`, to which several stars are one.
fn matches(pattern: &str, name: &str) -> bool {
    let mut letters: Vec<char> = pattern.chars().collect();
    letters.dedup_by(|one, other| (*one, *other) == ('*', '*'));
    let glob = glob::Pattern::new(&String::from_iter(letters).replace("[^", "[!"));
    glob.map_or(pattern == name, |glob| glob.matches(name))
}

fn path(name: &str) -> String {
    format!("/{}", name.trim_start_matches('/'))
}
