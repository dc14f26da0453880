//! Derives what an epoch records about its source from the source's claim.

use autoradio_machine::{Origin, OriginKind};
use autoradio_media::{EpochKind, EpochSource};

use crate::logs::encoder_id;

pub(super) fn epoch_source(origin: &Origin) -> EpochSource {
    let (kind, agent) = match origin.kind() {
        OriginKind::Encoder => (EpochKind::Source, &origin.user_agent),
        OriginKind::Transcoder => (EpochKind::Transcoder, &origin.source),
        OriginKind::Relay => (EpochKind::Relay, &origin.user_agent),
        OriginKind::Playout => (EpochKind::Playout, &origin.user_agent),
        OriginKind::Fallback => (EpochKind::Fallback, &origin.user_agent),
    };
    EpochSource {
        kind,
        node: Some(origin.node),
        priority: origin.priority,
        slot_start_ms: origin.slot_start_ms,
        dj: origin.dj.clone(),
        agent: agent.clone(),
        encoder: encoder_id(origin),
        resends: origin.sender.is_some() || kind != EpochKind::Source,
    }
}
