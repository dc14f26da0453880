//! Records the plays and source sessions of the mounts whose origin is this node.
//!
//! Every node that has a mount's log notes when the title began. A new origin reports the play from that time on, so the
//! play is complete even if the previous origin died before its record was copied.

use std::{collections::BTreeMap, time::Duration};

use autoradio_events::history::{Observer, PartGuard, Play, Source, SourceKind};
use autoradio_machine::{Catalog, MountName};
use autoradio_media::{EpochKind, EpochSource, FrameKind, MountLog, Position};
use autoradio_runtime::aligned;
use autoradio_text::{Title, redact, sanitize};

use crate::context::Context;

/// How often the logs are checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a mount may have no audio before its title counts as a new play. A failover takes less time.
const INTERRUPTION_MS_MAX: u64 = 30_000;
/// The most titles that are recorded per mount and poll. It bounds the records that a faulty encoder can cause.
const TITLES_PER_POLL_MAX: usize = 10;

/// The state of a mount's log at one poll.
struct Sample {
    /// When the newest frame arrived.
    audio_ms: u64,
    /// The titles that began since the previous poll, oldest first, each with the play time of the audio after it.
    /// The last entry is the current title, which may be older.
    titles: Vec<(Title, u64)>,
    /// The source of the newest frame, if this node wrote that frame.
    source: Option<Source>,
    /// The play time of the newest epoch's frames since the previous poll.
    epoch_age_ms: u64,
}

/// What this node remembers about a mount between polls.
#[derive(Default)]
struct Tracker {
    title: Title,
    title_start_ms: u64,
    audio_ms: u64,
    /// The newest frame at the previous poll.
    seen: Option<Position>,
    play: Option<PartGuard>,
    source: Option<(Source, PartGuard)>,
}

/// The mount that is polled, and the period since the previous poll.
struct Poll<'a> {
    history: &'a Observer,
    mount: &'a MountName,
    previous_ms: u64,
    now_ms: u64,
}

impl Tracker {
    fn update(&mut self, poll: &Poll<'_>, sample: Sample) {
        let recent = |time_ms: u64| time_ms.max(poll.previous_ms).min(poll.now_ms);
        if sample.source.as_ref() != self.source.as_ref().map(|(source, _)| source) {
            let changed_ms = recent(sample.audio_ms.saturating_sub(sample.epoch_age_ms));
            end(self.source.take().map(|(_, part)| part), changed_ms);
            self.source = sample.source.map(|it| (it.clone(), poll.history.source(poll.mount, changed_ms, it)));
        }
        let was_interrupted = sample.audio_ms.saturating_sub(self.audio_ms) > INTERRUPTION_MS_MAX;
        for (title, age_ms) in sample.titles {
            if title != self.title || was_interrupted {
                let changed_ms = recent(sample.audio_ms.saturating_sub(age_ms));
                end(self.play.take(), changed_ms);
                (self.title, self.title_start_ms) = (title, changed_ms);
            }
            if self.source.is_some() && self.play.is_none() && !self.title.text().is_empty() {
                self.play = Some(poll.history.play(poll.mount, self.title_start_ms, play_of(&self.title)));
            }
        }
        if self.source.is_none() {
            end(self.play.take(), self.audio_ms);
        }
        self.audio_ms = sample.audio_ms;
    }

    /// Ends the open parts with the last frame, because the mount has no audio any more.
    fn go_off_air(&mut self, audio_ms: u64) {
        end(self.play.take(), audio_ms);
        end(self.source.take().map(|(_, part)| part), audio_ms);
    }
}

fn end(part: Option<PartGuard>, end_ms: u64) {
    if let Some(mut part) = part {
        part.set_end(end_ms);
    }
}

pub(super) fn start(ctx: &Context) {
    ctx.supervisor.supervise("play log", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            let (mut trackers, mut previous_ms) = (BTreeMap::new(), ctx.reporter.history.now_ms());
            while stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await.is_some() {
                let time = ctx.peers.keyring().time();
                ctx.reporter.history.set_clock(time.now_ms());
                if time.is_settled() {
                    previous_ms = poll_logs(ctx, &mut trackers, previous_ms);
                }
            }
        })
    });
}

/// Updates the tracker of each mount that has a log on this node. Returns the time of the poll.
fn poll_logs(ctx: &Context, trackers: &mut BTreeMap<MountName, Tracker>, previous_ms: u64) -> u64 {
    let (history, catalog) = (&ctx.reporter.history, ctx.raft.catalog());
    let now_ms = history.now_ms();
    trackers.retain(|mount, _| ctx.logs.get(mount).is_some());
    for live in ctx.logs.all() {
        let (mount, Some(idle)) = (live.name(), live.idle_for()) else { continue };
        let (tracker, audio_ms) =
            (trackers.entry(mount.clone()).or_default(), now_ms.saturating_sub(idle.as_millis() as u64));
        if !live.live() {
            tracker.go_off_air(audio_ms);
            continue;
        }
        let sample = live.with_log(|log| {
            let seen = std::mem::replace(&mut tracker.seen, log.newest());
            let newest = log.newest_epoch()?;
            let own = Some(&newest.source).filter(|source| source.node == Some(ctx.raft.node_id()));
            let before_epoch = Position { epoch: newest.epoch, seq: 0 }.before();
            Some(Sample {
                audio_ms,
                titles: titles_after(log, seen),
                source: own.and_then(|source| source_of(&catalog, mount, source)),
                epoch_age_ms: log.audio_us_after(before_epoch.max(seen.unwrap_or_default())).unsigned_abs() / 1_000,
            })
        });
        let Some(sample) = sample else { continue };
        tracker.update(&Poll { history, mount, previous_ms, now_ms }, sample);
    }
    now_ms
}

/// The value of [`Sample::titles`]. At a log's first poll, it holds only the current title. The titles of an earlier
/// origin are left out, because that origin records them.
fn titles_after(log: &MountLog, seen: Option<Position>) -> Vec<(Title, u64)> {
    let (mut titles, mut age_us) = (Vec::new(), 0);
    let origin = |position: Position| log.epoch_start(position.epoch).and_then(|start| start.source.node);
    let newest_origin = log.newest().and_then(origin);
    for frame in log.frames().rev().take_while(|frame| Some(frame.position) > seen) {
        if !titles.is_empty() && origin(frame.position) != newest_origin {
            break;
        }
        if frame.kind == FrameKind::Title {
            titles.push((Title::decode(&frame.data), age_us / 1_000));
            if seen.is_none() || titles.len() == TITLES_PER_POLL_MAX {
                break;
            }
        }
        age_us += u64::from(frame.duration_us);
    }
    if titles.is_empty() {
        titles.push((log.title().unwrap_or_default(), age_us / 1_000));
    }
    titles.reverse();
    titles
}

fn source_of(catalog: &Catalog, mount: &MountName, source: &EpochSource) -> Option<Source> {
    let kind = match source.kind {
        EpochKind::Source if source.dj.is_empty() => SourceKind::Source,
        EpochKind::Source => SourceKind::Dj,
        EpochKind::Relay => SourceKind::Relay,
        EpochKind::Transcoder => SourceKind::Transcoder,
        EpochKind::Fallback => SourceKind::Fallback,
        EpochKind::Silence | EpochKind::Unknown => return None,
    };
    let agent = sanitize::line(&redact::urls_in(&source.agent));
    Some(Source { kind, dj: source.dj.clone(), dj_id: catalog.dj_id(mount, &source.dj), agent })
}

fn play_of(title: &Title) -> Play {
    let tags = title.tags();
    Play {
        text: title.text().to_owned(),
        artist: tags.artist.to_owned(),
        title: tags.title.to_owned(),
        album: tags.album.to_owned(),
        label: tags.label.to_owned(),
        isrc: tags.isrc.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use autoradio_events::history::{Part, Subject};

    use super::*;

    /// The second of a poll, the titles with their ages in ms, and whether this node is the origin.
    type Step<'a> = (u64, &'a [(&'a str, u64)], bool);

    /// Returns each play's text, start and end.
    fn plays(steps: &[Step<'_>]) -> Vec<(String, u64, Option<u64>)> {
        let (history, mount, mut tracker) = (Observer::default(), MountName::parse("/a").unwrap(), Tracker::default());
        history.start(0);
        for &(second, titles, is_origin) in steps {
            let now_ms = second * 1_000;
            let source =
                is_origin.then(|| Source { kind: SourceKind::Dj, dj: "ann".into(), dj_id: None, agent: String::new() });
            let titles = titles.iter().map(|&(title, age_ms)| (title.into(), age_ms)).collect();
            let sample = Sample { audio_ms: now_ms, titles, source, epoch_age_ms: 0 };
            let poll = Poll { history: &history, mount: &mount, previous_ms: now_ms - 1_000, now_ms };
            tracker.update(&poll, sample);
        }
        let play = |part: Part| match part.subject {
            Subject::Play(play) => Some((play.text, part.start_ms, part.end_ms)),
            _ => None,
        };
        history.drain().unwrap().parts.into_iter().filter_map(play).collect()
    }

    #[test]
    fn play_ends_exactly_where_the_next_begins() {
        let found = plays(&[
            (101, &[("A", 400)], true),
            (102, &[("A", 1_400)], true),
            (103, &[("B", 250)], true),
            (104, &[("", 0)], true),
        ]);
        assert_eq!(found, [("A".into(), 100_600, Some(102_750)), ("B".into(), 102_750, Some(104_000))]);
    }

    #[test]
    fn title_that_is_replaced_between_two_polls_is_recorded() {
        let found = plays(&[(101, &[("A", 400)], true), (102, &[("B", 700), ("C", 200)], true)]);
        let expected = [("A", 100_600, Some(101_300)), ("B", 101_300, Some(101_800)), ("C", 101_800, None)];
        assert_eq!(found, expected.map(|(text, start_ms, end_ms)| (text.to_owned(), start_ms, end_ms)));
    }

    #[test]
    fn new_origin_reports_the_play_from_its_start() {
        let found = plays(&[(101, &[("A", 400)], false), (102, &[("A", 1_400)], false), (107, &[("A", 100)], true)]);
        assert_eq!(found, [("A".into(), 100_600, None)]);
    }

    #[test]
    fn same_title_after_a_long_interruption_is_a_new_play() {
        let found = plays(&[(101, &[("A", 400)], false), (200, &[("A", 300)], true)]);
        assert_eq!(found, [("A".into(), 199_700, None)]);
    }
}
