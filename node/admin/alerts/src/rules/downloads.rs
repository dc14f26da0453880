//! The condition of fetched tracks.

use autoradio_downloads::{Freshness, StaleAiring, freshness};
use autoradio_machine::Condition;

use super::findings::{Facts, Finding, Findings, State};

pub(super) fn observe(facts: &Facts<'_>, findings: &mut Findings) {
    let catalog = &facts.view.catalog;
    for (id, download) in &catalog.library.downloads {
        let state = match facts.zone.map(|zone| freshness(catalog, download, zone, facts.now_ms)) {
            Some(Freshness::StaleAtAirTime(StaleAiring { mounts, cause })) => {
                State::Holds(Finding { name: download.path.clone(), cause, mounts })
            }
            // An air time that has passed is no recovery.
            Some(Freshness::Stale) | None => State::Unknown,
            Some(Freshness::Fresh) => State::Clear,
        };
        findings.set(Condition::StaleDownload, &id.to_string(), state);
    }
}
