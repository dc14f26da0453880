//! Examines the format of the main audio stream of a programme.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::programme::Stream;
use crate::{
    AudioCodec, Container,
    aac_config::{AacConfig, Extension},
    demux::Demuxer,
    he_aac, silence,
};

/// The tags of MPEG's and DVB's descriptors whose first byte is the audio's profile and level (ISO 13818-1 §2.6.39).
pub(super) const PROFILE_TAGS: [u8; 2] = [0x1c, 0x7c];
/// The lowest of the four levels of HE-AAC, and of HE-AAC v2.
pub(super) const PROFILES: [(Extension, u8); 2] = [(Extension::Sbr, 0x58), (Extension::Ps, 0x60)];

/// Finds out whether AAC is HE-AAC, which its headers do not show.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct ExtensionProbe {
    /// The packets that are still to be examined, and those that have arrived.
    lacking: usize,
    packets: Vec<u8>,
    pub(super) extension: Option<Extension>,
}

impl ExtensionProbe {
    /// Starts with the first packet of a format.
    pub(super) fn new(stream: Option<&Stream>, container: Container, rate_hz: u32) -> Self {
        let profile = PROFILE_TAGS.iter().find_map(|tag| stream?.descriptor(*tag)?.first());
        let stated = PROFILES.iter().find(|(_, lowest)| profile.is_some_and(|it| it & !3 == *lowest));
        let extension = stated.map(|(extension, _)| *extension).filter(|_| container == Container::Adts);
        let is_possible = container == Container::Adts && extension.is_none() && rate_hz <= he_aac::CORE_RATE_HZ_MAX;
        Self { lacking: if is_possible { he_aac::FRAMES } else { 0 }, packets: Vec::new(), extension }
    }

    pub(super) fn is_done(&self) -> bool {
        self.lacking == 0
    }

    pub(super) fn push(&mut self, packet: &[u8]) {
        let Some(lacking) = self.lacking.checked_sub(1) else { return };
        self.lacking = lacking;
        self.packets.extend_from_slice(packet);
        if self.is_done() {
            self.extension = he_aac::is_he_aac(&std::mem::take(&mut self.packets)).then_some(Extension::Sbr);
        }
    }
}

/// A silent ADTS or MPEG audio frame in the format of `example`, with its length in flicks.
pub(super) fn silence_like(container: Container, example: &Bytes) -> Option<(Bytes, i64)> {
    let (track, _) = Demuxer::default().audio(container, example)?;
    let (packet, flicks) = silence::packet_like(&track, example)?;
    let is_aac = track.codec == AudioCodec::Aac;
    Some((if is_aac { AacConfig::parse(&track.config)?.adts(&packet)?.into() } else { packet }, flicks))
}
