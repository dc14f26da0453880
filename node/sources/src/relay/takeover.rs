//! Takes a relay from a node that may be dead, and begins where it ended.

use std::time::Duration;

use autoradio_machine::{Catalog, Origin, RELAY_PRIORITY};
use autoradio_stream::origin::{Urgency, claim};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::pull::{Found, Puller};

/// A node that did not answer for so long is likely to be dead: another connection is made before it is sure. Beyond
/// the time that one question to it takes.
const UNANSWERED: Duration = Duration::from_millis(600);

impl Puller<'_> {
    /// What there is to begin with: the epoch that was taken from a dead node, if there was one, and a stream. `None` where the node
    /// lives that fetches the mount. Other stations are not asked before it is likely that it does not.
    pub(super) async fn begin(&self, catalog: &Catalog) -> Option<(Option<u64>, Result<Found, String>)> {
        let sure = CancellationToken::new();
        let overtaken = async {
            let claimed = self.overtake(catalog).await.ok_or(())?;
            sure.cancel();
            Ok(claimed)
        };
        let found = async {
            let _sure = timeout(self.claims.context().peers.consensus_timeout(UNANSWERED), sure.cancelled()).await;
            Ok::<_, ()>(self.find(self.in_order()).await)
        };
        tokio::try_join!(overtaken, found).ok()
    }

    /// Takes the mount from the node that has it, where that may be dead; `None` if it lives.
    async fn overtake(&self, catalog: &Catalog) -> Option<Option<u64>> {
        let me = self.ctx().raft.node_id();
        let present = catalog.origins.get(self.name).map(|claim| claim.origin.clone());
        let Some(present) = present.filter(|present| !present.is_fallback() && present.node != me) else {
            return Some(None);
        };
        let origin = Origin { node: me, priority: RELAY_PRIORITY, ..Origin::clone(&present) };
        match claim(self.claims, &self.live, &origin, Urgency::Usual).await {
            Ok(held) => Some(Some(held.epoch)),
            Err(refuse) => {
                tracing::debug!(mount = %self.name, "its node fetches it on: {}", refuse.text());
                None
            }
        }
    }
}
