//! A source in the middle of its stream, as it is handed to the next process.

use std::{sync::Arc, time::Duration};

use autoradio_icy::response_heads::Refuse;
use autoradio_machine::Origin;
use autoradio_media::{
    Cut, Detector, Parser, Splicer,
    icy::IcyExtractor,
    playout::{SourceKind, is_timed},
};
use autoradio_runtime::backoff::Backoff;
use autoradio_text::Title;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::{Login, Pump};
use crate::{
    logs::{LiveMount, Seat},
    origin::{Claims, Urgency, Writer, seize},
};

/// How long the source is left unread while the new process finds its cluster: what the kernel holds of it. Then it is read, and
/// waits as one that gave way.
const CLAIM_LIMIT: Duration = Duration::from_secs(15);
/// The first wait between two tries, and the longest.
const CLAIM_EVERY: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));

/// What a [`Pump`] knows of its stream.
#[derive(Serialize, Deserialize)]
pub struct SavedPump {
    pub origin: Origin,
    login: Login,
    epoch: u64,
    is_on_air: bool,
    detector: Detector,
    parser: Option<Parser>,
    splicer: Option<Splicer>,
    header: Option<Cut>,
    title: Option<Title>,
    /// Whether the next frame must be a join point.
    joins: bool,
    icy: Option<IcyExtractor>,
    codec: String,
}

impl Pump {
    /// Gives up its slot on this node, but not its claim.
    pub fn save(self) -> SavedPump {
        let joins = self.regulator.is_covered();
        let Self { origin, login, epoch, writer, detector, parser, header, title, icy, codec, .. } = self;
        let (is_on_air, splicer) = (writer.is_some(), writer.and_then(Writer::into_splicer));
        SavedPump { origin, login, epoch, is_on_air, detector, parser, splicer, header, title, joins, icy, codec }
    }

    /// Goes on with the next byte, under a new epoch.
    pub async fn resume(claims: Claims, live: Arc<LiveMount>, seat: Seat, saved: SavedPump) -> Self {
        let SavedPump { origin, login, epoch, is_on_air, detector, parser, splicer, header, title, joins, icy, codec } =
            saved;
        let fresh = Self::start(claims, live, seat, (origin, login), None, SourceKind::Live).await;
        let mut pump = Self { epoch, detector, parser, header, title, icy, codec, ..fresh };
        pump.regulator.set_header(pump.header.clone());
        pump.regulator.set_timed(pump.codec.is_empty() || is_timed(&pump.codec));
        let catalog = pump.claims.context().raft.catalog();
        // Between the two processes: its next epoch would be beyond the kick.
        if is_on_air && catalog.mounts.get(pump.live.name()).is_some_and(|mount| mount.kicked_epoch == epoch) {
            pump.seat.stop.cancel();
        } else if is_on_air && let Some(writer) = pump.claim_after_handover().await {
            pump.go_on_with(writer, splicer, joins);
        } else if pump.parser.is_some() {
            pump.regulator.cover();
        }
        pump.junk = super::Junk::after(pump.skipped_bytes());
        pump.received();
        pump
    }

    async fn claim_after_handover(&self) -> Option<Writer> {
        let (deadline, mut backoff) = (Instant::now() + CLAIM_LIMIT, Backoff::new(CLAIM_EVERY.0, CLAIM_EVERY.1));
        loop {
            match seize(&self.claims, &self.live, (&self.origin, &self.seat), Urgency::Usual).await {
                Ok((handle, held)) => {
                    return Some(Writer::start(&self.claims, &self.live, handle, self.origin.clone(), held).await);
                }
                Err(Refuse::Busy(_)) if Instant::now() < deadline => sleep(backoff.step()).await,
                Err(refuse) => {
                    tracing::warn!(mount = %self.live.name(), "the source that was taken over waits: {}", refuse.text());
                    return None;
                }
            }
        }
    }

    fn go_on_with(&mut self, mut writer: Writer, splicer: Option<Splicer>, joins: bool) {
        let nobody_between = self.live.newest().is_none_or(|newest| newest.epoch <= self.epoch);
        match splicer {
            Some(splicer) if nobody_between && !joins => {
                writer.go_on(splicer);
                self.regulator.resume();
            }
            Some(_) => {
                self.regulator.cover();
                return self.return_with(writer);
            }
            // It is not known yet what it sends.
            None => {
                self.title.iter().for_each(|title| writer.title(title));
                self.regulator.go_on_air();
            }
        }
        writer.handle().set_codec(self.codec.clone());
        (self.epoch, self.writer, self.waiting) = (writer.epoch(), Some(writer), None);
    }
}
