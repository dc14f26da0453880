//! The start and the end of each condition.

use autoradio_machine::{
    Dj, FALLBACK_PRIORITY, Origin, Slot, UniqueId,
    library::{BroadcastKey, Download, Track, TrackId},
    show::{Content, Show, Times},
};
use autoradio_placement::{DiskLoad, example::name, status::data_copies::FileCopies};

use super::*;

impl Simulation {
    fn origin(&mut self) -> &mut Origin {
        self.connect("/a");
        Arc::make_mut(&mut self.example.view.catalog.origins.get_mut(&name("/a")).unwrap().origin)
    }

    fn play_fallback(&mut self, fallback: &str) {
        let origin = self.origin();
        (origin.priority, origin.user_agent) = (FALLBACK_PRIORITY, fallback.into());
    }

    /// Adds a show of the DJ ada, which begins after one minute and lasts for two.
    fn add_show(&mut self) -> &mut Show {
        let slots = Slot::parse_all(&["Tue 20:01-20:03".into()]).unwrap();
        let times = Times { slots, from: jiff::civil::date(2027, 1, 1), ..Times::default() };
        let mount = self.example.mount("/a");
        mount.djs.insert("ada".into(), Dj::default());
        mount.shows =
            vec![Show { id: UniqueId(7), name: "Jazz".into(), times, djs: vec!["ada".into()], ..Show::default() }];
        &mut mount.shows[0]
    }
}

#[test]
fn silence_is_dead_air_a_fallback_is_not_and_playout_is_normal() {
    let mut cluster = Simulation::new(1);
    cluster.example.mount("/unused");
    cluster.example.load(1).dead_air.insert(name("/a"));
    assert_eq!(cluster.run(12), [DEAD_AIR]);
    assert!(cluster.last().text.contains("sends only silence.\nListeners of /a hear silence."));
    cluster.play_fallback("silence");
    assert_eq!(cluster.run(60), NONE);
    cluster.play_fallback("file:night.mp3");
    cluster.example.log("/a", 1, 1, 1).title = "A - B".into();
    assert_eq!(cluster.run(60), [DEAD_AIR_ENDED, "The fallback is playing on /a"]);
    assert!(cluster.last().text.contains("hear the fallback file:night.mp3, playing “A - B”."));
    cluster.play_fallback("playout");
    assert_eq!(cluster.run(60), ["Resolved: /a no longer needs its fallback"]);
}

#[test]
fn transcoded_mount_is_reported_through_its_input_and_other_mounts_are_filtered() {
    let mut cluster = Simulation::new(1);
    let transcode = serde_json::json!({"source": "/a", "codec": "mp3"});
    cluster.example.mount("/low").transcode = Some(serde_json::from_value(transcode).unwrap());
    cluster.alert().mounts = vec![name("/low")];
    cluster.connect("/low");
    cluster.connect("/other");
    cluster.run(1);
    cluster.disconnect();
    assert_eq!(cluster.run(60), [DEAD_AIR]);
    cluster.example.view.catalog.mounts.clear();
    assert_eq!(cluster.run(60), [DEAD_AIR_ENDED]);
    assert!(cluster.last().text.contains("/a has been deleted."));
}

#[test]
fn missed_show_ends_when_the_dj_comes_and_does_not_return_when_they_leave() {
    let mut cluster = Simulation::new(1);
    cluster.add_show();
    assert_eq!(cluster.run(64), NONE);
    assert_eq!(cluster.run(2), ["No DJ has come to “Jazz” on /a"]);
    cluster.origin().dj = "ada".into();
    assert_eq!(cluster.run(6), ["Resolved: no DJ is awaited for “Jazz” on /a any more"]);
    cluster.connect("/a");
    cluster.restart(1);
    assert_eq!(cluster.run(200), NONE);
}

#[test]
fn show_with_other_content_or_an_upload_needs_no_dj() {
    let mut cluster = Simulation::new(1);
    cluster.add_show().content = Some(Content::Playlist("jazz".parse().unwrap()));
    assert_eq!(cluster.run(200), NONE);
    let mut cluster = Simulation::new(1);
    let regular_start = jiff::civil::datetime(2027, 1, 5, 20, 1, 0, 0);
    let key = BroadcastKey { show: cluster.add_show().id, regular_start, mount: UniqueId::default() };
    cluster.example.view.catalog.library.uploads.insert(key, Arc::default());
    assert_eq!(cluster.run(200), NONE);
}

#[test]
fn only_a_mount_that_plays_between_shows_has_dead_air_there() {
    for (plays_between, expected) in [(false, &NONE[..]), (true, &[DEAD_AIR])] {
        let mut cluster = Simulation::new(1);
        cluster.add_show();
        if !plays_between {
            cluster.disconnect();
            cluster.nodes.get_mut(&1).unwrap().monitor.memory = Memory::default();
        }
        cluster.run(55);
        cluster.origin().dj = "ada".into();
        assert_eq!(cluster.run(120), NONE);
        cluster.disconnect();
        assert_eq!(cluster.run(60), expected);
    }
}

#[test]
fn disk_recovers_only_with_a_margin_and_while_its_node_reports() {
    let mut cluster = Simulation::new(2);
    cluster.alert().conditions = vec![Condition::Disk];
    let with_free_gib = |cluster: &mut Simulation, gib: u64| {
        let disk = DiskLoad { available_bytes: gib << 30, needed_bytes: 1 << 30, total_bytes: 80 << 30 };
        cluster.example.load(2).disk = Some(disk);
        cluster.run(30)
    };
    assert_eq!(with_free_gib(&mut cluster, 9), NONE);
    assert_eq!(with_free_gib(&mut cluster, 8), ["The disk of host2 is filling up"]);
    assert_eq!(with_free_gib(&mut cluster, 10), NONE);
    cluster.halted.insert(2);
    assert_eq!(with_free_gib(&mut cluster, 11), NONE);
    cluster.restart(2);
    assert_eq!(cluster.run(30), ["Resolved: the disk of host2 is no longer short of space"]);
}

#[test]
fn problems_of_data_and_certificates_end_only_when_they_are_known_to_be_gone() {
    let mut cluster = Simulation::new(2);
    Arc::make_mut(&mut cluster.example.view.settings).backup.url = "/backup".into();
    let load = cluster.example.load(2);
    load.problems = vec![
        "the nightly backup to /backup failed: https://key:secret@s3.test/ is gone".into(),
        "cannot move recordings to the archive, so they stay on this node for now: denied".into(),
    ];
    load.https.problems = vec!["its HTTPS certificate has expired".into()];
    load.files.insert("recordings".into(), FileCopies { is_counted: true, sole_bytes: 1, ..FileCopies::default() });
    let conditions = [Condition::OneCopy, Condition::Backup, Condition::Archive, Condition::Certificate];
    assert_eq!(cluster.run(30), conditions.map(|condition| headline(condition, "")));
    assert!(cluster.received.iter().all(|it| it.text.contains("\nListeners hear") && !it.text.contains("secret")));
    let load = cluster.example.load(2);
    (load.problems, load.https.problems, load.uptime_s) = (Vec::new(), Vec::new(), 1);
    load.files.insert("recordings".into(), FileCopies::default());
    assert_eq!(cluster.run(30), NONE, "the node has restarted, and has not tried again");
    cluster.example.load(2).uptime_s = 60;
    cluster.example.load(2).files.insert("recordings".into(), FileCopies { is_counted: true, ..FileCopies::default() });
    cluster.last_backup_ms = Some(cluster.now_ms);
    assert_eq!(cluster.run(30).len(), 4);
}

#[test]
fn drained_node_may_be_down_and_a_removed_node_is_not_back() {
    let mut cluster = Simulation::new(3);
    cluster.example.member(3).drained = true;
    cluster.halted.insert(3);
    assert_eq!(cluster.run(60), NONE);
    cluster.example.member(3).drained = false;
    assert_eq!(cluster.run(60), ["Server host3 is down"]);
    cluster.example.view.catalog.members.remove(&3);
    assert_eq!(cluster.run(60), ["Resolved: host3 has been removed"]);
    // Other trouble may go on, so the message ends with what listeners hear, and gives no all-clear.
    assert!(cluster.last().text.lines().next_back().unwrap().starts_with("Listeners hear"));
}

#[test]
fn silence_is_dead_air_during_a_djs_slot_and_not_outside_it() {
    let mut cluster = Simulation::new(1);
    let slots = Slot::parse_all(&["Tue 20:01-20:03".into()]).unwrap();
    cluster.example.mount("/a").djs.insert("ada".into(), Dj { slots, ..Dj::default() });
    cluster.disconnect();
    cluster.nodes.get_mut(&1).unwrap().monitor.memory = Memory::default();
    assert_eq!(cluster.run(64), NONE);
    assert_eq!(cluster.run(100), [DEAD_AIR]);
    assert_eq!(cluster.run(100), [DEAD_AIR_ENDED]);
}

#[test]
fn dead_air_that_began_before_the_alert_was_added_is_reported() {
    let mut cluster = Simulation::new(1);
    cluster.disconnect();
    cluster.nodes.get_mut(&1).unwrap().monitor.memory = Memory::default();
    cluster.example.load(1).playing_changed_ms = Arc::new([(name("/a"), START_MS)].into());
    assert_eq!(cluster.run(12), [DEAD_AIR]);
}

#[test]
fn shows_without_audio_do_not_end_dead_air() {
    let mut cluster = Simulation::new(1);
    cluster.alert().conditions = vec![Condition::DeadAir];
    cluster.add_show();
    cluster.disconnect();
    assert_eq!(cluster.run(12), [DEAD_AIR]);
    cluster.now_ms += 7 * 86_400_000;
    assert_eq!(cluster.run(300), NONE);
}

#[test]
fn stale_download_is_reported_before_its_air_time_and_ends_only_with_a_new_file() {
    let (mut cluster, id) = (Simulation::new(1), TrackId(3));
    let show = cluster.add_show();
    show.djs.clear();
    show.content = Some(Content::Track(id));
    let mut download = Download { path: "jazz.mp3".into(), ..Download::default() };
    download.state.track = Some(id);
    let library = &mut cluster.example.view.catalog.library;
    library.downloads.insert(UniqueId(1), Arc::new(download));
    library.tracks.insert(id, Arc::new(Track { added_ms: START_MS - 86_400_000, ..Track::default() }));
    assert_eq!(cluster.run(20), ["jazz.mp3 has no fresh file for its air time"]);
    assert!(cluster.last().text.contains("it is due at 20:01, but its file from 2027-01-04 20:00 is too old"));
    assert_eq!(cluster.run(240), NONE);
    cluster.example.view.catalog.library.tracks.insert(id, Arc::new(Track { added_ms: START_MS, ..Track::default() }));
    assert_eq!(cluster.run(10), ["Resolved: no file is awaited for jazz.mp3 any more"]);
}
