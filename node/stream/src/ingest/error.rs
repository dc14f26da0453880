//! The reasons for rejecting a source or a title.

use autoradio_cluster::password;

use crate::origin::{ClaimError, StoreError};

/// Why a source or a title was rejected. Each protocol maps this to its own response.
///
/// The first three variants are permanent failures. After any other error, the client should retry, possibly on another
/// node.
#[derive(Debug, thiserror::Error)]
pub enum IngestError {
    /// The mount does not exist.
    #[error("there is no such mount")]
    UnknownMount,
    /// The credentials are missing or wrong, or the DJ is outside their time slot.
    #[error("wrong user name or password, or outside the DJ's time slot")]
    Unauthorized,
    /// Another source holds the mount.
    #[error("another source is sending to the mount")]
    MountInUse,
    /// The password was not checked, because too many checks are queued.
    ///
    /// This must not be reported as a wrong password. Encoders do not retry after a wrong password, so an attacker
    /// could take stations off the air by filling the queue with guesses.
    #[error(transparent)]
    PasswordChecksBusy(#[from] password::Busy),
    /// The connection limiter evicted the connection before it had authenticated.
    #[error("this node has too many connections and closed this one; try again")]
    Evicted,
    /// This node is drained, and another node is healthy.
    #[error("this node is drained and takes no new sources; connect to another node")]
    Drained,
    /// The sender wants to move only to a node with a majority, and this node has none.
    #[error("the sender asked for a node that can reach a majority, and this node cannot")]
    SenderNeedsMajority,
    /// The cluster accepts sources only with a majority, and this node has none.
    #[error("this node cannot reach a majority, and the cluster setting sources-need-majority is on; try another node")]
    ClusterNeedsMajority,
    /// The sender already has a working connection to this node.
    #[error("this sender is already on air on this node")]
    AlreadyOnAir,
    /// The claim on the mount could not be recorded.
    #[error(transparent)]
    ClaimNotRecorded(StoreError),
}

impl From<ClaimError> for IngestError {
    fn from(error: ClaimError) -> Self {
        match error {
            ClaimError::MountInUse => Self::MountInUse,
            ClaimError::NotRecorded(error) => Self::ClaimNotRecorded(error),
        }
    }
}
