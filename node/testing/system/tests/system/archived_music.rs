//! Music that only the archive has: it is not left behind, and it returns to the nodes.

use std::{fs, path::Path};

use autoradio_archive::garage::Garage;
use autoradio_system::{Cluster, Host};

use crate::playlists::{add_music, make_track, wait_for, wait_on_air};

fn has_files(folder: &Path) -> bool {
    fs::read_dir(folder).into_iter().flatten().flatten().any(|it| it.path().is_file() || has_files(&it.path()))
}

#[test]
#[ignore = "needs root and network namespaces"]
fn archive_is_left_only_with_consent_and_its_tracks_return_without_the_cache() {
    let cluster = Cluster::up(2);
    cluster.testbed.enter(Host::Client);
    let Some(mut garage) = Garage::start(Host::Client.ip().parse().expect("an address")) else { return };
    let settings = garage.settings();
    let key = settings.credentials.as_ref().map(|key| format!("{}:{}", key.id, key.secret)).expect("Garage has a key");
    let (code, _, error) = cluster.etcdctl(1, &["put", "autoradio/cluster/archive-credentials", &key]);
    assert_eq!(code, 0, "{error}");
    for (name, value) in [
        ("archive-endpoint", settings.endpoint.as_str()),
        ("archive-region", &settings.region),
        ("archive", &format!("{}/typo", settings.url)),
        ("archive", &settings.url),
        ("library-cache", "100MB"),
    ] {
        drop(cluster.radioctl_ok(1, &["cluster", "set", name, value]));
    }
    let music = cluster.testbed.folder("music");
    make_track(&music, "one.wav", "sine=300:d=20");
    add_music(&cluster, &music, &["songs"]);
    let holders = || (1..=2).filter(|n| has_files(&cluster.data_dir(*n).join("tracks"))).count();
    wait_for("the track is on the nodes", || (holders() > 0).then_some(()));
    wait_for("only the archive has the track", || (holders() == 0).then_some(()));

    for change in [&["unset", "archive"][..], &["set", "archive", "s3://other"]] {
        let (code, _, error) = cluster.radioctl(1, &[&["cluster"], change].concat());
        assert!(code != 0 && error.contains("--yes") && error.contains(&settings.url), "{code} {error}");
    }
    drop(cluster.radioctl_ok(1, &["cluster", "unset", "library-cache"]));
    wait_for("both nodes have the track again", || (holders() == 2).then_some(()));
    garage.stop();
    assert_ne!(cluster.radioctl(1, &["cluster", "unset", "archive"]).0, 0, "an unreachable archive may have audio");
    drop(cluster.radioctl_ok(1, &["cluster", "unset", "archive", "--yes"]));
    drop(cluster.radioctl_ok(1, &["create-mount", "/a.mp3", "--playlist", "songs"]));
    wait_on_air(&cluster, 1, "/a.mp3");
}
