//! Copies one upstream connection into the mount's log, and watches for a reason to switch to another.

use std::time::Duration;

use autoradio_machine::{Origin, RELAY_PRIORITY};
use autoradio_media::{Container, playout::SourceKind};
use autoradio_placement::deadline::POLL_INTERVAL;
use autoradio_stream::{
    Context,
    logs::{SourceControl, SourceState},
    origin::{Body, ClaimError, EndReason, Pump, Urgency, seize},
};
use bytes::BytesMut;
use tokio::time::{Instant, sleep};

use super::{
    error::FetchError,
    fetch::{Fetch, Station},
    pull::{HEALTHY_AFTER, NextStep, OpenStream, Puller},
};

/// The minimum idle time before an HLS stream counts as stalled, because segments can be late.
const HLS_STALL_TIMEOUT: Duration = Duration::from_secs(3);
/// The minimum idle time before a FLAC stream counts as stalled. During silence, one FLAC page covers a long time.
const FLAC_STALL_TIMEOUT: Duration = Duration::from_secs(35);
/// How far HLS audio may run ahead of real time. The limit equals the length of the initial burst that a listener
/// receives.
const HLS_LEAD_MAX: Duration = Duration::from_secs(5);
/// An on-demand relay runs this long without listeners, because players often connect twice and listeners come back.
const NO_LISTENER_TIMEOUT: Duration = Duration::from_secs(15);
/// After a stream has failed, the next one must last this long before the failure leaves the status.
const RECOVERED_AFTER: Duration = Duration::from_secs(5);

impl Puller<'_> {
    /// Copies a stream into the mount's log until it ends or a better one is found.
    pub(super) async fn copy_stream(&mut self, (at, fetch): OpenStream) -> NextStep {
        if fetch.station.is_single_file {
            return Box::pin(self.play_file((at, fetch))).await;
        }
        let Fetch { station, mut bytes, titles, title_sender: told, mut failure, copy_task: _copying } = fetch;
        let control = SourceControl::new(self.job.rank().priority(), told, self.stop.child_token());
        let origin = Origin { slot_start_ms: self.job.start_ms(), ..origin_of(self.ctx(), &station) };
        // If a fallback is playing, let it continue until new frames arrive, because a stalled station sends its old
        // audio to each new connection.
        let is_covered = self.is_covered();
        let on_air = match is_covered {
            true => None,
            false => match seize(self.claims, &self.live, (&origin, &control), Urgency::Normal).await {
                Ok((handle, held)) => {
                    self.claimed = Some(held.epoch);
                    tracing::info!(mount = %self.name, epoch = held.epoch, url = station.url, "relay connected");
                    Some((handle, held))
                }
                Err(ClaimError::MountInUse) => return NextStep::Stop,
                Err(error) => {
                    tracing::debug!(mount = %self.name, "cannot claim the mount for its relay: {error}");
                    return NextStep::Retry;
                }
            },
        };
        let (live, began) = (self.live.clone(), Instant::now());
        let kind = if station.is_segmented { SourceKind::Segmented } else { SourceKind::Live };
        let pump = Pump::start(self.claims.clone(), live, control, origin, None, on_air, kind).await.skip_overlap();
        let pump = if is_covered { pump.covered() } else { pump };
        let mut pump = if station.is_segmented { pump.with_even_pace(HLS_LEAD_MAX) } else { pump };
        let after = {
            let mut body =
                if station.is_real_time { Body::framed(false, None, BytesMut::new()) } else { Body::unbatched() };
            tokio::select! {
                ended = pump.run(&mut bytes, &mut body, titles) => Err(ended),
                after = self.monitor(at, &station) => Ok(after),
            }
        };
        self.claimed = pump.is_on_air().then(|| pump.epoch());
        if began.elapsed() < HEALTHY_AFTER {
            self.failed_url = Some(at);
        }
        let ended = match after {
            Ok(after) => return after,
            Err(ended) => ended,
        };
        tracing::info!(mount = %self.name, epoch = pump.epoch(), url = station.url, "relay disconnected: {ended}");
        match ended {
            EndReason::Closed | EndReason::ReadFailed(_) | EndReason::TimedOut | EndReason::Unplayable(_) => {
                self.report_end(&station, &ended, failure.try_recv().ok(), began.elapsed());
                NextStep::Retry
            }
            EndReason::Overtaken | EndReason::Deleted => {
                self.claimed = None;
                NextStep::Stop
            }
            _ => NextStep::Stop,
        }
    }

    /// Shows in the status why a stream ended. A connection that merely drops after a healthy run is not reported,
    /// because the relay reconnects at once.
    fn report_end(&mut self, station: &Station, ended: &EndReason, failure: Option<FetchError>, lasted: Duration) {
        let reason = match (ended, failure) {
            (EndReason::Unplayable(why), _) => FetchError::from(why.clone()).to_string(),
            (EndReason::TimedOut, None) => "the station stopped sending audio".to_owned(),
            (_, None | Some(FetchError::Io(_))) if lasted >= HEALTHY_AFTER => return,
            (_, Some(error)) => error.to_string(),
            (_, None) => format!("the station ended the stream after {} s", lasted.as_secs()),
        };
        self.has_stream_failed = true;
        self.show_failure(Some(&format!("{}: {reason}", station.url)));
    }

    /// Monitors the stream from the URL at index `at`. Returns when a better stream is found or the relay is no longer
    /// needed.
    async fn monitor(&self, at: usize, station: &Station) -> NextStep {
        let (mut last_listener, mut failback) = (Instant::now(), self.failback.clone());
        let mut failback_at = Instant::now() + failback.next_delay();
        let mut recovered_at = self.has_stream_failed.then(|| Instant::now() + RECOVERED_AFTER);
        loop {
            sleep(POLL_INTERVAL).await;
            if recovered_at.take_if(|at| Instant::now() >= *at && self.is_playing()).is_some() {
                self.show_failure(None);
            }
            let catalog = self.ctx().raft.catalog();
            if !self.is_configured(&catalog) {
                return NextStep::Stop;
            }
            if !self.job.relay.on_demand || self.has_listeners() {
                last_listener = Instant::now();
            } else if last_listener.elapsed() >= NO_LISTENER_TIMEOUT {
                tracing::info!(mount = %self.name, "stopping the on-demand relay: no listeners");
                return NextStep::Stop;
            }
            if self.is_stalled(station) {
                let others = self.url_order().into_iter().filter(|other| *other != at).chain([at]).collect();
                if let Ok(found) = self.find(others).await
                    && self.is_stalled(station)
                {
                    return NextStep::Switch(found);
                }
            } else if at > 0 && Instant::now() >= failback_at {
                // Switching to another codec would disconnect listeners, so that happens only if there are none.
                if let Ok(found) = self.find((0..at).collect()).await
                    && (Container::same_stream(&found.1.station.content_type, &station.content_type)
                        || !self.has_listeners())
                {
                    return NextStep::Switch(found);
                }
                failback_at = Instant::now() + failback.next_delay();
            }
        }
    }

    /// Whether the relay is on air and receives audio.
    fn is_playing(&self) -> bool {
        self.own_source().is_some_and(|source| source.idle < HLS_STALL_TIMEOUT)
    }

    /// The state of the relay's source, if it is on air.
    fn own_source(&self) -> Option<SourceState> {
        // A show's relay shares its priority with encoders, so only the claim tells them apart.
        let has_claim = || self.ctx().raft.catalog().origins.get(self.name).is_some_and(|it| self.job.owns(&it.origin));
        let source = self.live.slot().source().filter(|source| source.priority == self.job.rank().priority());
        source.filter(|_| self.job.show.is_none() || has_claim())
    }

    /// Whether the stream has been idle for longer than is normal for its kind.
    fn is_stalled(&self, station: &Station) -> bool {
        let idle = self.own_source().map_or(Duration::ZERO, |source| source.idle);
        let may_be_silent = || self.live.slot().codec().is_quiet_when_silent();
        idle >= self.stall_timeout
            && (!station.is_segmented || idle >= HLS_STALL_TIMEOUT)
            && (idle >= FLAC_STALL_TIMEOUT || !may_be_silent())
    }
}

/// Describes the upstream station for the mount's claim.
pub(super) fn origin_of(ctx: &Context, station: &Station) -> Origin {
    Origin {
        node: ctx.raft.node_id(),
        content_type: station.content_type.clone(),
        source: station.address.clone(),
        user_agent: format!("relay of {}", station.url),
        ice: station.ice.clone(),
        priority: RELAY_PRIORITY,
        since_ms: Some(ctx.clock.now_ms()),
        ..Origin::default()
    }
}
