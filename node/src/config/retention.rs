//! Validates the storage options: etcd's quota and compaction, and nightly snapshots.

use std::time::Duration;

use autoradio_cluster::raft::retention::Retention;
use autoradio_machine::QUOTA_DEFAULT_BYTES;
use autoradio_text::duration;

use super::{
    args::StorageOptions,
    resolve::{ConfigError, invalid_option},
};

/// The default number of nightly snapshots to keep: one week's worth.
pub(super) const NIGHTLY_DEFAULT: u32 = 7;

/// Storage quota, compaction and nightly snapshots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StorageConfig {
    /// etcd's `--quota-backend-bytes`; `u64::MAX` for none.
    pub quota_bytes: u64,
    /// etcd's `--auto-compaction-mode` and `--auto-compaction-retention`.
    pub retention: Retention,
    /// Number of nightly snapshots to keep. 0 disables them.
    pub nightly_snapshots: u32,
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self { quota_bytes: QUOTA_DEFAULT_BYTES, retention: Retention::default(), nightly_snapshots: NIGHTLY_DEFAULT }
    }
}

/// Checks the options.
pub(super) fn resolve(options: &StorageOptions) -> Result<StorageConfig, ConfigError> {
    let quota_bytes = match options.quota_backend_bytes {
        0 => QUOTA_DEFAULT_BYTES,
        // As in etcd, a negative value disables the quota.
        bytes => u64::try_from(bytes).unwrap_or(u64::MAX),
    };
    let retention = retention(&options.auto_compaction_mode, options.auto_compaction_retention.as_deref())?;
    Ok(StorageConfig { quota_bytes, retention, nightly_snapshots: options.nightly_snapshots })
}

fn retention(mode: &str, kept: Option<&str>) -> Result<Retention, ConfigError> {
    const OPTION: &str = "auto-compaction-retention";
    match (mode, kept.map(str::trim)) {
        ("periodic", None) => Ok(Retention::default()),
        // Revision mode has no default, because no number of revisions suits every cluster.
        ("revision", None) => Err(invalid_option(
            OPTION,
            "",
            "with --auto-compaction-mode=revision, give the number of revisions to keep",
        )),
        ("revision", Some(kept)) => match kept.parse() {
            Ok(0) => Ok(Retention::Forever),
            Ok(keep) if keep > 0 => Ok(Retention::Revisions { keep }),
            _ => Err(invalid_option(OPTION, kept, "give a number of revisions, such as 10000; 0 keeps all")),
        },
        ("periodic", Some(kept)) => {
            let keep_ms = age_ms(kept).ok_or_else(|| {
                invalid_option(
                    OPTION,
                    kept,
                    "give a number of hours or a duration, such as 24, 24h or 30m; 0 keeps the whole history",
                )
            })?;
            Ok(if keep_ms == 0 { Retention::Forever } else { Retention::Periodic { keep_ms } })
        }
        (other, _) => Err(invalid_option("auto-compaction-mode", other, "expected `periodic` or `revision`")),
    }
}

/// Parses a duration into milliseconds. A bare number means hours, as in etcd.
fn age_ms(text: &str) -> Option<u64> {
    let age = duration::parse_or_in(text, Duration::from_secs(3_600)).ok()?;
    age.as_nanos().div_ceil(1_000_000).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(mode: &str, kept: Option<&str>) -> Result<Retention, String> {
        retention(mode, kept).map_err(|error| error.to_string())
    }

    #[test]
    fn retentions_are_read_as_etcd_reads_them() {
        let hours = |count: u64| Retention::Periodic { keep_ms: count * 3_600_000 };
        assert_eq!(of("periodic", None), Ok(hours(24)));
        assert_eq!(of("periodic", Some("1")), Ok(hours(1)));
        assert_eq!(of("periodic", Some("72h")), Ok(hours(72)));
        assert_eq!(of("periodic", Some("3 days")), Ok(hours(72)));
        assert_eq!(of("periodic", Some("1h30m")), Ok(Retention::Periodic { keep_ms: 5_400_000 }));
        assert_eq!(of("periodic", Some("10s500ms")), Ok(Retention::Periodic { keep_ms: 10_500 }));
        assert_eq!(of("periodic", Some("0")), Ok(Retention::Forever));
        assert_eq!(of("revision", Some("1000")), Ok(Retention::Revisions { keep: 1_000 }));
        assert_eq!(of("revision", Some("0")), Ok(Retention::Forever));
        for (mode, kept) in [
            ("periodic", "x"),
            ("periodic", ""),
            ("periodic", "-1h"),
            ("periodic", "99999999999999999999h"),
            ("revision", "1h"),
            ("revision", "-1"),
            ("daily", "1"),
        ] {
            assert!(of(mode, Some(kept)).unwrap_err().contains("auto-compaction"), "{mode} {kept}");
        }
        assert!(of("revision", None).is_err());
    }

    #[test]
    fn a_quota_of_zero_is_etcds_default_and_below_is_none() {
        let quota = |bytes| {
            let options = StorageOptions {
                quota_backend_bytes: bytes,
                auto_compaction_mode: "periodic".into(),
                ..StorageOptions::default()
            };
            resolve(&options).unwrap().quota_bytes
        };
        assert_eq!((quota(0), quota(-1), quota(1_000)), (2 << 30, u64::MAX, 1_000));
    }
}
