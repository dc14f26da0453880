//! An index of `icecast.xml`, so that importing a mount does not search the whole file.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_text::size;

use super::{
    Remarks,
    disk::{self, Disk},
    relay,
    roles::roles,
    sockets::Sockets,
    xml::{Element, children, is_default, is_true, take_text, text},
};

/// Maximum total size of the default mounts, the mount patterns and the server's `<authentication>`. These elements are
/// read again for every mount. Real files have two or three of them.
const SHARED_BYTES_MAX: usize = 64 << 10;

/// The characters that make a mount name a pattern.
pub(super) const WILDCARDS: [char; 3] = ['*', '?', '['];

/// The mounts and relays by name, and the server-wide settings.
#[derive(Default)]
pub(super) struct Config<'a> {
    named: BTreeMap<String, Vec<Element<'a>>>,
    /// Default mounts and mounts whose name is a pattern. A default mount without a name has no pattern and applies to
    /// all mounts.
    shared: Vec<(Option<glob::Pattern>, Element<'a>)>,
    pub(super) relays: BTreeMap<String, Element<'a>>,
    pub(super) fallbacks: BTreeSet<String>,
    /// The fallback names that match neither a known mount nor a file.
    undefined_fallbacks: BTreeSet<String>,
    /// The name of every mount that the file or the command line mentions.
    pub(super) names: BTreeSet<String>,
    pub(super) sockets: Sockets,
    /// The server-wide roles.
    pub(super) roles: Vec<Element<'a>>,
    /// The server-wide `<source-password>`.
    pub(super) source_password: Option<Element<'a>>,
    pub(super) relays_on_demand: bool,
}

impl<'a> Config<'a> {
    /// Indexes the file. `more` lists the additional mounts from `--mount`.
    pub(super) fn new(
        root: Element<'a>,
        more: &[String],
        disk: &mut Disk<'a>,
        remarks: &mut Remarks,
    ) -> Result<Self, String> {
        let sections = children(root, "authentication").chain([root]);
        let mut config = Self {
            sockets: Sockets::read(root, remarks),
            roles: roles(root).collect(),
            source_password: sections
                .filter(|it| text(*it, "source-password").is_some())
                .find_map(|it| children(it, "source-password").last()),
            relays_on_demand: take_text(root, "relays-on-demand").is_some_and(is_true),
            ..Self::default()
        };
        config.index_mounts(root)?;
        for element in root.descendants().filter(|it| it.has_tag_name("relay")) {
            if let Some(local) = relay::local_mount(element) {
                config.relays.entry(path(local)).or_insert(element);
            }
        }
        let others = config.relays.keys().chain(config.sockets.shoutcast_ports.keys()).chain(more).map(String::as_str);
        config.names.extend(others.chain(text(root, "shoutcast-mount")).map(path));
        let undefined =
            config.fallbacks.difference(&config.names).filter(|name| !disk::may_exist(&disk.web_path(name)));
        config.undefined_fallbacks = undefined.cloned().collect();
        config.names.extend(config.undefined_fallbacks.iter().cloned());
        Ok(config)
    }

    fn index_mounts(&mut self, root: Element<'a>) -> Result<(), String> {
        let mut shared_bytes: usize = children(root, "authentication").map(Element::source_bytes).sum();
        // Icecast ignores a mount of any other type.
        for mount in
            children(root, "mount").filter(|it| matches!(it.attribute("type"), None | Some("normal" | "default")))
        {
            let name = text(mount, "mount-name").map(path);
            self.names.extend(name.clone().filter(|_| !is_default(&mount)));
            self.fallbacks.extend(text(mount, "fallback-mount").map(path));
            match (name.as_deref().and_then(pattern), name) {
                (None, Some(name)) => self.named.entry(name).or_default().push(mount),
                (None, None) if !is_default(&mount) => {}
                (pattern, _) => {
                    shared_bytes += mount.source_bytes();
                    self.shared.push((pattern, mount));
                }
            }
            if shared_bytes > SHARED_BYTES_MAX {
                break;
            }
        }
        if shared_bytes > SHARED_BYTES_MAX {
            let limit = size::show(SHARED_BYTES_MAX as u64);
            return Err(format!(
                "the default mounts, mount patterns and server-wide roles exceed the limit of {limit}"
            ));
        }
        Ok(())
    }

    /// The `<mount>` elements that apply to a name, in file order, with the defaults last.
    pub(super) fn layers(&self, name: &str) -> Vec<Element<'a>> {
        // As in Icecast, a wildcard does not match a slash.
        let options = glob::MatchOptions { require_literal_separator: true, ..glob::MatchOptions::new() };
        let shared =
            self.shared.iter().filter(|(pattern, _)| pattern.as_ref().is_none_or(|it| it.matches_with(name, options)));
        let own = self.named.get(name).into_iter().flatten();
        let mut layers: Vec<_> = own.chain(shared.map(|(_, mount)| mount)).copied().collect();
        layers.sort_by_key(|mount| (is_default(mount), mount.index()));
        layers
    }

    pub(super) fn is_only_a_fallback(&self, name: &str) -> bool {
        self.undefined_fallbacks.contains(name)
    }

    fn own_elements(&self, name: &str) -> impl Iterator<Item = Element<'a>> {
        self.named.get(name).into_iter().flatten().chain(self.relays.get(name)).copied()
    }

    /// The line of the first element that defines the mount.
    pub(super) fn line(&self, name: &str) -> Option<usize> {
        self.own_elements(name).map(Element::line).min()
    }

    /// Marks all elements of a skipped mount as reported, so that they get no notes of their own.
    pub(super) fn mark_reported(&self, name: &str) {
        self.own_elements(name).for_each(Element::mark_reported);
    }
}

/// Parses the name as an `fnmatch` pattern, in which repeated stars count as one. Returns `None` for a plain name.
fn pattern(name: &str) -> Option<glob::Pattern> {
    let mut letters: Vec<char> = name.contains(WILDCARDS).then(|| name.chars().collect())?;
    letters.dedup_by(|one, other| (*one, *other) == ('*', '*'));
    glob::Pattern::new(&String::from_iter(letters).replace("[^", "[!")).ok()
}

pub(super) fn path(name: &str) -> String {
    format!("/{}", name.trim_start_matches('/'))
}
