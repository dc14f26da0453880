//! Records details of each mount's most recent source. These details are in neither the claim nor the log, so every
//! node keeps its own record.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_icy::head::first_chars;
use autoradio_machine::{Catalog, MountName, Origin, Relay};
use autoradio_placement::{MountLoad, playing::ChangeTimes};
use autoradio_runtime::watched::WatchExt;
use autoradio_text::{Title, redact, sanitize};
use tokio::sync::watch;
use tracing_mutex::stdsync::Mutex;

/// How long the status shows why a source was refused. Long enough for an operator to check.
const REFUSAL_TTL: Duration = Duration::from_secs(300);
/// Maximum number of refusals in a load report.
const REFUSALS_MAX: usize = 16;
/// The maximum number of relay failures in a load report. Their number and length are limited because the report is
/// sent to every node each second.
const RELAY_FAILURES_MAX: usize = 32;
const RELAY_FAILURE_CHARS_MAX: usize = 400;
const UNPOISONED: &str = "the show table lock is not poisoned";

/// The period during which one encoder holds a mount, across reconnections.
#[derive(Debug, Default)]
struct Show {
    /// The epochs of the show's previous claim (0 for none) and of its latest claim.
    epochs: (u64, u64),
    /// Identifies the encoder by DJ, user agent and stream name. The address is left out, because it can change on
    /// reconnection.
    encoder: (String, String, Option<String>),
    /// Whether this node saw a different show on the mount before the current show.
    follows_another: bool,
    title: Option<Title>,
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
            if epoch <= show.epochs.1 || origin.is_fallback() {
                return;
            }
            let encoder = (origin.dj.clone(), origin.user_agent.clone(), origin.ice.get("name").cloned());
            let follows_another = show.epochs.1 > 0;
            if encoder != show.encoder || !follows_another {
                *show = Show {
                    encoder,
                    follows_another,
                    peak_epoch: epoch,
                    refused: show.refused.take(),
                    ..Show::default()
                };
            }
            show.relay_failure = None;
            show.epochs = (show.epochs.1, epoch);
        });
    }

    /// Records the peak listener count for `epoch`. If the mount is live, `title` holds its current epoch and title,
    /// and the title is recorded too.
    pub fn record_load(&self, mount: &MountName, (epoch, peak): (u64, u64), title: Option<(u64, &Title)>) {
        self.with(mount, |show| {
            if epoch == show.peak_epoch {
                show.listener_peak = show.listener_peak.max(peak);
            }
            if let Some((_, title)) = title.filter(|(epoch, _)| *epoch == show.epochs.1) {
                show.title = Some(title.clone());
                show.refused = None;
            }
        });
    }

    /// The initial title for the source that claimed the mount last, or `None` to keep the log's current title.
    /// `logged` is the epoch of the log's last frames, which may come from a fallback.
    pub(crate) fn first_title(&self, mount: &MountName, logged: u64) -> Option<Title> {
        self.with(mount, |show| match show.epochs.0 {
            before if before == logged => None,
            _ => show.title.clone().or(show.follows_another.then(Title::default)),
        })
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
    fn encoder_keeps_its_own_title_and_inherits_none() {
        let (shows, mount) = (Shows::default(), MountName::parse("/a").unwrap());
        let begins = |epoch, program: &str, logged| {
            shows.record_claim(&mount, epoch, &Origin { user_agent: program.into(), ..Origin::default() });
            shows.first_title(&mount, logged)
        };
        assert_eq!(begins(2, "butt", 1), None, "a node that has just started cannot tell whose title the log has");
        shows.record_load(&mount, (2, 1), Some((2, &"Own".into())));
        assert_eq!(begins(3, "butt", 2), None);
        assert_eq!(begins(5, "butt", 4), Some("Own".into()), "after a fallback");
        assert_eq!(begins(6, "Mixxx", 5), Some(Title::default()));
    }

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
