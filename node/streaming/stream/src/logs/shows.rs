//! Records details of each mount's most recent source. These details are in neither the claim nor the log, so every
//! node keeps its own record.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use autoradio_icy::head::first_chars;
use autoradio_machine::{Catalog, MountName, Origin, Relay};
use autoradio_placement::{
    MountLoad,
    seeded_hash::{hash, mix},
    status::playing::ChangeTimes,
};
use autoradio_runtime::watched::WatchExt;
use autoradio_text::{redact, sanitize};
use tokio::sync::watch;
use tracing_mutex::stdsync::Mutex;

use crate::rejections::REFUSAL_TTL;

/// Maximum number of refusals in a load report.
const REFUSALS_MAX: usize = 16;
/// The maximum number of relay failures in a load report. Their number and length are limited because the report is
/// sent to every node each second.
const RELAY_FAILURES_MAX: usize = 32;
const RELAY_FAILURE_CHARS_MAX: usize = 400;
const UNPOISONED: &str = "the show table lock is not poisoned";

/// Identifies an encoder by DJ, user agent and stream name. The address is left out, because it can change on
/// reconnection.
pub(crate) fn encoder_id(origin: &Origin) -> u64 {
    let name = origin.ice.get("name").map_or("", String::as_str);
    [&origin.dj, &origin.user_agent, name].into_iter().fold(0, |id, text| mix(id ^ hash(text)))
}

/// The period during which one encoder holds a mount, across reconnections.
#[derive(Debug, Default)]
struct Show {
    /// The epoch of the show's latest claim.
    epoch: u64,
    encoder: Option<u64>,
    listener_peak: u64,
    /// The epoch of the mount's latest claim, even if a fallback made that claim. Nodes exchange listener peaks only
    /// within one epoch. Otherwise a node that has not yet seen the new encoder could report the previous encoder's
    /// peak.
    peak_epoch: u64,
    /// Why a source was refused, and when.
    refused: Option<(String, Instant)>,
    relay_failure: Option<RelayFailure>,
}

/// The last failed attempt to fetch a relayed mount.
#[derive(Debug)]
struct RelayFailure {
    /// The relay settings at the time of the failure. The failure is cleared when they change.
    relay: Relay,
    reason: String,
    at: Instant,
}

/// Each mount's most recent show: the period during which one encoder holds the mount. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Shows {
    shows: Arc<Mutex<BTreeMap<MountName, Show>>>,
    change_times: watch::Sender<ChangeTimes>,
}

impl Shows {
    fn with<R>(&self, mount: &MountName, f: impl FnOnce(&mut Show) -> R) -> R {
        f(self.shows.lock().expect(UNPOISONED).entry(mount.clone()).or_default())
    }

    /// Records a source's claim. A claim by a different encoder starts a new show.
    pub fn record_claim(&self, mount: &MountName, epoch: u64, origin: &Origin) {
        self.with(mount, |show| {
            show.peak_epoch = show.peak_epoch.max(epoch);
            if epoch <= show.epoch || origin.is_stand_in() {
                return;
            }
            let encoder = Some(encoder_id(origin));
            if encoder != show.encoder {
                (show.listener_peak, show.peak_epoch) = (0, epoch);
            }
            (show.epoch, show.encoder, show.relay_failure) = (epoch, encoder, None);
        });
    }

    /// Records the peak listener count for `epoch`. `live_epoch` is the epoch that the origin is playing, if any.
    pub fn record_load(&self, mount: &MountName, (epoch, peak): (u64, u64), live_epoch: Option<u64>) {
        self.with(mount, |show| {
            if epoch == show.peak_epoch {
                show.listener_peak = show.listener_peak.max(peak);
            }
            if live_epoch == Some(show.epoch) {
                show.refused = None;
            }
        });
    }

    /// Removes the entries of deleted mounts, and clears the recorded failures of relays whose settings have changed.
    pub fn retain(&self, catalog: &Catalog) {
        self.shows.lock().expect(UNPOISONED).retain(|name, show| {
            let Some(mount) = catalog.mounts.get(name) else { return false };
            show.relay_failure.take_if(|failure| mount.relay.as_ref() != Some(&failure.relay));
            true
        });
    }

    /// Records why all URLs of a relay failed. `None` clears the failure.
    pub fn set_relay_failure(&self, mount: &MountName, relay: &Relay, reason: Option<&str>) {
        let failure = reason.map(|reason| RelayFailure {
            relay: relay.clone(),
            reason: first_chars(&sanitize::line(&redact::urls_in(reason)), RELAY_FAILURE_CHARS_MAX).to_owned(),
            at: Instant::now(),
        });
        self.with(mount, |show| show.relay_failure = failure);
    }

    /// Recent relay failures on this node. An on-demand relay's failure is kept after the listener who triggered it has
    /// left.
    #[must_use]
    pub fn relay_failures(&self) -> BTreeMap<MountName, String> {
        let recent = |(mount, show): (&MountName, &Show)| {
            let failure = show.relay_failure.as_ref().filter(|failure| failure.at.elapsed() < REFUSAL_TTL)?;
            Some((mount.clone(), failure.reason.clone()))
        };
        self.shows.lock().expect(UNPOISONED).iter().filter_map(recent).take(RELAY_FAILURES_MAX).collect()
    }

    pub(crate) fn set_change_times(&self, times: ChangeTimes) {
        self.change_times.send_replace(times);
    }

    /// For each mount, when this node last saw it switch what it is playing.
    #[must_use]
    pub fn change_times(&self) -> ChangeTimes {
        self.change_times.value()
    }

    /// Records why a source was refused for sending an unplayable stream.
    pub fn record_refusal(&self, mount: &MountName, reason: String) {
        self.with(mount, |show| show.refused = Some((reason, Instant::now())));
    }

    /// Why sources were recently refused on this node, by mount. Mounts that have been live since the refusal are
    /// omitted.
    #[must_use]
    pub fn refusals(&self) -> BTreeMap<MountName, String> {
        let recent = |(mount, show): (&MountName, &Show)| {
            let (reason, _) = show.refused.as_ref().filter(|(_, at)| at.elapsed() < REFUSAL_TTL)?;
            Some((mount.clone(), reason.clone()))
        };
        self.shows.lock().expect(UNPOISONED).iter().filter_map(recent).take(REFUSALS_MAX).collect()
    }

    /// Adds each show's peak listener count to this node's load report, so that the other nodes can adopt the peak.
    pub fn add_listener_peaks(&self, loads: &mut BTreeMap<MountName, MountLoad>) {
        for (mount, load) in loads {
            let peak = |show: &Show| (show.peak_epoch == load.epoch).then_some(show.listener_peak);
            let peak = self.shows.lock().expect(UNPOISONED).get(mount).and_then(peak);
            load.listener_peak = u32::try_from(peak.unwrap_or(0)).unwrap_or(u32::MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peak_survives_a_reconnection_and_ends_with_the_show() {
        let (shows, mount) = (Shows::default(), MountName::parse("/a").unwrap());
        let peak_after = |epoch, program: &str, reported| {
            shows.record_claim(&mount, epoch, &Origin { user_agent: program.into(), ..Origin::default() });
            shows.record_load(&mount, reported, None);
            let mut loads = BTreeMap::from([(mount.clone(), MountLoad { epoch, ..MountLoad::default() })]);
            shows.add_listener_peaks(&mut loads);
            loads[&mount].listener_peak
        };
        assert_eq!(peak_after(2, "butt", (2, 9)), 9);
        assert_eq!(peak_after(3, "butt", (3, 1)), 9);
        assert_eq!(peak_after(4, "Mixxx", (3, 9)), 0, "a late report about the previous show");
    }

    #[test]
    fn relay_failure_is_redacted_and_ends_with_success_or_new_settings() {
        let (shows, catalog) = (Shows::default(), autoradio_placement::fixture::view().catalog);
        let mount = MountName::parse("/live.ogg").unwrap();
        let relay = Relay { urls: Vec::new(), on_demand: false, allow_private: false };
        let fail = || shows.set_relay_failure(&mount, &relay, Some("http://a.test/x?key=secret failed"));
        fail();
        assert_eq!(shows.relay_failures()[&mount], "http://a.test/x?… failed");
        shows.set_relay_failure(&mount, &relay, None);
        assert!(shows.relay_failures().is_empty());
        fail();
        shows.retain(&catalog);
        assert!(shows.relay_failures().is_empty());
    }
}
