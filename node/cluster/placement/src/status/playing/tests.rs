use autoradio_machine::{Codec, FALLBACK_PRIORITY, RELAY_PRIORITY, Relay, Transcode};

use super::*;
use crate::example::{Example, name};

/// `/a` has had a source at node 2 for a minute.
fn on_air() -> Example {
    let mut it = Example::nodes(3);
    it.on_air("/a", 2, 7, 9, &[2, 3]);
    (origin(&mut it).since_ms, it.load(1).clock_ms) = (Some(40_000), 100_000);
    it
}

fn origin(it: &mut Example) -> &mut Origin {
    Arc::make_mut(&mut it.view.catalog.origins.get_mut(&name("/a")).unwrap().origin)
}

fn fallback(it: &mut Example, reason: &str) {
    let origin = origin(it);
    (origin.priority, origin.user_agent, origin.reason) = (FALLBACK_PRIORITY, "file:night".into(), reason.into());
}

fn relay(it: &mut Example, on_demand: bool) {
    it.mount("/a").relay = Some(Relay { urls: Vec::new(), on_demand, allow_private: false });
}

fn of(it: &Example) -> Playing {
    playing(&it.view, &LogHolders::of(&it.view), &name("/a"), &it.view.catalog.mounts[&name("/a")])
}

#[test]
fn idle_playlists_give_a_cause_and_a_remedy() {
    let warned = |cause: Option<&str>| {
        let mut it = Example::nodes(2);
        it.mount("/a").playlist = vec!["night".parse().unwrap()];
        it.load(2).mount_warnings = Vec::from_iter(cause.map(|cause| (name("/a"), music::warning(&name("/a"), cause))));
        let Playing { reason, detail, .. } = of(&it);
        (reason.replace("no source is connected, and ", ""), detail)
    };
    assert_eq!(warned(Some(music::NO_TRACKS)), ("the playlists have no tracks; add music to them".into(), None));
    assert!(warned(None).0.ends_with("check their times"));
    let (reason, detail) = warned(Some("Jazz/1.mp3 is damaged"));
    assert!(reason.starts_with("the playlists cannot play") && !reason.contains("Jazz"), "{reason}");
    assert_eq!(detail.as_deref(), Some("Jazz/1.mp3 is damaged"));
}

#[test]
fn each_state_has_a_kind_and_a_reason() {
    let states: [fn(&mut Example); 13] = [
        |_| {},
        |it| origin(it).dj = "anna".into(),
        |it| origin(it).priority = RELAY_PRIORITY,
        |it| fallback(it, "the source stalled"),
        |it| fallback(it, ""),
        |it| {
            it.mount("/a").transcode = Some(Transcode::new(name("/b"), Codec::Aac));
            origin(it).source = "/b".into();
        },
        |it| [2, 3].into_iter().for_each(|node| it.log("/a", node, 7, 9).live = false),
        |it| (it.report(2).age_ms, it.log("/a", 3, 7, 9).live) = (9_000, false),
        |it| it.view.catalog.origins.clear(),
        |it| {
            it.view.catalog.origins.clear();
            relay(it, true);
        },
        |it| {
            it.view.catalog.origins.clear();
            it.mount("/a").transcode = Some(Transcode::new(name("/b"), Codec::Aac));
        },
        |it| {
            it.view.catalog.origins.clear();
            it.load(3).refused.insert(name("/a"), "it is text".into());
        },
        // Frames of the previous source do not count for the new holder.
        |it| it.view.catalog.origins.get_mut(&name("/a")).unwrap().epoch = 8,
    ];
    let lines = states.map(|change| {
        let mut it = on_air();
        change(&mut it);
        let Playing { kind, name, dj, for_s, reason, impaired, .. } = of(&it);
        format!("{kind} {:?} {for_s:?} {impaired}: {reason}", name.or(dj).unwrap_or_default())
    });
    insta::assert_snapshot!(lines.join("\n"), @r#"
    source "" Some(60) false: the source is connected
    dj "anna" Some(60) false: a DJ is connected
    relay "" Some(60) false: the relay is connected
    fallback "file:night" Some(60) true: the source stalled
    fallback "file:night" Some(60) true: no source is sending
    transcoder "/b" Some(60) false: the mount is transcoded from /b
    nothing "" None true: the source sends no audio
    nothing "" None true: the source's server is unreachable
    nothing "" None false: no source is connected
    nothing "" None false: the on-demand relay has no listeners
    nothing "" None false: the transcoder's input has no audio
    nothing "" None false: the last source was rejected
    nothing "" None true: the source sends no audio
    "#);
}

#[test]
fn relay_failure_at_another_node_is_shown_but_not_in_public() {
    let mut it = on_air();
    relay(&mut it, false);
    it.load(3).relay_failures.insert(name("/a"), "http://u:pw@up.test/x?key=k: the server answers 404".into());
    assert!(!of(&it).impaired, "a source has taken over from the relay");
    fallback(&mut it, "no source has connected");
    let found = of(&it);
    assert!(found.has_failing_relay() && found.kind == Kind::Fallback);
    assert!(found.detail.as_ref().is_some_and(|it| it.ends_with("404") && !it.contains("pw") && !it.contains("key")));
    assert!(!serde_json::to_string(&found).unwrap().contains("up.test"));
    it.view.catalog.origins.clear();
    assert!(of_active_mounts(&it.view, &LogHolders::of(&it.view))[&name("/a")].impaired);
}

#[test]
fn waiting_sources_are_listed_and_a_djs_login_is_not_public() {
    let mut it = on_air();
    origin(&mut it).dj = "anna".into();
    it.log("/a", 3, 7, 9).has_waiting_source = true;
    assert_eq!(of(&it).waiting_sources, ["host3"]);
    assert!(!serde_json::to_string(&of(&it)).unwrap().contains("anna"));
}

#[test]
fn silence_is_the_reason_only_while_the_source_is_connected() {
    for (source, reason) in [(Origin::DEAD_AIR, SILENT), (Origin::DEAD_AIR, ""), ("fallback", SILENT)] {
        let mut it = on_air();
        fallback(&mut it, reason);
        origin(&mut it).source = source.into();
        it.log("/a", 2, 7, 9).has_waiting_source = true;
        assert_eq!(of(&it).reason, SILENT);
        it.log("/a", 2, 7, 9).waits_until_ms = u64::MAX;
        assert_eq!(of(&it).reason, "the source disconnected", "only the next show's DJ waits");
        it.log("/a", 2, 7, 9).has_waiting_source = false;
        assert_eq!(of(&it).reason, "the source disconnected");
    }
}

#[test]
fn time_counts_from_the_last_change_of_programme() {
    let (mut it, mut tracker) = (on_air(), ChangeTracker::default());
    let mut since = |it: &mut Example, now_ms| {
        it.load(1).playing_changed_ms = tracker.observe(&it.view, &LogHolders::of(&it.view), now_ms);
        of(it).since_ms
    };
    assert_eq!(since(&mut it, 100_000), Some(40_000));
    let claims = std::mem::take(&mut it.view.catalog.origins);
    assert_eq!([since(&mut it, 101_000), since(&mut it, 102_000)], [Some(101_000); 2]);
    it.view.catalog.origins = claims;
    assert_eq!(since(&mut it, 110_000), Some(110_000), "the source was connected long before");
    fallback(&mut it, "the source stalled");
    origin(&mut it).since_ms = Some(119_000);
    assert_eq!(since(&mut it, 120_000), Some(119_000));
    it.view.catalog.mounts.clear();
    assert!(tracker.observe(&it.view, &LogHolders::of(&it.view), 130_000).is_empty());
}

#[test]
fn new_claim_is_on_air_until_the_load_reports_can_show_its_frames() {
    let (mut it, claimed_ms) = (on_air(), 1_800_000_000_000);
    it.log("/a", 1, 7, 9);
    it.view.catalog.origins.get_mut(&name("/a")).unwrap().epoch = crate::failover::epoch::next(7, claimed_ms, 1);
    let mut state_after = |ms| {
        it.load(1).cluster_time =
            Some(crate::nodes::running_time::RunningTime { now_ms: claimed_ms + ms, ..Default::default() });
        let problems = crate::status::health::health(&it.view).problems;
        (of(&it).kind, problems.iter().filter(|problem| problem.contains("no current copy")).count())
    };
    assert_eq!(state_after(1_000), (Kind::Source, 0));
    assert_eq!(state_after(3_000), (Kind::Nothing, 2));
}
