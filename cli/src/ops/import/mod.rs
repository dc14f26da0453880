//! From `icecast.xml` of 2.4 or 2.5 to mounts. What is not taken over is named. Pure.

mod config;
mod document;
mod login;
mod relay;
#[cfg(test)]
mod tests;
mod xml;

use std::collections::BTreeSet;

use autoradio_proto::admin::{APPLY_BYTES_MAX, WantedMount};
use autoradio_runtime::input::size;
use prost::Message;
use toml::Table;

use self::{
    config::{Config, WILDCARDS, path},
    xml::{Element, is_default, is_true, text},
};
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
const INSTEAD: [(&[&str], &str); 8] = [
    (&["burst-size"], "a burst is a time here, 5 s or more unless edit-mount --burst says otherwise"),
    (&["on-connect", "on-disconnect", "event-bindings"], "see radioctl hook add"),
    (&["fallback-override"], "listeners always return to a source that is back"),
    (&["master-server"], "make each of its mounts with create-mount --relay"),
    (&["include"], "import each included file too, inside <icecast>"),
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
    let file = document::decode(bytes);
    let document = document::parse(&file)?;
    let root = document.root_element();
    if !root.has_tag_name("icecast") {
        return Err("it is no configuration of Icecast: that begins with <icecast>".into());
    }
    let config = Config::of(root)?;
    let mut names: BTreeSet<String> = config.names.iter().chain(more).map(|name| path(name)).collect();
    mounts_file::check_count(names.len())?;
    let mut imported = Imported::default();
    names.retain(|name| {
        let why = match name {
            _ if except.contains(name) => return false,
            _ if name.contains(WILDCARDS) => "it is a pattern; name each mount with --mount",
            _ if config.restricts_listeners || config.layers(name).into_iter().any(login::restricts_listeners) => {
                "its listeners must log in, and here it would be open to all"
            }
            _ => return true,
        };
        imported.notes.push(format!("{name} is left out: {why}."));
        false
    });
    let mut bytes = 0;
    for name in &names {
        let notes_before = imported.notes.len();
        imported.add(&config, name, &names)?;
        // Defaults are copied into every mount, so the result can be far larger than the file.
        bytes += imported.mounts.last().map_or(0, Message::encoded_len);
        bytes += imported.notes[notes_before..].iter().map(String::len).sum::<usize>();
        if bytes > APPLY_BYTES_MAX {
            return Err(format!("its mounts' settings exceed the limit of {}; split it", size(APPLY_BYTES_MAX as u64)));
        }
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
    fn add(&mut self, config: &Config<'_>, name: &str, all: &BTreeSet<String>) -> Result<(), String> {
        let layers = config.layers(name);
        let given = |element| layers.iter().find_map(|mount| text(*mount, element));
        let mut note = |text: &str| self.notes.push(format!("{name}: {text}."));
        let relay = config.relays.get(name).copied();
        let relayed = relay
            .map(|it| relay::settings(it, config.relays_on_demand))
            .transpose()
            .map_err(|why| format!("{name}: {why}"))?;
        let mut table: Table = relayed.unwrap_or_default();
        if config.fallbacks.contains(name) && table.remove("relay-on-demand") == Some(true.into()) {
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
        if relay.is_none() && layers.iter().all(is_default) && config.fallbacks.contains(name) {
            note("it is only named as a fallback; if that was a file in the webroot, see radioctl put-file");
        }
        let elements = layers.iter().flat_map(Element::children).filter(Element::is_element);
        let unknown: BTreeSet<_> = elements.map(|it| it.tag_name().name()).filter(|it| !is_known(it)).collect();
        unknown.into_iter().for_each(|element| note(&format!("<{element}> is not taken over")));
        let logins = || layers.iter().copied();
        if config.asks_elsewhere || logins().any(login::asks_elsewhere) {
            note("the URLs and files of <authentication> are not taken over");
        }
        let (user, mut password) = logins().find_map(login::of_source).or(config.source_login).unwrap_or_default();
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
