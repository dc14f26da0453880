//! Compares the queries with figures that are computed directly from randomly scripted sessions and plays.
//! `AUTORADIO_SEEDS` sets the number of runs.

use std::collections::BTreeSet;

use fastrand::Rng;

use super::*;

const MOUNTS: [&str; 2] = ["/a", "/b"];
const END_MS: i64 = T0 + 3 * DAY;

struct Session {
    listener: u64,
    mount: &'static str,
    /// The start and end of each connection.
    connections: Vec<(i64, i64)>,
}

impl Session {
    fn within_ms(&self, from_ms: i64, until_ms: i64) -> i64 {
        self.connections.iter().map(|(start_ms, end_ms)| (until_ms.min(*end_ms) - from_ms.max(*start_ms)).max(0)).sum()
    }

    /// The connections as nodes record them if the key changes at midnight. The earlier key stays known for a while.
    fn records(&self) -> Vec<Record> {
        let mut records = Vec::new();
        for (start_ms, end_ms) in &self.connections {
            for day in (start_ms - T0) / DAY..=(end_ms - 1 - T0) / DAY {
                let midnight_ms = T0 + day * DAY;
                let (from_ms, until_ms) = (midnight_ms.max(*start_ms), (midnight_ms + DAY).min(*end_ms));
                let part = on(self.mount, listen(daily_hash(self.listener, day), from_ms, until_ms - from_ms));
                if day > 0 && from_ms < midnight_ms + 5 * MINUTE {
                    records.extend(part.link(daily_hash(self.listener, day - 1)));
                }
                records.push(part);
            }
        }
        records
    }
}

fn script_sessions(rng: &mut Rng) -> Vec<Session> {
    let mut sessions = Vec::new();
    for listener in 0..8 {
        let mut time_ms = T0 + rng.i64(0..HOUR);
        while time_ms < END_MS {
            let mut connections = Vec::new();
            for _ in 0..rng.u8(1..4) {
                let longest_ms = [MINUTE, HOUR, 12 * HOUR][rng.usize(..3)];
                let end_ms = time_ms + rng.i64(1..longest_ms);
                connections.push((time_ms, end_ms));
                time_ms = end_ms + rng.i64(0..=3 * MINUTE);
            }
            sessions.push(Session { listener, mount: MOUNTS[rng.usize(..2)], connections });
            time_ms += rng.i64(4 * MINUTE..HOUR);
        }
    }
    sessions
}

/// Returns the plays in order of start time.
fn script_plays(rng: &mut Rng) -> Vec<Record> {
    let mut plays = Vec::new();
    for mount in MOUNTS {
        let mut time_ms = T0 + rng.i64(0..HOUR);
        while time_ms < END_MS {
            let length_ms = rng.i64(MINUTE..4 * HOUR);
            plays.push(on(mount, play(&plays.len().to_string(), time_ms, length_ms)));
            time_ms += length_ms;
        }
    }
    plays.sort_by_key(|play| play.start_ms);
    plays
}

/// Spreads the records over three nodes, which write them as time passes. The returned node fetches from them at
/// random, and computes totals in between. Each play is recorded in two parts.
fn replay(rng: &mut Rng, sessions: &[Session], plays: &[Record]) -> Node {
    let connections = sessions.iter().flat_map(Session::records);
    let parts = plays.iter().flat_map(|play| {
        let middle_ms = play.start_ms.midpoint(play.end_ms.unwrap());
        [Record { end_ms: Some(middle_ms), ..play.clone() }, Record { start_ms: middle_ms + SECOND, ..play.clone() }]
    });
    let records: Vec<(usize, Record)> =
        connections.chain(parts).zip(0..).map(|(record, id)| (rng.usize(..3), Record { id, ..record })).collect();
    let (mut nodes, mut copy, mut now_ms) = ([1, 2, 3].map(Node::new), Node::new(4), T0);
    while now_ms < END_MS + 2 * DAY {
        let period = now_ms..now_ms + rng.i64(HOUR..16 * HOUR);
        now_ms = period.end;
        for (index, node) in nodes.iter_mut().enumerate() {
            let changed = records.iter().filter(|(own, _)| *own == index).filter_map(|(_, record)| {
                let has_ended = period.contains(&record.end_ms.unwrap());
                let end_ms = record.end_ms.filter(|_| has_ended);
                (has_ended || period.contains(&record.start_ms)).then(|| Record { end_ms, ..record.clone() })
            });
            node.store.write(&changed.collect::<Vec<_>>(), now_ms).unwrap();
            if rng.bool() {
                copy.fetch(node);
            }
        }
        copy.maintain(&KEEP_ALL, &UTC, now_ms);
    }
    nodes.iter().for_each(|node| copy.fetch(node));
    copy
}

/// The number of listeners on each day that has any.
fn daily_uniques(sessions: &[&Session], from_ms: i64, until_ms: i64) -> Vec<u64> {
    let count = |midnight_ms: i64| {
        let (from_ms, until_ms) = (from_ms.max(midnight_ms), until_ms.min(midnight_ms + DAY));
        let active = sessions.iter().filter(|session| session.within_ms(from_ms, until_ms) > 0);
        active.map(|session| session.listener).collect::<BTreeSet<_>>().len() as u64
    };
    (0..6).map(|day| count(T0 + day * DAY)).filter(|count| *count > 0).collect()
}

/// `all` are the sessions of every mount.
fn assert_figures(found: &Figures, sessions: &[&Session], all: &[&Session], from_ms: i64, until_ms: i64) {
    let days = daily_uniques(all, from_ms, until_ms).len() as u64;
    let days = days.min(((until_ms - from_ms - HOUR).max(1) as u64).div_ceil(DAY as u64));
    let active: Vec<_> = sessions.iter().filter(|session| session.within_ms(from_ms, until_ms) > 0).collect();
    let starts = active.iter().flat_map(|session| &session.connections).map(|(start_ms, _)| from_ms.max(*start_ms));
    let listening_at =
        |time_ms: i64| active.iter().filter(|session| session.within_ms(time_ms, time_ms + 1) > 0).count();
    let peak = starts.filter(|time_ms| *time_ms < until_ms).map(listening_at).max().unwrap_or(0);
    let mut lengths = [0; 8];
    for session in active.iter().filter(|session| session.connections[0].0 >= from_ms) {
        let length_ms = session.connections.last().unwrap().1 - session.connections[0].0;
        lengths[LENGTH_BOUNDS_S.iter().filter(|bound| i64::from(**bound) * SECOND <= length_ms).count()] += 1;
    }
    let unique = daily_uniques(sessions, from_ms, until_ms).iter().sum::<u64>().div_ceil(days.max(1));
    let time_ms: i64 = active.iter().map(|session| session.within_ms(from_ms, until_ms)).sum();
    assert_eq!((listened_ms(found), found.peak, found.unique, found.lengths), (time_ms, peak as u64, unique, lengths));
    assert_eq!((found.unique_is_average, found.unique_estimated), (days > 1, false));
}

#[test]
fn queries_agree_with_the_script() {
    for seed in 0..std::env::var("AUTORADIO_SEEDS").map_or(3, |count| count.parse().unwrap()) {
        println!("seed {seed}");
        let mut rng = Rng::with_seed(seed);
        let (sessions, plays) = (script_sessions(&mut rng), script_plays(&mut rng));
        let node = replay(&mut rng, &sessions, &plays);
        let of = |mount: Option<&str>| -> Vec<&Session> {
            sessions.iter().filter(|session| mount.is_none_or(|mount| mount == session.mount)).collect()
        };
        for by in [By::Hour, By::Day, By::Month, By::Mount] {
            let (from_ms, until_ms) = (T0 + rng.i64(-DAY..DAY), END_MS + rng.i64(-DAY..DAY));
            let stats = node.stats(from_ms, until_ms, by);
            assert_figures(&stats.total, &of(None), &of(None), from_ms, until_ms);
            for row in &stats.rows {
                assert_figures(
                    &row.figures,
                    &of((by == By::Mount).then_some(row.key.as_str())),
                    &of(None),
                    row.from_ms,
                    row.until_ms,
                );
            }
        }
        let found = node.plays(T0, END_MS);
        assert_eq!(found.len(), plays.len());
        for (row, play) in found.into_iter().zip(&plays) {
            assert_eq!((&row.mount, row.start_ms, Some(row.end_ms)), (&play.mount, play.start_ms, play.end_ms));
            let times = of(Some(&row.mount)).into_iter().map(|session| session.within_ms(row.start_ms, row.end_ms));
            let times: Vec<u64> = times.filter(|time_ms| *time_ms > 0).map(i64::unsigned_abs).collect();
            let audience = row.audience.unwrap();
            assert_eq!((audience.listeners, audience.listened_ms), (times.len() as u64, times.iter().sum()));
        }
    }
}
