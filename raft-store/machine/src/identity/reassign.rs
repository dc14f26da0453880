//! The command that gives the data of an earlier mount or DJ to a current one.

use serde::{Deserialize, Serialize};

use super::{MountIdentity, UniqueId};
use crate::{Machine, MountName, Refusal, Response, schema};

/// Maximum number of earlier ids of one mount or DJ. It keeps the identity of a mount with 200 DJs below 300 kB.
const EARLIER_IDS_MAX: usize = 64;

/// Gives the recordings with an id to a mount, or the shows with an id to one of its DJs. Needs
/// [`crate::Level::EIGHTH`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reassignment {
    /// The mount under whose name the data is stored.
    pub mount: MountName,
    /// The DJ who gets the shows; `None` if the mount gets the recordings.
    pub dj: Option<String>,
    /// The id of the earlier mount or DJ.
    pub id: UniqueId,
    /// Whether the data is taken away again.
    pub undo: bool,
}

impl Machine {
    pub(crate) fn reassign(&mut self, request: &Reassignment) -> Result<Response, Refusal> {
        let Reassignment { mount, dj, id, undo } = request;
        let invalid = |reason: String| schema::invalid(&mount.key(), reason);
        let stored = self.catalog.identities.get(mount).ok_or_else(|| invalid(format!("there is no mount {mount}")))?;
        let mut stored = MountIdentity::clone(stored);
        let identity = match dj {
            Some(dj) => stored.djs.get_mut(dj).ok_or_else(|| invalid(format!("{mount} has no DJ {dj}")))?,
            None => &mut stored.own,
        };
        if *undo {
            if !identity.earlier.remove(id) {
                return Err(invalid(format!("{id} was not reassigned; radioctl audit lists the ids that were")));
            }
        } else if !identity.owns(*id) {
            if identity.earlier.len() >= EARLIER_IDS_MAX {
                return Err(Refusal::Full { what: "reassigned ids".into(), max: EARLIER_IDS_MAX as u64 });
            }
            identity.earlier.insert(*id);
        }
        if dj.is_none() && id.is_none() {
            stored.migrated_from_ms = 0;
        }
        self.put_identity(mount, &stored);
        Ok(Response::Done)
    }
}
