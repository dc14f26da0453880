//! A source that is connected but not on air: how it is displaced, and when it returns.

use std::time::Duration;

use autoradio_machine::{Catalog, Origin};
use autoradio_media::StreamItem;
use autoradio_placement::{
    claims::may_contest,
    fallback::is_holder_suspect,
    takeover::{has_moved, may_return},
};
use tokio_util::sync::CancellationToken;

use super::{EndReason, Login, Pump};
use crate::{
    logs::WaitingSource,
    origin::{Urgency, Writer, seize},
};

/// A displaced source waits this long before it tries to return, so that its successor can make its claim.
const DISPLACED_DELAY: Duration = Duration::from_secs(1);
/// The time between a waiting source's attempts to go on air.
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// A source counts as sending while its mount's audio is behind real time by less than this duration plus one frame.
const SENDING_DEFICIT: Duration = Duration::from_secs(1);

impl Pump {
    /// Marks the source as starting off air, because the mount is playing a fallback or a source with a higher
    /// priority.
    pub fn covered(mut self) -> Self {
        self.regulator.cover();
        self
    }

    /// Takes the source off the air in favour of another source or a fallback, and keeps its connection open.
    pub(super) fn step_aside(&mut self, why: &str) {
        self.control.displace = CancellationToken::new();
        if let Some(writer) = self.writer.take() {
            self.title = self.title.take().or(writer.into_title());
            tracing::info!(mount = %self.live.name(), epoch = self.epoch, "the source is off the air but stays connected: {why}");
        }
        self.regulator.cover();
        (self.waiting, self.next_attempt) = (Some(WaitingSource::new(&self.live)), self.now() + DISPLACED_DELAY);
    }

    /// Whether to claim the mount back from a rival with a higher epoch.
    pub(super) fn contests(&self, rival: &Origin) -> bool {
        let is_fenced = self.live.with_log(|log| log.fenced_below()) > self.epoch;
        let is_recent =
            self.live.playout().deficit().is_some_and(|deficit| deficit < SENDING_DEFICIT + self.buffer().frame);
        !has_moved(&self.origin, rival)
            && may_contest(&self.origin, rival, is_fenced, is_recent && !self.health.is_dead_air())
    }

    /// Reacts to a claim with a higher epoch. Returns the end reason if the source must end.
    pub(super) async fn overtaken_by(&mut self, rival: &Origin, contests: bool) -> Option<EndReason> {
        if contests {
            self.live.slot().set_needs_merge(true);
            match self.claim_again().await {
                Ok(()) => return None,
                Err(why) => {
                    tracing::info!(mount = %self.live.name(), "another source has claimed the mount, and this node cannot claim it back: {why}")
                }
            }
        }
        // A working encoder that loses the mount after a partition stays connected, because the winning source's
        // password may turn out to be revoked.
        let stays = contests && self.login != Login::internal();
        if (rival.rank() == self.origin.rank() && !stays) || self.reconnects_by_itself() {
            return Some(EndReason::Overtaken);
        }
        self.step_aside("another source took the mount over");
        None
    }

    /// Whether this is a relay that is off air because another source (not a fallback) holds the mount. Such a relay
    /// can disconnect and reconnect later.
    pub(super) fn is_needless_relay(&self, catalog: &Catalog) -> bool {
        let is_own = |origin: &Origin| origin.is_relay() && origin.node == self.origin.node;
        let holder = catalog.origins.get(self.live.name()).map(|claim| &claim.origin);
        self.origin.is_relay()
            && !self.is_on_air()
            && holder.is_some_and(|holder| !holder.is_fallback() && !is_own(holder))
    }

    /// Puts the waiting source on air if it has new frames. In addition, either the mount must be available to this
    /// source, or listeners' buffers must be about to run empty.
    pub(super) async fn try_to_return(&mut self, catalog: &Catalog) {
        if self.now() < self.next_attempt || !self.regulator.is_ready(self.live.playout().now()) {
            return;
        }
        if self.is_early() {
            return self.regulator.cover();
        }
        let yields = !catalog.origins.contains_key(self.live.name()) && self.yields_to_next_slot(catalog).await;
        let (name, view) = (self.live.name(), self.claims.context().view.now());
        let present = catalog.origins.get(name);
        // A source that sends dead air may take an unclaimed mount, but never replaces other audio.
        if self.health.is_dead_air() && present.is_some() {
            return;
        }
        let is_suspect = present.is_some_and(|claim| is_holder_suspect(&view, name, claim));
        // Take over one request earlier than the fallback would.
        let deadline = self.claims.context().deadline(&self.live);
        let lead = deadline.request_time() + if is_suspect { deadline.dead_holder_time() } else { Duration::ZERO };
        let limit = self.buffer().stall_limit().saturating_sub(lead).max(SENDING_DEFICIT + self.buffer().frame);
        let is_low = self.live.playout().deficit().is_none_or(|deficit| deficit >= limit)
            && self.live.reported_end(&view) <= self.live.newest();
        if is_low || (!yields && may_return(&view, name, present, &self.origin)) {
            let urgency =
                if is_low && self.live.playout().deficit().is_some() { Urgency::BuffersLow } else { Urgency::Normal };
            match seize(&self.claims, &self.live, (&self.origin, &self.control), urgency).await {
                Ok((handle, held)) => {
                    let writer = Writer::start(&self.claims, &self.live, handle, self.origin.clone(), held).await;
                    return self.return_with(writer);
                }
                Err(error) => tracing::debug!(mount = %name, "the waiting source cannot go on air yet: {error}"),
            }
            self.next_attempt = self.now() + RETRY_AFTER;
        }
        self.regulator.cover();
    }

    /// Puts the waiting source on air with `writer`, replacing the audio that the mount has played meanwhile.
    pub(super) fn return_with(&mut self, mut writer: Writer) {
        self.epoch = writer.epoch();
        // The writer has fetched the end of the log, which may show another format than this node knew.
        self.review_route();
        if !self.conversion.awaits_output {
            writer.begin(&self.origin.content_type);
        }
        writer.handle().set_codec(self.codec.clone());
        let stored_title = self.live.slot().take_title(&self.origin.dj);
        self.title = stored_title.clone().or(self.title.take());
        if let Some(title) = &self.title {
            writer.title(title);
        }
        // The stored title is newer than the titles in the queue.
        self.enqueue(stored_title.map(StreamItem::Title));
        let what = if self.origin.is_relay() {
            "the mount is now fetched from another station"
        } else {
            "the waiting source is on air"
        };
        tracing::info!(mount = %self.live.name(), epoch = self.epoch, "{what}");
        self.regulator.go_on_air();
        (self.writer, self.waiting, self.has_played) = (Some(writer), None, false);
    }
}
