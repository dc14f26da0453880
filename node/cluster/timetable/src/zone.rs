//! Loads the station's time zone: from the rules in the cluster, and until it has them, from this machine's tzdata.

use std::{
    env, fs,
    io::{BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use autoradio_machine::{StationZone, ZoneRules};
use jiff::tz::TimeZone;

/// The first line of `tzdata.zi` is far shorter.
const VERSION_LINE_BYTES_MAX: u64 = 100;

/// Neither the cluster nor this node has the rules of the time zone.
#[derive(Debug, thiserror::Error)]
#[error("this node does not know the time zone {0}, which the schedule needs; install the package tzdata there")]
pub struct UnknownTimeZone(String);

/// Like [`time_zone`], for polls that cannot wait. It reads the disk only while the cluster has no rules, and jiff's
/// cache has expired.
///
/// # Errors
/// This node does not know the zone.
pub fn cached_time_zone(zone: &StationZone) -> Result<TimeZone, UnknownTimeZone> {
    match &zone.rules {
        Some(rules) => Ok(rules.zone.clone()),
        None => local_zone(&zone.name).ok_or_else(|| UnknownTimeZone(zone.name.clone())),
    }
}

/// Loads the station's time zone.
///
/// # Errors
/// This node does not know the zone.
pub async fn time_zone(zone: &StationZone) -> Result<TimeZone, UnknownTimeZone> {
    if zone.name == "UTC" || zone.rules.is_some() {
        return cached_time_zone(zone);
    }
    let owned = zone.clone();
    let loaded = tokio::task::spawn_blocking(move || cached_time_zone(&owned)).await;
    loaded.unwrap_or_else(|_| Err(UnknownTimeZone(zone.name.clone())))
}

/// Looks a name up in this machine's tzdata. Debian 13 lacks old names such as `Europe/Kiev`, so these lead to the
/// current ones. Blocks.
#[must_use]
pub fn local_zone(name: &str) -> Option<TimeZone> {
    if name == "UTC" {
        return Some(TimeZone::UTC);
    }
    TimeZone::get(name).ok().or_else(|| TimeZone::get(&current_name(name)?).ok())
}

/// jiff knows the old names, but only tells the current one of a zone that it has loaded. So this loads an empty one.
fn current_name(name: &str) -> Option<String> {
    // RFC 9636 §3: a header that counts one type and one byte of abbreviations, and then zeros for both.
    let mut empty = [0; 51];
    empty[..4].copy_from_slice(b"TZif");
    (empty[39], empty[43]) = (1, 1);
    Some(TimeZone::tzif(name, &empty).ok()?.primary_iana_name()?.to_owned())
}

/// Reads a zone's rules from this machine's tzdata. Blocks.
#[must_use]
pub fn local_rules(name: &str) -> Option<ZoneRules> {
    // Only a name from the database becomes a path.
    let zone = local_zone(name)?;
    let folders = env::var_os("TZDIR").map(PathBuf::from).into_iter().chain(["/usr/share/zoneinfo".into()]);
    let read = |folder: PathBuf| Some((fs::read(folder.join(zone.iana_name()?)).ok()?, folder));
    let (tzif, folder) = folders.into_iter().find_map(read)?;
    ZoneRules::new(name.to_owned(), version(&folder).unwrap_or_default(), tzif)
}

fn version(folder: &Path) -> Option<String> {
    let file = fs::File::open(folder.join("tzdata.zi")).ok()?;
    let line = BufReader::new(file.take(VERSION_LINE_BYTES_MAX)).lines().next()?.ok()?;
    // A build from a working tree says `unknown`, which would sort after every release.
    line.strip_prefix("# version ").filter(|it| it.starts_with(|c: char| c.is_ascii_digit())).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn old_names_lead_to_current_ones() {
        for (old, current) in [
            ("Europe/Kiev", "Europe/Kyiv"),
            ("Asia/Calcutta", "Asia/Kolkata"),
            ("Asia/Saigon", "Asia/Ho_Chi_Minh"),
            ("America/Buenos_Aires", "America/Argentina/Buenos_Aires"),
            ("US/Eastern", "America/New_York"),
        ] {
            assert_eq!(current_name(old).as_deref(), Some(current));
        }
        assert!(local_rules("Europe/Atlantis").is_none() && local_rules("../../../etc/localtime").is_none());
    }

    #[test]
    fn stored_rules_replace_those_of_this_machine() {
        let tokyo = local_rules("Asia/Tokyo").unwrap();
        let rules = ZoneRules::new("Europe/Berlin".into(), tokyo.version, tokyo.tzif).map(Arc::new);
        let zone = cached_time_zone(&StationZone { name: "Europe/Berlin".into(), rules }).unwrap();
        assert_eq!(zone.to_offset(jiff::Timestamp::UNIX_EPOCH).seconds(), 9 * 3_600);
    }
}
