//! Saves and restores a pump in mid-stream, for the handover to the next process.

use std::{sync::Arc, time::Duration};

use autoradio_machine::Origin;
use autoradio_media::{
    Cut, Detector, FormatTracker, Parser, Splicer,
    icy::IcyExtractor,
    playout::{SourceKind, is_timed},
};
use autoradio_runtime::backoff::Backoff;
use autoradio_text::Title;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::{Login, Pump};
use crate::{
    logs::{LiveMount, SourceControl},
    origin::{ClaimError, Claims, Urgency, Writer, seize},
};

/// How long the new process tries to claim the mount before it resumes reading from the source. The kernel can buffer
/// about this much audio. After the timeout, the source waits off air, as if another source had replaced it.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(15);
/// The initial and the maximum delay between attempts to claim the mount.
const CLAIM_BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));

/// The state of a [`Pump`] that is passed to the next process. Other releases read its serialized form.
#[derive(Serialize, Deserialize)]
pub struct SavedPump {
    /// The source's description, as it appears in its claim.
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
    /// The format that the source sends, if it is converted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    converted: Option<FormatTracker>,
}

impl Pump {
    /// Saves the pump's state. Frees the source slot on this node, but keeps the claim.
    pub fn save(self) -> SavedPump {
        let joins = self.regulator.is_covered();
        let Self { origin, login, epoch, writer, detector, parser, header, title, icy, codec, conversion, .. } = self;
        let (is_on_air, splicer) = (writer.is_some(), writer.and_then(Writer::into_splicer));
        let converted = conversion.save();
        // The next process starts a new ffmpeg, whose output needs a new splice.
        let splicer = splicer.filter(|_| converted.is_none());
        SavedPump {
            origin,
            login,
            epoch,
            is_on_air,
            detector,
            parser,
            splicer,
            header,
            title,
            joins,
            icy,
            codec,
            converted,
        }
    }

    /// Restores a saved pump. It continues with the next byte of the stream, under a new epoch.
    pub async fn resume(claims: Claims, live: Arc<LiveMount>, control: SourceControl, saved: SavedPump) -> Self {
        let SavedPump {
            origin,
            login,
            epoch,
            is_on_air,
            detector,
            parser,
            splicer,
            header,
            title,
            joins,
            icy,
            codec,
            converted,
        } = saved;
        let fresh = Self::start(claims, live, control, (origin, login), None, SourceKind::Live).await;
        let mut pump = Self { epoch, detector, parser, header, title, icy, codec, ..fresh };
        pump.regulator.set_header(pump.header.clone());
        pump.regulator.set_timed(pump.codec.is_empty() || is_timed(&pump.codec));
        match converted {
            Some(source) => pump.resume_conversion(source),
            None => pump.conversion.source = FormatTracker::new(&pump.origin.content_type, pump.header.clone()),
        }
        let catalog = pump.claims.context().raft.catalog();
        // The source was kicked during the handover. Stop it here, because the kick would not apply to a new epoch.
        if is_on_air && catalog.mounts.get(pump.live.name()).is_some_and(|mount| mount.kicked_epoch == epoch) {
            pump.control.stop.cancel();
        } else if is_on_air && let Some(writer) = pump.claim_after_handover().await {
            pump.resume_with(writer, splicer, joins);
        } else if pump.parser.is_some() {
            pump.regulator.cover();
        }
        pump.junk = super::JunkTracker::after(pump.skipped_bytes());
        pump.note_received();
        pump
    }

    async fn claim_after_handover(&self) -> Option<Writer> {
        let (deadline, mut backoff) = (Instant::now() + CLAIM_TIMEOUT, Backoff::new(CLAIM_BACKOFF.0, CLAIM_BACKOFF.1));
        loop {
            match seize(&self.claims, &self.live, (&self.origin, &self.control), Urgency::Normal).await {
                Ok((handle, held)) => {
                    return Some(Writer::start(&self.claims, &self.live, handle, self.origin.clone(), held).await);
                }
                Err(ClaimError::NotRecorded(_)) if Instant::now() < deadline => sleep(backoff.next_delay()).await,
                Err(error) => {
                    tracing::warn!(mount = %self.live.name(), "cannot claim the mount after the handover: {error}");
                    return None;
                }
            }
        }
    }

    fn resume_with(&mut self, mut writer: Writer, splicer: Option<Splicer>, joins: bool) {
        let is_uninterrupted = self.live.newest().is_none_or(|newest| newest.epoch <= self.epoch);
        match splicer {
            Some(splicer) if is_uninterrupted && !joins => {
                writer.resume(splicer);
                self.regulator.resume();
            }
            Some(_) => {
                self.regulator.cover();
                return self.return_with(writer);
            }
            // The source's format is not known yet.
            None => {
                self.title.iter().for_each(|title| writer.title(title));
                self.regulator.go_on_air();
            }
        }
        writer.handle().set_codec(self.codec.clone());
        (self.epoch, self.writer, self.waiting) = (writer.epoch(), Some(writer), None);
    }
}
