//! Keeps a new mount from inheriting what a deleted mount of the same name has left: its music, also in the bin, its
//! operators and their links. This runs in `apply` from [`Level::ELEVENTH`] on, and its results must not change.

use bytes::Bytes;
use serde_json::Value;

use crate::{
    CallerIdentity, Command, Level, MOUNTS_PREFIX, Machine, MountName,
    bin::Item,
    library::{self, LibraryKey},
    values,
};

/// The music of a deleted mount moves to this prefix, followed by the mount's path. No mount can be created there.
const DELETED: &str = "/admin/deleted";

impl Machine {
    /// Runs before a command's changes are committed. A restored mount is no namesake.
    pub(crate) fn part_from_namesakes(&mut self, command: &Command) {
        if self.level < Level::ELEVENTH || matches!(command.inner(), Command::Bin(_)) {
            return;
        }
        let is_new = |key: &&Bytes| self.store.committed(key).is_none() && self.store.get(key).is_some();
        let keys = self.store.pending().iter().filter(|key| key.starts_with(MOUNTS_PREFIX.as_bytes())).filter(is_new);
        for mount in Vec::from_iter(keys.filter_map(|key| MountName::from_key(MOUNTS_PREFIX, key).ok())) {
            self.set_music_aside(&mount);
            let creator = if let Command::As(it) = command { &it.caller.who } else { &CallerIdentity::Nobody };
            if let Some(role) = self.end_earlier_operators(&mount, creator) {
                self.end_tokens_with_role(&role);
            }
            self.end_links_to(&mount);
        }
    }

    fn set_music_aside(&mut self, mount: &MountName) {
        let (library, is_its) = (&self.catalog.library, |owner: Option<&MountName>| owner == Some(mount));
        let tracks = library.tracks.iter().filter(|(_, it)| is_its(it.mount.as_ref()));
        let playlists = library.playlists.iter().filter(|(_, it)| is_its(it.mount.as_ref()));
        let downloads = library.downloads.iter().filter(|(_, it)| is_its(it.mount.as_ref()));
        let key = |key: LibraryKey| Bytes::from([library::PREFIX, &key.name()].concat());
        let music = (tracks.map(|(id, _)| key(LibraryKey::Track(*id))))
            .chain(playlists.map(|(name, _)| key(LibraryKey::Playlist(name.clone()))))
            .chain(downloads.map(|(id, _)| key(LibraryKey::Download(*id))));
        let music = Vec::from_iter(music);
        let in_bin = self.catalog.bin.entries.iter().filter(|(_, entry)| {
            matches!(entry.item, Item::Track { .. } | Item::Playlist { .. }) && is_its(entry.item.owner())
        });
        let in_bin = Vec::from_iter(in_bin.map(|(id, _)| id.key()));

        let aside = MountName::parse(&format!("{DELETED}{mount}")).map_or(DELETED.into(), |name| name.to_string());
        let move_at = |json: &mut Value, pointer: &str| {
            if let Some(owner) = json.pointer_mut(pointer) {
                *owner = aside.as_str().into();
            }
        };
        for key in &music {
            self.edit_json(key, |json| move_at(json, "/mount"));
        }
        for key in &in_bin {
            self.edit_json(key, |json| {
                move_at(json, "/item/track/track/mount");
                move_at(json, "/item/playlist/playlist/mount");
            });
        }
        self.store.delete(&key(LibraryKey::Queue(mount.clone())));
    }

    /// Edits a stored object in `apply`, and keeps the fields that this version does not know.
    pub(crate) fn edit_json(&mut self, key: &Bytes, edit: impl FnOnce(&mut Value)) {
        let stored = self.store.get(key).and_then(|pair| serde_json::from_slice(pair.value).ok());
        if let Some(mut json) = stored.filter(Value::is_object) {
            edit(&mut json);
            self.store.put(key, values::json(&json), 0);
        }
    }
}
