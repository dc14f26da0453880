//! Applies the schedule to a connected source: a DJ's dates, slots and shows, and the start of a show's relay.

use std::sync::Arc;

use autoradio_machine::{Dj, Mount, MountName, Origin, OriginKind, Rank, StationZone};
use autoradio_timetable::{Access, DjTimes, on_air};
use jiff::tz::TimeZone;

use crate::Context;

/// The longest time that a show waits for playout to finish its track.
pub const FINISH_TRACK_MAX_MS: u64 = 600_000;
/// The time around a show's start in which its content claims the mount, as the milliseconds before and after it. The
/// content has as long after the show's DJ has left.
const CONTENT_START_MS: (u64, u64) = (300, 1_000);

/// The priority of a DJ's source. For the DJ of a show it is at least 0, because the show's content would otherwise
/// outrank them.
pub(crate) fn dj_priority(mount: &Mount, name: &str, dj: &Dj) -> i32 {
    if mount.shows.iter().any(|show| show.has_dj(name)) { dj.priority.max(0) } else { dj.priority }
}

/// The result of the latest check of a source's schedule.
pub(super) struct Schedule {
    access: Access,
    /// The time zone that was loaded last, and the result if this node knows it.
    zone: Option<(StationZone, Option<TimeZone>)>,
    /// The last access that was computed, with its mount and its second. Slots and shows begin and end on whole
    /// seconds, and a pump checks its schedule after every read.
    computed: Option<(Arc<Mount>, u64, Access)>,
    /// The rank of the source that holds the mount while this one waits.
    holder: Option<Rank>,
    /// The rank of the last such source that has left, and the time at which it did.
    departure: Option<(Rank, u64)>,
}

impl Schedule {
    pub(super) fn new() -> Self {
        let access = Access::Open { slot_start_ms: None };
        Self { access, zone: None, computed: None, holder: None, departure: None }
    }

    pub(super) fn access(&self) -> &Access {
        &self.access
    }

    /// Whether the source is waiting for its slot or show.
    pub(super) fn is_early(&self) -> bool {
        self.access.is_early()
    }

    /// The cluster time before which the source may not go on air, or 0.
    pub(super) fn start_ms(&self) -> u64 {
        if let Access::Early { slot_start_ms: Some(start_ms) } = self.access { start_ms } else { 0 }
    }

    /// Updates the access, and returns the time of the check. `claimed` is the source's claim, if it has one.
    pub(super) async fn check(
        &mut self,
        ctx: &Context,
        (name, mount): (&MountName, &Arc<Mount>),
        times: DjTimes<'_>,
        claimed: Option<&Origin>,
    ) -> u64 {
        let (time, until_ms) = (&ctx.clock, times.dj.until_ms);
        let is_time_known = time.is_settled() || (!times.is_scheduled() && until_ms.is_none());
        let now_ms = time.now_ms();
        self.access = match self.time_zone(ctx, name, times.is_scheduled()).await.filter(|_| is_time_known) {
            Some(zone) => self.compute(mount, times, &zone, now_ms),
            None if is_time_known && until_ms.is_some_and(|until_ms| until_ms <= now_ms) => Access::Closed,
            // Without the time or its zone, the slot is unknown. Neither start nor end a show.
            None => match claimed {
                Some(origin) => Access::Open { slot_start_ms: origin.slot_start_ms },
                None if self.is_early() => self.access,
                None => Access::Early { slot_start_ms: None },
            },
        };
        now_ms
    }

    /// Like [`Self::check`], for the relay of a show. The relay's owner stops it when the show ends.
    pub(super) fn check_relay(&mut self, ctx: &Context, origin: &Origin) -> u64 {
        let (now_ms, slot_start_ms) = (ctx.clock.now_ms(), origin.slot_start_ms);
        if self.is_early() || self.access.slot_start_ms().is_none() {
            self.access = if Some(now_ms) < slot_start_ms {
                Access::Early { slot_start_ms }
            } else {
                Access::Open { slot_start_ms }
            };
        }
        now_ms
    }

    fn compute(&mut self, mount: &Arc<Mount>, times: DjTimes<'_>, zone: &TimeZone, now_ms: u64) -> Access {
        let second = now_ms / 1_000;
        match &self.computed {
            Some((known, at, access)) if times.is_scheduled() && Arc::ptr_eq(known, mount) && *at == second => *access,
            _ => {
                let access = times.access(zone, now_ms);
                self.computed = Some((mount.clone(), second, access));
                access
            }
        }
    }

    /// Records who holds the mount while the source waits.
    pub(super) fn note_holder(&mut self, holder: Option<&Origin>, now_ms: u64) {
        let rank = holder.filter(|holder| !holder.is_stand_in()).map(Origin::rank);
        if let (Some(left), None) = (self.holder, rank) {
            self.departure = Some((left, now_ms));
        }
        self.holder = rank;
    }

    /// Whether a source leaves a mount that has no other source alone for now. `fallback` is the mount's claim.
    ///
    /// That is so while a DJ's slot or a show's content is starting, because the source would be on air for only an
    /// instant. Content starts with its show, and when a source that outranked it has left.
    /// A scheduled source also lets playout finish its track if the show allows that.
    pub(super) async fn yields(
        &mut self,
        ctx: &Context,
        (name, mount): (&MountName, &Mount),
        origin: &Origin,
        fallback: Option<&Origin>,
    ) -> bool {
        if mount.shows.is_empty() && !DjTimes::all(mount).any(|times| times.is_scheduled()) {
            return false;
        }
        let Some(zone) = self.time_zone(ctx, name, true).await else { return false };
        let now_ms = ctx.clock.now_ms();
        let yields_to_show = on_air(mount, &zone, now_ms + CONTENT_START_MS.0).is_some_and(|airtime| {
            let (show, start_ms) = (airtime.broadcast.show, airtime.period.start);
            let content_rank = Rank::of_show_content(start_ms);
            let left_ms = self.departure.filter(|(rank, _)| *rank > content_rank).map_or(0, |(_, left_ms)| left_ms);
            let has_upload = || ctx.raft.catalog().upload(name, show.id, airtime.broadcast.regular_start).is_some();
            let is_starting =
                now_ms < start_ms.max(left_ms) + CONTENT_START_MS.1 && (show.content.is_some() || has_upload());
            // Playout renews its claim, with a new `since_ms`, when the track has ended.
            let is_finishing = show.finish_track
                && now_ms < start_ms + FINISH_TRACK_MAX_MS
                && fallback
                    .is_some_and(|holder| holder.kind() == OriginKind::Playout && holder.since_ms < Some(start_ms));
            (is_starting && origin.rank() < content_rank) || (is_finishing && origin.slot_start_ms.is_some())
        });
        yields_to_show || DjTimes::all(mount).any(|times| times.is_about_to_outrank(origin.rank(), &zone, now_ms))
    }

    async fn time_zone(&mut self, ctx: &Context, mount: &MountName, is_needed: bool) -> Option<TimeZone> {
        if !is_needed {
            return Some(TimeZone::UTC);
        }
        let wanted = ctx.raft.settings().zone();
        if self.zone.as_ref().is_none_or(|(loaded, _)| *loaded != wanted) {
            let zone = autoradio_timetable::time_zone(&wanted).await;
            let zone = zone.inspect_err(|error| tracing::warn!(%mount, "{error}")).ok();
            self.zone = Some((wanted, zone));
        }
        self.zone.as_ref().and_then(|(_, zone)| zone.clone())
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::show::Show;

    use super::*;

    #[test]
    fn dj_of_a_show_outranks_its_content_whatever_their_priority() {
        let mount = Mount { shows: vec![Show { djs: vec!["anna".into()], ..Show::default() }], ..Mount::default() };
        let (dj, start_ms) = (Dj { priority: -5, ..Dj::default() }, 1_800_000_000_000);
        assert!(Rank::of_source(dj_priority(&mount, "anna", &dj), Some(start_ms)) > Rank::of_show_content(start_ms));
        assert_eq!(dj_priority(&mount, "ben", &dj), -5);
    }
}
