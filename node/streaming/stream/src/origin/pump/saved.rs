//! Saves and restores a pump in mid-stream, for the handover to the next process.

use std::sync::Arc;

use autoradio_description::StreamDescription;
use autoradio_machine::Origin;
use autoradio_media::{Cut, Detector, FormatTracker, Parser, Splicer, icy::IcyExtractor, playout::SourceKind};
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use super::{Login, Pump, output::StreamState};
use crate::{
    logs::{LiveMount, SourceControl},
    origin::{Claims, Urgency, Writer, claim::reclaim},
};

/// The state of a [`Pump`] that is passed to the next process. Other releases read its serialized form.
#[derive(Serialize, Deserialize)]
pub struct SavedPump {
    /// The source's description, as it appears in its claim.
    pub origin: Origin,
    login: Option<Login>,
    pub(crate) epoch: u64,
    pub(crate) is_on_air: bool,
    detector: Detector,
    parser: Option<Parser>,
    splicer: Option<Splicer>,
    header: Option<Cut>,
    title: Option<Title>,
    /// Whether the next frame must be a join point.
    joins: bool,
    icy: Option<IcyExtractor>,
    codec: StreamDescription,
    /// The format that the source sends, if it is converted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    converted: Option<FormatTracker>,
}

impl Pump {
    /// Saves the pump's state. Frees the source slot on this node, but keeps the claim.
    pub fn save(self) -> SavedPump {
        let (joins, is_on_air) = (self.output.is_covered(), self.is_on_air());
        let Self { origin, login, intake, conversion, output, .. } = self;
        let awaits_format = output.awaits_format();
        let (StreamState { epoch, header, title, codec }, splicer) = output.save();
        let (converted, (detector, parser, icy)) = (conversion.save(awaits_format), intake.save());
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
        let SavedPump { epoch, is_on_air, header, title, codec, .. } = saved;
        let mut pump = Self::start(claims, live, control, saved.origin, saved.login, None, SourceKind::Live).await;
        pump.intake.restore(saved.detector, saved.parser, saved.icy);
        pump.output.restore(StreamState { epoch, header: header.clone(), title, codec });
        if let Some(source) = saved.converted {
            pump.conversion.set_source(source);
            pump.discard_output();
            pump.conversion.hold_until_format_is_known(pump.claims.context(), &pump.live, false);
        } else {
            pump.conversion.set_source(FormatTracker::new(&pump.origin.content_type, header));
        }
        pump.health.feed(pump.conversion.content_type(), Vec::from_iter(pump.conversion.header().cloned()).as_slice());
        let catalog = pump.ctx().raft.catalog();
        // The source was kicked during the handover. Stop it here, because the kick would not apply to a new epoch.
        if is_on_air && catalog.mounts.get(pump.live.name()).is_some_and(|mount| mount.kicked_epoch == epoch) {
            pump.control.stop.cancel();
        } else if is_on_air && let Some(writer) = pump.claim_after_handover().await {
            pump.resume_with(writer, saved.splicer, saved.joins);
        } else if pump.intake.parser().is_some() {
            pump.output.regulator().cover();
        }
        // The wait for the claim is no stall of the source.
        pump.intake.note_received(pump.now());
        pump
    }

    /// If this fails, the source waits off air, as if another source had replaced it.
    async fn claim_after_handover(&self) -> Option<Writer> {
        reclaim(self.ctx(), &self.live, || self.take_mount(Urgency::Normal))
            .await
            .inspect_err(
                |error| tracing::warn!(mount = %self.live.name(), "cannot claim the mount after the handover: {error}"),
            )
            .ok()
    }

    fn resume_with(&mut self, mut writer: Writer, splicer: Option<Splicer>, joins: bool) {
        let is_uninterrupted = self.live.newest().is_none_or(|newest| newest.epoch <= self.epoch());
        match splicer {
            Some(splicer) if is_uninterrupted && !joins => {
                writer.resume(splicer);
                self.output.regulator().resume();
            }
            Some(_) => {
                self.output.regulator().cover();
                return self.return_with(writer);
            }
            // The source's format is not known yet.
            None => {
                self.output.stream().title.iter().for_each(|title| writer.title(title));
                self.output.regulator().go_on_air();
            }
        }
        writer.handle().set_codec(self.output.stream().codec.clone());
        self.output.attach(writer);
        self.standby = None;
    }
}
