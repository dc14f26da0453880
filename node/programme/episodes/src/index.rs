//! Writes the entries of episodes and uploads to the replicated store.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_files::DataError;
use autoradio_library::LibraryError;
use autoradio_machine::{Catalog, Command, MountName, Response, library::LibraryWrite};

/// How often a write is tried while other writes change the same entries.
const ATTEMPTS_MAX: usize = 5;

/// Derives a write from the current catalog, and proposes it. With a `requester`, it needs their permission for
/// `mount`, and appears in the audit log.
pub(crate) async fn write(
    raft: &RaftHandle,
    (requester, mount): (Option<&Requester>, Option<&MountName>),
    build: impl Fn(&Catalog, LibraryWrite) -> Result<LibraryWrite, LibraryError>,
) -> Result<(), LibraryError> {
    for _ in 0..ATTEMPTS_MAX {
        raft.barrier().await?;
        let catalog = raft.catalog();
        let empty = LibraryWrite::new(mount.cloned(), catalog.revision);
        let write = build(&catalog, empty.clone())?;
        if write == empty {
            return Ok(());
        }
        let command = Command::Library(write);
        let proposed = match requester {
            Some(requester) => raft.propose_as(requester, command).await?,
            None => {
                let checked = raft.read(|machine| machine.check_values(&command));
                checked.map_err(|refusal| DataError::Blocked(refusal.to_string()))?;
                raft.propose(command).await?
            }
        };
        if matches!(proposed.response, Response::Txn { succeeded: true, .. }) {
            return Ok(());
        }
    }
    Err(LibraryError::Busy)
}
