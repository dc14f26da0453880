//! The bin, through radioctl.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use autoradio_system::{Cluster, Credentials, Host, TIMEOUT};
use data_encoding::BASE64;

use super::{
    music::{add_track, audio_files, fail, items, json, run, texts, tracks},
    wait_for,
};
use crate::playlists::make_track;

fn is_accepted(login: &Credentials) -> bool {
    let Credentials { mount, username, password } = login;
    let (mut socket, mut status) = (TcpStream::connect((Host::Node(1).ip(), 80)).expect("the node listens"), [0; 12]);
    let login = BASE64.encode(format!("{username}:{password}").as_bytes());
    write!(socket, "PUT {mount} HTTP/1.0\r\nAuthorization: Basic {login}\r\nContent-Type: audio/mpeg\r\n\r\n")
        .expect("a request");
    socket.set_read_timeout(Some(TIMEOUT)).and_then(|()| socket.read_exact(&mut status)).expect("a response");
    status.ends_with(b" 200")
}

#[test]
#[ignore = "needs root and network namespaces"]
fn deleted_items_give_no_access_and_return_as_they_were() {
    let mut cluster = Cluster::up(1);
    cluster.testbed.enter(Host::Client);
    let source = cluster.create_mount(1, "/live.mp3");
    let dj = cluster.create_dj(1, "/live.mp3", "anna");
    let _ =
        cluster.radioctl_ok(1, &["show", "create", "/live.mp3", "Jazz", "--slot", "Tue 20:00-22:00", "--dj", "anna"]);
    (1..=3).for_each(|number| drop(add_track(&cluster, 1, "Old", number)));
    run(&cluster, 1, "playlist create best Old/3.wav Old/1.wav Old/2.wav");
    let state = |cluster: &Cluster| {
        ["library list --playlist best", "playlist list", "dj list /live.mp3"]
            .map(|line| json(cluster, 1, line))
            .into_iter()
            .chain([json(cluster, 1, "show list")["shows"].take()])
            .collect::<Vec<_>>()
    };
    let before = state(&cluster);

    assert!(run(&cluster, 1, "library delete Old/1.wav --yes").contains("To undo: radioctl bin restore"));
    for line in ["playlist delete best", "show delete /live.mp3 Jazz", "dj delete /live.mp3 anna"] {
        run(&cluster, 1, &format!("{line} --yes"));
    }
    assert!(!is_accepted(&dj));
    run(&cluster, 1, "delete-mount /live.mp3 --yes");
    assert!(!is_accepted(&source));
    cluster.kill(1);
    cluster.restart(1);
    cluster.wait_healthy(1);
    assert_eq!(texts(&json(&cluster, 1, "bin list")["items"], "/kind"), ["mount", "dj", "show", "playlist", "track"]);

    assert!(fail(&cluster, 1, "bin restore anna").contains("restore that first"));
    assert!(fail(&cluster, 1, "bin restore ana").contains("nothing in the bin is named"));
    assert_eq!(
        items(&json(&cluster, 1, "bin restore --since 1h --dry-run"), "restored"),
        ["playlist best", "track Old/1.wav"]
    );
    assert_eq!(tracks(&cluster, 1), ["Old/2.wav", "Old/3.wav"]);
    let restored = run(&cluster, 1, "bin restore /live.mp3 anna Jazz best Old/1.wav");
    assert!(restored.contains("DJ anna on /live.mp3: the old password works again"), "{restored}");
    assert_eq!(state(&cluster), before);
    assert!(is_accepted(&source));
    run(&cluster, 1, "dj delete /live.mp3 anna --yes");
    run(&cluster, 1, "show delete /live.mp3 Jazz --yes");
    run(&cluster, 1, "bin restore anna Jazz");
    assert_eq!(state(&cluster), before);
    run(&cluster, 1, "show delete /live.mp3 Jazz --yes --purge");
    assert!(!is_accepted(&dj), "a DJ without a show has no time");
    run(&cluster, 1, "dj edit /live.mp3 anna --any-time");
    wait_for("the DJ follows the source", || is_accepted(&dj));
    assert_eq!(run(&cluster, 1, "bin list"), "The bin is empty.\n");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn audio_stays_until_its_item_is_purged_or_expires() {
    let mut cluster = Cluster::idle(1, &["--icecast", "off"]);
    if let Err(reason) = cluster.give_clock(1) {
        return autoradio_skip::skip(&reason);
    }
    cluster.form(1);
    (1..=4).for_each(|number| drop(add_track(&cluster, 1, "Old", number)));
    let (stored, in_bin) =
        (|| audio_files(&cluster.data_dir(1)).len(), || texts(&json(&cluster, 1, "bin list")["items"], "/name"));
    run(&cluster, 1, "library delete Old/1.wav --yes --purge");
    run(&cluster, 1, "library delete --folder Old --yes");
    assert!(fail(&cluster, 1, "bin empty").contains("--yes"));
    run(&cluster, 1, "bin empty 2.wav --yes");
    wait_for("the purged audio is deleted", || stored() == 2);

    // A wrong clock alone deletes nothing.
    cluster.set_clock(1, "+31d");
    wait_for("the items have expired", || run(&cluster, 1, "delete-expired").contains("2 items in the bin"));
    run(&cluster, 1, "bin restore 3.wav");
    assert_eq!(in_bin(), ["Old/4.wav"]);
    run(&cluster, 1, "delete-expired --confirm");
    wait_for("the expired item and its audio are deleted", || in_bin().is_empty() && stored() == 1);
    run(&cluster, 1, "library missing");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn tracks_with_one_path_all_return_and_lost_audio_is_named() {
    let cluster = Cluster::up(1);
    (1..=2).for_each(|number| drop(add_track(&cluster, 1, "DJs", number)));
    run(&cluster, 1, "library edit DJs/2.wav --path DJs/1.wav");
    run(&cluster, 1, "library delete --folder DJs --yes");
    let backup = format!("backup --to {}", cluster.testbed.folder("backup").display());
    std::fs::remove_file(audio_files(&cluster.data_dir(1)).pop_first().expect("a file")).expect("the file is deleted");
    let saved = json(&cluster, 1, &backup).to_string();
    assert!(saved.contains("the audio of 1 track in the bin"), "{saved}");

    assert!(fail(&cluster, 1, "bin restore DJs").contains("track:DJs"));
    let restored = json(&cluster, 1, "bin restore track:DJs");
    assert_eq!(items(&restored, "restored"), ["track DJs/1.wav"; 2]);
    assert_eq!(restored.to_string().matches("radioctl library missing").count(), 1, "{restored}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn uploaded_episode_returns_with_its_audio_and_never_shares_a_guid() {
    let cluster = Cluster::up(1);
    let _ = cluster.create_mount(1, "/a.mp3");
    run(&cluster, 1, "show create /a.mp3 Talk --podcast");
    let folder = cluster.testbed.folder("uploads");
    make_track(&folder, "pilot.wav", "sine=440:r=8000:d=2");
    let add =
        format!("episode add /a.mp3 Talk {} --guid pilot --publish 2020-01-01", folder.join("pilot.wav").display());
    let (listed, stored) =
        (|| json(&cluster, 1, "episode list")["episodes"].take(), || audio_files(&cluster.data_dir(1)).len());
    run(&cluster, 1, &add);
    let before = listed();
    assert!(run(&cluster, 1, "episode delete /a.mp3 Talk latest --yes").contains("To undo: radioctl bin restore"));

    run(&cluster, 1, &add);
    assert!(fail(&cluster, 1, "bin restore episodes").contains("another episode has its guid"));
    assert_eq!(stored(), 2);
    run(&cluster, 1, "episode delete /a.mp3 Talk latest --yes --purge");
    wait_for("the purged audio is deleted", || stored() == 1);

    run(&cluster, 1, "show delete /a.mp3 Talk --yes");
    assert!(fail(&cluster, 1, "bin restore episodes").contains("its show does not exist"));
    run(&cluster, 1, "bin restore Talk");
    assert_eq!(listed(), before);
    run(&cluster, 1, "library missing");
}
