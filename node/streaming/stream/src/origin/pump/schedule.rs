//! Applies a DJ's dates and weekly slots to their connected source.

use autoradio_machine::{Dj, Mount, MountName, Origin};
use jiff::tz::TimeZone;

use crate::{
    Context,
    schedule::{self, Access},
};

/// The result of the latest check of a source's schedule.
pub(super) struct Schedule {
    access: Access,
    /// The name of the time zone that was loaded last, and the zone if this node knows it.
    zone: Option<(String, Option<TimeZone>)>,
}

impl Schedule {
    pub(super) fn new() -> Self {
        Self { access: Access::Open { slot_start_ms: None }, zone: None }
    }

    pub(super) fn access(&self) -> &Access {
        &self.access
    }

    /// Whether the source is waiting for its DJ's slot.
    pub(super) fn is_early(&self) -> bool {
        self.access == Access::Early
    }

    /// Updates the access, and returns the time of the check. `on_air` is the source's claim, if it has one.
    pub(super) async fn check(&mut self, ctx: &Context, name: &MountName, dj: &Dj, on_air: Option<&Origin>) -> u64 {
        let time = ctx.peers.keyring().time();
        let is_time_known = time.is_settled() || (dj.slots.is_empty() && dj.until_ms.is_none());
        let now_ms = time.now_ms();
        self.access = match self.time_zone(ctx, name, dj).await.filter(|_| is_time_known) {
            Some(zone) => schedule::access(dj, &zone, now_ms),
            None if is_time_known && dj.until_ms.is_some_and(|until_ms| until_ms <= now_ms) => Access::Closed,
            // Without the time or its zone, the slot is unknown. Neither start nor end a show.
            None => on_air.map_or(Access::Early, |origin| Access::Open { slot_start_ms: origin.slot_start_ms }),
        };
        now_ms
    }

    /// Whether another DJ's slot is starting. This source would otherwise be on air for an instant between two shows.
    pub(super) async fn yields(&mut self, ctx: &Context, name: &MountName, mount: &Mount, origin: &Origin) -> bool {
        let Some(scheduled) = mount.djs.values().find(|dj| !dj.slots.is_empty()) else { return false };
        let Some(zone) = self.time_zone(ctx, name, scheduled).await else { return false };
        let now_ms = ctx.peers.keyring().time().now_ms();
        mount.djs.values().any(|dj| schedule::is_about_to_outrank(dj, origin.rank(), &zone, now_ms))
    }

    async fn time_zone(&mut self, ctx: &Context, mount: &MountName, dj: &Dj) -> Option<TimeZone> {
        if dj.slots.is_empty() {
            return Some(TimeZone::UTC);
        }
        let name = ctx.raft.settings().timezone.clone();
        if self.zone.as_ref().is_none_or(|(loaded, _)| *loaded != name) {
            let zone = schedule::time_zone(dj, &name).await;
            let zone = zone.inspect_err(|error| tracing::warn!(%mount, "{error}")).ok();
            self.zone = Some((name, zone));
        }
        self.zone.as_ref().and_then(|(_, zone)| zone.clone())
    }
}
