//! The things that can be restored one by one, from the bin or from a backup.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Deserializer, de::Error};

use crate::{
    Catalog, Dj, Identity, ListenerAccount, Mount, MountIdentity, MountName, UniqueId,
    library::{BroadcastKey, Episode, Playlist, PlaylistName, Track, TrackId},
    show::Show,
};

/// An item with all that it needs to return. `fill.rs` writes the stored form.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Item {
    /// A track. Playlists keep its id while it is deleted.
    Track {
        /// Its id.
        id: TrackId,
        /// Its entry in the library.
        track: Arc<Track>,
    },
    /// A playlist.
    Playlist {
        /// Its name.
        name: PlaylistName,
        /// Its content and settings.
        playlist: Arc<Playlist>,
    },
    /// A mount, with its DJs and shows.
    Mount(Arc<MountItem>),
    /// A DJ.
    Dj(Arc<DjItem>),
    /// A show. Its episodes stay in the library's index, where only the show gives access to them.
    Show(Arc<ShowItem>),
    /// An episode.
    Episode(Arc<EpisodeItem>),
}

/// See [`Item::Mount`].
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct MountItem {
    /// Its path.
    pub name: MountName,
    /// Its settings.
    pub mount: Arc<Mount>,
    /// `None` in a backup from before mounts had identities.
    pub identity: Option<MountIdentity>,
    /// The id of the mount from which it was transcoded.
    pub source_id: Option<UniqueId>,
    /// Its listener accounts.
    pub accounts: BTreeMap<String, Arc<ListenerAccount>>,
}

/// See [`Item::Dj`].
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct DjItem {
    /// The path of their mount.
    pub mount: MountName,
    /// The id of that mount.
    pub mount_id: UniqueId,
    /// Their login name.
    pub name: String,
    /// Their account.
    pub dj: Dj,
    /// As in [`MountItem::identity`].
    pub identity: Option<Identity>,
    /// The shows in which they could send.
    pub shows: Vec<UniqueId>,
}

/// See [`Item::Show`].
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct ShowItem {
    /// The path of its mount.
    pub mount: MountName,
    /// The id of that mount.
    pub mount_id: UniqueId,
    /// Its settings.
    pub show: Show,
    /// The id of each of its DJs. Another person may have the name by now.
    pub dj_ids: BTreeMap<String, UniqueId>,
}

/// See [`Item::Episode`].
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct EpisodeItem {
    /// The path of its mount.
    pub mount: MountName,
    /// Its show's name, a slash and its id.
    pub name: String,
    /// Its key in the library's index.
    #[serde(deserialize_with = "broadcast_key")]
    pub key: BroadcastKey,
    /// Its entry there.
    pub episode: Arc<Episode>,
}

fn broadcast_key<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BroadcastKey, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
}

impl Item {
    /// The mount whose operators may see and restore the item. `None` for shared music.
    #[must_use]
    pub fn owner(&self) -> Option<&MountName> {
        match self {
            Self::Track { track, .. } => track.mount.as_ref(),
            Self::Playlist { playlist, .. } => playlist.mount.as_ref(),
            Self::Mount(item) => Some(&item.name),
            Self::Dj(item) => Some(&item.mount),
            Self::Show(item) => Some(&item.mount),
            Self::Episode(item) => Some(&item.mount),
        }
    }

    /// Whether the episodes of a show, which are stored under this id of its mount, return with the item.
    #[must_use]
    pub fn has_episodes_of(&self, show: UniqueId, mount: UniqueId) -> bool {
        match self {
            Self::Show(item) => item.show.id == show,
            Self::Mount(item) => {
                item.mount.show(show).is_some() && item.identity.as_ref().is_none_or(|it| it.own.owns(mount))
            }
            Self::Track { .. } | Self::Playlist { .. } | Self::Dj(_) | Self::Episode(_) => false,
        }
    }

    /// Whether both are the same item with the same content, so that one makes the other unnecessary.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        let (Self::Mount(one), Self::Mount(other)) = (self, other) else { return self == other };
        // The rest of an identity changes when the mount is restored.
        let own = |item: &MountItem| item.identity.as_ref().map(|it| it.own.clone());
        (&one.name, &one.mount, &one.accounts, own(one)) == (&other.name, &other.mount, &other.accounts, own(other))
    }
}

impl Catalog {
    /// A mount as an item, followed by its DJs and its shows. Empty if there is no such mount.
    #[must_use]
    pub fn items_of_mount(&self, name: &MountName) -> Vec<Item> {
        let Some(mount) = self.mounts.get(name) else { return Vec::new() };
        let (identity, mount_id) = (self.identity(name), self.mount_id(name));
        let source = mount.transcode.as_ref().and_then(|transcode| self.identity(&transcode.source));
        let accounts = self.accounts.get(name).into_iter().flatten().map(|(name, it)| (name.clone(), it.clone()));
        let whole = MountItem {
            name: name.clone(),
            mount: mount.clone(),
            identity: identity.cloned(),
            source_id: source.map(|it| it.own.id),
            accounts: accounts.collect(),
        };
        let djs = mount.djs.iter().map(|(login, dj)| DjItem {
            mount: name.clone(),
            mount_id,
            name: login.clone(),
            dj: dj.clone(),
            identity: identity.and_then(|it| it.djs.get(login)).cloned(),
            shows: mount.shows.iter().filter(|show| show.has_dj(login)).map(|show| show.id).collect(),
        });
        let shows = mount.shows.iter().map(|show| ShowItem {
            mount: name.clone(),
            mount_id,
            show: show.clone(),
            dj_ids: show.djs.iter().filter_map(|dj| Some((dj.clone(), self.dj_id(name, dj)?))).collect(),
        });
        let parts = djs.map(|it| Item::Dj(it.into())).chain(shows.map(|it| Item::Show(it.into())));
        [Item::Mount(whole.into())].into_iter().chain(parts).collect()
    }
}
