//! Switches a mount between its source, a DJ and a fallback. Listeners stay connected and receive one continuous
//! stream.

use std::time::Duration;

use autoradio_system::{
    Cluster, Credentials, Encoding, Host, NumberedListener, Recording, Run, TIMEOUT, Tone, decoder_complaints,
    detect_tones, mpv_complaints, raise_priority, record_time, wait_until,
};
use serde_json::Value;

/// How often the source disconnects and returns, unless `AUTORADIO_FALLBACK_TIMES` is set.
const TIMES: usize = 2;
/// The goal for the silence before a fallback starts: `--fallback-after` plus half a second.
const SILENCE_MAX: Duration = Duration::from_millis(2_500);
/// The goal for the time from deleting a DJ until the DJ's source is disconnected.
const CUT_OFF_MAX: Duration = Duration::from_secs(2);
/// The size of three seconds of a tone in Vorbis. Vorbis encodes a pure tone with a third of its nominal bit rate,
/// which is half of what any other codec needs.
const VORBIS_BYTES: u64 = 11_000;
/// The tone of each programme, in Hz.
const LIVE: u32 = 400;
const LOOP: u32 = 800;
const DJ: u32 = 1_200;

pub(super) fn mount(cluster: &Cluster, path: &str, options: &[&str]) -> Credentials {
    let made = cluster.json(1, &[&["create-mount", path], options].concat());
    credentials(path, "source", &made["password"])
}

pub(super) fn credentials(mount: &str, username: &str, password: &Value) -> Credentials {
    let password = password.as_str().expect("a password").to_owned();
    Credentials { mount: mount.into(), username: username.into(), password }
}

/// Waits until node 3 reports the mount as on air with this fallback, or with a source if `fallback` is `None`.
pub(super) fn wait_playing(cluster: &Cluster, mount: &str, fallback: Option<&str>) {
    wait_until(&format!("{mount} with {fallback:?}"), TIMEOUT, || {
        let shown = &cluster.json(3, &["show-mount", mount])["mount"];
        let is_heard = shown["origin"].is_string() && shown["waiting"] == false;
        (is_heard && shown["fallback"].as_str() == fallback).then_some(())
    });
}

/// Waits until the listener has received `seconds` of consecutive frames with this tag, and returns that run of frames.
pub(super) fn wait_run(listener: &NumberedListener, tag: u8, seconds: u64) -> Run {
    let playing = || listener.runs().pop().filter(|run| run.tag == tag && run.length >= Duration::from_secs(seconds));
    wait_until(&format!("{seconds} s of {:?}", char::from(tag)), TIMEOUT, playing).0
}

fn tones(recording: Recording, encoding: Encoding) -> Vec<(u32, Duration)> {
    let path = recording.finish(encoding);
    assert_eq!(decoder_complaints(&path), "", "{encoding:?}: ffmpeg");
    assert_eq!(mpv_complaints(&path), "", "{encoding:?}: mpv");
    let heard = detect_tones(&path);
    println!("{encoding:?}: {heard:?}");
    heard
}

#[test]
#[ignore = "needs root and network namespaces"]
fn a_fallback_comes_and_goes_and_nobody_leaves() {
    let times = std::env::var("AUTORADIO_FALLBACK_TIMES").ok().and_then(|n| n.parse().ok()).unwrap_or(TIMES);
    let cluster = Cluster::up(3);
    let mounts: Vec<_> = [Encoding::Mp3, Encoding::Aac, Encoding::Vorbis, Encoding::Opus]
        .map(|encoding| {
            let (live, other) = (format!("/live.{}", encoding.ending()), format!("/loop.{}", encoding.ending()));
            let other = mount(&cluster, &other, &[]);
            let stays = Tone::start(&cluster.testbed, encoding, &other, Host::Node(2), LOOP);
            (encoding, mount(&cluster, &live, &["--fallback", &other.mount]), other, stays)
        })
        .into();
    let start = || -> Vec<_> {
        mounts
            .iter()
            .map(|(encoding, live, ..)| Tone::start(&cluster.testbed, *encoding, live, Host::Node(1), LIVE))
            .collect()
    };
    let mut sources = start();
    mounts.iter().for_each(|(_, live, ..)| wait_playing(&cluster, &live.mount, None));
    let mut listeners: Vec<_> = mounts
        .iter()
        .map(|(encoding, live, ..)| {
            let name = format!("at3.{}", encoding.ending());
            (*encoding, Recording::start(&cluster.testbed, &name, Host::Node(3), &live.mount))
        })
        .collect();
    let hear = || Recording::wait_more_of_each(listeners.iter().map(|(_, it)| it), VORBIS_BYTES, TIMEOUT);
    hear();
    for _ in 0..times {
        sources.into_iter().for_each(Tone::end);
        mounts.iter().for_each(|(_, live, other, _)| wait_playing(&cluster, &live.mount, Some(&other.mount)));
        hear();
        sources = start();
        mounts.iter().for_each(|(_, live, ..)| wait_playing(&cluster, &live.mount, None));
        hear();
    }
    assert!(listeners.iter_mut().all(|(_, listener)| listener.connected()), "nobody is disconnected");
    for (encoding, listener) in listeners {
        let heard = tones(listener, encoding);
        let silent = heard.iter().filter(|(hz, _)| *hz == 0).map(|(_, time)| *time).max().unwrap_or_default();
        record_time(&format!("{encoding:?}: silence before a fallback"), silent, SILENCE_MAX);
        let mut order: Vec<_> = heard.iter().map(|(hz, _)| *hz).filter(|hz| *hz > 0).collect();
        if order.first() == Some(&LOOP) {
            // The listener's burst includes the fallback that played before the source connected.
            order.remove(0);
        }
        let expected: Vec<_> = (0..times).flat_map(|_| [LIVE, LOOP]).chain([LIVE]).collect();
        assert_eq!(order, expected, "{encoding:?}");
    }
}

#[test]
#[ignore = "needs root and network namespaces"]
fn fallback_survives_the_death_of_its_node() {
    let mut cluster = Cluster::up(3);
    let live = mount(&cluster, "/live.mp3", &["--fallback", "silence"]);
    let source = Tone::start(&cluster.testbed, Encoding::Mp3, &live, Host::Node(3), LIVE);
    wait_playing(&cluster, &live.mount, None);
    let mut listener = Recording::start(&cluster.testbed, "at3.mp3", Host::Node(3), &live.mount);
    listener.wait_more(30_000, TIMEOUT);
    source.end();
    wait_playing(&cluster, &live.mount, Some("silence"));
    // Kill the node that plays the fallback, unless it is the listener's own node.
    let origin = cluster.origin(3, &live.mount).expect("it is heard");
    if origin != "host3" {
        cluster.kill(if origin == "host1" { 1 } else { 2 });
    }
    listener.wait_more(60_000, TIMEOUT);
    assert!(listener.connected(), "its own node lives");
    let source = Tone::start(&cluster.testbed, Encoding::Mp3, &live, Host::Node(3), LIVE);
    wait_playing(&cluster, &live.mount, None);
    listener.wait_more(40_000, TIMEOUT);
    source.end();
    let order: Vec<_> = tones(listener, Encoding::Mp3).into_iter().map(|(hz, _)| hz).collect();
    assert_eq!(order, [LIVE, 0, LIVE]);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn dj_takes_over_hands_back_and_is_disconnected_when_deleted() {
    let cluster = Cluster::up(3);
    let live = mount(&cluster, "/live.ogg", &[]);
    let made = cluster.json(2, &["dj", "create", "/live.ogg", "anna", "--priority", "10"]);
    let anna = credentials("/live.ogg", "anna", &made["dj"]["password"]);
    let mut source = Tone::start(&cluster.testbed, Encoding::Vorbis, &live, Host::Node(1), LIVE);
    wait_playing(&cluster, "/live.ogg", None);
    let mut listener = Recording::start(&cluster.testbed, "at3.ogg", Host::Node(3), "/live.ogg");
    listener.wait_more(VORBIS_BYTES, TIMEOUT);
    let on_air = |dj: Option<&str>| {
        wait_until(&format!("{dj:?} is on air"), TIMEOUT, || {
            let shown = &cluster.json(3, &["show-mount", "/live.ogg"])["mount"];
            (shown["dj"].as_str() == dj && shown["waiting"] == false).then_some(())
        });
        listener.wait_more(VORBIS_BYTES, TIMEOUT);
    };
    let show = Tone::start(&cluster.testbed, Encoding::Vorbis, &anna, Host::Node(2), DJ);
    on_air(Some("anna"));
    show.end();
    on_air(None);
    let mut show = Tone::start(&cluster.testbed, Encoding::Vorbis, &anna, Host::Node(2), DJ);
    on_air(Some("anna"));
    let _output = cluster.radioctl_ok(1, &["dj", "delete", "/live.ogg", "anna", "--yes"]);
    let ((), took) = wait_until("she is cut off", TIMEOUT, || (!show.sends()).then_some(()));
    record_time("a deleted DJ is disconnected", took, CUT_OFF_MAX);
    on_air(None);
    assert!(source.sends(), "it waited in its own connection");
    assert!(listener.connected(), "nobody is disconnected");
    let order: Vec<_> = tones(listener, Encoding::Vorbis).into_iter().map(|(hz, _)| hz).collect();
    assert_eq!(order, [LIVE, DJ, LIVE, DJ, LIVE]);
}

/// Waits until `show-mount` on node 3 has this value in a field.
fn wait_shown(cluster: &Cluster, mount: &str, field: &str, value: Option<&str>) {
    wait_until(&format!("{mount} with {field} {value:?}"), TIMEOUT, || {
        let shown = &cluster.json(3, &["show-mount", mount])["mount"];
        (shown["origin"].is_string() && shown[field].as_str() == value).then_some(())
    });
}

/// Uploads two seconds of a tone, in a format that no mount uses.
fn put_file(cluster: &Cluster, name: &str, hz: u32) {
    let path = cluster.testbed.folder("files").join(name).display().to_string();
    let tone = format!("sine=frequency={hz}:r=96000:d=2");
    assert_eq!(cluster.exec(2, &["ffmpeg", "-v", "error", "-f", "lavfi", "-i", &tone, &path]).0, 0);
    let _output = cluster.radioctl_ok(2, &["put-file", &path]);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn files_are_heard_in_turn_in_each_mounts_format_when_the_origin_dies() {
    let mut cluster = Cluster::up(3);
    put_file(&cluster, "one.wav", LOOP);
    put_file(&cluster, "two.m4a", DJ);
    let sources = Encoding::ALL.map(|encoding| {
        let live = mount(&cluster, &format!("/live.{}", encoding.ending()), &[]);
        (encoding, Tone::start(&cluster.testbed, encoding, &live, Host::Node(1), LIVE), live.mount)
    });
    let listeners = sources.each_ref().map(|(encoding, _, path)| {
        wait_playing(&cluster, path, None);
        let _output = cluster.radioctl_ok(1, &["edit-mount", path, "--fallback", "file:one.wav,file:two.m4a"]);
        (*encoding, Recording::start(&cluster.testbed, &path[1..], Host::Node(3), path))
    });
    wait_until("all are transcoded", 2 * TIMEOUT, || {
        (!cluster.radioctl_ok(1, &["list-files"]).contains("not ready")).then_some(())
    });
    assert!(cluster.radioctl(1, &["delete-file", "one.wav", "--yes"]).2.contains("is a fallback of"));
    assert!(cluster.radioctl(1, &["edit-mount", "/live.mp3", "--fallback", "file:three"]).2.contains("no file three"));
    cluster.kill(1);
    sources.iter().for_each(|(.., path)| wait_shown(&cluster, path, "fallback", Some("file:one.wav")));
    // Eight seconds of the first listener's stream, which is MP3.
    listeners[0].1.wait_more(128_000, TIMEOUT);
    for (encoding, mut listener) in listeners {
        assert!(listener.connected(), "{encoding:?}");
        let order: Vec<_> = tones(listener, encoding).into_iter().map(|(hz, _)| hz).filter(|hz| *hz > 0).collect();
        assert!(order.starts_with(&[LIVE, LOOP, DJ, LOOP]), "{encoding:?}: {order:?}");
    }
}

#[test]
#[ignore = "needs root and network namespaces"]
fn dead_air_is_reported_and_replaced_by_the_fallback() {
    // A source that lacks CPU time would stall, and the fallback would start once more.
    raise_priority();
    let cluster = Cluster::up(3);
    let mounts = [Encoding::Mp3, Encoding::Opus].map(|encoding| {
        let other = mount(&cluster, &format!("/loop.{}", encoding.ending()), &[]);
        let stays = Tone::start(&cluster.testbed, encoding, &other, Host::Node(2), LOOP);
        let options = ["--fallback", &other.mount, "--silence-after", "2s"];
        (encoding, mount(&cluster, &format!("/live.{}", encoding.ending()), &options), other.mount, stays)
    });
    mounts.iter().for_each(|(_, live, other, _)| wait_playing(&cluster, &live.mount, Some(other)));
    let sound = format!("sine=frequency={LIVE}:r=48000,volume=0:enable='between(t,4,13)'");
    let ends = mounts.each_ref().map(|(encoding, live, ..)| {
        let listener = Recording::start(&cluster.testbed, &live.mount[1..], Host::Node(3), &live.mount);
        (*encoding, listener, Tone::of(&cluster.testbed, *encoding, live, &Host::Node(1).ip(), &sound))
    });
    for silent in [2, 0] {
        wait_until(&format!("{silent} silent sources in the status"), TIMEOUT, || {
            (cluster.status(3)["problems"].to_string().matches("has been silent").count() == silent).then_some(())
        });
    }
    assert!(cluster.exec(1, &["curl", "-s", "http://127.0.0.1/metrics"]).1.contains("sources_silent_total 2"));
    ends[0].1.wait_more(48_000, TIMEOUT);
    for (encoding, listener, mut source) in ends {
        assert!(source.sends(), "it waited in its own connection");
        let order: Vec<_> = tones(listener, encoding).into_iter().map(|(hz, _)| hz).filter(|hz| *hz > 0).collect();
        assert!(order.ends_with(&[LIVE, LOOP, LIVE]), "{encoding:?}: {order:?}");
    }
}

#[test]
#[ignore = "needs root and network namespaces"]
fn operator_hands_the_mount_to_a_new_or_waiting_source() {
    let cluster = Cluster::up(3);
    let live = mount(&cluster, "/live.mp3", &[]);
    let made = cluster.json(2, &["dj", "create", "/live.mp3", "anna", "--priority", "-5"]);
    let anna = credentials("/live.mp3", "anna", &made["dj"]["password"]);
    let source = Tone::start(&cluster.testbed, Encoding::Mp3, &live, Host::Node(1), LIVE);
    wait_playing(&cluster, "/live.mp3", None);
    let listener = Recording::start(&cluster.testbed, "at3.mp3", Host::Node(3), "/live.mp3");
    let on_air = |dj| {
        wait_shown(&cluster, "/live.mp3", "dj", dj);
        listener.wait_more(32_000, TIMEOUT);
    };
    on_air(None);
    let _output = cluster.radioctl_ok(2, &["source", "takeover", "/live.mp3", "source"]);
    cluster.wait_log(1, "the mount was claimed again");
    assert!(cluster.radioctl(2, &["source", "takeover", "/live.mp3", "ben"]).2.contains("may not send"));
    let _output = cluster.radioctl_ok(2, &["source", "takeover", "/live.mp3", "anna"]);
    let _show = Tone::start(&cluster.testbed, Encoding::Mp3, &anna, Host::Node(2), DJ);
    on_air(Some("anna"));
    let _output = cluster.radioctl_ok(2, &["source", "takeover", "/live.mp3", "source"]);
    on_air(None);
    source.end();
    on_air(Some("anna"));
    let order: Vec<_> = tones(listener, Encoding::Mp3).into_iter().map(|(hz, _)| hz).filter(|hz| *hz > 0).collect();
    assert_eq!(order, [LIVE, DJ, LIVE, DJ]);
}
