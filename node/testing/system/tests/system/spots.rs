//! The log of inserts: airings, missed orders, and the death of the playing node.

use std::time::{SystemTime, UNIX_EPOCH};

use autoradio_system::Cluster;
use serde_json::Value;

use crate::playlists::{add_music, make_track, wait_for, wait_on_air};

const MOUNT: &str = "/live.mp3";

fn rows(cluster: &Cluster, n: usize, command: &str, field: &str) -> Vec<Value> {
    cluster.json(n, &[command, MOUNT])[field].as_array().cloned().unwrap_or_default()
}

/// A time of day in UTC.
fn clock_in(seconds: u64) -> String {
    let time_s = SystemTime::now().duration_since(UNIX_EPOCH).expect("a time after 1970").as_secs() + seconds;
    format!("{:02}:{:02}:{:02}", time_s / 3_600 % 24, time_s / 60 % 60, time_s % 60)
}

#[test]
#[ignore = "needs root and network namespaces"]
fn each_insert_is_logged_once_across_a_death_and_a_missed_one_has_its_reason() {
    let mut cluster = Cluster::up(3);
    let (music, ids) = (cluster.testbed.folder("music"), cluster.testbed.folder("ids"));
    make_track(&music, "song.wav", "sine=400:d=5");
    make_track(&ids, "id.wav", "sine=900:d=1");
    add_music(&cluster, &music, &["songs", "--folder", "music", "--crossfade", "off"]);
    add_music(&cluster, &ids, &["ids", "--folder", "ids", "--jingle-every", "1"]);
    let times = [20, 40].map(clock_in).join(",");
    let _ = cluster.radioctl_ok(
        1,
        &["playlist", "create", "news", "--folder", "ids", "--genre", "none", "--insert-at-times", &times],
    );
    let _ = cluster.radioctl_ok(1, &["create-mount", MOUNT, "--playlist", "songs,ids,news", "--record", "1h"]);
    wait_on_air(&cluster, 1, MOUNT);
    let aired = |cluster: &Cluster, n| {
        Vec::from_iter(rows(cluster, n, "spots", "airings").into_iter().filter(|it| it["playlist"] == "ids"))
    };
    wait_for("two inserts", || (aired(&cluster, 1).len() >= 2).then_some(()));

    let playing = (1..=3).find(|n| cluster.origin(1, MOUNT) == Some(format!("host{n}"))).expect("a node plays");
    let other = playing % 3 + 1;
    // The query makes the playing node store its records, and copies them.
    let before = aired(&cluster, other).len();
    cluster.kill(playing);
    wait_for("more inserts", || (aired(&cluster, other).len() >= before + 3).then_some(()));
    let missed = wait_for("a missed airing", || {
        rows(&cluster, other, "spots", "airings").into_iter().find(|it| it["state"] == "missed")
    });
    assert!(missed["playlist"] == "news" && missed["reason"] == "its playlist had no track", "{missed}");

    let (plays, airings) = (rows(&cluster, other, "history", "plays"), aired(&cluster, other));
    assert!(plays.iter().all(|play| play["title"] == "song" && play["playlist"] == "songs"), "{plays:?}");
    assert!(airings.iter().all(|it| it["title"] == "Ann - id" && it["state"] == "aired"), "{airings:?}");
    assert!(airings.iter().any(|it| it["recording"].is_string()), "{airings:?}");
    let starts_ms = Vec::from_iter(plays.iter().map(|play| play["start_ms"].as_u64()));
    for songs in starts_ms.windows(2) {
        let between = airings.iter().filter(|it| (songs[0]..songs[1]).contains(&it["time_ms"].as_u64()));
        assert_eq!(between.count(), 1, "between {songs:?}: {airings:?}");
    }
}
