use std::sync::Arc;

use autoradio_machine::{Codec, FALLBACK_PRIORITY, Transcode};
use autoradio_placement::example::{Example, name};

use super::*;

fn on_air() -> Example {
    let mut it = Example::nodes(3);
    it.on_air("/a.mp3", 2, 7, 9, &[2, 3]);
    it.load(2).mounts.get_mut(&name("/a.mp3")).unwrap().title = "Nina \"S\"".into();
    for (id, listeners) in [(2, 5), (3, 7)] {
        it.log("/a.mp3", id, 7, 9).listeners = listeners;
        it.load(id).listeners = listeners;
        it.load(id).sent_bytes_per_s = 16_000 * u64::from(listeners);
    }
    it.load(2).mounts.get_mut(&name("/a.mp3")).unwrap().title = "Nina \"S\"".into();
    it.mount("/b.ogg").genre = Some("jazz".into());
    it
}

#[test]
fn ours() {
    insta::assert_snapshot!(status_json(&on_air().view));
}

#[test]
fn dead_nodes_are_left_out_of_totals() {
    let mut it = on_air();
    it.report(3).age_ms = 5_000;
    let found = status(&it.view);
    assert_eq!((found.cluster.listeners, found.mounts[0].listeners), (5, 5));
    assert_eq!((found.nodes[2].is_alive, found.cluster.health), (false, HealthStatus::Degraded));
    assert_eq!(found.nodes[2].state, "it has been unreachable for 5 s");
    it.report(2).age_ms = 5_000;
    assert_eq!(status(&it.view).mounts[0].state, "held");
    assert_eq!(status(&it.view).mounts[1].state, "silent");
}

#[test]
fn configuration_mistakes_are_shown_only_to_operators() {
    let mut it = on_air();
    let before = status_json(&it.view);
    it.load(1).config_mistakes = vec!["/etc/default/autoradio:1: AUTORADIO_BWLIMT is ignored".into()];
    assert_eq!(status_json(&it.view), before);
    assert!(autoradio_placement::status::health::health(&it.view).problems.concat().contains("AUTORADIO_BWLIMT"));
}

#[test]
fn hidden_mount_is_named_nowhere() {
    let mut it = on_air();
    it.on_air("/studio", 2, 8, 1, &[2, 3]);
    it.mount("/studio").hidden = true;
    it.mount("/studio.aac").transcode = Some(Transcode::new(name("/studio"), Codec::Aac));
    it.load(1).mount_warnings = ["/studio", "/a.mp3"].map(|path| (name(path), format!("{path} is silent"))).into();
    let origin = Arc::make_mut(&mut it.view.catalog.origins.get_mut(&name("/a.mp3")).unwrap().origin);
    (origin.priority, origin.source, origin.user_agent) = (FALLBACK_PRIORITY, "/studio".into(), "/studio".into());
    let page = status_json(&it.view);
    assert!(!page.contains("studio") && !page.contains("is silent"), "{page}");
    it.mount("/studio").hidden = false;
    assert_eq!(status(&it.view).mounts[0].playing.name.as_deref(), Some("/studio"));
}
