//! Puts DJs and shows back into their mount. This module does no IO.

use std::collections::BTreeMap;

use autoradio_machine::{
    Catalog, Identity, Mount, MountName,
    bin::{DjItem, Item, RestoredMount, ShowItem},
    show::Show,
};
use autoradio_text::shell;

use super::{Candidate, Content, State, candidate::Outcome};

pub(super) const OLD_PASSWORD: &str = "the old password works again";

struct Edit<'a> {
    catalog: &'a Catalog,
    name: &'a MountName,
    mount: Mount,
    identities: BTreeMap<String, Identity>,
}

impl Edit<'_> {
    /// Applies a change if the mount's settings stay valid.
    fn try_change(&mut self, change: impl FnOnce(&mut Mount)) -> Result<(), String> {
        let mut changed = self.mount.clone();
        change(&mut changed);
        changed.check_settings()?;
        self.mount = changed;
        Ok(())
    }

    fn add_dj(&mut self, item: &DjItem) -> Outcome {
        if let Some(present) = self.mount.djs.get(&item.name) {
            return match *present == item.dj {
                true => (State::Present, String::new()),
                false => {
                    (State::Skipped, "the mount has a DJ of this name, with another password or other times".into())
                }
            };
        }
        if let Err(reason) = self.try_change(|mount| drop(mount.djs.insert(item.name.clone(), item.dj.clone()))) {
            return (State::Skipped, reason);
        }
        self.identities.extend(item.identity.clone().map(|identity| (item.name.clone(), identity)));
        (State::Restored, OLD_PASSWORD.into())
    }

    /// Whether the mount's DJ of this name is the one that the show had.
    fn is_same_dj(&self, item: &ShowItem, login: &str) -> bool {
        let is_same = |id| match self.identities.get(login) {
            Some(identity) => identity.owns(id),
            None => self.catalog.is_show_of(self.name, login, id),
        };
        self.mount.djs.contains_key(login) && item.dj_ids.get(login).copied().is_none_or(is_same)
    }

    fn add_show(&mut self, item: &ShowItem) -> Outcome {
        if let Some(present) = self.mount.show(item.show.id) {
            return match *present == item.show {
                true => (State::Present, String::new()),
                false => (State::Skipped, "the mount has this show, with other settings".into()),
            };
        }
        let (djs, gone): (Vec<_>, Vec<_>) = item.show.djs.iter().cloned().partition(|dj| self.is_same_dj(item, dj));
        match self.try_change(|mount| mount.shows.push(Show { djs, ..item.show.clone() })) {
            Err(reason) => (State::Skipped, reason),
            Ok(()) if gone.is_empty() => (State::Restored, String::new()),
            Ok(()) => (State::Restored, format!("it lacks the DJs who have been deleted: {}", gone.join(", "))),
        }
    }

    /// Returns a restored DJ to their shows. If those are gone, the DJ has no time.
    fn join_shows(&mut self, item: &DjItem) {
        let shows = self.mount.shows.iter_mut().filter(|show| item.shows.contains(&show.id));
        for show in shows.filter(|show| !show.has_dj(&item.name) && show.djs.len() < Show::DJS_MAX) {
            show.djs.push(item.name.clone());
        }
        if !item.shows.is_empty() && !self.mount.has_times_for(&item.name) {
            self.mount.djs.entry(item.name.clone()).and_modify(|dj| dj.any_time = Some(false));
        }
    }
}

/// The order in which the parts are added, because shows refer to DJs, and repeats to shows.
pub(super) fn order(part: &Candidate) -> u8 {
    match &part.content {
        Content::Item(Item::Show(item)) => 1 + u8::from(item.show.repeat_of().is_some()),
        _ => 0,
    }
}

/// Adds the DJs and shows of one mount, which are sorted by [`order`]. Returns the changed mount, and each part's result.
pub(super) fn add(
    catalog: &Catalog,
    name: &MountName,
    parts: &[&mut Candidate],
) -> (Option<RestoredMount>, Vec<Outcome>) {
    let Some(stored) = catalog.mounts.get(name) else {
        return (
            None,
            vec![(State::Skipped, format!("its mount {name} does not exist; restore that first")); parts.len()],
        );
    };
    let other_mount = || {
        let fix = format!("restore the earlier one, or see radioctl recording reassign {}", shell::quote(name));
        (State::Skipped, format!("it belongs to an earlier mount that was also named {name}; {fix}"))
    };
    let mut edit = Edit { catalog, name, mount: Mount::clone(stored), identities: BTreeMap::new() };
    let outcomes = Vec::from_iter(parts.iter().map(|part| match &part.content {
        Content::Item(Item::Dj(item)) if catalog.is_same_mount(name, item.mount_id) => edit.add_dj(item),
        Content::Item(Item::Show(item)) if catalog.is_same_mount(name, item.mount_id) => edit.add_show(item),
        _ => other_mount(),
    }));
    for (part, outcome) in parts.iter().zip(&outcomes) {
        if let (Content::Item(Item::Dj(item)), State::Restored) = (&part.content, outcome.0) {
            edit.join_shows(item);
        }
    }
    edit.mount.settle_dj_times(stored);
    let Edit { mount, identities, .. } = edit;
    ((mount != **stored).then(|| RestoredMount::changed(name, &mount, catalog.identity(name), identities)), outcomes)
}
