//! Turns an edit of a queue into the stored edits, from which the nodes plan. This module does no IO.

use autoradio_machine::{
    Catalog, MountName,
    library::{Pin, QueueEdits, QueueRequest},
};
use autoradio_playout::{Queue, listener_request_entry_id, pin_entry_id, request_entry_id};
use autoradio_proto::{
    admin::{MoveEntry, PinTrack, QueueEntry, edit_queue_request::Edit},
    failure,
};
use autoradio_text::{Action, advise, invalid};
use jiff::tz::TimeZone;
use tonic::Status;

use crate::{library::find_track, playlist_users::with_all_steps};

/// An entry that starts within this time may be on its way to the listeners before an edit reaches playout.
const IMMINENT_MS: i64 = 10_000;
/// A show starts within a second of its time, so its first entry can seem to start before it.
const SHOW_START_TOLERANCE_MS: u64 = 2_000;
/// How far ahead a track can be pinned. A later time is probably a typing error.
const PIN_AHEAD_DAYS_MAX: u64 = 366;
/// A pin is kept for this long after its time, because it may be waiting for a song's end.
const PIN_KEPT_MS: u64 = 3_600_000;

/// A mount's queue at the time of an edit.
pub(super) struct Editor<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) name: &'a MountName,
    pub(super) queue: &'a Queue,
    pub(super) zone: &'a TimeZone,
    pub(super) now_ms: u64,
}

fn parse_id(id: &str) -> Result<u64, Status> {
    u64::from_str_radix(id, 16).map_err(|error| Status::internal(error.to_string()))
}

/// Takes an entry out of the queue. If the list is full, it forgets its oldest id.
fn drop_entry(edits: &mut QueueEdits, id: u64) {
    edits.requests.retain(|request| request_entry_id(request.number) != id);
    edits.dropped.retain(|other| *other != id);
    edits.dropped.push(id);
    edits.dropped.drain(..edits.dropped.len().saturating_sub(QueueEdits::LENGTH_MAX));
}

impl Editor<'_> {
    /// After an error, discard `edits`.
    pub(super) fn apply(&self, edits: &mut QueueEdits, edit: &Edit) -> Result<(), Status> {
        let played = self.queue.played_request;
        // The revision alone could repeat a number after a restore.
        let last = edits.requests.last().map_or(0, |last| last.number).max(played);
        let number = self.catalog.revision.unsigned_abs().max(last + 1);
        edits.requests.retain(|request| request.number > played);
        edits.pins.retain(|pin| pin.time_ms.saturating_add(PIN_KEPT_MS) > self.now_ms);
        match edit {
            Edit::Skip(id) => self.skip(edits, id)?,
            Edit::Add(track) => self.add(edits, track, number)?,
            Edit::Remove(id) => self.remove(edits, id)?,
            Edit::Move(entry) => self.reorder(edits, entry, number)?,
            Edit::Pin(pin) => self.pin(edits, pin)?,
        }
        edits.check().map_err(Status::resource_exhausted)
    }

    fn skip(&self, edits: &mut QueueEdits, id: &str) -> Result<(), Status> {
        match &self.queue.reply.current {
            Some(current) if id.is_empty() || id == current.id => drop_entry(edits, parse_id(&current.id)?),
            Some(_) => return Err(failure::conflict("that entry is no longer playing")),
            None => return Err(failure::conflict("the playlists are not on air, so nothing can be skipped")),
        }
        Ok(())
    }

    fn add(&self, edits: &mut QueueEdits, reference: &str, number: u64) -> Result<(), Status> {
        let (id, track) = find_track(&self.catalog.library, self.name, reference)?;
        if track.is_stale(self.now_ms) {
            let path = track.path();
            return Err(failure::conflict(advise!(Action::ListDownloads, "{path:?} is stale, and would be skipped")));
        }
        edits.requests.push(QueueRequest { number, track: id, playlist: None });
        Ok(())
    }

    /// The index of an upcoming entry.
    fn position(&self, id: &str) -> Result<usize, Status> {
        let found = self.queue.reply.upcoming.iter().position(|entry| entry.id == id);
        found.ok_or_else(|| failure::not_found(advise!(Action::ShowQueue.on(self.name), "no upcoming entry {id:?}")))
    }

    fn remove(&self, edits: &mut QueueEdits, id: &str) -> Result<(), Status> {
        let reply = &self.queue.reply;
        let is_waiting =
            reply.pins.iter().any(|it| it.id == id) || reply.listener_requests.iter().any(|it| it.id == id);
        match self.position(id) {
            Ok(_) => drop_entry(edits, parse_id(id)?),
            Err(_) if is_waiting => {}
            Err(status) => return Err(status),
        }
        let id = parse_id(id)?;
        edits.pins.retain(|pin| pin_entry_id(pin.time_ms) != id);
        edits.listener_requests.retain(|request| listener_request_entry_id(request.time_ms) != id);
        Ok(())
    }

    fn pin(&self, edits: &mut QueueEdits, request: &PinTrack) -> Result<(), Status> {
        let time_ms = request.time_ms;
        if time_ms <= self.now_ms {
            return Err(failure::invalid(invalid!("that time has passed; give a later one").in_field("time_ms")));
        }
        if time_ms - self.now_ms > PIN_AHEAD_DAYS_MAX * 86_400_000 {
            let error = invalid!("a track can be pinned at most {PIN_AHEAD_DAYS_MAX} days ahead");
            return Err(failure::invalid(error.in_field("time_ms")));
        }
        let (track, _) = find_track(&self.catalog.library, self.name, &request.track)?;
        let Err(at) = edits.pins.binary_search_by_key(&time_ms, |pin| pin.time_ms) else {
            let error = invalid!("a track is already pinned to that time, so remove it or choose another time");
            return Err(failure::exists(error.in_field("time_ms").with_advice(Action::ShowQueue.on(self.name))));
        };
        edits.pins.insert(at, Pin { time_ms, track, on_time: !request.waits });
        // An earlier pin at this time had the same id.
        edits.dropped.retain(|id| *id != pin_entry_id(time_ms));
        Ok(())
    }

    fn is_imminent(&self, entry: &QueueEntry) -> bool {
        self.queue.reply.is_on_air && entry.starts_in_ms < IMMINENT_MS
    }

    /// Whether a show's playlist has chosen the entry. The mount may have that playlist too.
    fn belongs_to_show(&self, entry: &QueueEntry) -> bool {
        let Some(mount) = self.catalog.mounts.get(self.name).filter(|_| entry.kind == "rotation") else { return false };
        if mount.shows.iter().all(|show| show.playlist().is_none()) {
            return false;
        }
        let own = with_all_steps(&self.catalog.library, mount.playlist.iter().map(|it| &it.name));
        let time_ms = self.now_ms.saturating_add_signed(entry.starts_in_ms) + SHOW_START_TOLERANCE_MS;
        let airtimes = autoradio_timetable::timetable(mount, self.zone, &(time_ms..time_ms + 1));
        let is_during_show =
            airtimes.iter().any(|it| it.period.contains(&time_ms) && it.broadcast.show.playlist().is_some());
        (self.queue.reply.is_on_air && is_during_show) || own.keys().all(|name| name.as_str() != entry.playlist)
    }

    fn why_fixed(&self, entry: &QueueEntry) -> Option<&'static str> {
        Some(match entry.kind.as_str() {
            "insert" => "an insert plays by the rule of its playlist; change that rule, or remove this entry",
            "pin" => "a pinned track plays at its time; remove it, and pin it to another time",
            "request" => "a listener's request plays when the repeat rules allow it; remove it, and add its track",
            "file" => "a show's file plays at the show's time; move the broadcast instead",
            _ if self.belongs_to_show(entry) => "it belongs to a show, and moved songs would wait for the show's end",
            _ if self.is_imminent(entry) => "it starts within seconds; skip it when it plays",
            _ => return None,
        })
    }

    /// Added tracks play before the rotation. So the songs up to the last one that changes its place become added
    /// tracks in their new order, and the rotation passes over them. `number` is the first free number of a request.
    fn reorder(&self, edits: &mut QueueEdits, request: &MoveEntry, number: u64) -> Result<(), Status> {
        let upcoming = &self.queue.reply.upcoming;
        let from = self.position(&request.id)?;
        let to = if request.before.is_empty() { upcoming.len() } else { self.position(&request.before)? };
        if let Some(reason) = self.why_fixed(&upcoming[from]) {
            return Err(failure::conflict(format!("that entry cannot be moved: {reason}")));
        }
        match upcoming.get(to) {
            Some(next) if self.is_imminent(next) => {
                return Err(failure::conflict("the entry at that place starts within seconds; choose a later place"));
            }
            Some(next) if self.belongs_to_show(next) && self.belongs_to_show(&upcoming[to.saturating_sub(1)]) => {
                return Err(failure::conflict(
                    "that place is in a show, and moved songs would wait for the show's end",
                ));
            }
            _ => {}
        }
        let mut order: Vec<usize> =
            (0..to.max(from + 1)).filter(|at| self.why_fixed(&upcoming[*at]).is_none()).collect();
        order.sort_by_key(|at| if *at == from { (to, false) } else { (*at, true) });
        if order.is_sorted() {
            return Ok(());
        }
        // A new number would make an added track play again after it has started.
        let is_starting = |request: &QueueRequest| {
            let id = format!("{:08x}", request_entry_id(request.number));
            upcoming.iter().any(|entry| entry.id == id && self.is_imminent(entry))
        };
        let (starting, mut waiting): (Vec<_>, Vec<_>) = edits.requests.drain(..).partition(is_starting);
        let mut moved = Vec::new();
        for entry in order.into_iter().map(|at| &upcoming[at]) {
            let id = parse_id(&entry.id)?;
            if let Some(at) = waiting.iter().position(|request| request_entry_id(request.number) == id) {
                moved.push(waiting.remove(at));
            } else {
                let track = entry.track.parse().map_err(Status::internal)?;
                moved.push(QueueRequest { number, track, playlist: entry.playlist.parse().ok() });
                drop_entry(edits, id);
            }
        }
        let renumbered =
            moved.into_iter().chain(waiting).zip(number..).map(|(it, number)| QueueRequest { number, ..it });
        edits.requests = starting.into_iter().chain(renumbered).collect();
        Ok(())
    }
}
