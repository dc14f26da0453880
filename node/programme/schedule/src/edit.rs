//! Applies a request to a show.

use autoradio_machine::{
    Mount, Relay, Slot,
    show::{Content, DateChange, Recurrence, Show, Times},
};
use autoradio_proto::admin::{ChangeBroadcastRequest, ShowSettings, change_broadcast_request::Change};
use autoradio_settings::redacted_urls::restore_relay_urls;
use autoradio_text::InvalidValue;
use autoradio_timetable::{self as timetable, Broadcast};
use jiff::{civil::Date, tz::TimeZone};

use crate::typed::{find_broadcast, parse_date, parse_dated_slot};

const DAY_MS: u64 = 86_400_000;
/// How long a cancelled or moved broadcast is remembered after its end. The episode of a moved broadcast needs the entry
/// until it is built.
const CHANGE_KEPT_MS: u64 = 35 * DAY_MS;

/// The cluster's time zone and time.
#[derive(Clone)]
pub struct Clock {
    /// The time zone of the schedule.
    pub zone: TimeZone,
    /// The cluster time.
    pub now_ms: u64,
}

impl Clock {
    /// The date in the cluster's time zone.
    #[must_use]
    pub fn today(&self) -> Date {
        timetable::local_time(&self.zone, self.now_ms).date()
    }

    /// Parses a date such as `2027-01-05` or `tomorrow`.
    pub fn date(&self, text: &str) -> Result<Date, InvalidValue> {
        parse_date(text, self.today())
    }
}

/// The current or the next broadcast of a show, if it has one within a year of today or of its first date.
pub fn next_broadcast<'a>(show: &'a Show, zone: &TimeZone, now_ms: u64) -> Option<Broadcast<'a>> {
    let first_ms = now_ms.max(timetable::day_ms(zone, show.times.from).start);
    let within = |days| timetable::broadcasts(show, zone, &(now_ms..first_ms + days * DAY_MS)).into_iter().next();
    within(15).or_else(|| within(366))
}

/// The show with the given settings. `before` has no name if it is new. A track must be given by its id.
pub fn apply(
    mount: &Mount,
    before: &Show,
    settings: &ShowSettings,
    clear: &[String],
    clock: &Clock,
) -> Result<Show, InvalidValue> {
    let mut show = before.clone();
    autoradio_settings::change(&mut show, settings, clear)?;
    set_content(mount, &mut show, settings)?;
    show.inserts = match (show.playlist(), settings.inserts) {
        (None, Some(true)) if !before.inserts => {
            return Err(InvalidValue::from("inserts play only during a show's playlist").in_field("inserts"));
        }
        (None, _) => false,
        (Some(_), None) if before.playlist().is_none() => true,
        (Some(_), _) => show.inserts,
    };
    if show.has_times() || !settings.slots.is_empty() {
        set_times(&mut show, settings, clock)?;
    } else if before.name.is_empty() {
        // A forgotten time is the more likely cause, unless the show can publish uploaded episodes.
        if !show.publishing.is_on() {
            return Err("a show needs a time, such as \"Tue 20:00-22:00\" or \"2027-01-05 20:00-22:00\"; only a \
                        podcast of uploaded episodes needs none"
                .into());
        }
        show.times.from = settings.from.as_deref().map_or(Ok(clock.today()), |text| clock.date(text))?;
    }
    let key = |times: &Times| (times.slots.clone(), times.runs, times.from, times.until);
    if key(&show.times) != key(&before.times) {
        show.times.set_ms = clock.now_ms;
        let carried = |start| timetable::counterpart([before, &show], &clock.zone, start);
        show.times.changes =
            before.times.changes.iter().filter_map(|(start, it)| Some((carried(*start)?, *it))).collect();
        forget_changes(&mut show, clock);
    }
    if !before.has_times() && show.has_times() && next_broadcast(&show, &clock.zone, clock.now_ms).is_none() {
        return Err("the show would have no broadcast from now on; check its times and dates".into());
    }
    Ok(show)
}

fn set_content(mount: &Mount, show: &mut Show, given: &ShowSettings) -> Result<(), InvalidValue> {
    match (&given.playlist, &given.track, &given.relay_urls[..], &given.repeat_of) {
        (None, None, [], None) => {}
        (Some(playlist), None, [], None) => show.content = Some(Content::Playlist(playlist.trim().parse()?)),
        (None, Some(track), [], None) => show.content = Some(Content::Track(track.parse()?)),
        (None, None, [], Some(original)) => {
            let original = mount.find_show(original).filter(|original| original.id != show.id);
            let original = original.ok_or("the show to repeat must be another show of this mount")?;
            show.content = Some(Content::RepeatOf(original.id));
        }
        (None, None, urls, None) => {
            let mut urls = urls.iter().map(|url| url.trim().to_owned()).collect();
            restore_relay_urls(show.relay(), &mut urls).map_err(|error| error.in_field("relay_urls"))?;
            show.content = Some(Content::Relay(Relay { urls, ..show.relay().cloned().unwrap_or_default() }));
        }
        _ => return Err("a show can have a playlist, a track, a relay or a repeat, but only one of them".into()),
    }
    match (&mut show.content, given.relay_allow_private) {
        (Some(Content::Relay(relay)), Some(is_allowed)) => relay.allow_private = is_allowed,
        (_, Some(true)) => return Err("only a show with a relay can allow private addresses".into()),
        _ => {}
    }
    Ok(())
}

fn set_times(show: &mut Show, given: &ShowSettings, clock: &Clock) -> Result<(), InvalidValue> {
    let (times, mut from) = (
        &mut show.times,
        given.from.as_deref().map(|text| clock.date(text).map_err(|error| error.in_field("from"))).transpose()?,
    );
    let mut runs = given.runs.as_deref().map(str::parse::<Recurrence>).transpose()?;
    let mut slots = Vec::new();
    for text in &given.slots {
        let Some((date, slot)) = parse_dated_slot(text, clock.today())? else {
            slots.extend(Slot::parse_all(std::slice::from_ref(text)).map_err(|error| error.to_string())?);
            continue;
        };
        if given.slots.len() > 1 || runs.is_some_and(|it| it != Recurrence::Once) || from.is_some_and(|it| it != date) {
            return Err("a time with a date is the show's only broadcast; to repeat the show, give a time such as \
                        \"Tue 20:00-22:00\" and a first date"
                .into());
        }
        (slots, runs, from, times.until) = (vec![slot], Some(Recurrence::Once), Some(date), None);
    }
    slots.sort_unstable();
    slots.dedup();
    let (is_new, has_new_slots) = (times.slots.is_empty(), !slots.is_empty() && slots != times.slots);
    let has_new_weeks = runs.is_some_and(|runs| runs != times.runs);
    times.runs = runs.unwrap_or(times.runs);
    if has_new_slots {
        times.slots = slots;
    }
    times.until = given
        .until
        .as_deref()
        .map(|text| clock.date(text).map_err(|error| error.in_field("until")))
        .transpose()?
        .or(times.until);
    // These two count their weeks from the first date, which must therefore not be one from the past.
    let counts_weeks = matches!(times.runs, Recurrence::Once | Recurrence::EverySecondWeek);
    let starts_again = counts_weeks && (has_new_weeks || has_new_slots && times.runs == Recurrence::Once);
    times.from = match from {
        Some(from) => from,
        None if is_new || starts_again && times.from <= clock.today() => {
            let next = next_weekly_start(&times.slots, clock);
            if counts_weeks { next } else { next.min(clock.today()) }
        }
        None => times.from,
    };
    Ok(())
}

/// The date on which the current or the next occurrence of any slot starts.
fn next_weekly_start(slots: &[Slot], clock: &Clock) -> Date {
    let times = Times { slots: slots.to_vec(), from: timetable::add_days(clock.today(), -7), ..Times::default() };
    let weekly = Show { times, ..Show::default() };
    next_broadcast(&weekly, &clock.zone, clock.now_ms).map_or(clock.today(), |it| it.regular_start.date())
}

/// Removes the exceptions that are long past, or whose broadcast the show no longer has.
fn forget_changes(show: &mut Show, clock: &Clock) {
    let is_needed = |start: &jiff::civil::DateTime| {
        let Some(broadcast) = timetable::broadcast_at(show, &clock.zone, *start) else { return false };
        let regular_ms = timetable::day_ms(&clock.zone, start.date()).end;
        broadcast.period.end.max(regular_ms) + CHANGE_KEPT_MS > clock.now_ms
    };
    let needed = show.times.changes.iter().filter(|(start, _)| is_needed(start));
    show.times.changes = needed.map(|(start, change)| (*start, *change)).collect();
}

/// The show with one broadcast cancelled, moved or restored.
pub fn change_broadcast(before: &Show, request: &ChangeBroadcastRequest, clock: &Clock) -> Result<Show, InvalidValue> {
    let broadcast = find_broadcast(before, &clock.zone, &request.broadcast, clock.today())?;
    if broadcast.period.end <= clock.now_ms && !broadcast.is_cancelled() {
        return Err("this broadcast has already ended; create a show that runs once to replace it".into());
    }
    let (mut show, start) = (before.clone(), broadcast.regular_start);
    match &request.change {
        Some(Change::Cancel(true)) => show.times.changes.insert(start, DateChange::Cancelled),
        Some(Change::Restore(true)) => show.times.changes.remove(&start),
        Some(Change::MoveTo(text)) => {
            let moved = parse_dated_slot(text, clock.today())?;
            let (date, slot) = moved.ok_or("give the new date and times, such as \"2027-01-06 18:00-20:00\"")?;
            show.times.changes.insert(start, DateChange::Moved { date, slot })
        }
        _ => return Err("choose whether to cancel, move or restore the broadcast".into()),
    };
    match timetable::broadcast_at(&show, &clock.zone, start).filter(|it| !it.is_cancelled()) {
        Some(after) if after.period.is_empty() => {
            return Err("the clocks skip that time on that day; choose another time".into());
        }
        Some(after) if after.period.end <= clock.now_ms => return Err("that time is in the past".into()),
        _ => forget_changes(&mut show, clock),
    }
    Ok(show)
}
