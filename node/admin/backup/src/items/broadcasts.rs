//! Decides which episodes and uploads of a mount are restored. This module does no IO.

use std::collections::BTreeSet;

use autoradio_episodes::kept_until_ms;
use autoradio_machine::{
    Catalog, MountName,
    library::{BroadcastKey, Episode, LibraryWrite},
};

use super::{
    Candidate, Content, State,
    candidate::{Outcome, existing, restored},
};

fn guid_of(key: &BroadcastKey, episode: &Episode) -> String {
    episode.guid_in(key.show, &key.episode_id())
}

/// Whether an episode of the show has the guid that was set for this one. Podcast apps would show only one of them.
fn has_guid(catalog: &Catalog, mount: &MountName, key: &BroadcastKey, episode: &Episode) -> bool {
    !episode.guid.is_empty() && catalog.episode_with_guid(mount, key.show, &episode.guid).is_some()
}

pub(super) fn plan(catalog: &Catalog, items: &[&mut Candidate], now_ms: u64) -> (LibraryWrite, Vec<Outcome>) {
    let (library, mut write) = (&catalog.library, LibraryWrite::new(items[0].mount.clone(), catalog.revision));
    let (mut outcomes, mut guids) = (Vec::new(), BTreeSet::new());
    for item in items {
        let (Content::Episode(key, _) | Content::Upload(key, _)) = &item.content else { continue };
        let mount = item.mount.as_ref().filter(|name| catalog.owns_broadcast(name, key));
        let owner = mount.and_then(|name| {
            let mount = &**catalog.mounts.get(name)?;
            Some((name, mount, mount.show(key.show)?))
        });
        outcomes.push(match (&item.content, owner) {
            (_, None) => (State::Skipped, "its show does not exist".into()),
            (Content::Episode(_, episode), Some(owner)) => match library.episodes.get(key) {
                Some(present) => existing(present == episode, "the show has this episode in another form"),
                None if kept_until_ms(catalog, owner, (key, episode), now_ms).is_some_and(|ms| ms <= now_ms) => {
                    (State::Skipped, "it has expired; first let the show's episodes expire later".into())
                }
                None if has_guid(catalog, owner.0, key, episode)
                    || !guids.insert((key.show, guid_of(key, episode))) =>
                {
                    (State::Skipped, "another episode has its guid; delete that one first".into())
                }
                None => {
                    write = write.episode(*key, None, Some(episode), 0);
                    restored()
                }
            },
            (Content::Upload(_, clip), _) => match library.uploads.get(key) {
                Some(present) => existing(present == clip, "the broadcast has another file"),
                None => {
                    write = write.upload(*key, None, Some(clip), 0);
                    restored()
                }
            },
            _ => (State::Pending, String::new()),
        });
    }
    (write, outcomes)
}
