//! How much of a node's disk one person may use. This module does no IO.

use std::time::Duration;

use autoradio_machine::{Catalog, MountName, library::EpisodeSource};
use serde::{Deserialize, Serialize};

use crate::LibraryError;

/// The most unfinished uploads of one person on a node. radioctl and the console have at most four at a time.
const UNFINISHED_MAX: usize = 32;
/// An upload that has not grown for this long reserves no room, and gives way to a newer one of the same person.
const IDLE: Duration = Duration::from_secs(120);

/// Whose upload or edit something is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// The name in the audit log.
    pub name: String,
    /// The mount and the login, if the person is a DJ.
    pub dj: Option<(MountName, String)>,
}

impl Person {
    /// The size of the files that stand in the index for a DJ's shows, without those that the station has recorded.
    pub(crate) fn indexed_bytes(&self, catalog: &Catalog) -> Option<u64> {
        let (mount, dj) = self.dj.as_ref()?;
        let shows = catalog.mounts.get(mount).into_iter().flat_map(|it| &it.shows).filter(|show| show.has_dj(dj));
        let of_show = |id| {
            let uploads = catalog.uploads(mount, id).into_iter().map(|(_, clip)| clip.track.bytes);
            let episodes = catalog.episodes(mount, id).into_iter().map(|(_, episode)| {
                let is_uploaded = episode.source == EpisodeSource::Replacement;
                let trimmed_bytes = episode.trim.as_ref().map_or(0, |trim| trim.clip.track.bytes);
                if is_uploaded { episode.untrimmed.track.bytes + trimmed_bytes } else { 0 }
            });
            uploads.chain(episodes).sum::<u64>()
        };
        Some(shows.map(|show| of_show(show.id)).sum())
    }

    pub(crate) fn is_deleted(&self, catalog: &Catalog) -> bool {
        self.dj.as_ref().is_some_and(|(mount, dj)| catalog.mounts.get(mount).is_none_or(|it| !it.djs.contains_key(dj)))
    }
}

/// Checks that a person may use `needed_bytes` of the room, which excludes the reserve. `stored_bytes` is what they
/// have stored already, if they are a DJ. A DJ must leave as much room as they take.
pub(crate) fn check(needed_bytes: u64, room_bytes: u64, stored_bytes: Option<u64>) -> Result<(), LibraryError> {
    match stored_bytes {
        _ if needed_bytes > room_bytes => Err(LibraryError::NoRoom),
        Some(stored_bytes) if stored_bytes + needed_bytes > room_bytes - needed_bytes => {
            Err(LibraryError::Limit(format!(
                "a DJ may use only half of the free disk space; your files take {} MB, and this needs {} MB more. \
                 Removed and replaced files count for another day. Send a smaller file, or ask an owner",
                stored_bytes.div_ceil(1_000_000),
                needed_bytes.div_ceil(1_000_000)
            )))
        }
        _ => Ok(()),
    }
}

/// An upload that is on the disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Partial {
    pub(crate) is_own: bool,
    pub(crate) received_bytes: u64,
    pub(crate) total_bytes: u64,
    /// The time since it last grew. It is zero while its task runs or waits.
    pub(crate) age: Duration,
}

/// Admits a new upload of `bytes` beside `others`. Returns the indexes of those that must be deleted first.
pub(crate) fn admit(
    bytes: u64,
    others: &[Partial],
    room_bytes: u64,
    stored_bytes: Option<u64>,
) -> Result<Vec<usize>, LibraryError> {
    // Without this, several uploads could fill the disk together, and none of them could finish.
    let arriving = others.iter().filter(|it| !it.is_own && it.age < IDLE);
    let promised_bytes: u64 = arriving.map(|it| it.total_bytes.saturating_sub(it.received_bytes)).sum();
    let mut own = Vec::from_iter(others.iter().enumerate().filter(|(_, it)| it.is_own));
    own.sort_by_key(|(_, it)| it.age);
    let room_bytes =
        (room_bytes + own.iter().map(|(_, it)| it.received_bytes).sum::<u64>()).saturating_sub(promised_bytes);
    // The stored copy needs as much room as the upload.
    check(2 * bytes, room_bytes, stored_bytes)?;
    let mut evicted = Vec::new();
    loop {
        let total_bytes = bytes + own.iter().map(|(_, it)| it.total_bytes).sum::<u64>();
        if own.len() < UNFINISHED_MAX && check(2 * total_bytes, room_bytes, stored_bytes).is_ok() {
            return Ok(evicted);
        }
        let Some((index, _)) = own.pop_if(|(_, it)| it.age >= IDLE) else {
            return Err(LibraryError::Limit(format!(
                "you have {} unfinished uploads on this server, which leave no room for another; let them finish, or \
                 stop them and try again in {} minutes",
                own.len(),
                IDLE.as_secs() / 60
            )));
        };
        evicted.push(index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partial(is_own: bool, total_bytes: u64, age_s: u64) -> Partial {
        Partial { is_own, received_bytes: total_bytes / 2, total_bytes, age: Duration::from_secs(age_s) }
    }

    #[test]
    fn dj_leaves_as_much_room_as_they_take() {
        assert!(check(100, 100, None).is_ok() && check(50, 100, Some(0)).is_ok() && check(30, 100, Some(40)).is_ok());
        assert!(matches!(check(101, 100, None), Err(LibraryError::NoRoom)));
        assert!(matches!(check(31, 100, Some(40)), Err(LibraryError::Limit(_))));
    }

    #[test]
    fn abandoned_uploads_give_way_to_the_same_person_oldest_first() {
        let others = [partial(true, 100, 200), partial(false, 100, 9_000), partial(true, 100, 900)];
        assert_eq!(admit(100, &others, 500, None).unwrap(), [0_usize; 0]);
        assert_eq!(admit(200, &others, 500, None).unwrap(), [2]);
        assert_eq!(admit(300, &others, 500, None).unwrap(), [2, 0]);
        assert!(matches!(admit(301, &others, 500, None), Err(LibraryError::NoRoom)));
    }

    #[test]
    fn arriving_uploads_keep_their_room() {
        assert!(matches!(admit(250, &[partial(false, 100, 1)], 500, None), Err(LibraryError::NoRoom)));
        assert!(matches!(admit(200, &[partial(true, 100, 1)], 500, None), Err(LibraryError::Limit(_))));
    }

    #[test]
    fn number_of_uploads_is_limited_for_each_person() {
        assert!(admit(2, &[partial(true, 2, 1); UNFINISHED_MAX], 1 << 30, None).is_err());
        assert!(admit(2, &[partial(false, 2, 1); UNFINISHED_MAX], 1 << 30, None).is_ok());
    }
}
