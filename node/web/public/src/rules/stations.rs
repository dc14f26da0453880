//! Groups the listed mounts into stations, and gives each station a stable id and shortcode.
//!
//! A station is a mount together with the mounts that are transcoded from it.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_icy::head::RequestHead;
use autoradio_machine::{Catalog, MountName};
use autoradio_placement::{label::compare_names, mounts::visibility, seeded_hash};

/// The smallest id that is derived from a name. Smaller ids are left to the mount setting `sid`.
const DERIVED_ID_MIN: u32 = 1_000_000;
/// The largest derived id. Many apps parse an id as a signed 32-bit integer.
const DERIVED_ID_MAX: u32 = i32::MAX.unsigned_abs();
/// The id of the only station of most AzuraCast servers. It selects the main station unless a station has this id.
const MAIN_ID: u32 = 1;

/// Whether the mount appears on the public page and in the now-playing API.
pub(crate) fn is_listed(catalog: &Catalog, name: &MountName) -> bool {
    catalog.mounts.contains_key(name) && visibility::is_listed(catalog, name)
}

/// The revision at which the mount was created.
pub(crate) fn created(catalog: &Catalog, name: &MountName) -> u64 {
    catalog.created.get(name).copied().unwrap_or(0)
}

/// An id that depends only on the mount's name.
pub(crate) fn derived_id(name: &MountName) -> u32 {
    let offset = seeded_hash::hash(name.as_str()) % u64::from(DERIVED_ID_MAX - DERIVED_ID_MIN);
    DERIVED_ID_MIN + u32::try_from(offset).unwrap_or(0)
}

/// The name in lower case with underscores, such as `dj_live_mp3`. It is never a number, which would be taken for an
/// id.
fn plain_shortcode(name: &MountName) -> String {
    let words: Vec<&str> =
        name.as_str().split(|c: char| !c.is_ascii_alphanumeric()).filter(|it| !it.is_empty()).collect();
    let code = words.join("_").to_ascii_lowercase();
    if code.bytes().all(|byte| byte.is_ascii_digit()) { format!("station_{code}") } else { code }
}

/// A programme, and the listed mounts that carry it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Station {
    pub(crate) id: u32,
    pub(crate) shortcode: String,
    /// The mount from which the others are transcoded.
    pub(crate) source: MountName,
    /// `source`, followed by its transcoded mounts.
    pub(crate) mounts: Vec<MountName>,
    /// The mount that players use unless the listener chooses another.
    pub(crate) default_mount: MountName,
}

/// All stations: the main one, and then the others in order of their mounts' names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stations {
    stations: Vec<Station>,
    /// Indexes into `stations`, by id and by shortcode.
    by_key: BTreeMap<String, usize>,
}

impl Stations {
    /// Lists the stations. If `main_mount` is unset or not listed, the main station is the one with `sid` 1, or else the
    /// oldest.
    pub(crate) fn of(catalog: &Catalog, main_mount: Option<&MountName>) -> Self {
        let mut groups: Vec<_> = groups(catalog).into_iter().collect();
        // If two stations want the same id or shortcode, the older one keeps it.
        groups.sort_by_key(|(source, _)| created(catalog, source));
        let chosen = |source: &MountName| catalog.mounts.get(source).and_then(|mount| mount.shortcode.clone());
        let reserved: BTreeSet<String> = groups.iter().filter_map(|(source, _)| chosen(source)).collect();
        let (mut stations, mut owners) = (Vec::new(), BTreeMap::new());
        for (source, mounts) in groups {
            let sid = catalog.mounts.get(source).and_then(|mount| mount.sid);
            let mut ids = sid.into_iter().chain(derived_id(source)..=u32::MAX);
            let id = ids.find(|id| !owners.contains_key(&id.to_string())).unwrap_or(0);
            // No plain shortcode has two underscores in a row. This one stays valid if the older station is deleted.
            let (plain, unique) =
                (plain_shortcode(source), format!("{}__{}", plain_shortcode(source), derived_id(source)));
            let derived = if owners.contains_key(&plain) || reserved.contains(&plain) { unique.clone() } else { plain };
            let shortcode = chosen(source).filter(|code| !owners.contains_key(code)).unwrap_or_else(|| derived.clone());
            // The derived shortcodes keep working beside a chosen one.
            let aliases = [derived, unique].into_iter().filter(|code| !reserved.contains(code));
            for key in [id.to_string(), shortcode.clone()].into_iter().chain(aliases) {
                owners.entry(key).or_insert(id);
            }
            let default_mount = main_mount.filter(|main| mounts.contains(main)).unwrap_or(source).clone();
            stations.push(Station { id, shortcode, source: source.clone(), mounts, default_mount });
        }
        let configured = stations.iter().find(|station| Some(&station.default_mount) == main_mount);
        let main = configured.or_else(|| stations.iter().find(|station| station.id == MAIN_ID)).or(stations.first());
        let main_id = main.map(|station| station.id);
        owners
            .extend(main_id.filter(|_| !owners.contains_key(&MAIN_ID.to_string())).map(|id| (MAIN_ID.to_string(), id)));
        let is_other = |station: &Station| Some(station.id) != main_id;
        stations.sort_by(|a, b| {
            is_other(a).cmp(&is_other(b)).then_with(|| compare_names(a.source.as_str(), b.source.as_str()))
        });
        let indexes: BTreeMap<u32, usize> = stations.iter().enumerate().map(|(index, it)| (it.id, index)).collect();
        let by_key = owners.into_iter().filter_map(|(key, id)| Some((key, *indexes.get(&id)?))).collect();
        Self { stations, by_key }
    }

    pub(crate) fn all(&self) -> &[Station] {
        &self.stations
    }

    /// The main station and the mount that it plays by default.
    pub(crate) fn main(&self) -> Option<(&Station, &MountName)> {
        self.stations.first().map(|station| (station, &station.default_mount))
    }

    /// The station with this id or shortcode.
    pub(crate) fn get(&self, key: &str) -> Option<&Station> {
        self.stations.get(*self.by_key.get(key)?)
    }

    /// The listed mount that the parameter `mount` names, and its station. Without the parameter, it is the main mount.
    pub(crate) fn requested(&self, head: &RequestHead) -> Option<(&Station, &MountName)> {
        head.parameter("mount")
            .filter(|name| !name.is_empty())
            .map_or_else(|| self.main(), |name| self.with_mount(name))
    }

    /// The listed mount with this name, whose first slash is optional, and its station.
    pub(crate) fn with_mount(&self, name: &str) -> Option<(&Station, &MountName)> {
        let name = name.strip_prefix('/').unwrap_or(name);
        let is_named = |mount: &&MountName| mount.as_str().strip_prefix('/') == Some(name);
        self.stations.iter().find_map(|station| Some((station, station.mounts.iter().find(is_named)?)))
    }
}

/// The mount at the start of `name`'s chain of transcoders. A mount in a loop of transcoders is its own source.
pub(crate) fn source_of<'a>(catalog: &'a Catalog, name: &'a MountName) -> &'a MountName {
    let last = catalog.ruling_mounts(name).pop();
    let first_input =
        last.filter(|(_, mount)| mount.transcode.as_ref().is_none_or(|it| !catalog.mounts.contains_key(&it.source)));
    first_input.map_or(name, |(source, _)| source)
}

/// The listed mounts by source. The source of a listed mount is always listed too.
fn groups(catalog: &Catalog) -> BTreeMap<&MountName, Vec<MountName>> {
    let mut groups: BTreeMap<&MountName, Vec<MountName>> = BTreeMap::new();
    for name in catalog.mounts.keys().filter(|name| is_listed(catalog, name)) {
        let source = source_of(catalog, name);
        let mounts = groups.entry(source).or_insert_with(|| vec![source.clone()]);
        if name != source {
            mounts.push(name.clone());
        }
    }
    groups
}
