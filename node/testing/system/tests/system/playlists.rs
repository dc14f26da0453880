//! Playlists on air: joints, loudness, titles, shows, and the death of the playing node.

use std::{
    f32::consts::TAU,
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread::sleep,
    time::Duration,
};

use autoradio_system::{Cluster, Encoding, Host, Recording, Tone, detect_tones, wait_until};
use serde_json::Value;

const STEP_TIMEOUT: Duration = Duration::from_secs(90);
/// The bytes of one second at the default bit rate.
const SECOND: u64 = 16_000;

/// Polls at a pace that leaves the CPU to the nodes.
pub(crate) fn wait_for<T>(what: &str, mut find: impl FnMut() -> Option<T>) -> T {
    wait_until(what, STEP_TIMEOUT, || find().or_else(|| (sleep(Duration::from_millis(300)), None).1)).0
}

fn ffmpeg(input: &[&str], output: &[&str]) -> std::process::Output {
    let done = Command::new("ffmpeg").args(["-nostdin", "-nostats"]).args(input).args(output).output().expect("ffmpeg");
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    done
}

/// Writes a file of an ffmpeg source. Its stem is its title.
pub(crate) fn make_track(folder: &Path, name: &str, source: &str) {
    let (path, title) = (folder.join(name), format!("title={}", name.split('.').next().expect("a stem")));
    let tags = ["-metadata", &title, "-metadata", "artist=Ann", "-metadata", "album=First", "-fflags", "+bitexact"];
    ffmpeg(&["-f", "lavfi", "-i", source], &[&tags[..], &[path.to_str().expect("UTF-8")]].concat());
}

/// Tracks of different formats, sample rates and levels, with silence at their ends.
fn mixed_music(cluster: &Cluster) -> PathBuf {
    let folder = cluster.testbed.folder("music");
    for (name, hz, rate, db) in [
        ("1.mp3", 400, 44_100, 17),
        ("2.flac", 600, 96_000, -14),
        ("3.ogg", 800, 22_050, 0),
        ("4.m4a", 1_000, 48_000, 6),
    ] {
        make_track(&folder, name, &format!("sine={hz}:r={rate}:d=7,volume={db}dB,adelay=700,apad=pad_dur=1.5"));
    }
    folder
}

pub(crate) fn add_music(cluster: &Cluster, folder: &Path, playlist: &[&str]) {
    let _ = cluster.radioctl_ok(1, &["library", "add", &folder.display().to_string()]);
    let _ = cluster.radioctl_ok(1, &[&["playlist", "create"], playlist].concat());
}

fn queue(cluster: &Cluster, n: usize, mount: &str) -> Value {
    cluster.json(n, &["queue", mount])
}

pub(crate) fn wait_on_air(cluster: &Cluster, n: usize, mount: &str) {
    wait_for("the playlists are on air", || (queue(cluster, n, mount)["is_on_air"] == true).then_some(()));
}

fn listen(cluster: &Cluster, n: usize, mount: &str, name: &str) -> Recording {
    let url = format!("http://{}/_stream{mount}", Host::Node(n).ip());
    wait_for("a listener gets audio", || {
        let mut listener = Recording::at(&cluster.testbed, name, &url);
        wait_for("a response", || (listener.len() > SECOND || !listener.connected()).then_some(()));
        listener.connected().then_some(listener)
    })
}

/// The left channel, without the start, where the decoder settles.
fn samples(path: &Path) -> Vec<f32> {
    let decoded =
        ffmpeg(&["-i", path.to_str().expect("UTF-8")], &["-af", "pan=mono|c0=c0", "-ar", "48000", "-f", "f32le", "-"]);
    let all: Vec<_> = decoded.stdout.as_chunks().0.iter().copied().map(f32::from_le_bytes).collect();
    all[48_000..all.len() - 24_000].to_vec()
}

/// The loudness and the true peak, by ffmpeg's meter.
fn levels(path: &Path) -> [f64; 2] {
    let measured = ffmpeg(&["-i", path.to_str().expect("UTF-8")], &["-af", "ebur128=peak=true", "-f", "null", "-"]);
    let summary = String::from_utf8_lossy(&measured.stderr);
    [" I:", " Peak:"].map(|name| {
        summary.rsplit(name).next().and_then(|rest| rest.split_whitespace().next()?.parse().ok()).expect(name)
    })
}

/// Checks that the samples are one tone of 400 Hz with an amplitude of 0.3.
fn assert_steady_tone(mount: &str, samples: &[f32]) {
    // Whatever its phase, a tone repeats after one period.
    let error = samples.iter().zip(&samples[120..]).map(|(a, b)| (a - b).abs()).fold(0.0, f32::max);
    let peaks = samples.as_chunks::<120>().0.iter().map(|period| period.iter().copied().fold(0.0, f32::max));
    let weakest = peaks.fold(1.0, f32::min);
    println!("{mount}: error {error}, weakest period {weakest}");
    // One lost sample would give this error.
    assert!(error < 0.3 * TAU * 400.0 / 44_100.0 && weakest > 0.27, "{mount}: error {error}, weakest period {weakest}");
}

/// One tone is cut into files at odd samples, so any lost, added or damaged sample at a joint shows.
#[test]
#[ignore = "needs root and network namespaces"]
fn continuous_mix_has_no_click_or_gap_in_any_format() {
    let cluster = Cluster::up(1);
    let folder = cluster.testbed.folder("mix");
    for (name, from, until) in [("1.wav", 0, 230_011), ("2.flac", 230_011, 260_003), ("3.aiff", 260_003, 485_100)] {
        make_track(
            &folder,
            name,
            &format!("aevalsrc=0.3*sin(2*PI*400*t):c=stereo:s=44100,atrim=start_sample={from}:end_sample={until}"),
        );
    }
    add_music(&cluster, &folder, &["mix", "--crossfade", "off", "--normalize", "false"]);
    let mounts = [("/a.mp3", Encoding::Mp3), ("/a.aac", Encoding::Aac), ("/a.opus", Encoding::Opus)];
    mounts.iter().for_each(|(mount, _)| {
        drop(cluster.radioctl_ok(1, &["create-mount", mount, "--playlist", "mix", "--chain", "false"]))
    });
    let listeners = mounts.map(|(mount, _)| listen(&cluster, 1, mount, &mount[1..]));
    wait_for("two passes", || listeners.iter().all(|it| it.len() > 24 * SECOND).then_some(()));
    for (listener, (mount, encoding)) in listeners.into_iter().zip(mounts) {
        assert_steady_tone(mount, &samples(&listener.finish(encoding)));
    }
}

#[test]
#[ignore = "needs root and network namespaces"]
fn station_plays_evenly_and_continues_after_a_show() {
    let (cluster, mount) = (Cluster::up(1), "/live.mp3");
    let folder = mixed_music(&cluster);
    add_music(&cluster, &folder, &["songs", "--folder", "music", "--crossfade", "1s"]);
    fs::write(folder.join("0 broken.mp3"), b"not audio").expect("the folder is writable");
    let (code, out, errors) = cluster.radioctl(1, &["library", "add", folder.to_str().expect("UTF-8")]);
    assert!(code != 0 && (out + &errors).contains("0 broken.mp3"), "{errors}");
    let credentials = cluster.create_mount(1, mount);
    let _ = cluster.radioctl_ok(1, &["edit-mount", mount, "--playlist", "songs", "--fallback", "silence"]);
    let (first, mut listener) = (listen(&cluster, 1, mount, "first.mp3"), listen(&cluster, 1, mount, "all.mp3"));
    let wait_title =
        |title: &str| wait_for(title, || (queue(&cluster, 1, mount)["current"]["title"] == title).then_some(()));
    ["4", "1", "2"].into_iter().for_each(wait_title);
    let playing = cluster.json(1, &["show-mount", mount]).to_string();
    assert!(playing.contains(r#""kind":"playout""#) && playing.contains(r#""impaired":false"#), "{playing}");
    let first = first.finish(Encoding::Mp3);
    let [loudness, peak] = levels(&first);
    assert!((loudness + 16.0).abs() <= 1.0 && peak <= -1.0, "{loudness} LUFS, {peak} dB");
    let weakest = samples(&first)
        .as_chunks::<480>()
        .0
        .iter()
        .map(|it| it.iter().copied().fold(0.0, f32::max))
        .fold(1.0, f32::min);
    assert!(weakest > 0.1, "a gap or a quiet track: {weakest}");

    let show = Tone::start(&cluster.testbed, Encoding::Mp3, &credentials, Host::Node(1), 1_300);
    wait_for("the show is on air", || (queue(&cluster, 1, mount)["is_on_air"] == false).then_some(()));
    let _ = cluster.radioctl_ok(1, &["queue", mount, "add", "1.mp3"]);
    listener.wait_more(10 * SECOND, STEP_TIMEOUT);
    let waiting = queue(&cluster, 1, mount)["upcoming"].clone();
    show.end();
    wait_on_air(&cluster, 1, mount);
    listener.wait_more(12 * SECOND, STEP_TIMEOUT);
    assert!(listener.connected());
    let heard = detect_tones(&listener.finish(Encoding::Mp3));
    let long = Vec::from_iter(heard.iter().filter(|(_, length)| length.as_secs() >= 2).map(|(hz, _)| *hz));
    let next: u32 = waiting[1]["title"].as_str().and_then(|title| title.parse().ok()).expect("a title");
    assert!(
        next > 1 && long.windows(3).any(|three| three == [1_300, 400, 200 + 200 * next]),
        "{heard:?} after {waiting}"
    );
    let is_logged = |play: &Value| {
        play["title"] == "3"
            && play["album"] == "First"
            && play["length_s"].as_f64().is_some_and(|s| (s - 6.0).abs() <= 0.5)
    };
    wait_for("the play log", || {
        cluster.json(1, &["history", mount])["plays"].as_array()?.iter().any(is_logged).then_some(())
    });
}

/// The only node that has a track leaves. The other one then has all of them, and passes over the one that it loses.
#[test]
#[ignore = "needs root and network namespaces"]
fn tracks_are_handed_over_and_a_lost_one_is_passed_over() {
    let (mut cluster, mount) = (Cluster::idle(2, &[]), "/live.mp3");
    cluster.init();
    let folder = mixed_music(&cluster);
    add_music(&cluster, &folder, &["songs"]);
    cluster.join(2);
    let _ = cluster.radioctl_ok(1, &["node", "leave", "--yes"]);
    let lost = cluster.json(2, &["library", "list", "2.flac"])["tracks"][0]["id"].as_str().expect("an id").to_owned();
    let stored = cluster.data_dir(2).join("tracks");
    assert!(
        Command::new("find")
            .arg(stored)
            .args(["-name", &format!("{lost}*"), "-delete"])
            .status()
            .expect("find")
            .success()
    );
    let _ = cluster.radioctl_ok(2, &["create-mount", mount, "--playlist", "songs"]);
    let listener = listen(&cluster, 2, mount, "heard.mp3");
    wait_for("the status names the track", || {
        cluster.radioctl(2, &["status"]).1.contains("music/2.flac").then_some(())
    });
    wait_for("the last track", || (queue(&cluster, 2, mount)["current"]["title"] == "4").then_some(()));
    let tones = Vec::from_iter(detect_tones(&listener.finish(Encoding::Mp3)).into_iter().map(|(hz, _)| hz));
    assert!(tones.contains(&800) && !tones.contains(&0), "{tones:?}");

    let _ = cluster.radioctl_ok(2, &["playlist", "create", "lost", "--track", &lost]);
    let _ = cluster.radioctl_ok(2, &["create-mount", "/lost.mp3", "--playlist", "lost"]);
    wait_for("the status names the second mount", || {
        let status = cluster.radioctl(2, &["status"]).1;
        status.lines().any(|line| line.contains("/lost.mp3") && line.contains("2.flac")).then_some(())
    });
    let again = cluster.json(2, &["library", "add", folder.to_str().expect("UTF-8")]);
    assert_eq!(
        [&again["added"], &again["duplicates"]].map(|it| it.as_array().map(Vec::len)),
        [Some(1), Some(3)],
        "{again}"
    );
    // Without a sign of its return, the track would be tried again only after a minute.
    wait_until("the second mount is on air", Duration::from_secs(40), || cluster.origin(2, "/lost.mp3"));
}

/// ffmpeg counts samples anew where a file's format changes. The second segment begins after that point.
#[test]
#[ignore = "needs root and network namespaces"]
fn file_that_changes_its_sample_rate_plays_whole() {
    let (cluster, mount) = (Cluster::up(1), "/live.mp3");
    let (parts, folder) = (cluster.testbed.folder("parts"), cluster.testbed.folder("music"));
    let part = |name: &str, source| (make_track(&parts, name, source), fs::read(parts.join(name)).expect("a file")).1;
    let joined = [part("a.aac", "sine=400:r=44100:d=8"), part("b.aac", "sine=800:r=48000:d=16")].concat();
    fs::write(folder.join("1.aac"), joined).expect("the folder is writable");
    make_track(&folder, "2.flac", "sine=1200:d=30");
    add_music(&cluster, &folder, &["songs", "--crossfade", "off"]);
    let _ = cluster.radioctl_ok(1, &["create-mount", mount, "--playlist", "songs", "--burst", "20s"]);
    let listener = listen(&cluster, 1, mount, "heard.mp3");
    wait_for("the second track", || (listener.len() > 27 * SECOND).then_some(()));
    let heard = detect_tones(&listener.finish(Encoding::Mp3));
    let length = |wanted| heard.iter().filter(|(hz, _)| *hz == wanted).map(|(_, length)| *length).sum::<Duration>();
    assert!(length(800).as_secs() >= 15 && length(1_200).as_secs() >= 2 && length(0).is_zero(), "{heard:?}");
}

/// Each track's segue point is in its middle, so two tracks always play, and their sum is one steady tone.
#[test]
#[ignore = "needs root and network namespaces"]
fn death_of_the_playing_node_in_a_segue_changes_no_sample() {
    let (mut cluster, mount) = (Cluster::up(3), "/live.mp3");
    let folder = cluster.testbed.folder("music");
    for name in ["1.wav", "2.wav", "3.wav"] {
        make_track(&folder, name, "aevalsrc=0.15*sin(2*PI*400*t):c=stereo:s=44100:d=12");
    }
    let _ = cluster.radioctl_ok(1, &["library", "add", &folder.display().to_string(), "--wait", "1m"]);
    let _ = cluster.radioctl_ok(1, &["library", "edit", "--folder", "music", "--segue", "6s"]);
    let _ = cluster.radioctl_ok(1, &["playlist", "create", "songs", "--normalize", "false"]);
    let _ = cluster.radioctl_ok(1, &["create-mount", mount, "--playlist", "songs", "--burst", "1s"]);
    wait_for("the third track", || (queue(&cluster, 1, mount)["current"]["title"] == "3").then_some(()));
    let playing = (1..=3).find(|n| cluster.origin(1, mount) == Some(format!("host{n}"))).expect("a node plays");
    let other = playing % 3 + 1;
    let mut listener = listen(&cluster, other, mount, "heard.mp3");
    listener.wait_more(3 * SECOND, STEP_TIMEOUT);
    cluster.kill(playing);
    listener.wait_more(20 * SECOND, STEP_TIMEOUT);
    assert!(listener.connected());
    assert_steady_tone(mount, &samples(&listener.finish(Encoding::Mp3)));
}
