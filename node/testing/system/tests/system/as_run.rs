//! The as-run log agrees with a listener's decoded audio, and music covers a silent DJ by default.

use std::time::Duration;

use autoradio_system::{Cluster, Encoding, Host, Recording, Tone, detect_tones, wait_until};
use serde_json::Value;

use crate::playlists::{add_music, make_track, wait_on_air};

const MOUNT: &str = "/live.mp3";

/// The tone that an item must have had.
fn tone_hz(item: &Value) -> u32 {
    match (item["kind"].as_str(), item["text"].as_str()) {
        (Some("song"), Some("Ann - one")) => 300,
        (Some("song"), Some("Ann - two")) => 500,
        (Some("insert"), Some("Ann - id")) => 900,
        (Some("untitled"), _) if item["dj"] == "anna" => 1_200,
        (Some("silence"), _) => 0,
        _ => panic!("{item}"),
    }
}

#[test]
#[ignore = "needs root and network namespaces"]
fn items_agree_with_the_decoded_audio() {
    let cluster = Cluster::up(3);
    let (music, ids) = (cluster.testbed.folder("music"), cluster.testbed.folder("ids"));
    make_track(&music, "one.wav", "sine=300:d=6");
    make_track(&music, "two.wav", "sine=500:d=7");
    make_track(&ids, "id.wav", "sine=900:d=3");
    add_music(&cluster, &music, &["songs", "--folder", "music", "--crossfade", "off"]);
    add_music(&cluster, &ids, &["ids", "--folder", "ids", "--jingle-every", "1"]);
    drop(cluster.radioctl_ok(1, &["create-mount", MOUNT, "--playlist", "songs,ids"]));
    wait_on_air(&cluster, 1, MOUNT);
    let items = || cluster.json(2, &["history", MOUNT, "--all"])["plays"].as_array().cloned().unwrap_or_default();
    let wait = |what: &str, is_done: &dyn Fn(&[Value]) -> bool| {
        wait_until(what, Duration::from_secs(90), || {
            is_done(&items()).then_some(()).or_else(|| (std::thread::sleep(Duration::from_secs(1)), None).1)
        });
    };
    let listener = Recording::start(&cluster.testbed, "heard.mp3", Host::Node(2), MOUNT);
    // The DJ is silent for 12 s, makes a sound for 8 s, and then sends only hiss.
    let show = "aevalsrc='sin(7540*t)*between(t,12,20)/4+(random(0)-0.5)/2000':s=44100";
    let _dj = Tone::of(&cluster.testbed, Encoding::Mp3, &cluster.create_dj(1, MOUNT, "anna"), "10.77.0.3", show);
    wait("music has replaced the silence", &|items| items.iter().rev().skip(3).any(|it| it["kind"] == "silence"));
    let mut heard = detect_tones(&listener.finish(Encoding::Mp3));

    // As in the log, less than a second of a track belongs to the item before it.
    heard.dedup_by(|(_, length), (_, before)| {
        let is_sliver = *length < Duration::from_secs(1);
        *before += if is_sliver { *length } else { Duration::ZERO };
        is_sliver
    });
    heard.retain(|(_, length)| *length >= Duration::from_secs(1));
    let items =
        Vec::from_iter(items().into_iter().filter(|it| it["listeners"] == 1 && it["length_s"].as_f64() >= Some(1.0)));
    let logged = Vec::from_iter(items.iter().map(|it| (tone_hz(it), it["length_s"].as_f64().unwrap())));
    let around_dj = |tones: &[u32]| tones.iter().position(|hz| *hz == 1_200).unwrap();
    let (at, heard_at) = (
        around_dj(&Vec::from_iter(logged.iter().map(|it| it.0))),
        around_dj(&Vec::from_iter(heard.iter().map(|it| it.0))),
    );
    assert!(at.abs_diff(heard_at) <= 1 && heard_at >= 2, "{logged:?} {heard:?}");
    // The listener has only a part of the first item, and of the last.
    for ((hz, length_s), (heard_hz, length)) in logged[at + 1 - heard_at..].iter().zip(&heard[1..heard.len() - 1]) {
        assert!(hz == heard_hz && (length_s - length.as_secs_f64()).abs() <= 1.0, "{logged:?} {heard:?}");
    }
    assert!(
        (logged[at].1 - 8.0).abs() < 2.0 && logged[at + 1].0 == 0 && (logged[at + 1].1 - 30.0).abs() < 3.0,
        "{logged:?}"
    );
}
