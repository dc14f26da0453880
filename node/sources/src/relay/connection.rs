//! One connection of a relay: its stream into the mount's log, for as long as there is no better one.

use std::time::Duration;

use autoradio_icy::response_heads::Refuse;
use autoradio_machine::{Origin, RELAY_PRIORITY};
use autoradio_media::{Container, playout::SourceKind};
use autoradio_stream::{
    Context,
    logs::Seat,
    origin::{Body, Ended, Login, Pump, Urgency, seize},
};
use bytes::BytesMut;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{
    fetch::{Fetch, Station},
    pull::{After, Found, Puller, WELL, relay_of},
};

/// Pieces of HLS may be late, and pages of FLAC are long where it is silent: nothing comes for so long then.
const STALLED_IN_PIECES: Duration = Duration::from_secs(3);
const STALLED_FLAC: Duration = Duration::from_secs(35);
/// How far what comes in pieces may be ahead of time: a listener's burst.
const PIECES_AHEAD: Duration = Duration::from_secs(5);
/// An on-demand relay that nobody listens to is kept for so long: players connect twice, and listeners change their minds.
const UNHEARD_MAX: Duration = Duration::from_secs(15);
/// How often it is looked whether all is as it should be.
const LOOK_EVERY: Duration = Duration::from_millis(250);

impl Puller<'_> {
    /// Puts a stream into the mount's log for as long as it comes, and no better one does.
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
                    tracing::info!(mount = %self.name, epoch = held.epoch, url = station.url, "fetched from another station");
                    Some((handle, held))
                }
                Err(Refuse::MountInUse) => return After::Over,
                Err(refuse) => {
                    tracing::debug!(mount = %self.name, "cannot claim the mount for its relay: {}", refuse.text());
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
                tracing::info!(mount = %self.name, epoch = pump.epoch(), url = station.url, "no more comes: {ended}");
                if matches!(ended, Ended::Overtaken | Ended::Deleted) {
                    self.claimed = None;
                }
                let may_go_on = matches!(ended, Ended::Source | Ended::Broke(_) | Ended::Silent | Ended::Unplayable(_));
                if may_go_on { After::Again } else { After::Over }
            }
        }
    }

    /// Looks after the stream that comes from a URL: returns when there is a better one, or it is not wanted any more.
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
                tracing::info!(mount = %self.name, "nobody listens: it is fetched no more");
                return After::Over;
            }
            if !self.claims.are_possible() {
                // What is there could not be replaced.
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
                // Who listens would have to go where the other one is another codec.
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

    /// Whether nothing comes for longer than a stream of this kind is silent.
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

/// What the claim says of the station.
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
