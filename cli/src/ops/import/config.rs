//! An index of `icecast.xml`, so that importing a mount does not search the whole file. No IO.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_runtime::input::size;

use super::{
    login, relay,
    xml::{Element, children, is_default, is_true, text},
};

/// Maximum total size of the `<mount>` elements that are defaults or patterns. These elements are read again for every
/// mount. Real files have one or two of them.
const SHARED_BYTES_MAX: usize = 64 << 10;

/// The characters that make a mount name a pattern.
pub(super) const WILDCARDS: [char; 3] = ['*', '?', '['];

/// The mounts and relays by name, and the server-wide settings.
pub(super) struct Config<'a> {
    named: BTreeMap<String, Vec<Element<'a>>>,
    /// Default and pattern mounts. A default without a name has no pattern and applies to all mounts.
    shared: Vec<(Option<glob::Pattern>, Element<'a>)>,
    pub(super) relays: BTreeMap<String, Element<'a>>,
    pub(super) fallbacks: BTreeSet<String>,
    /// The name of every mount that the file mentions.
    pub(super) names: BTreeSet<String>,
    pub(super) restricts_listeners: bool,
    pub(super) has_external_auth: bool,
    pub(super) source_login: Option<(&'a str, &'a str)>,
    pub(super) relays_on_demand: bool,
}

impl<'a> Config<'a> {
    pub(super) fn new(root: Element<'a>) -> Result<Self, String> {
        let (mut named, mut shared) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        let (mut names, mut fallbacks, mut shared_bytes) = (BTreeSet::new(), BTreeSet::new(), 0);
        for mount in children(root, "mount") {
            let name = text(mount, "mount-name").map(path);
            names.extend(name.clone().filter(|_| !is_default(&mount)));
            fallbacks.extend(text(mount, "fallback-mount").map(path));
            match (name.as_deref().and_then(pattern), name) {
                (None, Some(name)) => named.entry(name).or_default().push(mount),
                (None, None) if !is_default(&mount) => {}
                (pattern, _) => {
                    shared_bytes += mount.source_bytes();
                    shared.push((pattern, mount));
                }
            }
            if shared_bytes > SHARED_BYTES_MAX {
                let limit = size(SHARED_BYTES_MAX as u64);
                return Err(format!("the default mounts and mount patterns exceed the limit of {limit}"));
            }
        }
        let mut relays = BTreeMap::new();
        for element in root.descendants().filter(|it| it.has_tag_name("relay")) {
            if let Some(local) = relay::local_mount(element) {
                relays.entry(path(local)).or_insert(element);
            }
        }
        let shoutcast = children(root, "listen-socket").chain([root]).filter_map(|it| text(it, "shoutcast-mount"));
        names.extend(fallbacks.iter().chain(relays.keys()).cloned().chain(shoutcast.map(path)));
        Ok(Self {
            named,
            shared,
            relays,
            fallbacks,
            names,
            restricts_listeners: login::restricts_listeners(root),
            has_external_auth: login::has_external_auth(root),
            source_login: login::source_credentials(root),
            relays_on_demand: text(root, "relays-on-demand").is_some_and(is_true),
        })
    }

    /// The `<mount>` elements that apply to a name, in file order, with the defaults last.
    pub(super) fn layers(&self, name: &str) -> Vec<Element<'a>> {
        let shared = self.shared.iter().filter(|(pattern, _)| pattern.as_ref().is_none_or(|it| it.matches(name)));
        let own = self.named.get(name).into_iter().flatten();
        let mut layers: Vec<_> = own.chain(shared.map(|(_, mount)| mount)).copied().collect();
        layers.sort_by_key(|mount| (is_default(mount), mount.index()));
        layers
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
