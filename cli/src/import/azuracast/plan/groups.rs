//! Decides when the members of AzuraCast's groups play. A group can list groups, but a clock cannot list clocks.

use std::collections::BTreeMap;

use autoradio_azuracast::{Playlist, Schedule, Station};
use autoradio_machine::library::Playlist as Limits;

const DAY_MINUTES: usize = 24 * 60;
const WEEK_MINUTES: usize = 7 * DAY_MINUTES;
/// The most members that are visited for one group. It ends a loop of groups, which AzuraCast's forms do not allow.
const VISITS_MAX: usize = 2_000;
/// The deepest nesting that is followed.
const DEPTH_MAX: usize = 8;

/// Some minutes of the week.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Week(Vec<bool>);

fn starts(schedule: &Schedule) -> impl Iterator<Item = usize> {
    schedule.days.iter().map(|day| usize::from(day - 1) * DAY_MINUTES + schedule.start_minute as usize)
}

/// An equal start and end means once, and counts as one minute.
fn length(schedule: &Schedule) -> usize {
    let end = schedule.end_minute as usize + usize::from(schedule.end_minute as usize == DAY_MINUTES - 1);
    ((end + DAY_MINUTES - schedule.start_minute as usize - 1) % DAY_MINUTES + 1)
        .min(if schedule.start_minute == schedule.end_minute { 1 } else { DAY_MINUTES })
}

fn daily() -> Schedule {
    Schedule { end_minute: DAY_MINUTES as u32 - 1, days: (1..=7).collect(), ..Schedule::default() }
}

impl Week {
    fn all(is_included: bool) -> Self {
        Self(vec![is_included; WEEK_MINUTES])
    }

    /// Without schedules, a playlist is always due.
    fn of(schedules: &[Schedule]) -> Self {
        let mut week = Self::all(schedules.is_empty());
        for schedule in schedules {
            let minutes = starts(schedule).flat_map(|start| start..start + length(schedule));
            minutes.for_each(|minute| week.0[minute % WEEK_MINUTES] = true);
        }
        week
    }

    fn combined(&self, other: &Self, combine: fn(bool, bool) -> bool) -> Self {
        Self(self.0.iter().zip(&other.0).map(|(own, other)| combine(*own, *other)).collect())
    }

    /// The parts of the schedules within these minutes. A playlist without schedules gets some, unless this is all minutes.
    /// `None` if no time is left.
    fn restrict(&self, schedules: &[Schedule]) -> Option<Vec<Schedule>> {
        if !self.0.contains(&false) {
            return Some(schedules.to_vec());
        }
        let daily = [daily()];
        let mut parts = Vec::new();
        for schedule in if schedules.is_empty() { &daily } else { schedules } {
            for start in starts(schedule) {
                let minutes = Vec::from_iter(start..start + length(schedule));
                let has = |minute: &usize| self.0[minute % WEEK_MINUTES];
                for run in minutes.chunk_by(|a, b| has(a) == has(b)).filter(|run| has(&run[0])) {
                    let mut part = Schedule { days: vec![(run[0] / DAY_MINUTES % 7) as u8 + 1], ..schedule.clone() };
                    if run.len() < minutes.len() {
                        part.start_minute = (run[0] % DAY_MINUTES) as u32;
                        part.end_minute = ((run[0] + run.len()) % DAY_MINUTES) as u32;
                    }
                    parts.push(part);
                }
            }
        }
        (!parts.is_empty()).then_some(parts)
    }
}

/// The first and the last date, if all schedules have the same.
fn common_dates<'a>(mut schedules: impl Iterator<Item = &'a Schedule>) -> Option<&'a Schedule> {
    let first = schedules.next().filter(|it| !it.start_date.is_empty() || !it.end_date.is_empty())?;
    schedules.all(|it| (&it.start_date, &it.end_date) == (&first.start_date, &first.end_date)).then_some(first)
}

/// Gives a group's dates to the schedules of a member that have none of their own.
fn within_dates(mut schedules: Vec<Schedule>, dates: Option<&Schedule>) -> Vec<Schedule> {
    let Some(dates) = dates else { return schedules };
    schedules.extend(schedules.is_empty().then(daily));
    for schedule in schedules.iter_mut().filter(|it| it.start_date.is_empty() && it.end_date.is_empty()) {
        schedule.start_date.clone_from(&dates.start_date);
        schedule.end_date.clone_from(&dates.end_date);
        schedule.has_evening_dates = dates.has_evening_dates;
    }
    schedules
}

/// One turn of a group: a playlist, and the times that the groups in between leave it.
pub(super) struct Step<'a> {
    pub(super) playlist: &'a Playlist,
    pub(super) schedules: Vec<Schedule>,
}

/// A station's playlists, with their groups.
pub(super) struct Groups<'a> {
    by_id: BTreeMap<u32, &'a Playlist>,
    parents: BTreeMap<u32, Vec<&'a Playlist>>,
}

/// A group passes over a member of another type until that is due. Such a member becomes an insert instead.
fn takes_turns(member: &Playlist) -> bool {
    member.is_enabled && member.kind == "default" && member.source != "requests"
}

impl<'a> Groups<'a> {
    pub(super) fn of(station: &'a Station) -> Self {
        let mut parents = BTreeMap::<u32, Vec<_>>::new();
        for group in &station.playlists {
            group.members.iter().for_each(|(id, _)| parents.entry(*id).or_default().push(group));
        }
        Self { by_id: station.playlists.iter().map(|playlist| (playlist.id, playlist)).collect(), parents }
    }

    /// The minutes in which one of a member's groups plays. `for_good` leaves out the times that have dates.
    fn covered(&self, id: u32, for_good: bool, depth: usize, visits: &mut usize) -> Week {
        let mut week = Week::all(false);
        for group in self.parents.get(&id).into_iter().flatten().filter(|group| group.is_enabled && depth < DEPTH_MAX) {
            *visits += 1;
            let mut schedules = group.schedules.clone();
            schedules.retain(|it| !for_good || (it.start_date.is_empty() && it.end_date.is_empty()));
            if *visits > VISITS_MAX || schedules.len() < group.schedules.len().min(1) {
                continue;
            }
            let mut own = Week::of(&schedules);
            if self.parents.contains_key(&group.id) {
                own = own.combined(&self.covered(group.id, for_good, depth + 1, visits), |a, b| a && b);
            }
            week = week.combined(&own, |a, b| a || b);
        }
        week
    }

    /// The dates to which all groups of a member are limited.
    fn dates_of_groups(&self, id: u32, depth: usize) -> Option<&'a Schedule> {
        let groups = Vec::from_iter(self.parents.get(&id)?.iter().copied().filter(|group| group.is_enabled));
        let own_dates = |group: &'a Playlist| common_dates(group.schedules.iter());
        match groups[..] {
            [group] if depth < DEPTH_MAX => own_dates(group).or_else(|| self.dates_of_groups(group.id, depth + 1)),
            _ => common_dates(groups.into_iter().map(own_dates).collect::<Option<Vec<_>>>()?.into_iter()),
        }
    }

    /// The schedules with which the mount itself lists a playlist. `None` if it plays only as a step, or never.
    pub(super) fn own_times(&self, playlist: &Playlist) -> Option<Vec<Schedule>> {
        if !self.parents.contains_key(&playlist.id) {
            return Some(playlist.schedules.clone());
        }
        let (in_groups, mut own): (Vec<_>, Vec<_>) =
            playlist.schedules.iter().cloned().partition(|it| it.is_only_for_groups);
        if playlist.kind == "default" {
            let free = self.covered(playlist.id, true, 0, &mut 0).combined(&Week::all(true), |a, _| !a);
            return (!own.is_empty()).then(|| free.restrict(&own))?;
        }
        let in_group_times = || {
            let times = self.covered(playlist.id, false, 0, &mut 0).restrict(&in_groups)?;
            Some(within_dates(times, self.dates_of_groups(playlist.id, 0)))
        };
        if own.is_empty() {
            return in_group_times();
        } else if !in_groups.is_empty() {
            own.extend(in_group_times().into_iter().flatten());
        }
        Some(own)
    }

    /// Whether a group lists the playlist.
    pub(super) fn is_member(&self, playlist: &Playlist) -> bool {
        self.parents.contains_key(&playlist.id)
    }

    /// A group's turns, up to where they repeat, or to just beyond the limit of a clock.
    pub(super) fn steps(&self, group: &'a Playlist) -> Vec<Step<'a>> {
        let (mut steps, mut places) = (Vec::new(), BTreeMap::new());
        for _ in 0..VISITS_MAX {
            steps.extend(self.next_step(group, &Week::all(true), 0, &mut places));
            if steps.len() > Limits::STEPS_MAX || places.values().all(|place| *place == 0) {
                break;
            }
        }
        steps
    }

    /// Each group keeps its place, and takes one track from a member in each turn.
    fn next_step(
        &self,
        group: &Playlist,
        times: &Week,
        depth: usize,
        places: &mut BTreeMap<u32, usize>,
    ) -> Option<Step<'a>> {
        let turns = group.members.iter().filter_map(|(id, in_a_row)| {
            let member = *self.by_id.get(id).filter(|member| takes_turns(member))?;
            let all = member.media.len().max(member.members.len());
            Some(std::iter::repeat_n(member, in_a_row.map_or(all, |count| count as usize).min(Limits::STEPS_MAX + 1)))
        });
        let turns = Vec::from_iter(turns.flatten().take(VISITS_MAX));
        let place = places.entry(group.id).or_default();
        let member = *turns.get(*place).filter(|_| depth < DEPTH_MAX)?;
        *place = (*place + 1) % turns.len();
        if member.source == "playlists" {
            let times = times.combined(&Week::of(&member.schedules), |a, b| a && b);
            let Step { playlist, schedules } = self.next_step(member, &times, depth + 1, places)?;
            return Some(Step { playlist, schedules: within_dates(schedules, common_dates(member.schedules.iter())) });
        }
        Some(Step { playlist: member, schedules: times.restrict(&member.schedules)? })
    }
}
