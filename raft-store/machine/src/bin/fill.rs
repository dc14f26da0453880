//! Moves what a command deletes to the bin. This runs in `apply`, so it covers every interface. Its results are
//! replicated state and must not change. It therefore copies the stored JSON, and does not use the types that read it.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};

use super::BinId;
use crate::{
    Caller, Level, MOUNTS_PREFIX, Machine, MountName, Span, UniqueId,
    library::{self, AudioId, BroadcastKey, LibraryKey, TrackId},
    listening::ListeningKey,
    values,
};

/// The parts of a mount that are items of their own.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Parts {
    djs: BTreeMap<String, Value>,
    shows: Vec<Value>,
}

/// The listener accounts that were deleted, by their mount and their name.
type Accounts = BTreeMap<MountName, BTreeMap<String, Value>>;

impl Machine {
    /// Adds an entry for each item that the pending changes delete.
    pub(crate) fn fill_bin(&mut self, caller: &Caller) {
        if self.level < Level::NINTH {
            return;
        }
        let (mut mounts, mut accounts, mut tracks, mut others) = (Vec::new(), Accounts::new(), Vec::new(), Vec::new());
        for key in self.store.pending() {
            let deleted = || self.store.get(key).is_none().then(|| self.committed_json(key)).flatten();
            if key.starts_with(MOUNTS_PREFIX.as_bytes()) {
                mounts.extend(MountName::from_key(MOUNTS_PREFIX, key).ok());
            } else if let Some(ListeningKey::Account(mount, name)) = ListeningKey::of(key) {
                accounts.entry(mount).or_default().extend(deleted().map(|account| (name, account)));
            } else if let Some(LibraryKey::Playlist(name)) = LibraryKey::of(key) {
                others.extend(deleted().map(|playlist| json!({"playlist": {"name": name, "playlist": playlist}})));
            } else if let Some(LibraryKey::Episode(broadcast)) = LibraryKey::of(key) {
                others.extend(deleted().and_then(|episode| self.deleted_episode(&broadcast, &episode)));
            } else if let Some(LibraryKey::Track(id)) = LibraryKey::of(key)
                && let Some(track) = self.committed_json(key)
                && let Some(added_ms) = track["added_ms"].as_u64()
                && let audio = (AudioId { track: id, added_ms })
                && self.has_left_track(key, audio)
            {
                tracks.push((BinId::Track(audio), json!({"track": {"id": id, "track": track}})));
            }
        }
        for name in mounts {
            others.extend(self.deleted_from_mount(&name, accounts.remove(&name).unwrap_or_default()));
        }
        let (cluster, revision) = (self.cluster_id.unwrap_or_default(), self.store.current().unsigned_abs());
        let ids = (0..).map(|number| BinId::Other(UniqueId::derive([cluster, revision, number], "bin")));
        for (id, item) in ids.zip(others).chain(tracks) {
            let entry = json!({"deleted_ms": caller.at_ms, "deleted_by": caller.who.name(), "item": item});
            self.store.put(&id.key(), values::json(&entry), 0);
        }
    }

    /// Whether a track was deleted, or has other audio while this audio is kept.
    fn has_left_track(&self, key: &Bytes, audio: AudioId) -> bool {
        let Some(now) = self.store.get(key) else { return true };
        let now: Value = serde_json::from_slice(now.value).unwrap_or_default();
        now["added_ms"].as_u64() != Some(audio.added_ms) && self.is_kept(audio)
    }

    fn is_kept(&self, audio: AudioId) -> bool {
        self.store.get([library::PREFIX, &LibraryKey::Discarded(audio).name()].concat().as_bytes()).is_none()
    }

    /// The item of an episode whose audio is kept, and whose show exists. Below level 11, it must be an uploaded one.
    fn deleted_episode(&self, key: &BroadcastKey, episode: &Value) -> Option<Value> {
        let clip = &episode["untrimmed"];
        let track = TrackId::deserialize(&clip["id"]).ok()?;
        if (episode["upload_id"].is_null() && self.level < Level::ELEVENTH)
            || !self.is_kept(AudioId { track, added_ms: clip["track"]["added_ms"].as_u64()? })
        {
            return None;
        }
        let is_id = |value: &Value, id: UniqueId| UniqueId::deserialize(value).is_ok_and(|it| it == id);
        // `0` is the byte after `/`.
        let (start, end) = (format!("{MOUNTS_PREFIX}/"), format!("{MOUNTS_PREFIX}0"));
        let pairs = self.store.newest(Span { start: start.as_bytes(), end: end.as_bytes() });
        let mut names = pairs.filter_map(|pair| MountName::from_key(MOUNTS_PREFIX, pair.key).ok());
        let name = names.find(|name| {
            let own = &self.committed_identity(name)["own"];
            is_id(&own["id"], key.mount)
                || own["earlier"].as_array().into_iter().flatten().any(|id| is_id(id, key.mount))
        })?;
        let mount = self.committed_json(&name.key())?;
        let show = mount["shows"].as_array()?.iter().find(|show| is_id(&show["id"], key.show))?;
        let label = format!("{}/{}", show["name"].as_str()?, key.episode_id());
        Some(json!({"episode": {"mount": name, "name": label, "key": key.to_string(), "episode": episode}}))
    }

    fn committed_json(&self, key: &Bytes) -> Option<Value> {
        serde_json::from_slice(self.store.committed(key)?.value).ok().filter(Value::is_object)
    }

    fn committed_identity(&self, name: &MountName) -> Value {
        self.committed_json(&crate::identity::key(name)).unwrap_or_default()
    }

    /// The mount if it was deleted, and otherwise the DJs and the shows that it has lost.
    fn deleted_from_mount(&self, name: &MountName, accounts: BTreeMap<String, Value>) -> Vec<Value> {
        let Some(mount) = self.committed_json(&name.key()) else { return Vec::new() };
        let identity = self.committed_identity(name);
        let Some(stored) = self.store.get(&name.key()) else {
            let source = mount["transcode"]["source"].as_str().and_then(|path| MountName::parse(path).ok());
            let source_id = source.map(|source| self.committed_identity(&source)["own"]["id"].clone());
            let item = json!({"name": name, "mount": mount, "identity": identity, "source_id": source_id, "accounts": accounts});
            return vec![json!({"mount": item})];
        };
        let before = Parts::deserialize(&mount).unwrap_or_default();
        let after: Parts = serde_json::from_slice(stored.value).unwrap_or_default();
        let mount_id = &identity["own"]["id"];
        let djs = before.djs.iter().filter(|(login, _)| !after.djs.contains_key(*login)).map(|(login, dj)| {
            let shows = before.shows.iter().filter(|show| djs_of(show).any(|other| other == login));
            let (shows, identity) = (Vec::from_iter(shows.map(|show| &show["id"])), &identity["djs"][login]);
            json!({"dj": {"mount": name, "mount_id": mount_id, "name": login, "dj": dj, "identity": identity, "shows": shows}})
        });
        let shows = before.shows.iter().filter(|show| after.shows.iter().all(|other| other["id"] != show["id"]));
        let shows = shows.map(|show| {
            let ids = djs_of(show).map(|login| (login, &identity["djs"][login]["id"])).filter(|(_, id)| !id.is_null());
            json!({"show": {"mount": name, "mount_id": mount_id, "show": show, "dj_ids": BTreeMap::from_iter(ids)}})
        });
        djs.chain(shows).collect()
    }
}

fn djs_of(show: &Value) -> impl Iterator<Item = &str> {
    show["djs"].as_array().into_iter().flatten().filter_map(Value::as_str)
}
