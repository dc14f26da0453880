//! Audio and history that should exist, and do not.

use std::{collections::BTreeSet, fs, process::Command};

use autoradio_system::{Cluster, Host};

use super::{
    Show, create_recorded_mount, destroy,
    music::{add_track, audio_files, fail, json, recover, run, texts},
    wait_for,
};

#[test]
#[ignore = "needs root and network namespaces"]
fn audio_that_no_node_has_is_named_until_it_is_back() {
    let cluster = Cluster::up(1);
    let [good, late] = ["good", "late"].map(|name| cluster.testbed.folder(name).display().to_string());
    assert!(add_track(&cluster, 1, "Old", 1).contains("no second copy, because the cluster has one node"));
    run(&cluster, 1, &format!("backup --to {good}"));
    add_track(&cluster, 1, "Old", 2);
    audio_files(&cluster.data_dir(1)).iter().for_each(|file| fs::remove_file(file).expect("the file is deleted"));
    add_track(&cluster, 1, "Old", 3);

    let is_reported =
        || cluster.status(1)["problems"].to_string().contains("No reachable server has the audio of 2 tracks");
    wait_for("the status reports the loss", is_reported);
    let listed = fail(&cluster, 1, "library missing");
    assert!(listed.contains("Old/2.wav") && listed.contains(&format!("restore --from {good}")), "{listed}");
    assert!(fail(&cluster, 1, &format!("backup --to {late}")).contains("2 tracks (Old/1.wav, Old/2.wav)"));
    assert_eq!(texts(&json(&cluster, 1, &format!("backup list {late}"))["runs"], "/state"), ["incomplete"]);
    assert!(fail(&cluster, 1, &format!("restore --from {late}")).contains("cannot restore the track Old/1.wav"));

    run(&cluster, 1, &format!("restore --from {good} --data-only"));
    assert_eq!(texts(&json(&cluster, 1, "library missing")["items"], "/name"), ["Old/2.wav"]);
    add_track(&cluster, 1, "Old", 2);
    run(&cluster, 1, "library missing");
    cluster.wait_healthy(1);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn recovery_keeps_what_any_survivor_has_and_names_the_rest() {
    let mut cluster = Cluster::up(5);
    (1..=12).for_each(|number| drop(add_track(&cluster, 1, "Old", number)));
    let uploads = cluster.testbed.folder("uploads").display().to_string();
    assert!(
        run(&cluster, 1, &format!("library add {uploads}/1.wav --folder Old --wait 80s"))
            .contains("Every track has a second copy")
    );
    let names = |cluster: &Cluster, n| {
        BTreeSet::from_iter(audio_files(&cluster.data_dir(n)).iter().map(|it| it.file_name().map(ToOwned::to_owned)))
    };
    wait_for("each track is on two nodes", || (1..=5).map(|n| names(&cluster, n).len()).sum::<usize>() == 24);
    let pairs = (1..=5).flat_map(|one| (1..=5).map(move |other| (one, other)));
    let (first, second) =
        pairs.max_by_key(|(one, other)| (&names(&cluster, *other) - &names(&cluster, *one)).len()).expect("a pair");
    let survived = &names(&cluster, first) | &names(&cluster, second);
    (1..=5).filter(|n| ![first, second].contains(n)).for_each(|n| destroy(&mut cluster, n));

    let plan = recover(&cluster, first, 2)["missing_data"].to_string();
    assert_eq!(names(&cluster, first), survived);
    let missing = texts(&json(&cluster, first, "library missing")["items"], "/name");
    assert_eq!(missing.len(), 12 - survived.len());
    assert!(missing.iter().all(|name| plan.contains(name)) && !plan.contains("/part-"), "{plan}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn history_that_a_full_disk_has_lost_stays_missing_after_a_restart() {
    let mut cluster = Cluster::idle(1, &["--icecast", "off"]);
    if let Err(reason) = cluster.give_disk(1) {
        return autoradio_skip::skip(&reason);
    }
    cluster.form(1);
    cluster.testbed.enter(Host::Client);
    let (credentials, ballast) = (create_recorded_mount(&cluster, "/live.mp3", "1h"), cluster.data_dir(1).join("x"));
    let script = r#"fallocate -l $(($(stat --file-system --format='%a*%S' "${1%/*}") - (8 << 20))) "$1""#;
    assert!(Command::new("bash").args(["-c", script, "bash"]).arg(&ballast).status().expect("bash runs").success());
    wait_for("the disk is full", || cluster.radioctl(1, &["status"]).1.contains("cannot store the listener history"));
    drop(Show::air(1, &credentials));
    cluster.kill(1);
    let assert_loss_is_known = |cluster: &Cluster| {
        let stats = json(cluster, 1, "stats --from 1h");
        assert!(stats["total"]["sessions"] == 1 || stats["complete"] == false, "{stats}");
    };
    cluster.restart(1);
    wait_for("the node answers", || cluster.radioctl(1, &["status"]).1.contains("cannot store the listener history"));
    fs::remove_file(ballast).expect("the ballast is deleted");
    cluster.wait_healthy(1);
    assert_loss_is_known(&cluster);
    cluster.kill(1);
    cluster.restart(1);
    cluster.wait_healthy(1);
    assert_loss_is_known(&cluster);
}
