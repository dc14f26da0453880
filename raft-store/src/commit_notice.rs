//! Commit notices, which the leader attaches to its response to a forwarded proposal.
//!
//! A follower that forwarded a proposal responds to its client only after it has applied the entry itself. Normally the
//! follower would learn of the commit from the next append, which the leader sends after its response. To save that
//! wait, the response carries a notice: an empty append from the leader of the entry's term, with the entry as both
//! `prev_log_id` and `leader_commit`. Like any append, the notice may arrive late, twice or never.

use autoradio_machine::LogIndex;
use bytes::Bytes;
use futures_util::future::BoxFuture;

use crate::{
    Consensus, ConsensusError, ProposalResult, RpcKind,
    messages::{self, AppendRequest},
    rounds::stopped,
    types::{Vote, log_id},
};

impl Consensus {
    /// On the leader that wrote `proposed`: builds the notice for the follower that forwarded the proposal.
    ///
    /// # Errors
    /// `Stopped` if the notice cannot be encoded.
    pub fn commit_notice(&self, proposed: &ProposalResult) -> Result<Bytes, ConsensusError> {
        let (node_id, ProposalResult { index, term, .. }) = (self.with_status(|status| status.node_id), proposed);
        let entry = log_id(*term, node_id, *index);
        let append = AppendRequest {
            vote: Vote::new_committed(*term, node_id),
            prev_log_id: Some(entry),
            entries: Vec::new(),
            leader_commit: Some(entry),
        };
        messages::encode(&append).map_err(stopped)
    }

    /// On a follower: processes a notice, unless the entry at `index` is already known to be committed.
    ///
    /// # Errors
    /// As [`Consensus::handle`].
    pub fn handle_commit_notice(&self, index: LogIndex, notice: Bytes) -> BoxFuture<'_, Result<(), ConsensusError>> {
        Box::pin(async move {
            // Skip a notice that adds nothing. Many proposals share a log entry, and one notice per entry is enough.
            if self.noticed_commit_index.fetch_max(index, std::sync::atomic::Ordering::Relaxed) >= index
                || self.applied_index() >= index
            {
                return Ok(());
            }
            self.handle(RpcKind::Append, notice).await.map(drop)
        })
    }
}
