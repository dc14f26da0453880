//! The calls that manage who may listen: listener accounts, bans and signed links.

pub(super) mod accounts;
pub(super) mod bans;
pub(super) mod links;
pub(super) mod upkeep;

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Command, ListWrite, Response};
use autoradio_proto::failure;
use tonic::Status;

use crate::error::from_raft;

/// Proposes a write. Returns false if it conflicted with a concurrent change.
pub(crate) async fn write(raft: &RaftHandle, caller: &Requester, write: ListWrite) -> Result<bool, Status> {
    let proposed = raft.propose_as(caller, Command::List(write)).await.map_err(|error| from_raft(&error))?;
    Ok(matches!(proposed.response, Response::Txn { succeeded: true, .. }))
}

fn check_count(what: &str, count: usize, max: usize) -> Result<(), Status> {
    if count > max {
        let reason = format!("{count} {what} exceed the limit of {max} per request; send them in several requests");
        return Err(failure::invalid(reason));
    }
    Ok(())
}

pub(crate) fn conflict(what: &str) -> Status {
    Status::aborted(format!("another client changed the {what} at the same time; try again"))
}
