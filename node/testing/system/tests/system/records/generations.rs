//! The runs of a backup, and the restore of chosen items.

use std::fs;

use autoradio_system::Cluster;

use super::{
    music::{add_track, audio_files, fail, items, json, run, texts, tracks},
    wait_for,
};

#[test]
#[ignore = "needs root and network namespaces"]
fn earlier_run_brings_back_only_what_was_chosen() {
    let cluster = Cluster::up(1);
    let folder = cluster.testbed.folder("backup");
    let (back_up, restore) =
        (format!("backup --to {}", folder.display()), format!("restore --from {}", folder.display()));
    for mount in ["/live.mp3", "/former.mp3"] {
        let _ =
            (cluster.create_mount(1, mount), cluster.create_dj(1, mount, "anna"), cluster.create_dj(1, mount, "ben"));
    }
    let _ =
        cluster.radioctl_ok(1, &["show", "create", "/live.mp3", "Jazz", "--slot", "Tue 20:00-22:00", "--dj", "anna"]);
    run(&cluster, 1, "user add carla --role viewer");
    (1..=3).for_each(|number| drop(add_track(&cluster, 1, if number < 3 { "Old" } else { "New" }, number)));
    let shows = json(&cluster, 1, "show list")["shows"].take();
    run(&cluster, 1, &back_up);
    for line in [
        "library delete --folder /",
        "show delete /live.mp3 Jazz",
        "dj delete /live.mp3 ben",
        "delete-mount /former.mp3",
    ] {
        run(&cluster, 1, &format!("{line} --yes --purge"));
    }
    run(&cluster, 1, "user delete carla --yes");
    wait_for("the audio is deleted", || audio_files(&cluster.data_dir(1)).is_empty());
    (0..9).for_each(|_| drop(run(&cluster, 1, &back_up)));
    let runs = json(&cluster, 1, &format!("backup list {}", folder.display()))["runs"].take();
    assert_eq!(
        Vec::from_iter(runs.as_array().expect("a list").iter().map(|it| it["number"].as_u64())),
        [1, 4, 5, 6, 7, 8, 9, 10].map(Some)
    );
    assert_eq!(texts(&runs, "/state"), ["complete"; 8]);

    assert!(fail(&cluster, 1, &format!("{restore} --only Jazz")).contains("nothing in run 10"));
    assert!(fail(&cluster, 1, &format!("{restore} --at 2")).contains("has no run 2"));
    assert!(fail(&cluster, 1, &format!("{restore} --at yesterday")).contains("or earlier"));
    let plan = json(&cluster, 1, &format!("{restore} --at 1 --dry-run"));
    let all = ["show Jazz", "track New/3.wav", "track Old/1.wav", "track Old/2.wav"];
    assert_eq!(items(&plan, "restored"), all);
    assert_eq!(items(&plan, "skipped"), ["mount /former.mp3", "dj anna", "dj ben", "dj anna", "dj ben", "user carla"]);
    assert!(tracks(&cluster, 1).is_empty());

    let some = json(&cluster, 1, &format!("{restore} --at 1 --only show:Jazz --only Old --except 2.wav"));
    assert_eq!(
        (items(&some, "restored"), items(&some, "skipped")),
        (vec![all[0].into(), all[2].into()], vec![all[3].into()])
    );
    assert_eq!((json(&cluster, 1, "show list")["shows"].take(), audio_files(&cluster.data_dir(1)).len()), (shows, 1));
    run(&cluster, 1, &format!("{restore} --at 1 --except /former.mp3"));
    assert_eq!(texts(&json(&cluster, 1, "list-mounts")["mounts"], "/name"), ["/live.mp3"]);
    let djs = || texts(&json(&cluster, 1, "dj list /live.mp3")["djs"], "/name");
    assert_eq!(djs(), ["anna"]);
    run(&cluster, 1, &format!("{restore} --at 1 --only dj:/live.mp3/ben"));
    assert_eq!(djs(), ["anna", "ben"]);
    run(&cluster, 1, "library missing");

    // A lower count waits for a day, and then frees the audio that only the dropped runs had.
    run(&cluster, 1, "library delete --folder Old --yes --purge");
    let _ = cluster.radioctl_ok(1, &["cluster", "set", "backup-keep", "last=1"]);
    run(&cluster, 1, &back_up);
    assert_eq!(audio_files(&folder).len(), 3);
    run(&cluster, 1, "delete-expired --confirm");
    wait_for("the audio is freed", || (run(&cluster, 1, &back_up), audio_files(&folder).len()).1 == 1);
    assert_eq!(fs::read_dir(folder.join("runs")).expect("a folder").count(), 1);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn place_that_has_lost_its_backup_is_an_error_on_every_node() {
    let cluster = Cluster::up(2);
    let (share, away) = (cluster.testbed.folder("mnt").join("share"), cluster.testbed.folder("mnt").join("away"));
    let back_up = format!("backup --to {}", share.display());
    run(&cluster, 1, &format!("cluster set backup {}", share.display()));
    let places = || cluster.etcdctl(1, &["get", "autoradio/jobs/data/backup-places"]).1;
    wait_for("both nodes have seen the backup", || places().contains("on host1") && places().contains("on host2"));
    wait_for("the run has ended", || cluster.status(1)["last_backup"].is_object());
    fs::rename(&share, &away).expect("the share is moved");
    for n in 1..=2 {
        assert!(fail(&cluster, n, &back_up).contains("had a backup, and is now empty"));
    }
    assert!(!share.exists(), "nothing is written beside the lost backup");
    run(&cluster, 2, "backup reset");
    wait_for("a new backup has begun", || share.join("runs/00000001.json").exists());
}

#[test]
#[ignore = "needs root and network namespaces"]
fn node_that_could_not_write_the_nightly_backup_says_so() {
    let mut cluster = Cluster::idle(2, &["--icecast", "off"]);
    let share = cluster.testbed.folder("share").display().to_string();
    cluster.form(2);
    run(&cluster, 1, &format!("cluster set backup {share}"));
    wait_for("the first run has ended", || cluster.status(1)["last_backup"].is_object());
    let other = if cluster.status(1)["last_backup"]["node"] == "host1" { 2 } else { 1 };
    let script = format!("mount --bind {share} {share} && mount -o remount,ro,bind {share} && exec \"$@\"");
    cluster.set_command_prefix(other, ["unshare", "--mount", "sh", "-c", &script, "sh"].map(String::from).into());
    cluster.kill(other);
    cluster.restart(other);
    let problems = || cluster.status(3 - other)["problems"].to_string();
    wait_for("the status names the node", || problems().contains("could not write the nightly backup"));
    assert!(problems().contains(&format!("host{other}")) && problems().contains("ReadWritePaths"), "{}", problems());
}

#[test]
#[ignore = "needs root and network namespaces"]
fn damage_of_an_earlier_run_is_reported_once_and_leaves_later_runs_complete() {
    let cluster = Cluster::up(1);
    let folder = cluster.testbed.folder("backup");
    let (back_up, list) = (format!("backup --to {}", folder.display()), format!("backup list {}", folder.display()));
    add_track(&cluster, 1, "Old", 1);
    run(&cluster, 1, &back_up);
    let only_in_first_run = audio_files(&folder).pop_first().expect("a file");
    run(&cluster, 1, "library delete --folder Old --yes --purge");
    wait_for("the audio is deleted", || audio_files(&cluster.data_dir(1)).is_empty());
    fs::write(only_in_first_run, "truncated").expect("the file is damaged");

    assert!(fail(&cluster, 1, &back_up).contains("the earlier run 1 is now incomplete"));
    run(&cluster, 1, &back_up);
    assert_eq!(texts(&json(&cluster, 1, &list)["runs"], "/state"), ["incomplete", "complete", "complete"]);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn simultaneous_runs_to_one_place_follow_each_other() {
    let cluster = Cluster::up(2);
    let folder = cluster.testbed.folder("backup").display().to_string();
    (1..=3).for_each(|number| drop(add_track(&cluster, 1, "Old", number)));
    let start = |n| {
        let mut radioctl = std::process::Command::new(cluster.program(n, "radioctl"));
        radioctl
            .arg("--socket")
            .arg(cluster.socket(n))
            .args(["backup", "--to", &folder])
            .spawn()
            .expect("radioctl runs")
    };
    for mut backup in [1, 2, 1, 2].map(start) {
        assert!(backup.wait().expect("radioctl ends").success());
    }
    assert_eq!(texts(&json(&cluster, 1, &format!("backup list {folder}"))["runs"], "/state"), ["complete"; 4]);
}
