//! The current build against the fixtures of every release. No earlier version is built or run.

use autoradio_machine::Level;
use autoradio_system::release::{Release, handover, interface, state};

fn for_each(releases: impl IntoIterator<Item = Release>, check: fn(&Release)) {
    let checked = releases.into_iter().inspect(|release| println!("release {}", release.commit)).inspect(check).count();
    assert!(checked > 0, "scripts/releases.txt lists no such release");
}

/// A cluster of one node rises to its release's level, so the backup shows what the release supports.
#[test]
fn each_release_has_its_feature_level() {
    for_each(Release::with_fixtures(), |release| {
        let store = autoradio_etcd::backup::read(&state::backup(release)).expect("the backup is valid");
        assert_eq!(store.level(), Level::of(release.level));
    });
}

#[test]
fn unreleased_work_has_at_most_one_new_level() {
    let released = Level::of(Release::latest().level);
    assert!([released, released.next()].contains(&Level::LATEST), "all changes up to the next release share one level");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn full_backups_restore_with_their_records_tracks_and_episodes() {
    for_each(Release::with_fixtures().into_iter().filter(state::has_full_backup), state::check_full_backup);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn data_folders_open_with_the_same_keys_revisions_users_and_audit_log() {
    for_each(Release::with_fixtures(), state::check_data_folder);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn backups_restore() {
    for_each(Release::with_fixtures(), state::check_backup);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn handed_over_connections_resume_at_the_next_byte() {
    let is_rolling = |release: &Release| Level::of(release.level) >= Level::NINTH;
    for_each(Release::with_fixtures().into_iter().filter(is_rolling), handover::check);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn every_public_name_still_works() {
    interface::check();
}
