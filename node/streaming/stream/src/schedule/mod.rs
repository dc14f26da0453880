//! Decides when a DJ may send, from their dates, their weekly slots and the cluster's time zone.

mod rules;

use autoradio_machine::Dj;
use jiff::tz::TimeZone;
pub use rules::{Access, EARLY_MS, access, is_about_to_outrank, periods};

/// The cluster's time zone is missing from this node's time zone database.
#[derive(Debug, thiserror::Error)]
#[error("this node does not know the time zone {0}, which the DJ's slots need; install the package tzdata there")]
pub struct UnknownTimeZone(String);

/// Loads the time zone of a DJ's slots. A DJ without slots needs none, and gets UTC.
///
/// # Errors
/// This node does not know the zone.
pub async fn time_zone(dj: &Dj, name: &str) -> Result<TimeZone, UnknownTimeZone> {
    if dj.slots.is_empty() || name == "UTC" {
        return Ok(TimeZone::UTC);
    }
    let owned = name.to_owned();
    match tokio::task::spawn_blocking(move || TimeZone::get(&owned)).await {
        Ok(Ok(zone)) => Ok(zone),
        _ => Err(UnknownTimeZone(name.to_owned())),
    }
}
