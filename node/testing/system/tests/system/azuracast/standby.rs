//! The cluster stands by for a real Icecast, which dies and returns. The station then moves in.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::Path,
    thread::sleep,
    time::{Duration, Instant},
};

use autoradio_system::{Cluster, Credentials, Encoding, Host, Job, Recording, Tone, detect_tones};

use super::{
    HOST,
    backup::{self, MAIN, MUSIC_HZ},
    import,
};
use crate::playlists::wait_for;

const UPSTREAM: &str = "10.77.0.100:8000";
const UPSTREAM_HZ: u32 = 1_200;
/// Both the upstream and the playlists have 128 kbit/s.
const BYTES_PER_S: f64 = 16_000.0;
/// How long each source plays before the next change. It is longer than a listener's buffer.
const STAGE: Duration = Duration::from_secs(12);
const STAGE_TIMEOUT: Duration = Duration::from_secs(90);
const CONFIGURATION: &str = "<icecast>
  <authentication><source-password>secret</source-password></authentication>
  <listen-socket><port>8000</port></listen-socket>
  <paths><logdir>FOLDER</logdir><webroot>FOLDER</webroot><adminroot>FOLDER</adminroot></paths>
  <logging><accesslog>-</accesslog><errorlog>-</errorlog></logging>
</icecast>";

fn start_upstream(cluster: &Cluster, folder: &Path, log: &str) -> (Job, Tone) {
    let file = folder.join("icecast.xml").display().to_string();
    fs::write(&file, CONFIGURATION.replace("FOLDER", &folder.display().to_string())).expect("it is written");
    // Icecast refuses to run as root.
    let line = ["setpriv", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", "icecast2", "-c", &file];
    let icecast = cluster.testbed.spawn(Host::Client, log, &line);
    wait_for("Icecast has started", || cluster.testbed.log(log).contains("server started").then_some(()));
    let credentials = Credentials { mount: "/radio.mp3".into(), username: "source".into(), password: "secret".into() };
    (icecast, Tone::of(&cluster.testbed, Encoding::Mp3, &credentials, UPSTREAM, &format!("sine={UPSTREAM_HZ}:r=44100")))
}

fn playing(cluster: &Cluster) -> String {
    cluster.json(1, &["show-mount", MAIN])["mount"]["playing"]["kind"].as_str().unwrap_or_default().to_owned()
}

/// A player that starts with its first byte.
struct Player {
    recording: Recording,
    started: Instant,
}

impl Player {
    /// Listens until this kind of source has played for a while. Fails if the player runs out of audio.
    fn hear(&mut self, cluster: &Cluster, kind: &str) {
        let (deadline, mut since) = (Instant::now() + STAGE_TIMEOUT, None);
        while since.is_none_or(|since: Instant| since.elapsed() < STAGE) {
            let played_s = self.started.elapsed().as_secs_f64();
            let buffer_s = self.recording.len() as f64 / BYTES_PER_S - played_s;
            assert!(self.recording.connected() && buffer_s > 0.0, "{buffer_s:.1} s of audio, waiting for {kind}");
            assert!(Instant::now() < deadline, "{kind} is not on air");
            since = since.or_else(|| (playing(cluster) == kind).then(Instant::now));
            sleep(Duration::from_millis(100));
        }
    }
}

#[test]
#[ignore = "needs root, network namespaces, icecast2 and ffmpeg"]
fn listeners_have_no_dropout_while_the_upstream_dies_and_returns() {
    let (cluster, folder) = (Cluster::up(1), tempfile::tempdir().expect("a temporary folder"));
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).expect("Icecast's user may read the folder");
    let station = backup::small(folder.path());
    let (mut icecast, encoder) = start_upstream(&cluster, folder.path(), "icecast-1.log");
    import(&cluster, &station, "b.zip", &["--standby", &format!("http://{UPSTREAM}")]);
    wait_for("the relay is on air", || (playing(&cluster) == "relay").then_some(()));
    // The mount needs this long to have a whole burst for a new listener.
    sleep(STAGE);
    let recording = Recording::at(&cluster.testbed, "standby.mp3", &format!("http://{HOST}{MAIN}"));
    recording.wait_more(1, STAGE_TIMEOUT);
    let mut player = Player { recording, started: Instant::now() };
    player.hear(&cluster, "relay");

    icecast.kill();
    drop(encoder);
    player.hear(&cluster, "playout");
    let _upstream = start_upstream(&cluster, folder.path(), "icecast-2.log");
    player.hear(&cluster, "relay");
    let (code, _, error) =
        cluster.radioctl(1, &["import", &cluster.testbed.folder("backups").join("b.zip").display().to_string()]);
    assert!(code != 0 && error.contains("--standby") && error.contains("--yes"), "{code} {error}");
    import(&cluster, &station, "b.zip", &["--yes"]);
    player.hear(&cluster, "playout");

    let tones = detect_tones(&player.recording.finish(Encoding::Mp3));
    let silence: Duration = tones.iter().filter(|(hz, _)| *hz == 0).map(|(_, length)| *length).sum();
    let mut heard = Vec::from_iter(tones.iter().map(|(hz, _)| *hz).filter(|hz| *hz > 0));
    heard.dedup();
    assert!(
        heard == [UPSTREAM_HZ, MUSIC_HZ, UPSTREAM_HZ, MUSIC_HZ] && silence <= Duration::from_millis(300),
        "{tones:?}"
    );
}
