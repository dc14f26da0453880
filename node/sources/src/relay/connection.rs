//! Copies one upstream connection into the mount's log, and watches for a reason to switch to another.

use std::time::Duration;

use autoradio_machine::{Origin, RELAY_PRIORITY};
use autoradio_media::{Container, playout::SourceKind};
use autoradio_stream::{
    Context,
    logs::Seat,
    origin::{Body, ClaimError, Ended, Login, Pump, Urgency, seize},
};
use bytes::BytesMut;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{
    fetch::{Fetch, Station},
    pull::{After, Found, Puller, WELL, relay_of},
};

/// The minimum idle time before an HLS stream counts as stalled, because segments can be late.
const STALLED_IN_PIECES: Duration = Duration::from_secs(3);
/// The same for FLAC, whose pages are long during silence.
const STALLED_FLAC: Duration = Duration::from_secs(35);
/// How far HLS audio may run ahead of real time. It equals a listener's burst.
const PIECES_AHEAD: Duration = Duration::from_secs(5);
/// An on-demand relay runs this long without listeners, because players often connect twice and listeners come back.
const UNHEARD_MAX: Duration = Duration::from_secs(15);
/// How often the connection is checked.
const LOOK_EVERY: Duration = Duration::from_millis(250);

impl Puller<'_> {
    /// Copies a stream into the mount's log until it ends or a better one is found.
    pub(super) async fn carry(&mut self, (at, fetch): Found) -> After {
        let Fetch { station, mut bytes, titles, told, copying: _copying } = fetch;
        let ctx = self.ctx().clone();
        let seat = Seat {
            priority: RELAY_PRIORITY,
            titles: told,
            stop: self.stop.child_token(),
            aside: CancellationToken::new(),
        };
        let origin = origin_of(&ctx, &station);
        // A stalled station sends its old audio to each new connection, so a fallback plays on until new frames arrive.
        let is_covered = self.is_covered();
        let on_air = match is_covered {
            true => None,
            false => match seize(self.claims, &self.live, (&origin, &seat), Urgency::Usual).await {
                Ok((handle, held)) => {
                    self.claimed = Some(held.epoch);
                    tracing::info!(mount = %self.name, epoch = held.epoch, url = station.url, "relay connected");
                    Some((handle, held))
                }
                Err(ClaimError::MountInUse) => return After::Over,
                Err(error) => {
                    tracing::debug!(mount = %self.name, "cannot claim the mount for its relay: {error}");
                    return After::Again;
                }
            },
        };
        let (live, began) = (self.live.clone(), Instant::now());
        let kind = if station.in_pieces { SourceKind::Segmented } else { SourceKind::Live };
        let pump =
            Pump::start(self.claims.clone(), live, seat, (origin, Login::own()), on_air, kind).await.by_content();
        let pump = if is_covered { pump.covered() } else { pump };
        let mut pump = if station.in_pieces { pump.evenly(PIECES_AHEAD) } else { pump };
        let after = {
            let mut body = Body::framed(false, None, BytesMut::new());
            tokio::select! {
                ended = pump.run(&mut bytes, &mut body, titles) => Err(ended),
                after = self.look(at, &station) => Ok(after),
            }
        };
        self.claimed = pump.is_on_air().then(|| pump.epoch());
        if began.elapsed() < WELL {
            self.shunned = Some(at);
        }
        match after {
            Ok(after) => after,
            Err(ended) => {
                tracing::info!(mount = %self.name, epoch = pump.epoch(), url = station.url, "relay disconnected: {ended}");
                if matches!(ended, Ended::Overtaken | Ended::Deleted) {
                    self.claimed = None;
                }
                let may_go_on = matches!(ended, Ended::Source | Ended::Broke(_) | Ended::Silent | Ended::Unplayable(_));
                if may_go_on { After::Again } else { After::Over }
            }
        }
    }

    /// Monitors the stream from the URL at index `at`. Returns when a better stream is found or the relay is no longer
    /// needed.
    async fn look(&self, at: usize, station: &Station) -> After {
        let (mut heard, mut back) = (Instant::now(), self.back.clone());
        let mut return_at = Instant::now() + back.step();
        loop {
            sleep(LOOK_EVERY).await;
            let catalog = self.ctx().raft.catalog();
            if relay_of(&catalog, self.name).as_ref() != Some(&self.relay) {
                return After::Over;
            }
            if !self.relay.on_demand || self.is_heard() {
                heard = Instant::now();
            } else if heard.elapsed() >= UNHEARD_MAX {
                tracing::info!(mount = %self.name, "stopping the on-demand relay: no listeners");
                return After::Over;
            }
            if !self.claims.are_possible() {
                // Another connection could not claim the mount now, so keep this one.
                continue;
            }
            if self.is_stalled(station) {
                let others = self.in_order().into_iter().filter(|other| *other != at).chain([at]).collect();
                if let Ok(found) = self.find(others).await
                    && self.is_stalled(station)
                {
                    return After::Next(found);
                }
            } else if at > 0 && Instant::now() >= return_at {
                // Switching to another codec would disconnect listeners, so that happens only if there are none.
                if let Ok(found) = self.find((0..at).collect()).await
                    && (Container::same_stream(&found.1.station.content_type, &station.content_type)
                        || !self.is_heard())
                {
                    return After::Next(found);
                }
                return_at = Instant::now() + back.step();
            }
        }
    }

    /// Whether the stream has been idle for longer than is normal for its kind.
    fn is_stalled(&self, station: &Station) -> bool {
        let idle = self
            .live
            .source()
            .filter(|source| source.priority == RELAY_PRIORITY)
            .map_or(Duration::ZERO, |source| source.idle);
        let is_flac = || self.live.codec().contains("flac");
        idle >= self.stalled
            && (!station.in_pieces || idle >= STALLED_IN_PIECES)
            && (idle >= STALLED_FLAC || !is_flac())
    }
}

/// Describes the upstream station for the mount's claim.
fn origin_of(ctx: &Context, station: &Station) -> Origin {
    Origin {
        node: ctx.raft.node_id(),
        content_type: station.content_type.clone(),
        source: station.address.clone(),
        user_agent: format!("relay of {}", station.url),
        ice: station.ice.clone(),
        priority: RELAY_PRIORITY,
        since_ms: Some(ctx.peers.keyring().time().now_ms()),
        ..Origin::default()
    }
}

//~ STALLED_IN_PIECES>HLS_STALL_TIMEOUT STALLED_FLAC>FLAC_STALL_TIMEOUT PIECES_AHEAD>HLS_LEAD_MAX UNHEARD_MAX>NO_LISTENER_TIMEOUT LOOK_EVERY>POLL_INTERVAL carry>copy_stream look>monitor heard>last_listener back#0>failback return_at>failback_at may_go_on>should_retry
