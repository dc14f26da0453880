//! Writes a year of invented history for `scripts/bench history`: `fill-history FILE SESSIONS MOUNTS`.
//!
//! The year ends now. Three nodes share the listeners. Each node dies every 30 days, and leaves its connections open.
//! The file has no daily totals. The program prints the listener hours of all sessions.

use std::{env, error::Error, mem, process::ExitCode};

use autoradio_history_db::{Batch, Connection, Detail, MAX_BATCH_RECORDS, Record, Store, Track};
use fastrand::Rng;

const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;
const YEAR_MS: i64 = 365 * DAY_MS;
const RUN_MS: i64 = 30 * DAY_MS;
const MEAN_SESSION_MS: f64 = 30.0 * MINUTE_MS as f64;
const TRACKS: u32 = 20_000;
const COUNTRIES: u64 = 100;
const PLAYERS: [&str; 8] = ["Chrome", "Safari", "Firefox", "VLC", "Sonos", "Android", "Alexa", ""];

/// One node between two deaths.
struct Run {
    batch: Batch,
    end_ms: i64,
}

impl Run {
    fn new(node: usize, end_ms: i64, rng: &mut Rng) -> Self {
        let (writer, node) = (rng.u64(..), format!("old{node}"));
        Self { batch: Batch { writer, node, after: 0, through: 0, records: Vec::new(), heartbeat_ms: None }, end_ms }
    }

    /// Adds a record, and returns the length that it has in queries.
    fn add(&mut self, mount: u64, start_ms: i64, end_ms: i64, detail: Detail) -> i64 {
        self.batch.through += 1;
        let (id, mount, known_end_ms) = (self.batch.through, format!("/m{mount}.mp3"), Some(end_ms));
        let record = Record { id, mount, start_ms, end_ms: known_end_ms.filter(|_| end_ms <= self.end_ms), detail };
        self.batch.records.push((id, record));
        end_ms.min(self.end_ms) - start_ms
    }

    fn flush(&mut self, store: &mut Store) -> Result<(), Box<dyn Error>> {
        let records = mem::take(&mut self.batch.records);
        store.apply(&Batch { records, heartbeat_ms: Some(self.end_ms), ..self.batch.clone() })?;
        self.batch.after = self.batch.through;
        Ok(())
    }
}

/// A number below `count`. Small numbers are much more likely, like a station's main mount and home country.
fn skewed(count: u64, rng: &mut Rng) -> u64 {
    (rng.f64().powi(3) * count as f64) as u64
}

fn connection(listener: u64, length_ms: i64) -> Detail {
    let mut rng = Rng::with_seed(listener);
    let code = skewed(COUNTRIES, &mut rng) as u8;
    Detail::Connection(Connection {
        listener: rng.u64(..) >> 1,
        bytes: length_ms.unsigned_abs() * 16,
        bytes_per_second: 16_000,
        player: PLAYERS[rng.usize(..PLAYERS.len())].to_owned(),
        country: [b'A' + code / 26, b'A' + code % 26].map(char::from).into_iter().collect(),
        transport: "http".to_owned(),
    })
}

fn play(number: u32) -> Detail {
    let (artist, title) = (format!("Artist {}", number / 8), format!("Song number {number}"));
    let (album, label) = (format!("Album {}", number / 4), format!("Label {}", number / 500));
    let (text, isrc) = (format!("{artist} - {title}"), format!("USAAA26{number:05}"));
    Detail::Play(Track { text, title, artist, album, label, isrc })
}

fn fill(file: &str, sessions: u64, mounts: u64) -> Result<(), Box<dyn Error>> {
    let (mut store, mut rng) = (Store::open(file, "generator", 0)?, Rng::with_seed(1));
    let now_ms = jiff::Timestamp::now().as_millisecond();
    let first_ms = now_ms - YEAR_MS;
    let mut runs = [0, 1, 2].map(|node| Run::new(node, first_ms + RUN_MS * (node as i64 + 1) / 3, &mut rng));
    let (mut next_play_ms, mut listened_ms) = (vec![first_ms; mounts as usize], 0);
    for session in 0..sessions {
        let start_ms = first_ms + (YEAR_MS as f64 * session as f64 / sessions as f64) as i64;
        for (mount, time_ms) in (0..).zip(&mut next_play_ms) {
            while *time_ms < start_ms {
                let (run, length_ms) = (&mut runs[mount as usize % 3], rng.i64(2 * MINUTE_MS..6 * MINUTE_MS));
                let end_ms = (*time_ms + length_ms).min(now_ms);
                run.add(mount, *time_ms, end_ms, play(rng.u32(..TRACKS)));
                *time_ms += length_ms;
                if run.batch.records.len() == MAX_BATCH_RECORDS {
                    run.flush(&mut store)?;
                }
            }
        }
        for (node, run) in runs.iter_mut().enumerate().filter(|(_, run)| run.end_ms <= start_ms) {
            run.flush(&mut store)?;
            *run = Run::new(node, (start_ms + RUN_MS).min(now_ms), &mut rng);
        }
        let length_ms = 1 + (-MEAN_SESSION_MS * (1.0 - rng.f64()).ln()) as i64;
        let (run, detail) = (&mut runs[rng.usize(..3)], connection(rng.u64(..=sessions / 5), length_ms));
        listened_ms += run.add(skewed(mounts, &mut rng), start_ms, start_ms + length_ms, detail);
        if run.batch.records.len() == MAX_BATCH_RECORDS {
            run.flush(&mut store)?;
        }
    }
    runs.iter_mut().try_for_each(|run| run.flush(&mut store))?;
    println!("{:.2}", listened_ms as f64 / 3_600_000.0);
    Ok(())
}

fn run() -> Result<(), Box<dyn Error>> {
    let [_, file, sessions, mounts] = &env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: fill-history FILE SESSIONS MOUNTS".into());
    };
    fill(file, sessions.parse()?, mounts.parse()?)
}

fn main() -> ExitCode {
    if let Err(error) = run() {
        eprintln!("fill-history: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
