//! A station moves from a real Icecast to a cluster. The same commands and URLs are checked against Icecast, against the
//! cluster, and against the cluster after a node has died.

use std::{fs, os::unix::fs::PermissionsExt, path::Path, process::Command, time::Duration};

use autoradio_system::{Cluster, Host, Job, Recording, Testbed, detect_tones, wait_until};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(60);
const SERVER: &str = "radio.test:8000";
/// Each audio file is a distinct tone, given as its frequency in Hz and its length in seconds.
const LIVE: (u32, u32) = (400, 30);
const BACKUP: (u32, u32) = (800, 30);
const INTRO: (u32, u32) = (1_200, 2);
const MEMBERS: (u32, u32) = (1_600, 30);
const SHOUTCAST: (u32, u32) = (2_000, 30);
/// The intro and a burst of four seconds, at 128 kbit/s.
const OPENING_BYTES: u64 = 96_000;

const CONFIGURATION: &str = r#"<icecast>
  <hostname>radio.test</hostname>
  <limits><sources>10</sources></limits>
  <authentication><source-password>shared-secret</source-password></authentication>
  <listen-socket><port>8000</port><shoutcast-mount>/dj.mp3</shoutcast-mount></listen-socket>
  <mount>
    <mount-name>/live.mp3</mount-name><username>studio</username><password>live-secret</password>
    <stream-name>Radio Test</stream-name><genre>Jazz</genre><intro>/1200.mp3</intro>
    <fallback-mount>/backup.mp3</fallback-mount><fallback-override>1</fallback-override>
  </mount>
  <mount><mount-name>/backup.mp3</mount-name><hidden>1</hidden></mount>
  <mount>
    <mount-name>/members.mp3</mount-name>
    <authentication type="htpasswd"><option name="filename" value="FOLDER/members"/></authentication>
  </mount>
  <paths><logdir>FOLDER</logdir><webroot>FOLDER</webroot><adminroot>/usr/share/icecast2/admin</adminroot></paths>
  <logging><accesslog>-</accesslog><errorlog>-</errorlog></logging>
</icecast>"#;

/// Writes Icecast's files, and returns the path of `icecast.xml`.
fn prepare(folder: &Path) -> String {
    fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).expect("Icecast's user may read the folder");
    for (hz, seconds) in [LIVE, BACKUP, INTRO, MEMBERS, SHOUTCAST] {
        let line = format!(
            "-v error -f lavfi -i sine={hz}:d={seconds} -ac 2 -b:a 128k -compression_level 9 -write_xing 0 -id3v2_version 0 {hz}.mp3"
        );
        assert!(
            Command::new("ffmpeg").args(line.split(' ')).current_dir(folder).status().expect("ffmpeg runs").success()
        );
    }
    for page in ["status-json.xsl", "xml2json.xslt"] {
        fs::copy(Path::new("/usr/share/icecast2/web").join(page), folder.join(page)).expect("icecast2 is installed");
    }
    // The hash is the MD5 digest of "secret".
    fs::write(folder.join("members"), "anna:5ebe2294ecd0e0f08eab7690d2a6ee69\n").expect("it is written");
    let file = folder.join("icecast.xml");
    fs::write(&file, CONFIGURATION.replace("FOLDER", &folder.display().to_string())).expect("it is written");
    file.display().to_string()
}

/// The station's encoders and listeners, which know the server only by its name.
struct Station<'a> {
    testbed: &'a Testbed,
    folder: &'a Path,
}

impl Station<'_> {
    /// Runs an encoder in a loop, as a station's service manager does.
    fn encoder(&self, hz: u32, command: &str) -> Job {
        let script = format!("cd {}; while :; do {command}; sleep 0.5; done", self.folder.display());
        self.testbed.spawn(Host::Client, &format!("encoder-{hz}.log"), &["bash", "-c", &script])
    }

    fn ffmpeg(&self, (hz, _): (u32, u32), login: &str, mount: &str) -> Job {
        let input = format!("-v error -nostdin -re -stream_loop -1 -i {hz}.mp3");
        let output = "-c copy -write_xing 0 -id3v2_version 0 -content_type audio/mpeg -f mp3";
        self.encoder(hz, &format!("ffmpeg {input} {output} icecast://{login}@{SERVER}{mount}"))
    }

    fn live_encoder(&self) -> Job {
        self.ffmpeg(LIVE, "studio:live-secret", "/live.mp3")
    }

    /// Runs a SHOUTcast encoder that uses libshout, which adds 1 to the configured port.
    fn shoutcast_encoder(&self) -> Job {
        // The pipeline has no parser, because a parser's tags would overwrite the song title.
        let input = "fdsrc ! audio/mpeg,mpegversion=1,layer=3 ! identity datarate=16000 sync=true";
        let output = "shout2send protocol=icy ip=radio.test port=8000 password=shared-secret streamname=DJ sync=false";
        self.encoder(
            SHOUTCAST.0,
            &format!("while cat {}.mp3; do :; done | gst-launch-1.0 -q {input} ! {output}", SHOUTCAST.0),
        )
    }

    /// The status code and the body of a request. A stream is cut off after two seconds.
    fn get(&self, url: &str) -> (String, String) {
        let output =
            self.testbed.exec(Host::Client, &["curl", "--noproxy", "*", "-s", "-m", "2", "-w", "\n%{http_code}", url]);
        let text = String::from_utf8_lossy(&output.stdout);
        let (body, code) = text.rsplit_once('\n').unwrap_or_default();
        (code.into(), body.into())
    }

    fn status(&self, query: &str) -> Value {
        let (_, body) = self.get(&format!("http://{SERVER}/status-json.xsl{query}"));
        serde_json::from_str::<Value>(&body).unwrap_or_default()["icestats"]["source"].take()
    }

    /// Waits until a new listener of the URL hears these tones in this order, and no others. The intro is optional
    /// unless it is listed, because a node skips it for listeners who reconnect or fail over.
    fn hear(&self, stage: &str, url: &str, expected: &[u32]) {
        let mut attempt = 0;
        wait_until(&format!("{stage}: {url} plays {expected:?}"), TIMEOUT, || {
            // With the same `User-Agent`, each attempt after the first would count as a reconnect and get no intro.
            attempt += 1;
            let agent = format!("player-{stage}-{attempt}");
            let mut recording = Recording::with_options(self.testbed, "short.mp3", url, &["--user-agent", &agent]);
            // This is three seconds of audio, which is longer than the intro.
            wait_until("audio or a rejection", TIMEOUT, || {
                (recording.len() > 48_000 || !recording.connected()).then_some(())
            });
            let is_playing = recording.connected();
            drop(recording);
            // The file is not cut to whole frames, because Icecast joins the intro to the middle of a frame.
            let file = self.testbed.folder("recordings").join("short.mp3");
            let is_heard = is_playing && (tones(&file) == expected || without_intro(tones(&file)) == expected);
            fs::write(file, "").expect("the recording is emptied");
            is_heard.then_some(())
        });
    }

    /// Checks everything that the station relies on. It restarts the `live` encoder.
    fn check(&self, stage: &str, live: &mut Job) {
        self.hear(stage, &format!("http://{SERVER}/backup.mp3"), &[BACKUP.0]);
        self.hear(stage, &format!("http://{SERVER}/live.mp3"), &[LIVE.0]);
        self.hear(stage, &format!("http://{SERVER}/dj.mp3"), &[SHOUTCAST.0]);
        self.hear(stage, &format!("http://anna:secret@{SERVER}/members.mp3"), &[MEMBERS.0]);
        for login in ["", "anna:wrong@", "ben:secret@"] {
            assert_eq!(self.get(&format!("http://{login}{SERVER}/members.mp3")).0, "401", "{stage}: {login}");
        }
        self.check_status(stage);
        self.check_fallback(stage, live);
    }

    fn check_status(&self, stage: &str) {
        let titles = [
            ("/dj.mp3", format!("http://{SERVER}/admin.cgi?mode=updinfo&pass=shared-secret&song={stage}")),
            (
                "/live.mp3",
                format!("http://studio:live-secret@{SERVER}/admin/metadata?mode=updinfo&mount=/live.mp3&song={stage}"),
            ),
        ];
        for (mount, url) in titles {
            wait_until(&format!("{stage}: {mount} has its title"), TIMEOUT, || {
                (self.get(&url).0 == "200" && self.status(&format!("?mount={mount}"))["title"] == stage).then_some(())
            });
        }
        let live = self.status("?mount=/live.mp3");
        let fields =
            ["server_name", "genre", "server_type", "listenurl"].map(|name| live[name].as_str().unwrap_or_default());
        assert_eq!(
            fields,
            ["Radio Test", "Jazz", "audio/mpeg", &format!("http://{SERVER}/live.mp3")],
            "{stage}: {live}"
        );
        assert!(
            live["listeners"].is_u64() && live["listener_peak"].is_u64() && live["stream_start"].is_string(),
            "{stage}: {live}"
        );
        wait_until(&format!("{stage}: the status lists the public mounts"), TIMEOUT, || {
            let all = self.status("");
            let names = all.as_array()?.iter().map(|it| it["listenurl"].as_str()?.rsplit('/').next());
            // Icecast lists a mount that needs a login too.
            let protected = (stage == "Icecast").then_some("members.mp3");
            names.eq(["dj.mp3", "live.mp3"].into_iter().chain(protected).map(Some)).then_some(())
        });
        let (code, playlist) = self.get(&format!("http://{SERVER}/live.mp3.m3u"));
        assert!(code == "200" && playlist.contains("/live.mp3"), "{stage}: {code} {playlist}");
    }

    /// One listener stays connected while the encoder stops and comes back.
    fn check_fallback(&self, stage: &str, live: &mut Job) {
        let name = format!("{stage}.mp3");
        let mut recording = Recording::at(self.testbed, &name, &format!("http://{SERVER}/live.mp3"));
        let file = self.testbed.folder("recordings").join(name);
        let wait_for = |hz| {
            wait_until(&format!("{stage}: the listener hears {hz} Hz"), TIMEOUT, || {
                recording.wait_more(16_000, TIMEOUT);
                (tones(&file).last() == Some(&hz)).then_some(())
            })
        };
        // After a node's death, the burst can contain the fallback that filled the gap until the encoder had reconnected.
        wait_until("the intro and the burst", TIMEOUT, || (recording.len() > OPENING_BYTES).then_some(()));
        wait_for(LIVE.0);
        let opening = without_intro(tones(&file));
        let allowed: &[u32] = if stage == "survivors" { &[LIVE.0, BACKUP.0, LIVE.0] } else { &[LIVE.0] };
        assert!(allowed.ends_with(&opening), "{stage}: {opening:?}");
        live.kill();
        wait_for(BACKUP.0);
        *live = self.live_encoder();
        wait_for(LIVE.0);
        assert!(recording.connected(), "{stage}");
        assert_eq!(without_intro(tones(&file)), [opening, vec![BACKUP.0, LIVE.0]].concat(), "{stage}");
    }

    /// Writes a file in the client's `/etc`. Only programs that start afterwards see the file.
    fn write_etc(&self, name: &str, text: &str) {
        let namespace = self.testbed.exec(Host::Client, &["ip", "netns", "identify"]).stdout;
        let namespace = String::from_utf8_lossy(&namespace);
        assert!(namespace.starts_with("autoradio-"), "{namespace}");
        fs::write(Path::new("/etc/netns").join(namespace.trim()).join(name), text).expect("it is written");
    }
}

fn tones(recording: &Path) -> Vec<u32> {
    let mut tones: Vec<_> = detect_tones(recording).into_iter().map(|(hz, _)| hz).filter(|hz| *hz > 0).collect();
    tones.dedup();
    tones
}

fn without_intro(tones: Vec<u32>) -> Vec<u32> {
    tones.into_iter().skip_while(|hz| *hz == INTRO.0).collect()
}

/// Imports the file, and checks the dry run and a second run.
fn import(cluster: &Cluster, file: &str) {
    let mount_count = || cluster.json(1, &["list-mounts"])["mounts"].as_array().map(Vec::len);
    let preview = cluster.json(1, &["import", file, "--dry-run"]);
    assert_eq!(mount_count(), Some(0));
    let mut imported = cluster.json(1, &["import", file]);
    assert_eq!(imported["changed"], true);
    imported["changed"] = false.into();
    imported["dry_run"] = true.into();
    assert_eq!((&preview, mount_count()), (&imported, Some(4)));
    let audit = cluster.radioctl_ok(1, &["audit"]);
    let again = cluster.radioctl_ok(1, &["import", file]);
    assert!(again.contains("0 created") && again.ends_with("Encoders and listeners need no changes.\n"), "{again}");
    assert_eq!(cluster.radioctl_ok(1, &["audit"]), audit, "the second run changes nothing");
}

#[test]
#[ignore = "needs root, network namespaces, icecast2, ffmpeg and GStreamer"]
fn station_moves_from_icecast_unchanged_and_survives_a_node_death() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = prepare(folder.path());
    let mut cluster = Cluster::idle(3, &["--icecast", "auto"]);
    // Icecast refuses to run as root. Its host becomes the first node.
    let line = ["setpriv", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", "icecast2", "-c", &file];
    let mut icecast = cluster.testbed.spawn(Host::Node(1), "icecast.log", &line);
    wait_until("Icecast has started", TIMEOUT, || {
        // Until the log has this line, the process may still be one of the programs that start Icecast.
        cluster.testbed.log("icecast.log").contains("server started").then_some(())?;
        autoradio_icecast::has_started(icecast.pid()).expect("Icecast runs").then_some(())
    });
    let station = Station { testbed: &cluster.testbed, folder: folder.path() };
    station.write_etc("hosts", "127.0.0.1 localhost\n10.77.0.1 radio.test\n");
    station.write_etc(
        "resolv.conf",
        "nameserver 10.77.0.1\nnameserver 10.77.0.2\nnameserver 10.77.0.3\noptions timeout:1\n",
    );
    // These encoders run until the end, and reconnect by themselves.
    let mut live = station.live_encoder();
    let _others = [
        station.ffmpeg(BACKUP, "source:shared-secret", "/backup.mp3"),
        station.ffmpeg(MEMBERS, "source:shared-secret", "/members.mp3"),
        station.shoutcast_encoder(),
    ];
    station.hear("Icecast", &format!("http://{SERVER}/live.mp3"), &[INTRO.0, LIVE.0]);
    station.check("Icecast", &mut live);

    cluster.form(3);
    import(&cluster, &file);
    icecast.terminate();
    let station = Station { testbed: &cluster.testbed, folder: folder.path() };
    // From now on, the nodes' DNS servers resolve the name.
    station.write_etc("hosts", "127.0.0.1 localhost\n");
    for ip in (1..=3).map(|n| Host::Node(n).ip()) {
        station.hear("cluster", &format!("http://{ip}:8000/live.mp3"), &[INTRO.0, LIVE.0]);
    }
    station.check("cluster", &mut live);

    let origin = cluster.json(1, &["show-mount", "/dj.mp3"])["mount"]["origin"].take();
    cluster.kill((1..=3).find(|n| origin == format!("host{n}")).expect("the SHOUTcast source is on air"));
    Station { testbed: &cluster.testbed, folder: folder.path() }.check("survivors", &mut live);
}
