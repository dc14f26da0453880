//! Records the plays and source sessions of the mounts whose origin is this node.
//!
//! Every node that has a mount's log notes what is on air. A new origin records the previous origin's last play again, so
//! that play is complete even if its origin died before it stored the record.

use std::{collections::BTreeMap, time::Duration};

use autoradio_events::history::{Observer, PartGuard, Play, Source, SourceKind};
use autoradio_machine::{Catalog, MountName};
use autoradio_media::{EpochKind, EpochSource, FrameKind, MountLog, Position};
use autoradio_placement::deadline::millis;
use autoradio_runtime::aligned;
use autoradio_stream::Context;
use autoradio_text::{Title, redact, sanitize};

use super::inserts::{InsertTracker, Stretch};

/// How often the logs are checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A mount was off air if its audio falls this far behind the clock between two polls, as when this process was paused.
const GAP_MS: u64 = 2_000;
/// The longest gap that late audio can still fill. A failover takes less time.
const INTERRUPTION_MS_MAX: u64 = 30_000;
/// The most segments that are recorded per mount and poll. It bounds the records that a faulty encoder can cause.
const SEGMENTS_PER_POLL_MAX: usize = 10;

/// The title and the source of some audio.
#[derive(Default, PartialEq)]
struct Content {
    /// It has no insert. The as-run log takes an insert's time out of the play.
    title: Title,
    /// The title's play id, if every node can read records that have one.
    play_id: Option<u64>,
    /// `None` for audio that has no record, such as inserted silence.
    source: Option<Source>,
    /// Whether this node is the origin.
    is_own: bool,
}

/// Consecutive new frames with the same content, and the play time from the first of them to the end of the log.
type Segment = (Content, u64);

/// What this node remembers about a mount between polls.
#[derive(Default)]
struct Tracker {
    content: Content,
    /// When the content began, or resumed after a gap.
    since_ms: u64,
    /// When the newest frame arrived.
    audio_ms: u64,
    is_on_air: bool,
    /// The last poll that found the mount live, and the first such poll after the last short gap.
    live_ms: u64,
    resumed_ms: u64,
    /// The newest frame and the title at the previous poll.
    seen: (Option<Position>, Title),
    play: Option<PartGuard>,
    session: Option<PartGuard>,
    inserts: InsertTracker,
}

/// The mount that is polled, and the period since the previous poll.
struct Poll<'a> {
    history: &'a Observer,
    mount: &'a MountName,
    previous_ms: u64,
    now_ms: u64,
}

impl Tracker {
    /// Notes that the mount is live. After a short gap, a backlog may still be arriving, and its length dates its first
    /// frame. A later poll therefore takes these frames.
    fn awaits_backlog(&mut self, now_ms: u64) -> bool {
        if (self.live_ms + GAP_MS..self.live_ms + INTERRUPTION_MS_MAX).contains(&now_ms) {
            self.resumed_ms = now_ms;
        }
        self.live_ms = now_ms;
        Duration::from_millis(now_ms.abs_diff(self.resumed_ms)) < POLL_INTERVAL / 2
    }

    /// `audio_ms` is when the last of the segments' frames arrived.
    fn update(&mut self, poll: &Poll<'_>, audio_ms: u64, mut segments: Vec<Segment>) {
        if let Some((content, age_ms)) = segments.first()
            && self.is_on_air
            && audio_ms > self.audio_ms + age_ms + GAP_MS
        {
            // Frames that continue the content were on air before the gap, except the backlog of this node's source.
            let length_ms = age_ms - segments.get(1).map_or(0, |(_, later_ms)| *later_ms);
            if *content == self.content && (length_ms <= GAP_MS || !content.is_own) {
                self.audio_ms += length_ms;
                segments.remove(0);
            }
            self.go_off_air();
        }
        // Late audio fills a short gap, because the listeners' buffers covered it.
        let is_continued = audio_ms.abs_diff(self.audio_ms) <= INTERRUPTION_MS_MAX;
        // An Ogg page arrives when it is complete, so its audio may have begun before the previous poll. The limit
        // keeps a burst from being dated far back.
        let period_start_ms = poll.previous_ms.min(audio_ms.saturating_sub(millis(POLL_INTERVAL)));
        let earliest_ms = if is_continued { self.audio_ms } else { period_start_ms };
        let has_frames = !segments.is_empty();
        for (content, age_ms) in segments {
            if !self.is_on_air || content != self.content {
                self.begin(poll, audio_ms.saturating_sub(age_ms).max(earliest_ms).min(poll.now_ms), content);
            }
        }
        if has_frames {
            self.audio_ms = audio_ms;
        }
    }

    fn begin(&mut self, poll: &Poll<'_>, start_ms: u64, content: Content) {
        let end_ms = if self.is_on_air { start_ms } else { self.audio_ms };
        if content.is_own && !self.content.is_own {
            self.open_parts(poll, self.since_ms);
        }
        end(self.play.take(), end_ms);
        if (content.is_own, &content.source) != (self.content.is_own, &self.content.source) {
            end(self.session.take(), end_ms);
        }
        // A new origin records the time since `since_ms` as on air, so that time must not contain an outage.
        if content != self.content || start_ms.abs_diff(end_ms) > GAP_MS {
            self.since_ms = start_ms;
        }
        (self.content, self.is_on_air) = (content, true);
        if self.content.is_own {
            self.open_parts(poll, start_ms);
        }
    }

    /// A play always lies within a source session of the same node, by which a query finds its DJ.
    fn open_parts(&mut self, poll: &Poll<'_>, start_ms: u64) {
        let Content { title, play_id, source: Some(source), .. } = &self.content else { return };
        self.session.get_or_insert_with(|| poll.history.source(poll.mount, start_ms, source.clone()));
        self.play =
            (!title.text().is_empty()).then(|| poll.history.play(poll.mount, start_ms, play_of(title, *play_id)));
    }

    /// Ends the open parts with the last frame, because the mount has no audio any more.
    fn go_off_air(&mut self) {
        end(self.play.take(), self.audio_ms);
        end(self.session.take(), self.audio_ms);
        self.is_on_air = false;
    }
}

fn end(part: Option<PartGuard>, end_ms: u64) {
    if let Some(mut part) = part {
        part.set_end(end_ms);
    }
}

pub(super) fn start(ctx: &Context, history: &Observer) {
    ctx.supervisor.supervise("play log", (ctx.clone(), history.clone()), |(ctx, history), stop| {
        Box::pin(async move {
            let (mut trackers, mut previous_ms) = (BTreeMap::new(), history.now_ms());
            while stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await.is_some() {
                let time = &ctx.clock;
                history.set_clock(time.now_ms());
                if time.is_settled() {
                    previous_ms = poll_logs(ctx, history, &mut trackers, previous_ms);
                }
            }
        })
    });
}

/// Updates the tracker of each mount that has a log on this node. Returns the time of the poll.
fn poll_logs(ctx: &Context, history: &Observer, trackers: &mut BTreeMap<MountName, Tracker>, previous_ms: u64) -> u64 {
    let catalog = ctx.raft.catalog();
    let now_ms = history.now_ms();
    trackers.retain(|mount, _| ctx.logs.get(mount).is_some());
    for live in ctx.logs.all() {
        let (mount, Some(idle)) = (live.name(), live.idle_for()) else { continue };
        let tracker = trackers.entry(mount.clone()).or_default();
        if live.live() && tracker.awaits_backlog(now_ms) {
            continue;
        }
        let describe = |title: Title, source: &EpochSource| {
            let is_own = source.node == Some(ctx.raft.node_id());
            // Transcoders and fallbacks pass playout's titles on.
            let passes_inserts =
                matches!(source.kind, EpochKind::Playout | EpochKind::Transcoder | EpochKind::Fallback);
            let insert = title.insert().filter(|_| passes_inserts);
            let content = Content {
                play_id: title.play_id(),
                title: title.without_insert(),
                source: source_of(&catalog, mount, source),
                is_own,
            };
            (content, Stretch { insert, origin: source.node, is_own })
        };
        let is_first_poll = tracker.seen.0.is_none();
        let found = live.with_log(|log| {
            let seen = std::mem::replace(&mut tracker.seen, (log.newest(), log.title().unwrap_or_default()));
            segments_after(log, seen, describe)
        });
        let (mut segments, stretches): (Vec<Segment>, Vec<_>) =
            found.into_iter().map(|((content, stretch), age_ms)| ((content, age_ms), (stretch, age_ms))).unzip();
        segments.dedup_by(|(later, _), (earlier, _)| later == earlier);
        if is_first_poll {
            segments.drain(..segments.len().saturating_sub(1));
        }
        let audio_ms = now_ms.saturating_sub(idle.as_millis() as u64);
        tracker.inserts.update(history, mount, audio_ms, stretches);
        if live.live() {
            tracker.update(&Poll { history, mount, previous_ms, now_ms }, audio_ms, segments);
        } else if live.copying().is_leftover() && !tracker.content.is_own && catalog.origins.contains_key(mount) {
            // The mount plays on without this node's copy, so the end of that copy does not date the next audio.
            trackers.remove(mount);
        } else {
            tracker.go_off_air();
            tracker.inserts.lose_origin(history, mount);
        }
    }
    now_ms
}

/// Splits the frames after `seen` at each title and each epoch, oldest first.
fn segments_after<T>(
    log: &MountLog,
    (seen, mut title): (Option<Position>, Title),
    content_of: impl Fn(Title, &EpochSource) -> T,
) -> Vec<(T, u64)> {
    let frames = log.frames_from(seen.unwrap_or_default()).filter(|frame| Some(frame.position) > seen);
    let (mut starts, mut played_us) = (Vec::<(u64, Title, u64)>::new(), 0);
    let mut previous_epoch = seen.map(|seen| seen.epoch);
    for frame in frames {
        let (epoch, is_title) = (frame.position.epoch, frame.kind == FrameKind::Title);
        if is_title {
            title = Title::decode(&frame.data);
        } else if frame.position.seq > 0 && previous_epoch.is_some_and(|previous| previous != epoch) {
            // The log has joined this epoch in the middle, so the last title belongs to other audio.
            title = Title::default();
        }
        previous_epoch = Some(epoch);
        if is_title || starts.last().is_none_or(|(before, ..)| *before != epoch) {
            // A segment without audio was never on air.
            starts.pop_if(|(.., start_us)| *start_us == played_us);
            starts.push((epoch, title.clone(), played_us));
        }
        played_us += u64::from(frame.duration_us);
    }
    // A log that joins an epoch in the middle learns the title without its frame.
    if let Some((_, newest, _)) = starts.last_mut() {
        *newest = log.title().unwrap_or_default();
    }
    let surplus = starts.len().saturating_sub(SEGMENTS_PER_POLL_MAX);
    let segment = |(epoch, title, start_us): (u64, Title, u64)| {
        Some((content_of(title, &log.epoch_start(epoch)?.source), (played_us - start_us) / 1_000))
    };
    starts.into_iter().skip(surplus).filter_map(segment).collect()
}

fn source_of(catalog: &Catalog, mount: &MountName, source: &EpochSource) -> Option<Source> {
    let kind = match source.kind {
        EpochKind::Source if source.dj.is_empty() => SourceKind::Source,
        EpochKind::Source => SourceKind::Dj,
        EpochKind::Relay => SourceKind::Relay,
        EpochKind::Transcoder => SourceKind::Transcoder,
        EpochKind::Playout => SourceKind::Playout,
        EpochKind::Fallback => SourceKind::Fallback,
        EpochKind::Silence | EpochKind::Unknown => return None,
    };
    // An encoder's user agent may identify a person (invariant 18). Any other agent names an input.
    let input = if source.kind == EpochKind::Source { "" } else { &source.agent };
    let agent = sanitize::line(&redact::urls_in(input));
    let dj_id = if source.dj.is_empty() { None } else { catalog.dj_id(mount, &source.dj) };
    Some(Source { kind, dj: source.dj.clone(), dj_id, agent })
}

fn play_of(title: &Title, id: Option<u64>) -> Play {
    let tags = title.tags();
    Play {
        text: title.text().to_owned(),
        artist: tags.artist.to_owned(),
        title: tags.title.to_owned(),
        album: tags.album.to_owned(),
        label: tags.label.to_owned(),
        isrc: tags.isrc.to_owned(),
        id,
        playlist: title.playlist().to_owned(),
    }
}

#[cfg(test)]
mod tests;
