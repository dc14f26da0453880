//! Translates the stations of a backup into autoradio's items. It contacts no node.

mod addresses;
mod groups;
mod hooks;
mod mounts;
mod people;
mod playlists;
pub(super) mod podcasts;
mod remainder;
#[cfg(test)]
mod tests;
mod text;
mod times;
mod timing;
pub(super) mod tracks;

use std::collections::{BTreeMap, BTreeSet};

use autoradio_azuracast::{Database, Station};
use autoradio_proto::admin::{AddAlertRequest, AddUserRequest, BanInfo, HookInfo};
use url::Url;

pub(super) use self::{
    mounts::{main_name, mount_names},
    people::{LONG_AGO_MS, users},
    remainder::installation_notes,
    times::Zone,
};
use super::{
    cluster::Cluster,
    item::{Id, Item, Kind, Scope},
    notes::Notes,
    record::Record,
};

/// The running AzuraCast that the mounts relay.
#[derive(Clone, Debug)]
pub(super) struct Standby {
    pub(super) url: Url,
    /// Whether its host has a private address.
    pub(super) is_private: bool,
}

/// The facts that every station's plan depends on.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) database: &'a Database,
    pub(super) cluster: &'a Cluster,
    pub(super) record: &'a Record,
    pub(super) zone: &'a Zone,
    pub(super) standby: Option<&'a Standby>,
    /// The library's id for each of AzuraCast's tracks that it has. In a dry run, a track to be uploaded has none.
    pub(super) tracks: &'a BTreeMap<u32, Option<String>>,
    /// The mount to which the music of each storage location belongs. Shared music has an empty name.
    pub(super) owners: &'a BTreeMap<u32, String>,
    /// The uploaded cover of each podcast, by the podcast's id.
    pub(super) covers: &'a BTreeMap<String, String>,
}

/// An item that is added once. Only a user is changed afterwards.
#[derive(Clone, Debug)]
pub(super) enum Addition {
    Ban(BanInfo),
    Hook(HookInfo),
    Alert(AddAlertRequest),
    User(AddUserRequest),
}

#[derive(Clone, Debug)]
pub(super) struct PlannedAddition {
    pub(super) key: String,
    /// A hook or an alert has a description here, because it gets its id later.
    pub(super) id: Id,
    pub(super) addition: Addition,
}

#[derive(Debug, Default)]
pub(super) struct StationPlan {
    /// Each comes after the items that it refers to.
    pub(super) items: Vec<Item>,
    pub(super) additions: Vec<PlannedAddition>,
    /// The show of each podcast, by the podcast's id.
    pub(super) podcast_shows: BTreeMap<String, Id>,
    /// The rules that cannot be enforced, in one sentence each.
    pub(super) refused: BTreeSet<String>,
}

struct Planner<'a> {
    context: Context<'a>,
    station: &'a Station,
    /// The mount that has the DJs and the shows, and from which the others are transcoded.
    main: String,
    /// Added to the station's local times to give those of the cluster.
    shift_minutes: i32,
    /// The names that are taken, in lower case.
    names: BTreeSet<Id>,
    plan: StationPlan,
    notes: &'a mut Notes,
}

pub(super) fn station<'a>(context: Context<'a>, station: &'a Station, notes: &'a mut Notes) -> StationPlan {
    let prefix = Scope::Station(station.id).prefix();
    let recorded = Vec::from_iter(context.record.below(&prefix).map(|(_, entry)| entry));
    let mut planner = Planner {
        context,
        station,
        main: mounts::with_music(context, station, &recorded).unwrap_or_else(|| mounts::main_name(station, &recorded)),
        shift_minutes: context.zone.shift_minutes(&station.timezone),
        names: context.cluster.items.keys().chain(recorded.iter().map(|entry| &entry.id)).map(folded).collect(),
        plan: StationPlan::default(),
        notes,
    };
    let programme = planner.add_playlists();
    planner.add_mounts(&programme);
    planner.add_djs();
    planner.end_removed_djs(&prefix);
    planner.add_podcasts();
    planner.add_aliases();
    planner.add_bans();
    planner.add_hooks();
    planner.note_remainder();
    let owner = context.owners.get(&station.media_location).cloned().unwrap_or_default();
    for item in planner.plan.items.iter_mut().filter(|item| matches!(item.id.kind, Kind::Playlist | Kind::Download)) {
        item.owner.clone_from(context.cluster.owners.get(&item.id).unwrap_or(&owner));
    }
    // A remote playlist has added its show before the mount.
    planner.plan.items.sort_by_key(|item| !matches!(item.id.kind, Kind::Playlist | Kind::Download | Kind::Mount));
    planner.plan
}

fn folded(id: &Id) -> Id {
    Id { name: id.name.to_lowercase(), ..id.clone() }
}

impl Planner<'_> {
    fn key(&self, kind: Kind, identity: impl std::fmt::Display) -> String {
        Scope::Station(self.station.id).key(kind, identity)
    }

    /// Adds a note about a part of the station, or about the station itself if `part` is empty.
    fn note(&mut self, part: &str, text: impl AsRef<str>) {
        let station = &self.station.short_name;
        self.notes.about(if part.is_empty() { station.clone() } else { format!("{part} of {station}") }, text);
    }

    /// Chooses the name of a playlist or a show: the one from an earlier import, or else one that is not in use.
    fn claim_name(&mut self, key: &str, wanted: Id) -> Id {
        if let Some(entry) = self.context.record.get(key).filter(|entry| entry.id.mount == wanted.mount) {
            if !entry.id.name.starts_with(&wanted.name) {
                self.notes
                    .add(format!("The {} keeps its name, although AzuraCast now calls it {}.", entry.id, wanted.name));
            }
            return entry.id;
        }
        let (mut id, mut number) = (wanted.clone(), 1);
        while !self.names.insert(folded(&id)) {
            number += 1;
            id.name = format!("{} {number}", wanted.name);
        }
        if number > 1 {
            self.notes.about(&id, "The name has a number, because it is in use without one.");
        }
        id
    }

    /// Fits a text to a setting, and notes if that shortens it. `None` if it is empty.
    fn fitted(&mut self, part: &str, text: &str, bytes_max: usize) -> Option<String> {
        let clipped = text::clip(text, bytes_max);
        if clipped.len() < text.len() {
            self.note(part, format!("The text is cut off after {bytes_max} bytes. Shorten it in the console."));
        }
        Some(clipped.to_owned()).filter(|text| !text.is_empty())
    }
}
