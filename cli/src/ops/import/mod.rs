//! Converts an `icecast.xml` of Icecast 2.4 or 2.5 to mounts, with a note for everything that is not imported. No IO.

mod config;
mod document;
mod login;
mod parser;
mod relay;
#[cfg(test)]
mod tests;
mod tree;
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

/// Elements of `<mount>` whose text is copied unchanged, each with the name of its setting.
const COPIED_ELEMENTS: &[(&str, &str)] = &[
    ("stream-name", "title"),
    ("stream-description", "description"),
    ("stream-url", "url"),
    ("genre", "genre"),
    ("charset", "charset"),
];
/// The other elements of `<mount>` that are imported.
const CONVERTED_ELEMENTS: [&str; 8] =
    ["mount-name", "username", "password", "authentication", "public", "max-listeners", "fallback-mount", "relay"];
/// Elements that are never imported, each with advice on what to use instead.
const UNSUPPORTED_ELEMENTS: [(&[&str], &str); 8] = [
    (
        &["burst-size"],
        "autoradio measures the burst in seconds (5 s or more by default); set it with edit-mount --burst",
    ),
    (&["on-connect", "on-disconnect", "event-bindings"], "use a webhook instead; see radioctl hook add"),
    (&["fallback-override"], "listeners always return to the source when it reconnects"),
    (&["master-server"], "relay each mount of the master server with create-mount --relay"),
    (&["include"], "wrap each included file in an <icecast> element and import it separately"),
    (&["clients"], "use --max-clients on each node"),
    (&["accesslog"], "use --access-log on each node"),
    (&["alias", "resource", "directory", "yp-directory", "deny-ip", "allow-ip"], "autoradio has no equivalent"),
];
/// The well-known password from Icecast's example configuration.
const EXAMPLE_PASSWORD: &str = "hackme";

/// The result of an import.
#[derive(Debug, Default)]
pub(super) struct Import {
    pub(super) mounts: Vec<WantedMount>,
    /// Messages about what is skipped or will behave differently.
    pub(super) notes: Vec<String>,
}

/// Imports the mounts that the file mentions and the mounts named in `more`. Mounts named in `except` are skipped.
pub(super) fn read(bytes: &[u8], more: &[String], except: &[String]) -> Result<Import, String> {
    let file = document::decode(bytes);
    let document = document::parse(&file)?;
    let root = document.root_element();
    if !root.has_tag_name("icecast") {
        return Err("the file is not an Icecast configuration: its root element must be <icecast>".into());
    }
    let config = Config::new(root)?;
    let mut names: BTreeSet<String> = config.names.iter().chain(more).map(|name| path(name)).collect();
    mounts_file::check_count(names.len())?;
    let mut imported = Import::default();
    names.retain(|name| {
        let reason = match name {
            _ if except.contains(name) => return false,
            _ if name.contains(WILDCARDS) => "the name is a wildcard pattern; add each matching mount with --mount",
            _ if config.restricts_listeners || config.layers(name).into_iter().any(login::restricts_listeners) => {
                "the mount requires listeners to log in, but the imported mount would be open to everyone"
            }
            _ => return true,
        };
        imported.notes.push(format!("{name} is left out: {reason}."));
        false
    });
    let mut bytes = 0;
    for name in &names {
        let notes_before = imported.notes.len();
        imported.add(&config, name, &names)?;
        // Track the result's size. Defaults are copied into every mount, so it can be far larger than the file.
        bytes += imported.mounts.last().map_or(0, Message::encoded_len);
        bytes += imported.notes[notes_before..].iter().map(String::len).sum::<usize>();
        if bytes > APPLY_BYTES_MAX {
            return Err(format!(
                "the mounts' settings exceed the limit of {}; split the file",
                size(APPLY_BYTES_MAX as u64)
            ));
        }
    }
    for (elements, advice) in UNSUPPORTED_ELEMENTS {
        let found = elements.iter().filter(|name| root.descendants().any(|it| it.has_tag_name(name)));
        imported.notes.extend(found.map(|name| format!("<{name}> is not imported: {advice}.")));
    }
    if more.is_empty() {
        imported
            .notes
            .push("Icecast also accepts sources on mounts that are not in its configuration. To import such a mount, name it with --mount.".into());
    }
    Ok(imported)
}

impl Import {
    fn add(&mut self, config: &Config<'_>, name: &str, all: &BTreeSet<String>) -> Result<(), String> {
        let layers = config.layers(name);
        let given = |element| layers.iter().find_map(|mount| text(*mount, element));
        let mut note = |text: &str| self.notes.push(format!("{name}: {text}."));
        let relay = config.relays.get(name).copied();
        let relayed = relay
            .map(|it| relay::settings(it, config.relays_on_demand))
            .transpose()
            .map_err(|reason| format!("{name}: {reason}"))?;
        let mut table: Table = relayed.unwrap_or_default();
        if config.fallbacks.contains(name) && table.remove("relay-on-demand") == Some(true.into()) {
            note("the relay runs permanently instead of on demand, because this mount is another mount's fallback");
        }
        let one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        table.extend(
            COPIED_ELEMENTS.iter().filter_map(|&(element, key)| Some((key.into(), one_line(given(element)?).into()))),
        );
        table.insert("public".into(), given("public").is_some_and(is_true).into());
        if let Some(max) = given("max-listeners").and_then(|max| max.parse::<u32>().ok()) {
            table.insert("max-listeners".into(), max.into());
        }
        match given("fallback-mount").map(path).filter(|other| other != name) {
            Some(other) if all.contains(&other) => drop(table.insert("fallback".into(), other.into())),
            Some(other) => note(&format!("the fallback is not imported, because the mount {other} is left out")),
            None => {}
        }
        if relay.is_none() && layers.iter().all(is_default) && config.fallbacks.contains(name) {
            note(
                "this mount appears only as a fallback; if it is a file in Icecast's webroot, upload the file with radioctl put-file",
            );
        }
        let elements = layers.iter().flat_map(|mount| mount.children());
        let unknown: BTreeSet<_> = elements.map(Element::name).filter(|it| !is_known(it)).collect();
        unknown.into_iter().for_each(|element| note(&format!("<{element}> is not imported")));
        let logins = || layers.iter().copied();
        if config.has_external_auth || logins().any(login::has_external_auth) {
            note("the URLs and files of <authentication> are not imported");
        }
        let (user, mut password) =
            logins().find_map(login::source_credentials).or(config.source_login).unwrap_or_default();
        if password == EXAMPLE_PASSWORD {
            note("the password from Icecast's example configuration is replaced with a new one");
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
    CONVERTED_ELEMENTS.contains(&element)
        || COPIED_ELEMENTS.iter().any(|(name, _)| *name == element)
        || UNSUPPORTED_ELEMENTS.iter().any(|(names, _)| names.contains(&element))
}
