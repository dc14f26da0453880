//! The current build against the fixtures of every release. No earlier version is built or run.

use autoradio_system::release::{Release, handover, interface, state, values};

fn for_each(releases: impl IntoIterator<Item = Release>, check: fn(&Release)) {
    let checked = releases.into_iter().inspect(|release| println!("release {}", release.commit)).inspect(check).count();
    assert!(checked > 0, "scripts/releases.txt lists no such release");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn data_folders_open_with_the_same_keys_revisions_users_and_audit_log() {
    for_each(Release::all(), state::check_data_folder);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn backups_restore() {
    for_each(Release::all(), state::check_backup);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn handed_over_connections_resume_at_the_next_byte() {
    for_each(Release::all().into_iter().filter(|release| release.is_rolling), handover::check);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn every_public_name_still_works() {
    for_each(Release::all(), interface::check);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn json_events_webhooks_metrics_and_exit_codes_keep_their_values() {
    values::check();
}
