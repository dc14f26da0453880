//! Names an item, and holds its content and the result of its restore.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_library::{AudioUse, NeededAudio, retention::collections};
use autoradio_machine::{
    Catalog, FileName, MountName, StoredFile, UniqueId,
    bin::{BinId, Item},
    library::{BroadcastKey, Clip, Download, Episode},
    show::Show,
};
use autoradio_proto::admin::ItemInfo;
use bytes::Bytes;

/// The most items that one sentence names.
const NAMED_MAX: usize = 10;

/// The kinds of items, in the order in which results list them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Mount,
    Dj,
    Show,
    Episode,
    Upload,
    Playlist,
    Download,
    File,
    Alias,
    Dns,
    Setting,
    User,
    ApiToken,
    Ban,
    Track,
    History,
    Recordings,
}

impl Kind {
    pub(crate) const NAMES: [(Self, &'static str); 17] = [
        (Self::Mount, "mount"),
        (Self::Dj, "dj"),
        (Self::Show, "show"),
        (Self::Episode, "episode"),
        (Self::Upload, "upload"),
        (Self::Playlist, "playlist"),
        (Self::Download, "download"),
        (Self::File, "file"),
        (Self::Alias, "alias"),
        (Self::Dns, "dns"),
        (Self::Setting, "setting"),
        (Self::User, "user"),
        (Self::ApiToken, "api-token"),
        (Self::Ban, "ban"),
        (Self::Track, "track"),
        (Self::History, "history"),
        (Self::Recordings, "recordings"),
    ];

    pub(crate) fn name(self) -> &'static str {
        Self::NAMES[self as usize].1
    }
}

/// The result of an item's restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Pending,
    Restored,
    /// The cluster has the same item.
    Present,
    Skipped,
    Failed,
}

/// An item's result, and a note on it.
pub(super) type Outcome = (State, String);

/// The result for an item that the cluster has in some form.
pub(super) fn existing(is_equal: bool, otherwise: &str) -> Outcome {
    if is_equal { (State::Present, String::new()) } else { (State::Skipped, otherwise.into()) }
}

pub(super) fn restored() -> Outcome {
    (State::Restored, String::new())
}

/// The data that a restore writes.
#[derive(Clone, Debug)]
pub enum Content {
    Item(Item),
    Episode(BroadcastKey, Arc<Episode>),
    Upload(BroadcastKey, Arc<Clip>),
    Download(UniqueId, Arc<Download>),
    File(FileName, StoredFile),
    /// A key of the store, and its value.
    Key(Bytes, Bytes),
    /// The keys and the values by which a repeated import recognizes what it has brought.
    ImportRecord(Arc<BTreeMap<Bytes, Bytes>>),
    /// The item has its result from the start, or is restored elsewhere.
    None,
}

/// An item that may be restored.
#[derive(Clone, Debug)]
pub struct Candidate {
    pub kind: Kind,
    /// The mount that it belongs to.
    pub mount: Option<MountName>,
    pub name: String,
    pub content: Content,
    /// The entry from which it comes, unless it comes from a backup.
    pub bin_id: Option<BinId>,
    pub state: State,
    pub notes: Vec<String>,
}

fn broadcast_name(show: &Show, key: &BroadcastKey) -> String {
    format!("{}/{}", show.name, key.episode_id())
}

impl Candidate {
    pub(crate) fn new(kind: Kind, name: impl Into<String>, content: Content) -> Self {
        Self { kind, mount: None, name: name.into(), content, bin_id: None, state: State::Pending, notes: Vec::new() }
    }

    pub fn of_item(item: Item) -> Self {
        let (kind, name) = match &item {
            Item::Track { track, .. } => (Kind::Track, track.path().to_owned()),
            Item::Playlist { name, .. } => (Kind::Playlist, name.to_string()),
            Item::Mount(it) => (Kind::Mount, it.name.to_string()),
            Item::Dj(it) => (Kind::Dj, it.name.clone()),
            Item::Show(it) => (Kind::Show, it.show.name.clone()),
            Item::Episode(it) => {
                let content = Content::Episode(it.key, it.episode.clone());
                return Self { mount: Some(it.mount.clone()), ..Self::new(Kind::Episode, &it.name, content) };
            }
        };
        Self {
            mount: item.owner().cloned().filter(|_| kind != Kind::Mount),
            ..Self::new(kind, name, Content::Item(item))
        }
    }

    /// The episodes and uploads of all shows.
    pub(crate) fn of_broadcasts(catalog: &Catalog) -> Vec<Self> {
        let mut all = Vec::new();
        for collection in collections(catalog) {
            let Some((mount, _, show)) = collection.owner else { continue };
            let new = |kind, key, content| Self {
                mount: Some(mount.clone()),
                ..Self::new(kind, broadcast_name(show, key), content)
            };
            let episodes = collection.entries(&catalog.library.episodes);
            all.extend(episodes.map(|(key, it)| new(Kind::Episode, key, Content::Episode(*key, it.clone()))));
            let uploads = collection.entries(&catalog.library.uploads);
            all.extend(uploads.map(|(key, it)| new(Kind::Upload, key, Content::Upload(*key, it.clone()))));
        }
        all
    }

    /// The text that chooses this item and no other.
    pub fn id(&self) -> String {
        match (&self.bin_id, &self.content, &self.mount) {
            (Some(id), ..) => id.to_string(),
            (_, Content::Item(Item::Track { id, .. }), _) => id.to_string(),
            (.., Some(mount)) if self.kind != Kind::Playlist => format!("{}:{mount}/{}", self.kind.name(), self.name),
            _ => format!("{}:{}", self.kind.name(), self.name),
        }
    }

    /// The item in a sentence, such as `the show Jazz on /live.mp3`.
    pub(crate) fn label(&self) -> String {
        let place = self.mount.as_ref().map(|mount| format!(" on {mount}")).unwrap_or_default();
        format!("the {} {}{place}", self.kind.name(), self.name)
    }

    /// The audio that it refers to.
    pub fn audio(&self) -> Vec<NeededAudio> {
        match &self.content {
            Content::Item(Item::Track { id, track }) => vec![NeededAudio::of_track(*id, track)],
            Content::Episode(key, episode) => {
                episode.clips().map(|clip| NeededAudio::of_clip(clip, AudioUse::Episode(*key))).collect()
            }
            Content::Upload(key, clip) => vec![NeededAudio::of_clip(clip, AudioUse::Upload(*key))],
            _ => Vec::new(),
        }
    }

    /// The size of a file or a value in the replicated store. Other items are too small to count.
    pub(crate) fn stored_bytes(&self) -> u64 {
        match &self.content {
            Content::File(_, file) => file.bytes as u64,
            Content::Key(_, value) => value.len() as u64,
            Content::ImportRecord(entries) => entries.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum(),
            _ => 0,
        }
    }

    /// Skips a mount or a DJ that somebody has deleted, perhaps to end their access.
    pub fn skip_unnamed_login(&mut self) {
        let id = autoradio_text::shell::quote(self.id());
        self.end(State::Skipped, format!("its old password would work again; to restore it, name it: {id}"));
    }

    pub fn end(&mut self, state: State, note: impl Into<String>) {
        self.state = state;
        self.notes.extend(Some(note.into()).filter(|note| !note.is_empty()));
    }

    pub fn info(&self) -> ItemInfo {
        let bytes = match &self.content {
            Content::Item(Item::Track { track, .. }) => track.bytes,
            Content::Episode(_, episode) => episode.clips().map(|clip| clip.track.bytes).sum(),
            Content::Upload(_, clip) => clip.track.bytes,
            Content::File(_, file) => file.bytes as u64,
            _ => 0,
        };
        let state = match self.state {
            State::Pending => "",
            State::Restored => "restored",
            State::Present => "present",
            State::Skipped => "skipped",
            State::Failed => "failed",
        };
        ItemInfo {
            id: self.id(),
            kind: self.kind.name().into(),
            mount: self.mount.as_ref().map(ToString::to_string).unwrap_or_default(),
            name: self.name.clone(),
            bytes,
            state: state.into(),
            notes: self.notes.clone(),
            ..ItemInfo::default()
        }
    }
}

/// The tracks, episodes and uploads that need this audio, by kind and name.
pub fn describe_audio(catalog: &Catalog, audio: &[NeededAudio]) -> Vec<Candidate> {
    let track = |id| Some(Candidate::of_item(Item::Track { id, track: catalog.library.tracks.get(&id)?.clone() }));
    let tracks = audio.iter().filter(|it| it.used_by == AudioUse::Track).filter_map(|it| track(it.audio.track));
    let uses = BTreeSet::from_iter(audio.iter().map(|it| it.used_by));
    let mut all =
        if uses.iter().all(|it| *it == AudioUse::Track) { Vec::new() } else { Candidate::of_broadcasts(catalog) };
    all.retain(|it| it.audio().iter().any(|audio| uses.contains(&audio.used_by)));
    all.extend(tracks);
    all.sort_by(|one, other| (one.kind, &one.name).cmp(&(other.kind, &other.name)));
    all
}

/// Counts the items that need this audio, and names the first ones: `2 tracks (a.mp3, b.mp3)`.
pub fn name_some(catalog: &Catalog, audio: &[NeededAudio]) -> String {
    let items = describe_audio(catalog, audio);
    let mut names = Vec::from_iter(items.iter().take(NAMED_MAX).map(|it| it.name.as_str()));
    names.extend((items.len() > NAMED_MAX).then_some("…"));
    format!("{} ({})", NeededAudio::count(audio), names.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_in_the_order_of_the_kinds() {
        assert!(Kind::NAMES.iter().all(|(kind, name)| kind.name() == *name));
    }
}
