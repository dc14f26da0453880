//! Takes over a relay from a node that may be dead, and resumes where that node stopped.

use autoradio_machine::{Catalog, Origin, RELAY_PRIORITY};
use autoradio_stream::origin::{Urgency, claim};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::pull::{OpenStream, Puller};

impl Puller<'_> {
    /// Takes over the mount if necessary, and opens the first stream. Returns the epoch of the takeover, if any, and
    /// the stream. Returns `None` if the current holder is alive. The upstream server is contacted only once the holder
    /// is probably dead, but without waiting for the takeover to be confirmed.
    pub(super) async fn begin(&self, catalog: &Catalog) -> Option<(Option<u64>, Result<OpenStream, String>)> {
        let confirmed = CancellationToken::new();
        let takeover = async {
            let claimed = self.take_over(catalog).await.ok_or(())?;
            confirmed.cancel();
            Ok(claimed)
        };
        let found = async {
            let _confirmed = timeout(self.ctx().deadline(&self.live).dead_holder_time(), confirmed.cancelled()).await;
            Ok::<_, ()>(self.find(self.url_order()).await)
        };
        tokio::try_join!(takeover, found).ok()
    }

    /// Claims the mount from a holder that may be dead. Returns `None` if the holder is alive.
    async fn take_over(&self, catalog: &Catalog) -> Option<Option<u64>> {
        let me = self.ctx().raft.node_id();
        let holder = catalog.origins.get(self.name).map(|claim| claim.origin.clone());
        let Some(holder) = holder.filter(|holder| !self.is_covered() && !holder.is_stand_in() && holder.node != me)
        else {
            return Some(None);
        };
        let origin =
            Origin { node: me, priority: RELAY_PRIORITY, slot_start_ms: self.job.start_ms(), ..Origin::clone(&holder) };
        match claim(self.claims, &self.live, &origin, Urgency::Normal).await {
            Ok(held) => Some(Some(held.epoch)),
            Err(error) => {
                tracing::debug!(mount = %self.name, "cannot take over the relay: {error}");
                None
            }
        }
    }
}
