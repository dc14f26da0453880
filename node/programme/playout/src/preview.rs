//! Shows a mount's day in advance. Any node can do that, as for the queue.

use std::io;

use autoradio_machine::MountName;
use autoradio_proto::admin::ProgrammeReply;
use autoradio_runtime::request_work::{compute_bulk, is_abandoned};
use autoradio_timetable::day_ms;
use futures_util::future::BoxFuture;
use jiff::civil::Date;

use crate::{
    Playout,
    peers::Report,
    rules::{Agenda, Inputs, preview},
};

/// The last day of a preview, counted from today. All days before it must be planned too.
pub const PREVIEW_DAYS_MAX: i64 = 7;
/// The agenda reaches this far beyond the day.
const AGENDA_MARGIN_MS: u64 = 3_600_000;

impl Playout {
    /// The log and the problems of a day that is at most [`PREVIEW_DAYS_MAX`] ahead.
    pub fn programme<'a>(&'a self, name: &'a MountName, date: Date) -> BoxFuture<'a, io::Result<ProgrammeReply>> {
        Box::pin(async move {
            let (Report { edition, progress, .. }, catalog) = (self.best_report(name).await, self.0.ctx.raft.catalog());
            let (zone, timezone) = (self.zone(), self.0.ctx.raft.settings().zone().name.to_string());
            let empty = ProgrammeReply { date: date.to_string(), timezone, ..ProgrammeReply::default() };
            let mount = catalog.mounts.get(name).cloned();
            let situation = mount.as_ref().and_then(|mount| self.situation(name, mount, edition.as_deref(), progress));
            let Some((mount, (old, situation))) = mount.zip(situation) else { return Ok(empty) };
            let name = name.clone();
            let plan = move || {
                let day = day_ms(&zone, date);
                let during = situation.due_ms..day.end.max(situation.due_ms) + AGENDA_MARGIN_MS;
                let agenda = &Agenda::new(&catalog, (&name, &mount), &zone, &during, false);
                let (library, can_play) = (&catalog.library, &|_| true);
                let inputs =
                    Inputs { library, name: &name, mount: &mount, agenda, zone: &zone, can_play, base_url: "" };
                let (entries, problems) = preview(&old, &inputs, situation, &day, &is_abandoned);
                ProgrammeReply { entries, problems, ..empty }
            };
            compute_bulk(plan).await
        })
    }
}
