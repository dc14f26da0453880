//! Records what `radioctl send` sends while nodes die, disks are damaged and the archive fails.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use autoradio_archive::garage::Garage;
use autoradio_launcher::Settled;
use autoradio_system::{Cluster, Encoding, Host, Job, decoder_complaints, mpv_complaints, packets, wait_until};
use serde_json::Value;

use crate::sender::{NOISE, STEP_TIMEOUT, formats, origin};

/// A mount that is recorded, and its encoder.
struct Show {
    mount: String,
    log: String,
    /// The encoder's output.
    sent: PathBuf,
    sender: Job,
}

impl Show {
    /// Encodes noise in real time until [`Show::end`] is called.
    fn start(cluster: &Cluster, encoding: &str, ending: &str) -> Self {
        let (mount, log, studio) = (format!("/shows/live.{ending}"), format!("{ending}.log"), studio(cluster));
        fs::write(studio.join(ending), cluster.create_mount(1, &mount).password).expect("a file is written");
        let _ = cluster.radioctl_ok(1, &["edit-mount", &mount, "--record", "42d"]);
        let encoder = NOISE.replace("-nostdin", "-re");
        let line = format!(
            "cd {}; (until [ -e end ]; do sleep 0.2; done; echo q) | {encoder} -ac 2 {encoding} -flush_packets 1 - | \
             tee sent.{ending} | {} -o json send {mount} --to host1 --password-file {ending}",
            studio.display(),
            cluster.program(1, "radioctl").display(),
        );
        let sender = cluster.testbed.spawn(Host::Client, &log, &["bash", "-c", &line]);
        Self { mount, log, sent: studio.join(format!("sent.{ending}")), sender }
    }

    /// Ends all encoders, and waits until this show's audio is sent.
    fn end(&mut self, cluster: &Cluster) {
        fs::write(studio(cluster).join("end"), "").expect("a file is written");
        assert_eq!(self.sender.wait_exit(STEP_TIMEOUT), 0, "{}", cluster.testbed.log(&self.log));
    }

    fn list(&self, cluster: &Cluster, n: usize) -> Value {
        cluster.json(n, &["recording", "list", &self.mount])
    }

    /// Waits until the recording has no gap, and all of its spans meet a condition. Returns the spans.
    fn wait_for(&self, cluster: &Cluster, what: &str, holds: impl Fn(&Value) -> bool) -> Vec<Value> {
        let mut previous = Value::Null;
        let spans = || {
            let listing = self.list(cluster, 1);
            if std::mem::replace(&mut previous, listing.clone()) != listing {
                println!("{what}: {listing}");
            }
            let spans = listing["spans"].as_array()?.clone();
            (!spans.is_empty() && listing["gaps"].as_array()?.is_empty() && spans.iter().all(&holds)).then_some(spans)
        };
        wait_until(&format!("{}: {what}", self.mount), STEP_TIMEOUT, spans).0
    }

    /// Downloads the whole recording from node `n`.
    fn get(&self, cluster: &Cluster, n: usize) -> PathBuf {
        let path = self.sent.with_file_name(format!("got-{}", self.log.trim_end_matches(".log")));
        let output = Command::new(cluster.program(n, "radioctl"))
            .arg("--socket")
            .arg(cluster.socket(n))
            .args(["recording", "get", &self.mount, "--from", "2h", "--duration", "3h"])
            .output()
            .expect("radioctl runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        fs::write(&path, output.stdout).expect("a file is written");
        path
    }
}

fn studio(cluster: &Cluster) -> PathBuf {
    cluster.testbed.folder("studio")
}

/// Identifies each audio packet of a file, whatever its container.
fn audio(path: &Path) -> Vec<String> {
    let is_flac = path.to_string_lossy().ends_with("flac") || path.to_string_lossy().ends_with("oga");
    // FLAC frames are renumbered, so they are compared after decoding. ADTS headers are not stored in MP4.
    let options = match path.extension() {
        _ if is_flac => "-c:a pcm_s32le",
        Some(ending) if ending == "aac" => "-c:a copy -bsf:a aac_adtstoasc",
        _ => "-c:a copy",
    };
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-v", "error", "-nostdin", "-i"]).arg(path).args(options.split(' ')).args(["-f", "framemd5", "-"]);
    let text = String::from_utf8(ffmpeg.output().expect("ffmpeg runs").stdout).expect("the output is text");
    let packets = text.lines().filter(|line| !line.starts_with('#'));
    packets.map(|line| line.split(',').nth(5).expect("a checksum").trim().to_owned()).collect()
}

/// The length that the file's headers state.
fn stated_length_ms(path: &Path) -> f64 {
    let mut ffprobe = Command::new("ffprobe");
    ffprobe.args(["-v", "warning", "-show_entries", "format=duration", "-of", "csv=p=0"]).arg(path);
    let output = ffprobe.output().expect("ffprobe runs");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{}", path.display());
    1_000.0 * String::from_utf8_lossy(&output.stdout).trim().parse::<f64>().expect("a length")
}

fn has_two_copies(span: &Value) -> bool {
    span["nodes"].as_array().is_some_and(|nodes| nodes.len() >= 2)
}

/// `AUTORADIO_DEATHS` sets the number of failures. They rotate between `kill -9`, a power cut that sends no reset, and
/// a partition in which the senders still reach the node.
#[test]
#[ignore = "needs root and network namespaces"]
fn recording_of_each_format_equals_the_sent_frames_after_node_deaths() {
    let deaths = std::env::var("AUTORADIO_DEATHS").map_or(2, |n| n.parse().expect("AUTORADIO_DEATHS is a number"));
    let mut cluster = Cluster::up(3);
    let mut shows: Vec<_> =
        formats().iter().map(|(encoding, ending)| Show::start(&cluster, encoding, ending)).collect();
    for show in &shows {
        show.wait_for(&cluster, "two nodes record", has_two_copies);
    }
    for death in 0..deaths {
        let dead = origin(&cluster, &shows[death % shows.len()].log);
        match ["kill", "unplug", "cut"][death % 3] {
            "kill" => cluster.kill(dead),
            silent => drop(cluster.testbed.script(&[silent, &dead.to_string()])),
        }
        let have_moved = || shows.iter().all(|show| origin(&cluster, &show.log) != dead).then_some(());
        wait_until("all senders are on air at other nodes", STEP_TIMEOUT, have_moved);
        if cluster.is_running(dead) {
            cluster.kill(dead);
        }
        cluster.testbed.script(&["heal", &dead.to_string()]);
        cluster.restart(dead);
        cluster.settle_blocking(Settled::All);
    }
    shows.iter_mut().for_each(|show| show.end(&cluster));
    for (show, n) in shows.iter().zip((1..=3).cycle()) {
        let sent = audio(&show.sent);
        let complete = || Some(show.get(&cluster, n)).filter(|path| audio(path).last() == sent.last());
        let (path, _) = wait_until(&format!("the end of {} is recorded", show.mount), STEP_TIMEOUT, complete);
        let recorded = audio(&path);
        println!("{}: {deaths} deaths, {} packets sent, {} recorded", show.mount, sent.len(), recorded.len());
        let difference = sent.iter().zip(&recorded).position(|(sent, recorded)| sent != recorded);
        assert!(!sent.is_empty() && sent == recorded, "{} differs at packet {difference:?}", show.mount);
        assert_eq!((decoder_complaints(&path), mpv_complaints(&path)), Default::default(), "{}", show.mount);
        let sent_ms = packets(&show.sent).last().map(|last| last.time_ms + last.duration_ms).expect("a packet");
        let sent_ms = f64::from(i32::try_from(sent_ms).expect("a short show"));
        assert!((stated_length_ms(&path) - sent_ms).abs() < 150.0, "{} is {sent_ms} ms long", show.mount);
        show.wait_for(&cluster, "two nodes have everything", has_two_copies);
    }
}

/// The finished files of a node, in the order of their times.
fn files(cluster: &Cluster, n: usize) -> Vec<PathBuf> {
    let entries = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files: Vec<_> =
        entries(cluster.data_dir(n).join("recordings/mounts")).flat_map(entries).flat_map(entries).collect();
    files.sort();
    files
}

fn wait_for_problem(cluster: &Cluster, text: &str) {
    wait_until(text, STEP_TIMEOUT, || cluster.status(1)["problems"].to_string().contains(text).then_some(()));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn damaged_and_lost_copies_are_refilled_and_an_archive_outage_loses_nothing() {
    let mut cluster = Cluster::up(2);
    cluster.testbed.enter(Host::Client);
    let Some(mut garage) = Garage::start(Host::Client.ip().parse().expect("an address")) else { return };
    garage.stop();
    let mut show = Show::start(&cluster, &Encoding::Mp3.ffmpeg().join(" "), "mp3");
    show.wait_for(&cluster, "five seconds are recorded", |span| span["bytes"].as_u64() > Some(80_000));
    show.end(&cluster);
    let sent = audio(&show.sent);
    let is_whole = |cluster: &Cluster, n| audio(&show.get(cluster, n)) == sent;
    wait_until("all is recorded", STEP_TIMEOUT, || is_whole(&cluster, 1).then_some(()));
    // Without `--record`, the nodes finish their files at once, and keep them for the time that was set.
    let _ = cluster.radioctl_ok(1, &["edit-mount", &show.mount, "--clear", "record"]);
    let is_finished = |n| fs::read_dir(cluster.data_dir(n).join("recordings/open")).is_ok_and(|it| it.count() == 0);
    wait_until("the files are finished", STEP_TIMEOUT, || [1, 2].into_iter().all(is_finished).then_some(()));
    // The second node may have stopped recording before the last frames reached it.
    show.wait_for(&cluster, "both nodes have all frames", has_two_copies);

    let path = files(&cluster, 1).remove(0);
    let mut data = fs::read(&path).expect("the file is read");
    let middle = data.len() / 2;
    data[middle] ^= 1;
    fs::write(&path, data).expect("the file is written");
    assert!(is_whole(&cluster, 1), "the other copy is read");
    wait_for_problem(&cluster, "damaged recording");
    show.wait_for(&cluster, "the damage is refilled", has_two_copies);

    cluster.kill(2);
    fs::remove_dir_all(cluster.data_dir(2).join("recordings")).expect("the folder is removed");
    assert!(is_whole(&cluster, 1), "the refilled copy is complete");
    cluster.restart(2);
    show.wait_for(&cluster, "the lost copy is made again", has_two_copies);

    let settings = garage.settings();
    let key = settings.credentials.expect("the bucket has a key");
    let set = format!(
        "ctl() {{ {} --socket {} cluster set \"$@\"; }}; echo {}:{} | ctl archive-credentials - && \
         ctl archive-endpoint {} && ctl archive-region {} && ctl archive {}",
        cluster.program(1, "radioctl").display(),
        cluster.socket(1).display(),
        key.id,
        key.secret,
        settings.endpoint,
        settings.region,
        settings.url,
    );
    let (code, out, err) = cluster.exec(1, &["bash", "-c", &set]);
    assert_eq!(code, 0, "{out}{err}");
    wait_for_problem(&cluster, "cannot move recordings to the archive");
    let output = [out, err, cluster.status(1).to_string(), cluster.log(1), cluster.log(2)].concat();
    assert!(!output.contains(&key.secret) && !output.contains(&key.id), "{output}");
    assert!(is_whole(&cluster, 2), "the recording is read during the outage");
    garage.restart();
    show.wait_for(&cluster, "only the archive has it", |span| span["is_archived"] == true && span["copies"] == 1);
    assert!(files(&cluster, 1).is_empty() && files(&cluster, 2).is_empty());
    assert!(is_whole(&cluster, 1) && is_whole(&cluster, 2), "the recording is read from the archive");

    let _ = cluster.radioctl_ok(1, &["edit-mount", &show.mount, "--record", "1m"]);
    wait_for_problem(&cluster, "older recordings in the archive will be deleted in 24 h");
}
