//! Full backups in a folder and in MinIO.

use std::{env, fs, path::Path, process::Command};

use autoradio_system::{Cluster, Host, Job};
use serde_json::Value;

use super::{Show, create_recorded_mount, destroy, recorded_frames, restore_as_new_cluster, transfer, wait_for};
use crate::playlists::{add_music, make_track, wait_on_air};

const KEY: &str = "station:5ec2e75ec2e7";

fn copied_bytes(result: &Value, name: &str) -> u64 {
    let copied = result["copied"].as_array().into_iter().flatten().find(|data| data["name"] == name);
    copied.and_then(|data| data["bytes"].as_u64()).expect("the result lists the data")
}

fn has_open_recording(cluster: &Cluster, n: usize) -> bool {
    fs::read_dir(cluster.data_dir(n).join("recordings/open")).expect("the node has recorded").next().is_some()
}

/// Backs up a show that is still on air, and restores it into a running and into a new cluster. `between` runs while
/// the backup is complete.
fn round_trip(mut cluster: Cluster, place: &[&str], between: impl FnOnce(&Cluster)) {
    let (show, source) = Show::air(1, &create_recorded_mount(&cluster, "/live.mp3", "3650d"));
    let file = cluster.testbed.folder("files").join("jingle.mp3");
    fs::rename(autoradio_system::Encoding::Mp3.make_file(&cluster.testbed.folder("files"), 1), &file).expect("a file");
    let _ = cluster.radioctl_ok(1, &["put-file", &file.display().to_string()]);
    make_track(&cluster.testbed.folder("music"), "One.flac", "sine=d=5");
    add_music(&cluster, &cluster.testbed.folder("music"), &["night"]);
    wait_for("the show is stored", || show.is_stored(&cluster, 1));
    let back_up = || transfer(&cluster, 2, &[&["backup", "--to"], place].concat());
    assert!(copied_bytes(&back_up(), "recordings") > 0, "the recording in progress is saved");
    drop(source);
    // Each node writes the last frames in its own time, and a later run would add them.
    wait_for("both nodes have closed the recording", || (1..=2).all(|n| !has_open_recording(&cluster, n)));
    back_up();
    assert_eq!(copied_bytes(&back_up(), "recordings"), 0, "a second run adds nothing");
    assert_eq!(cluster.status(1)["last_backup"]["place"], place[0]);
    between(&cluster);
    // A backup can hold a record that is still on its way to the other node.
    let restore = || transfer(&cluster, 1, &[&["restore", "--from"], place].concat());
    wait_for("both nodes have the saved history", || copied_bytes(&restore(), "history") == 0);

    let _ = cluster.radioctl_ok(1, &["delete-file", "jingle.mp3", "--yes"]);
    let _ = cluster.radioctl_ok(1, &["library", "delete", "One.flac", "--yes"]);
    let filled = restore();
    assert_eq!([copied_bytes(&filled, "recordings"), copied_bytes(&filled, "history")], [0, 0], "{filled}");
    assert!(cluster.radioctl_ok(1, &["list-files"]).contains("jingle.mp3") && show.is_stored(&cluster, 1));
    assert!(cluster.radioctl_ok(1, &["library", "list"]).contains("One"));

    (1..=2).for_each(|n| destroy(&mut cluster, n));
    restore_as_new_cluster(&mut cluster, 1, place);
    let (code, _, refusal) = cluster.radioctl(1, &[&["backup", "--to"], place].concat());
    assert!(code != 0 && refusal.contains("this cluster is a trial"), "{refusal}");
    wait_for("the show is restored", || show.is_stored(&cluster, 1));
    assert!(cluster.radioctl_ok(1, &["list-files"]).contains("jingle.mp3"));
    let _ = cluster.radioctl_ok(1, &["create-mount", "/night.mp3", "--playlist", "night"]);
    wait_on_air(&cluster, 1, "/night.mp3");
}

fn two_nodes() -> Cluster {
    let cluster = Cluster::up(2);
    cluster.testbed.enter(Host::Client);
    cluster
}

#[test]
#[ignore = "needs root and network namespaces"]
fn backup_in_a_folder_is_resumed_verified_and_restored() {
    let cluster = two_nodes();
    let (folder, nightly) = (cluster.testbed.folder("backup"), cluster.testbed.folder("nightly"));
    let place = folder.display().to_string();
    round_trip(cluster, &[&place], |cluster| {
        let entries = |folder| fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
        let file = entries(folder.join("recordings")).flat_map(entries).flat_map(entries).min().expect("a recording");
        let intact = fs::read(&file).expect("the file is read");
        let back_up = |options: &[&str]| transfer(cluster, 1, &[&["backup", "--to", &place], options].concat());
        fs::remove_file(&file).expect("the file is deleted");
        assert!(copied_bytes(&back_up(&[]), "recordings") > 0, "a missing file is added");

        let file = entries(folder.join("recordings")).flat_map(entries).flat_map(entries).min().expect("a recording");
        let mut damaged = fs::read(&file).expect("the file is read");
        damaged[intact.len() / 2] ^= 1;
        fs::write(&file, damaged).expect("the file is written");
        assert!(copied_bytes(&back_up(&["--verify"]), "recordings") > 0, "a damaged file is replaced");
        assert_eq!(copied_bytes(&back_up(&["--verify"]), "recordings"), 0);

        let nightly = nightly.display().to_string();
        let _ = cluster.radioctl_ok(1, &["cluster", "set", "backup", &nightly]);
        wait_for("the nightly backup is written", || cluster.status(2)["last_backup"]["place"] == *nightly);
    });
}

/// Sends a request to the bucket, and returns the response, which must be a success.
fn request_bucket(cluster: &Cluster, query: &str, options: &[&str]) -> Option<String> {
    let url = format!("http://{}:9000/radio{query}", Host::Client.ip());
    let signing =
        ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", KEY, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];
    let output = cluster.testbed.exec(Host::Client, &[&["curl", "-sf", &url], &signing[..], options].concat());
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Starts MinIO on the client host, with a bucket that keeps versions.
fn start_minio(cluster: &Cluster) -> Option<Job> {
    let program = env::var("AUTORADIO_MINIO").ok().filter(|path| !path.is_empty());
    let program = program.or_else(|| autoradio_skip::require_conda_program("minio").then(|| "minio".into()))?;
    let (user, password) = KEY.split_once(':')?;
    let line = format!(
        "HOME={0} MINIO_UPDATE=off MINIO_BROWSER=off MINIO_ROOT_USER={user} MINIO_ROOT_PASSWORD={password} \
         exec {program} server --quiet {0}/data",
        cluster.testbed.folder("minio").display()
    );
    let server = cluster.testbed.spawn(Host::Client, "minio.log", &["bash", "-c", &line]);
    wait_for("MinIO creates the bucket", || request_bucket(cluster, "", &["-X", "PUT"]).is_some());
    let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    request_bucket(cluster, "?versioning=", &["-X", "PUT", "--data", versioning]).expect("versioning is enabled");
    Some(server)
}

#[test]
#[ignore = "needs root and network namespaces"]
fn backup_in_a_versioned_bucket_frees_old_runs_and_is_restored() {
    let cluster = two_nodes();
    let Some(_minio) = start_minio(&cluster) else { return };
    let (key, endpoint) = (cluster.testbed.folder("keys").join("s3"), format!("http://{}:9000", Host::Client.ip()));
    fs::write(&key, KEY).expect("the key is written");
    let place = ["s3://radio/backup", "--endpoint", &endpoint, "--credentials-file", &key.display().to_string()];
    round_trip(cluster, &place, |cluster| {
        let versions = || request_bucket(cluster, "?versions=", &[]).expect("the versions are listed");
        assert!(versions().contains("backup/runs/00000002.json"));
        (0..7).for_each(|_| _ = transfer(cluster, 1, &[&["backup", "--to"], &place[..]].concat()));
        let versions = versions();
        assert!(!versions.contains("backup/runs/00000002.json") && !versions.contains("DeleteMarker"), "{versions}");
    });
}

#[test]
#[ignore = "needs root and network namespaces"]
fn bucket_with_object_lock_keeps_its_versions_and_takes_further_runs() {
    let cluster = two_nodes();
    let Some(_minio) = start_minio(&cluster) else { return };
    request_bucket(&cluster, "-locked", &["-X", "PUT", "-H", "x-amz-bucket-object-lock-enabled: true"])
        .expect("a bucket");
    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    request_bucket(&cluster, "-locked?object-lock=", &["-X", "PUT", "--data", rule]).expect("the lock is set");
    let (key, endpoint) = (cluster.testbed.folder("keys").join("s3"), format!("http://{}:9000", Host::Client.ip()));
    fs::write(&key, KEY).expect("the key is written");
    let place = ["s3://radio-locked/backup", "--endpoint", &endpoint, "--credentials-file", &key.display().to_string()];
    round_trip(cluster, &place, |cluster| {
        (0..7).for_each(|_| _ = transfer(cluster, 1, &[&["backup", "--to"], &place[..]].concat()));
        let runs = cluster.json(1, &[&["backup", "list"], &place[..]].concat());
        assert_eq!(runs["runs"].as_array().map(Vec::len), Some(8), "{runs}");
    });
}

/// The fixture has a show of 100 frames with one session, a sealed day with another one, and a file.
#[test]
#[ignore = "needs root and network namespaces"]
fn backup_of_format_1_restores() {
    let mut cluster = Cluster::idle(1, &["--icecast", "off"]);
    let folder = cluster.testbed.folder("backup");
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/backup-v1.tar.xz");
    assert!(Command::new("tar").arg("-xf").arg(fixture).current_dir(&folder).status().expect("tar runs").success());
    restore_as_new_cluster(&mut cluster, 1, &[&folder.display().to_string()]);
    let range = ["--from", "2026-12-01", "--until", "2026-12-31"];
    assert_eq!(recorded_frames(&cluster, 1, "/live.mp3", &range), Vec::from_iter(0..100));
    assert_eq!(cluster.json(1, &[&["stats", "--mount", "/live.mp3"], &range[..]].concat())["total"]["sessions"], 2);
    assert!(cluster.radioctl_ok(1, &["list-files"]).contains("jingle.mp3"));
}
