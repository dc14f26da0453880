//! Applies a DJ's dates and weekly slots to their connected source.

use autoradio_machine::{Catalog, Dj};
use autoradio_media::playout::SourceKind;
use jiff::tz::TimeZone;

use super::Pump;
use crate::{
    origin::release,
    schedule::{self, Access},
};

/// The result of the latest check of a source's schedule.
pub(super) struct ScheduleState {
    pub(super) access: Access,
    /// The name of the time zone that was loaded last, and the zone if this node knows it.
    zone: Option<(String, Option<TimeZone>)>,
}

impl Default for ScheduleState {
    fn default() -> Self {
        Self { access: Access::Open { slot_start_ms: None }, zone: None }
    }
}

impl Pump {
    /// Checks the schedule. A DJ whose slot has ended, and whose next slot starts soon, goes off air and waits for it.
    pub(super) async fn check_schedule(&mut self, catalog: &Catalog) {
        let Some(dj) = catalog.mounts.get(self.live.name()).and_then(|mount| mount.djs.get(&self.origin.dj)) else {
            return;
        };
        let time = self.claims.context().peers.keyring().time();
        let (now_ms, is_time_known) =
            (time.now_ms(), time.is_settled() || (dj.slots.is_empty() && dj.until_ms.is_none()));
        let (was_early, is_on_air) = (self.is_early(), self.is_on_air());
        self.schedule.access = match self.time_zone(dj).await.filter(|_| is_time_known) {
            Some(zone) => schedule::access(dj, &zone, now_ms),
            None if is_time_known && dj.until_ms.is_some_and(|until_ms| until_ms <= now_ms) => Access::Closed,
            // Without the time or its zone, the slot is unknown. Neither start nor end a show.
            None if is_on_air => Access::Open { slot_start_ms: self.origin.slot_start_ms },
            None => Access::Early,
        };
        if is_on_air && self.is_early() {
            self.step_aside("the DJ's slot has ended, and their next slot starts soon");
            release(self.claims.context(), self.live.name().clone(), self.epoch);
        }
        if was_early {
            self.origin.since_ms = Some(now_ms);
        }
        // The rank of a source on air is part of its claim, so an edit applies when the source next goes on air.
        if !self.is_on_air() {
            self.origin.slot_start_ms = self.schedule.access.slot_start_ms();
            if Dj::PRIORITIES.contains(&self.origin.priority) {
                (self.origin.priority, self.control.priority) = (dj.priority, dj.priority);
            }
        }
    }

    /// Whether another DJ's slot is starting. This source would otherwise be on air for an instant between two shows.
    pub(super) async fn yields_to_next_slot(&mut self, catalog: &Catalog) -> bool {
        let Some(mount) = catalog.mounts.get(self.live.name()) else { return false };
        let Some(scheduled) = mount.djs.values().find(|dj| !dj.slots.is_empty()) else { return false };
        let Some(zone) = self.time_zone(scheduled).await else { return false };
        let now_ms = self.claims.context().peers.keyring().time().now_ms();
        mount.djs.values().any(|dj| schedule::is_about_to_outrank(dj, self.origin.rank(), &zone, now_ms))
    }

    /// Whether the source is waiting for its DJ's slot.
    pub(super) fn is_early(&self) -> bool {
        self.schedule.access == Access::Early
    }

    /// Whether the source is a file that must not be read yet, so that the slot begins with the start of the file.
    pub(super) fn is_early_file(&self) -> bool {
        self.is_early() && self.regulator.kind() == SourceKind::File
    }

    async fn time_zone(&mut self, dj: &Dj) -> Option<TimeZone> {
        if dj.slots.is_empty() {
            return Some(TimeZone::UTC);
        }
        let name = self.claims.context().raft.settings().timezone.clone();
        if self.schedule.zone.as_ref().is_none_or(|(loaded, _)| *loaded != name) {
            let zone = schedule::time_zone(dj, &name).await;
            let zone = zone.inspect_err(|error| tracing::warn!(mount = %self.live.name(), "{error}")).ok();
            self.schedule.zone = Some((name, zone));
        }
        self.schedule.zone.as_ref().and_then(|(_, zone)| zone.clone())
    }
}
