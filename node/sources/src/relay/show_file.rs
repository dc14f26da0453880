//! Plays a show's relay whose URL is a finished file: once, from its start.
//!
//! The position in the file follows from the time at which it began, which every claim carries as `since_ms`. Any node
//! can therefore continue the file, and knows when it is over.

use std::{future::pending, time::Duration};

use autoradio_machine::{Origin, OriginKind};
use autoradio_media::{Container, Cut, EpochKind, MountLog, playout::SourceKind};
use autoradio_placement::deadline::CHECK_INTERVAL;
use autoradio_stream::{
    logs::{SourceControl, WaitingSource},
    origin::{Body, ClaimError, EndReason, FINISH_TRACK_MAX_MS, Pump, Urgency, release, seize},
};
use autoradio_text::Title;
use autoradio_timetable::{cached_time_zone, on_air};
use tokio::{
    io::{AsyncWriteExt, DuplexStream, duplex},
    sync::mpsc,
    time::{Instant, sleep, sleep_until},
};

use super::{
    connection::origin_of,
    error::FetchError,
    fetch::{Fetch, Station},
    file_frames::FileFrames,
    pull::{NextStep, OpenStream, Puller},
};

/// A file that can go on air within this time after its show's start begins at its start. Later, a node that has just
/// restarted could not know whether the file has played.
const LATE_START_MAX_MS: u64 = 30_000;
/// How far the frames run ahead of their time.
const LEAD: Duration = Duration::from_secs(2);
/// A takeover begins this far back, and leaves out the audio that the log has.
const REWIND_MS: u64 = 6_000;
/// The claim of the shortest file lasts this long, so that the other nodes see it.
const CLAIM_MIN: Duration = Duration::from_secs(1);
const PIPE_BYTES: usize = 16 * 1024;
/// Marks the file's epochs, so that every node can tell its end from a lost connection.
const AGENT_PREFIX: &str = "relay of the file ";

/// Whether the last audio of a log is that of a show's relayed file.
pub(crate) fn ends_with_show_file(log: &MountLog) -> bool {
    log.newest_epoch().is_some_and(|it| it.source.kind == EpochKind::Relay && it.source.agent.starts_with(AGENT_PREFIX))
}

/// The times of the broadcast that a job belongs to.
#[derive(Clone, Copy, Debug)]
struct ShowTimes {
    /// When the job may go on air. After an interruption by another show, that is later than `start_ms`.
    due_ms: u64,
    start_ms: u64,
    finish_track: bool,
}

impl ShowTimes {
    /// Whether playout may still finish its track. It renews its claim when the track has ended.
    fn waits_for_track(self, holder: Option<&Origin>, now_ms: u64) -> bool {
        self.finish_track
            && now_ms < self.due_ms + FINISH_TRACK_MAX_MS
            && holder.is_some_and(|it| it.kind() == OriginKind::Playout && it.since_ms < Some(self.due_ms))
    }

    /// The time of the file's first sample, if it is in the past. `aired_ms` is that time if the file has been on air.
    fn began_ms(self, aired_ms: Option<u64>, has_waited_for_track: bool, now_ms: u64) -> Option<u64> {
        let is_in_time = has_waited_for_track || now_ms <= self.start_ms + LATE_START_MAX_MS;
        aired_ms.or((self.due_ms != self.start_ms || !is_in_time).then_some(self.start_ms))
    }
}

impl Puller<'_> {
    /// Plays the file, and then stays idle until the show ends. A live stream at an earlier URL replaces the file.
    pub(super) async fn play_file(&mut self, (at, fetch): OpenStream) -> NextStep {
        let Fetch { station, bytes, titles, title_sender, mut failure, copy_task: _copying } = fetch;
        let (stop, mut frames) =
            (self.stop.clone(), FileFrames::new(bytes, &station.content_type, title_sender.clone()));
        let prepared = tokio::select! {
            prepared = self.prepare_file(&mut frames) => prepared,
            live = self.earlier_live_stream(at, &station) => return NextStep::Switch(live),
            () = stop.cancelled() => return NextStep::Stop,
        };
        let Some(began_ms) = prepared else { return NextStep::Stop };
        if !frames.is_over() {
            let control = SourceControl::new(self.job.rank().priority(), title_sender, stop.child_token());
            if let Some(step) = self.air_file((at, &station), &mut frames, began_ms, control, titles).await {
                return step;
            }
        }
        let stall = frames.has_stalled().then_some(FetchError::TimedOut { what: "the rest of the file" });
        self.end_file(at, &station, failure.try_recv().ok().or(stall)).await
    }

    fn show_times(&self) -> ShowTimes {
        let (ctx, due_ms) = (self.ctx(), self.job.start_ms().unwrap_or_default());
        let (catalog, zone) = (ctx.raft.catalog(), cached_time_zone(&ctx.raft.settings().zone()).ok());
        let airtime = catalog.mounts.get(self.name).zip(zone.as_ref()).and_then(|(it, zone)| on_air(it, zone, due_ms));
        let broadcast = airtime.as_ref().map(|airtime| &airtime.broadcast);
        ShowTimes {
            due_ms,
            start_ms: broadcast.map_or(due_ms, |broadcast| broadcast.period.start),
            finish_track: broadcast.is_some_and(|broadcast| broadcast.show.finish_track),
        }
    }

    /// Waits until the file may go on air, and skips the part whose time has passed. Returns the time of its first
    /// sample, or `None` if another node plays it.
    async fn prepare_file(&self, frames: &mut FileFrames) -> Option<u64> {
        let (ctx, times) = (self.ctx(), self.show_times());
        // Playout fades out only for a source that waits.
        let mut waiting = WaitingSource::new(&self.live, "");
        waiting.set_start(times.due_ms);
        let plays_elsewhere = |holder: Option<&Origin>| {
            self.claimed.is_none() && holder.is_some_and(|it| self.job.owns(it) && it.node != ctx.raft.node_id())
        };
        let mut has_waited_for_track = false;
        let now_ms = loop {
            let (catalog, now_ms) = (ctx.raft.catalog(), ctx.clock.now_ms());
            let holder = catalog.origins.get(self.name).map(|claim| &*claim.origin);
            if plays_elsewhere(holder) {
                return None;
            }
            if self.job.must_wait(holder, now_ms) {
                has_waited_for_track = false;
            } else if times.waits_for_track(holder, now_ms) {
                has_waited_for_track = true;
            } else {
                break now_ms;
            }
            let until_due = Duration::from_millis(times.due_ms.saturating_sub(now_ms));
            sleep(if until_due.is_zero() { CHECK_INTERVAL } else { until_due.min(CHECK_INTERVAL) }).await;
        };
        let Some(began_ms) = times.began_ms(self.aired_ms, has_waited_for_track, now_ms) else { return Some(now_ms) };
        let from_ms = began_ms + if self.claimed.is_some() { REWIND_MS } else { 0 };
        frames.skip_to(|| Duration::from_millis(ctx.clock.now_ms().saturating_sub(from_ms))).await;
        // Skipping can take seconds, in which another node may have started.
        let catalog = ctx.raft.catalog();
        (!plays_elsewhere(catalog.origins.get(self.name).map(|claim| &*claim.origin))).then_some(began_ms)
    }

    /// Claims the mount, and plays the rest of the file. Returns `None` if it has reached the end of the response.
    async fn air_file(
        &mut self,
        (at, station): (usize, &Station),
        frames: &mut FileFrames,
        began_ms: u64,
        control: SourceControl,
        titles: mpsc::Receiver<Title>,
    ) -> Option<NextStep> {
        let (slot_start_ms, user_agent) = (self.job.start_ms(), format!("{AGENT_PREFIX}{}", station.url));
        let origin = Origin { slot_start_ms, since_ms: Some(began_ms), user_agent, ..origin_of(self.ctx(), station) };
        let (handle, held) = match seize(self.claims, &self.live, (&origin, &control), Urgency::Normal).await {
            Ok(on_air) => on_air,
            Err(ClaimError::MountInUse) => return Some(NextStep::Stop),
            Err(error) => {
                tracing::debug!(mount = %self.name, "cannot claim the mount for its relay: {error}");
                return Some(NextStep::Retry);
            }
        };
        tracing::info!(mount = %self.name, epoch = held.epoch, url = station.url, "relaying a file");
        let is_takeover = self.claimed.replace(held.epoch).is_some() && self.aired_ms.is_some();
        self.aired_ms = Some(began_ms);
        self.show_failure(None);
        let (claims, live) = (self.claims.clone(), self.live.clone());
        let pump = Pump::start(claims, live, control, origin, None, Some((handle, held)), SourceKind::File).await;
        let mut pump = if is_takeover { pump.skip_overlap() } else { pump };
        let ((mut audio, pipe), mut body) = (duplex(PIPE_BYTES), Body::unbatched());
        let elapsed = Duration::from_millis(self.ctx().clock.now_ms().saturating_sub(began_ms));
        let feeding = async {
            feed(frames, pipe, elapsed).await;
            pending().await
        };
        let after = tokio::select! {
            ended = pump.run(&mut audio, &mut body, titles) => Err(ended),
            live = self.earlier_live_stream(at, station) => Ok(live),
            never = feeding => never,
        };
        self.claimed = pump.is_on_air().then(|| pump.epoch());
        match after {
            Ok(live) => Some(NextStep::Switch(live)),
            Err(EndReason::Closed) => None,
            Err(ended @ (EndReason::ReadFailed(_) | EndReason::TimedOut | EndReason::Unplayable(_))) => {
                self.fail_file(at, station, &ended);
                Some(NextStep::Retry)
            }
            Err(EndReason::Overtaken | EndReason::Deleted) => {
                self.claimed = None;
                Some(NextStep::Stop)
            }
            Err(_) => Some(NextStep::Stop),
        }
    }

    fn fail_file(&mut self, at: usize, station: &Station, reason: &dyn std::fmt::Display) {
        self.failed_url = Some(at);
        self.has_stream_failed = true;
        self.show_failure(Some(&format!("{}: {reason}", station.url)));
    }

    /// Gives the mount back, unless the rest of the file can be fetched again at once.
    async fn end_file(&mut self, at: usize, station: &Station, error: Option<FetchError>) -> NextStep {
        if (error.is_none() || self.failed_url == Some(at))
            && let Some(epoch) = self.claimed.take()
        {
            release(self.ctx(), self.name.clone(), epoch);
        }
        if let Some(error) = error {
            self.fail_file(at, station, &error);
            return NextStep::Retry;
        }
        tracing::info!(mount = %self.name, url = station.url, "the relayed file has ended");
        self.has_stream_failed = false;
        self.show_failure(None);
        self.stop
            .run_until_cancelled(self.earlier_live_stream(at, station))
            .await
            .map_or(NextStep::Stop, NextStep::Switch)
    }

    /// Waits until a URL before the one at index `at` has a live stream.
    async fn earlier_live_stream(&self, at: usize, file: &Station) -> OpenStream {
        if at == 0 {
            return pending().await;
        }
        let mut failback = self.failback.clone();
        loop {
            sleep(failback.next_delay()).await;
            // Switching to another codec would disconnect listeners.
            if let Ok(found) = self.find((0..at).collect()).await
                && !found.1.station.is_single_file
                && (Container::same_stream(&found.1.station.content_type, &file.content_type) || !self.has_listeners())
            {
                return found;
            }
        }
    }
}

/// Writes each frame shortly before its time, and then closes the pipe. `elapsed` is the time since the first sample.
async fn feed(frames: &mut FileFrames, mut pipe: DuplexStream, elapsed: Duration) {
    let started = Instant::now();
    while let Some((position, Cut { data, .. })) = frames.next().await {
        sleep_until(started + position.saturating_sub(elapsed + LEAD)).await;
        if pipe.write_all(&data).await.is_err() {
            return;
        }
    }
    sleep_until(started + CLAIM_MIN).await;
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;
    use crate::relay::file_frames::tests::{frames_of, numbered_mp3};

    const START_MS: u64 = 1_800_000_000_000;
    const TIMES: ShowTimes = ShowTimes { due_ms: START_MS, start_ms: START_MS, finish_track: false };

    #[test]
    fn file_begins_at_its_start_only_once() {
        assert_eq!(TIMES.began_ms(None, false, START_MS + 5_000), None);
        assert_eq!(TIMES.began_ms(None, true, START_MS + 200_000), None, "the song before it was long");
        assert_eq!(TIMES.began_ms(Some(START_MS + 900), false, START_MS + 5_000), Some(START_MS + 900));
        assert_eq!(TIMES.began_ms(None, false, START_MS + 60_000), Some(START_MS), "this node may have restarted");
        let resumed = ShowTimes { due_ms: START_MS + 20_000, ..TIMES };
        assert_eq!(resumed.began_ms(None, true, resumed.due_ms), Some(START_MS));
    }

    #[tokio::test(start_paused = true)]
    async fn file_is_fed_whole_and_in_real_time() {
        let (file, started) = (numbered_mp3(2_297), Instant::now());
        let ((mut audio, pipe), mut frames, mut heard) = (duplex(PIPE_BYTES), frames_of(&file).await, Vec::new());
        let ((), read) = tokio::join!(feed(&mut frames, pipe, Duration::ZERO), audio.read_to_end(&mut heard));
        assert!(read.is_ok() && heard == file);
        // The file lasts a minute, and the clock is virtual.
        assert_eq!(started.elapsed().as_secs(), 57);
    }
}
