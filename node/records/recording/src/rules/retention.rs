//! Decides when a recording expires. A typing error or a wrong clock must not delete recordings at once.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Catalog, Identity, Mount, MountName, UniqueId};

use crate::file_name::FileInfo;

/// A shorter `record` setting applies to existing recordings only after it has been in force for this long.
pub(crate) const SHORTENING_DELAY: Duration = Duration::from_secs(24 * 3_600);
/// Deletion pauses for this long after the clock has jumped.
const CLOCK_TRUST_DELAY: Duration = Duration::from_secs(3_600);
/// A change of the clock by more than this is a jump.
const CLOCK_JUMP_MS: u64 = 60_000;
/// A file that expired longer ago than this suggests that the node started with a wrong clock.
const OVERDUE_MS: u64 = 3_600_000;

/// A mount's recording settings in seconds. 0 means that a setting is absent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Settings {
    pub record_s: u64,
    pub rewind_s: u64,
}

impl Settings {
    /// The settings of a mount. The AAC copy that `hls-aac` creates gets the `rewind` setting of its input, because its
    /// segments appear in that mount's playlist.
    fn of(catalog: &Catalog, name: &MountName, mount: &Mount) -> Self {
        let inherited = mount.transcode.as_ref().and_then(|transcode| {
            let is_aac_copy = name.as_str().strip_suffix(".aac") == Some(transcode.source.as_str());
            catalog.mounts.get(&transcode.source).filter(|input| is_aac_copy && input.hls_aac)?.rewind_s
        });
        let rewind_s = mount.rewind_s.max(inherited);
        Self { record_s: mount.record_s.map_or(0, u64::from), rewind_s: rewind_s.map_or(0, u64::from) }
    }

    /// The settings of a mount that may have been deleted.
    pub(crate) fn lookup(catalog: &Catalog, name: &MountName) -> Self {
        catalog.mounts.get(name).map(|mount| Self::of(catalog, name, mount)).unwrap_or_default()
    }

    /// The settings of all mounts that must be recorded.
    pub(crate) fn of_recorded(catalog: &Catalog) -> BTreeMap<MountName, Self> {
        let all = catalog.mounts.iter().map(|(name, mount)| (name, Self::of(catalog, name, mount)));
        all.filter(|(_, settings)| settings.keep_s() > 0).map(|(name, settings)| (name.clone(), settings)).collect()
    }

    /// Whether HLS listeners can still rewind to audio that ended at `end_ms`.
    pub(crate) fn can_rewind_to(self, end_ms: u64, now_ms: u64) -> bool {
        self.rewind_s > 0 && end_ms.saturating_add(self.rewind_s * 1_000) > now_ms
    }

    /// The retention time of new recordings, or 0 if the mount is not recorded.
    pub(crate) fn keep_s(self) -> u64 {
        self.record_s.max(self.rewind_s)
    }
}

/// The retention rule for a mount's existing recordings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Retention {
    pub settings: Settings,
    /// Whether the settings have been unchanged for [`SHORTENING_DELAY`].
    pub is_confirmed: bool,
    /// The retention time of the mount's newest file. It applies until `record` is confirmed, and after `record` is
    /// cleared or the mount is deleted.
    pub last_keep_s: u64,
}

impl Retention {
    /// When a file expires that ends at `end_ms` and was recorded with the retention time `keep_s`.
    pub(crate) fn expiry_ms(&self, end_ms: u64, keep_s: u64) -> u64 {
        let keep_s = match (self.settings.record_s, self.is_confirmed) {
            (0, _) => keep_s.max(self.last_keep_s).max(self.settings.rewind_s),
            (_, false) => keep_s.max(self.last_keep_s).max(self.settings.keep_s()),
            (_, true) => self.settings.keep_s(),
        };
        end_ms.saturating_add(keep_s.saturating_mul(1_000))
    }

    /// Whether confirming the settings at `time_ms` deletes a file that would otherwise be kept. Each pair holds a
    /// file's end and retention time.
    pub(crate) fn deletes_any_early(&self, files: impl IntoIterator<Item = (u64, u64)>, time_ms: u64) -> bool {
        let confirmed = Self { is_confirmed: true, ..*self };
        files.into_iter().any(|(end_ms, keep_s)| {
            confirmed.expiry_ms(end_ms, keep_s) <= time_ms && self.expiry_ms(end_ms, keep_s) > time_ms
        })
    }
}

/// A mount's identity. The default stands for a mount that is deleted or has no id.
pub(crate) fn identity_of(catalog: &Catalog, mount: &MountName) -> Identity {
    catalog.identity(mount).map(|it| it.own.clone()).unwrap_or_default()
}

/// The retention rules for all recordings under one name. A mount's settings do not apply to the recordings of an
/// earlier mount, which keep the retention time that they had.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Retentions {
    pub own: Retention,
    earlier: Retention,
    /// The identity of the current mount.
    identity: Identity,
}

impl Retentions {
    pub(crate) fn new(own: Retention, identity: Identity) -> Self {
        Self { own, earlier: Retention::default(), identity }
    }

    /// Notes the retention time of the newest file with an id.
    pub(crate) fn note_newest(&mut self, id: UniqueId, keep_s: u64) {
        let retention = if self.identity.owns(id) { &mut self.own } else { &mut self.earlier };
        retention.last_keep_s = retention.last_keep_s.max(keep_s);
    }

    pub(crate) fn of(&self, id: UniqueId) -> Retention {
        if self.identity.owns(id) { self.own } else { self.earlier }
    }

    pub(crate) fn expiry_ms(&self, file: &FileInfo) -> u64 {
        self.of(file.mount_id).expiry_ms(file.end_ms, file.keep_s)
    }
}

/// Compares the wall clock with the monotonic clock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClockGuard {
    /// The wall-clock time at an uptime of zero, according to the last reading.
    base_ms: Option<u64>,
    uptime: Duration,
    jumped_at: Option<Duration>,
}

impl ClockGuard {
    pub(crate) fn observe(&mut self, now_ms: u64, uptime: Duration) {
        let base_ms = now_ms.saturating_sub(u64::try_from(uptime.as_millis()).unwrap_or(u64::MAX));
        if self.base_ms.replace(base_ms).is_some_and(|before| before.abs_diff(base_ms) > CLOCK_JUMP_MS) {
            self.jumped_at = Some(uptime);
        }
        self.uptime = uptime;
    }

    /// Whether a mount's expired files may be deleted, given how long ago the oldest one expired.
    pub(crate) fn allows_deletion(&self, overdue_ms: u64) -> bool {
        let is_trusted = self.uptime >= self.jumped_at.unwrap_or_default() + CLOCK_TRUST_DELAY;
        is_trusted || (self.jumped_at.is_none() && overdue_ms < OVERDUE_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept_s(record_s: u64, rewind_s: u64, is_confirmed: bool, last_keep_s: u64) -> u64 {
        Retention { settings: Settings { record_s, rewind_s }, is_confirmed, last_keep_s }.expiry_ms(0, 100) / 1_000
    }

    #[test]
    fn longer_setting_applies_at_once_and_shorter_setting_after_the_delay() {
        assert_eq!(kept_s(500, 0, false, 100), 500);
        assert_eq!(kept_s(10, 0, false, 10), 100);
        assert_eq!(kept_s(10, 0, false, 500), 500, "the mount that recorded the file had raised its setting");
        assert_eq!(kept_s(10, 0, true, 10), 10);
        assert_eq!(kept_s(10, 30, true, 30), 30, "rewind needs the audio");
    }

    #[test]
    fn shortening_is_detected_when_the_oldest_files_are_about_to_expire_anyway() {
        const DAY_S: u64 = 86_400;
        let files = || (0..42).map(|day| (day * DAY_S * 1_000, 42 * DAY_S));
        let deletes_early = |record_days: u64| {
            let settings = Settings { record_s: record_days * DAY_S, rewind_s: 0 };
            Retention { settings, ..Retention::default() }.deletes_any_early(files(), 43 * DAY_S * 1_000)
        };
        assert_eq!([4, 41, 42, 50].map(deletes_early), [true, true, false, false]);
    }

    #[test]
    fn cleared_setting_or_deleted_mount_keeps_the_recordings() {
        assert_eq!(kept_s(0, 0, true, 100), 100);
        assert_eq!(kept_s(0, 0, true, 500), 500, "the setting was raised before it was cleared");
        assert_eq!(kept_s(0, 5, true, 5), 100, "a remaining rewind setting does not shorten the retention");
    }

    #[test]
    fn new_mount_does_not_shorten_the_retention_of_an_earlier_one() {
        let own = Retention { settings: Settings { record_s: 10, rewind_s: 0 }, is_confirmed: true, last_keep_s: 0 };
        let (current, earlier) = (UniqueId::NONE, UniqueId(7));
        let mut retentions = Retentions::new(own, Identity::default());
        retentions.note_newest(earlier, 500);
        retentions.note_newest(current, 10);
        let expiry_ms = |mount_id| retentions.expiry_ms(&FileInfo { keep_s: 100, mount_id, ..FileInfo::default() });
        assert_eq!([current, earlier].map(expiry_ms), [10_000, 500_000]);
    }

    #[test]
    fn deletion_waits_for_an_hour_after_a_clock_jump_or_a_suspicious_start() {
        const NOW_MS: u64 = 1_800_000_000_000;
        const DAY_MS: u64 = 86_400_000;
        let mut guard = ClockGuard::default();
        guard.observe(NOW_MS, Duration::ZERO);
        assert!(guard.allows_deletion(5_000) && !guard.allows_deletion(DAY_MS));
        guard.observe(NOW_MS + 80 * DAY_MS, Duration::from_secs(5));
        assert!(!guard.allows_deletion(0));
        guard.observe(NOW_MS + 80 * DAY_MS + 3_600_000, Duration::from_secs(3_605));
        assert!(guard.allows_deletion(DAY_MS));
    }
}
