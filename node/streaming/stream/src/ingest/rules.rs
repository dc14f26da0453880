//! Pure decisions about a new source: how it is described, and when it goes on air.

use autoradio_icy::sender_messages::SenderOptions;
use autoradio_machine::{Catalog, MountName, Origin};
use autoradio_media::playout::SourceKind;
use autoradio_placement::failover::takeover::{SOURCE_STALLED_MS, is_same_sender};

/// The keys of a stream's description that describe the station rather than the encoding.
const STATION_KEYS: [&str; 5] = ["name", "description", "genre", "url", "public"];

/// Why an accepted source does not claim its mount yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deferral {
    /// The mount's current audio keeps playing until the new source has sent a frame.
    UntilFirstFrame,
    /// The new source stays off air until a source with a higher priority ends, or until the new source has dropped its
    /// backlog of audio.
    Covered,
    /// The new source stays off air until its DJ's slot starts.
    UntilSlot,
}

/// Compares a new source's priority with that of the source that holds the mount. `None` means that the new source
/// tries to claim the mount at once. `may_return` reports whether the new source may replace a source of higher
/// priority.
pub(super) fn deferral(
    holder: &Origin,
    newcomer: &Origin,
    options: SenderOptions,
    may_return: impl FnOnce() -> bool,
) -> Option<Deferral> {
    if holder.rank() > newcomer.rank() && !may_return() {
        return Some(Deferral::Covered);
    }
    if holder.rank() >= newcomer.rank() || is_same_sender(holder, newcomer) {
        return None;
    }
    let is_late = u64::from(options.waited_ms) >= SOURCE_STALLED_MS;
    match newcomer.sender {
        None => Some(Deferral::UntilFirstFrame),
        Some(_) if options.is_live && (options.is_resumed || is_late) => Some(Deferral::Covered),
        // Any other sender claims at once: it needs the log's position, and connects only when it has frames.
        Some(_) => None,
    }
}

/// The kind of playout regulation that a source needs.
pub(super) fn source_kind(origin: &Origin, options: SenderOptions) -> SourceKind {
    match origin.sender {
        None => SourceKind::Live,
        Some(_) if options.is_live => SourceKind::LiveSender,
        Some(_) => SourceKind::File,
    }
}

/// Builds the origin of a transcoded mount. The origin names the input mount as its source, and copies the station
/// details from that mount's source. The transcoder's own details (`ice-name: /live.mp3`) are not used, because they do
/// not describe the station.
pub(super) fn transcoded(origin: Origin, input: &MountName, catalog: &Catalog) -> Origin {
    let input_info = catalog.origins.get(input).map(|claim| claim.origin.ice.clone()).unwrap_or_default();
    let ice = input_info.into_iter().filter(|(name, _)| STATION_KEYS.contains(&name.as_str())).collect();
    // Shortens `Liquidsoap/2.1.3 (Unix; OCaml 4.13.1)` to `Liquidsoap/2.1.3`.
    let program = origin.user_agent.split(' ').next().unwrap_or_default().to_owned();
    Origin { source: input.to_string(), user_agent: program, ice, ..origin }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, sync::Arc};

    use autoradio_machine::{Claim, SenderTurn, SharedMap};

    use super::*;

    fn origin(priority: i32, sender_id: Option<u64>) -> Origin {
        Origin { priority, sender: sender_id.map(|id| SenderTurn { id, turn: 0 }), ..Origin::default() }
    }

    #[test]
    fn priorities_decide_when_a_newcomer_claims() {
        let plain = SenderOptions::default();
        let resumed_live = SenderOptions { is_live: true, is_resumed: true, ..plain };
        let late_live = SenderOptions { is_live: true, waited_ms: 3_000, ..plain };
        for (holder, newcomer, options, may_return, expected) in [
            (origin(0, None), origin(0, None), plain, false, None),
            (origin(1, None), origin(0, None), plain, false, Some(Deferral::Covered)),
            (origin(1, None), origin(0, None), plain, true, None),
            (origin(0, None), origin(1, None), plain, false, Some(Deferral::UntilFirstFrame)),
            (origin(0, None), origin(1, Some(7)), plain, false, None),
            (origin(0, None), origin(1, Some(7)), resumed_live, false, Some(Deferral::Covered)),
            (origin(0, None), origin(1, Some(7)), late_live, false, Some(Deferral::Covered)),
            (origin(0, None), origin(1, Some(7)), SenderOptions { waited_ms: 2_999, ..late_live }, false, None),
            (origin(0, Some(7)), origin(1, Some(7)), resumed_live, false, None),
        ] {
            assert_eq!(deferral(&holder, &newcomer, options, || may_return), expected, "{holder:?} {newcomer:?}");
        }
    }

    #[test]
    fn transcoded_mount_inherits_only_the_station_details() {
        let input = MountName::parse("/live.ogg").unwrap();
        let ice = [("name".into(), "Radio".into()), ("bitrate".into(), "320".into())].into();
        let claim = Claim { epoch: 1, origin: Arc::new(Origin { ice, ..Origin::default() }) };
        let catalog = Catalog { origins: SharedMap::unit(input.clone(), claim), ..Catalog::default() };
        let transcoder = Origin { user_agent: "Liquidsoap/2.1.3 (Unix)".into(), ..Origin::default() };
        let origin = transcoded(transcoder, &input, &catalog);
        assert_eq!((origin.source.as_str(), origin.user_agent.as_str()), ("/live.ogg", "Liquidsoap/2.1.3"));
        assert_eq!(origin.ice, BTreeMap::from([("name".to_owned(), "Radio".to_owned())]));
    }
}
