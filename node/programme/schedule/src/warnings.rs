//! What an operator may not expect of a show's settings.

use std::time::Duration;

use autoradio_machine::{Mount, show::Show};
use autoradio_text::duration;
use autoradio_timetable::{self as timetable, DjTimes, Overlap, OverlapFinder};

use crate::{Schedule, next_broadcast};

/// The most overlaps that one reply lists. A show that lasts all week overlaps every other one.
const OVERLAPS_MAX: usize = 10;

/// The warnings about a new or changed show.
#[must_use]
pub fn after_change(schedule: &Schedule<'_>, before: Option<&Show>, show: &Show) -> Vec<String> {
    after_one_of_many(schedule, &mut OverlapFinder::new(schedule.mount, schedule.zone), before, show)
}

/// Like [`after_change`]. The shows of one change share `finder`.
#[must_use]
pub fn after_one_of_many(
    schedule: &Schedule<'_>,
    finder: &mut OverlapFinder<'_>,
    before: Option<&Show>,
    show: &Show,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let has_new_times = show.has_times() && before.is_none_or(|before| before.times != show.times);
    if has_new_times {
        let mut overlaps = with_shows(schedule, finder, show);
        overlaps.extend(with_slots(schedule, show));
        if overlaps.len() > OVERLAPS_MAX {
            let more = overlaps.drain(OVERLAPS_MAX..).count();
            overlaps.push(format!("there are {more} more overlaps; the week's schedule shows them"));
        }
        warnings.extend(overlaps);
    }
    if has_new_times && next_broadcast(show, schedule.zone, schedule.now_ms).is_none() {
        warnings.push("the show has no broadcast within the next year".into());
    }
    if has_new_times || before.is_none_or(|before| before.content != show.content) {
        warnings.extend(about_track(schedule, show));
    }
    let has_content = |show: &Show| !show.djs.is_empty() || show.content.is_some();
    if show.has_times() && !has_content(show) && before.is_none_or(has_content) {
        warnings.push(
            "the show has no DJ, playlist, track, relay or repeat, so it changes what plays only if a file is uploaded \
             for a broadcast"
                .into(),
        );
    }
    if show.publishing.is_on() && before.is_none_or(|before| !before.publishing.is_on()) {
        warnings.push(
            "its episodes will be public; a streaming licence does not cover publishing the music in them".into(),
        );
    }
    warnings
}

/// Why the show's track would not play to its end in the next broadcast.
fn about_track(schedule: &Schedule<'_>, show: &Show) -> Option<String> {
    let track = schedule.view.catalog.library.track_for(show.track()?, Some(schedule.name))?;
    if track.is_stale(schedule.now_ms) {
        return Some(format!("{:?} is stale, and plays only after a newer file has arrived", track.path()));
    }
    let period = next_broadcast(show, schedule.zone, schedule.now_ms)?.period;
    let levels = track.cued_levels();
    let length = Duration::from_micros(levels.end_us.saturating_sub(levels.start_us));
    let excess = length.checked_sub(Duration::from_millis(period.end - period.start))?;
    let (path, shown) = (track.path(), duration::show(excess));
    (excess >= duration::SECOND)
        .then(|| format!("{path:?} is {shown} longer than the show, and is faded out at its end"))
}

fn time_text(schedule: &Schedule<'_>, start_ms: u64, end_ms: u64) -> String {
    let [start, end] = [start_ms, end_ms].map(|time_ms| timetable::local_time(schedule.zone, time_ms));
    let end = end.strftime(if end_ms - start_ms < 86_400_000 { "%H:%M" } else { "%a %H:%M" });
    format!("{}-{end}", start.strftime("%a %Y-%m-%d %H:%M"))
}

fn with_shows(schedule: &Schedule<'_>, finder: &mut OverlapFinder<'_>, show: &Show) -> Vec<String> {
    let describe = |overlap: &Overlap<'_>| {
        let (winner, loser, period) = (&overlap.winner.show.name, &overlap.loser.show.name, overlap.period());
        let time = time_text(schedule, period.start, period.end);
        if winner == loser {
            return format!("two broadcasts of {winner:?} overlap, first on {time}; one of them is cut short");
        }
        format!("{winner:?} and {loser:?} overlap, first on {time}; {winner:?} wins, because {}", overlap.reason())
    };
    finder.of_show(show.id, schedule.now_ms).iter().map(describe).collect()
}

/// The overlaps with the weekly slots of DJs who do not belong to the show.
fn with_slots(schedule: &Schedule<'_>, show: &Show) -> Vec<String> {
    let (mount, zone) = (schedule.mount, schedule.zone);
    let Some(next) = next_broadcast(show, zone, schedule.now_ms) else { return Vec::new() };
    let from_ms = next.period.start.max(schedule.now_ms);
    let broadcasts = timetable::broadcasts(show, zone, &(from_ms..from_ms + 15 * 86_400_000));
    let priority = show.djs.iter().filter_map(|name| Some(mount.djs.get(name)?.priority)).max();
    let only_slots = Mount { djs: mount.djs.clone(), ..Mount::default() };
    let describe = |name: &String| {
        let times = DjTimes::of(&only_slots, name).filter(|times| times.is_scheduled() && !show.has_dj(name))?;
        let slots = times.periods(zone, from_ms);
        let mut pairs = broadcasts.iter().flat_map(|it| slots.iter().map(move |slot| (&it.period, slot)));
        let (own, slot) = pairs.find(|(own, slot)| own.start < slot.end && slot.start < own.end)?;
        let result = match priority.map(|priority| (priority, own.start).cmp(&(times.dj.priority, slot.start))) {
            Some(std::cmp::Ordering::Greater) => "the show's DJ wins while they send".into(),
            Some(std::cmp::Ordering::Equal) => "the DJ who connects first wins".into(),
            Some(std::cmp::Ordering::Less) | None => format!("{name} wins while they send"),
        };
        let time = time_text(schedule, own.start.max(slot.start), own.end.min(slot.end));
        Some(format!("{:?} and a time of {name} overlap, first on {time}; {result}", show.name))
    };
    mount.djs.keys().filter_map(describe).collect()
}
