//! Takes over a relay from a node that may be dead, and resumes where that node stopped.

use std::time::Duration;

use autoradio_machine::{Catalog, Origin, RELAY_PRIORITY};
use autoradio_stream::origin::{Urgency, claim};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::pull::{Found, Puller};

/// If the holder has not responded after this time plus a round trip, it is probably dead. The upstream connection is
/// then opened before the takeover is confirmed.
const UNANSWERED: Duration = Duration::from_millis(600);

impl Puller<'_> {
    /// Takes over the mount if necessary, and opens the first stream. Returns the epoch of the takeover, if any, and
    /// the stream. Returns `None` if the current holder is alive. The upstream server is contacted only once the holder
    /// is probably dead.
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

    /// Claims the mount from a holder that may be dead. Returns `None` if the holder is alive.
    async fn overtake(&self, catalog: &Catalog) -> Option<Option<u64>> {
        let me = self.ctx().raft.node_id();
        let present = catalog.origins.get(self.name).map(|claim| claim.origin.clone());
        let Some(present) = present.filter(|present| !present.is_fallback() && present.node != me) else {
            return Some(None);
        };
        let origin = Origin { node: me, priority: RELAY_PRIORITY, ..Origin::clone(&present) };
        match claim(self.claims, &self.live, &origin, Urgency::Usual).await {
            Ok(held) => Some(Some(held.epoch)),
            Err(error) => {
                tracing::debug!(mount = %self.name, "cannot take over the relay: {error}");
                None
            }
        }
    }
}

//~ UNANSWERED>HOLDER_TIMEOUT overtake>take_over overtaken>takeover sure>confirmed _sure>_confirmed present>holder
