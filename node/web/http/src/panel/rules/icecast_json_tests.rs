use std::sync::Arc;

use autoradio_placement::example::{Example, name};

use super::*;

fn on_air() -> Example {
    let mut it = Example::nodes(3);
    it.on_air("/a.mp3", 2, 7, 9, &[2, 3]);
    it.log("/a.mp3", 3, 7, 9).listeners = 7;
    let log = it.log("/a.mp3", 2, 7, 9);
    (log.listeners, log.listener_peak, log.title) = (5, 20, "Nina \"S\"".into());
    (it.load(2).started_ms, it.load(3).started_ms) = (Some(1_795_510_900_000), Some(1_795_510_800_000));
    it.mount("/b.ogg").genre = Some("jazz".into());
    it
}

fn origin<'a>(it: &'a mut Example, mount: &str) -> &'a mut autoradio_machine::Origin {
    Arc::make_mut(&mut it.view.catalog.origins.get_mut(&name(mount)).unwrap().origin)
}

fn stats(it: &Example, mount: Option<&str>) -> Value {
    let page = IcecastStatus::of(&it.view).page("http", "radio.test", mount);
    serde_json::from_str::<Value>(&page).unwrap()["icestats"].take()
}

#[test]
fn status_has_icecasts_format() {
    let mut it = on_air();
    let origin = origin(&mut it, "/a.mp3");
    origin.since_ms = Some(1_795_514_400_000);
    origin.ice.insert("audio-info".into(), "ice-bitrate=128;quality=0%2e5;listeners=9".into());
    let expected = serde_json::json!({
        "admin": "",
        "host": "radio.test",
        "location": "",
        "server_id": concat!("autoradio ", env!("CARGO_PKG_VERSION")),
        "server_start": "Tue, 24 Nov 2026 09:00:00 +0000",
        "server_start_iso8601": "2026-11-24T09:00:00+0000",
        "source": {
            "audio_info": "ice-bitrate=128;quality=0%2e5;listeners=9",
            "bitrate": 128,
            "channels": 2,
            "dummy": null,
            "genre": "various",
            "ice-bitrate": 128,
            "listener_peak": 20,
            "listeners": 12,
            "listenurl": "http://radio.test/a.mp3",
            "playing": "source",
            "playing_reason": "the source is connected",
            "playing_since_ms": 1_795_514_400_000_u64,
            "quality": 0.5,
            "samplerate": 44_100,
            "server_description": "Unspecified description",
            "server_name": "Radio X",
            "server_type": "audio/mpeg",
            "stream_start": "Tue, 24 Nov 2026 10:00:00 +0000",
            "stream_start_iso8601": "2026-11-24T10:00:00+0000",
            "title": "Nina \"S\""
        }
    });
    assert_eq!(stats(&it, None), expected);
}

#[test]
fn source_is_an_array_an_object_or_absent() {
    let mut it = on_air();
    it.on_air("/b.ogg", 1, 8, 1, &[1]);
    let all = stats(&it, None);
    assert_eq!(all["source"].as_array().unwrap().len(), 2);
    assert_eq!(
        (&all["source"][1]["genre"], &all["source"][1]["listenurl"]),
        (&"jazz".into(), &"http://radio.test/b.ogg".into())
    );
    assert_eq!(stats(&it, Some("/b.ogg"))["source"], all["source"][1]);
    it.mount("/b.ogg").hidden = true;
    assert_eq!(stats(&it, None)["source"], all["source"][0]);
    for absent in ["/b.ogg", "/none", "a.mp3"] {
        assert_eq!(stats(&it, Some(absent)).get("source"), None, "{absent}");
    }
    assert_eq!(stats(&Example::nodes(3), None).get("source"), None);
}

#[test]
fn peak_of_an_earlier_source_is_not_shown() {
    let mut it = on_air();
    it.log("/a.mp3", 1, 6, 9).listener_peak = 99;
    assert_eq!(stats(&it, None)["source"]["listener_peak"], 20);
}

/// The page is rendered once and shared by requests for different host names.
#[test]
fn only_the_host_placeholder_is_replaced() {
    let mut it = on_air();
    it.log("/a.mp3", 2, 7, 9).title = "\u{1}\u{1} \\u0001\\u0001 \\\u{1}".into();
    let status = IcecastStatus::of(&it.view);
    for host in ["radio.test", "[2001:db8::1]:8000"] {
        let read: Value = serde_json::from_str(&status.page("http", host, None)).unwrap();
        assert_eq!(read["icestats"]["host"], host);
        assert_eq!(read["icestats"]["source"]["listenurl"], format!("http://{host}/a.mp3"));
        assert_eq!(read["icestats"]["source"]["title"], "\\u0001\\u0001 \\", "nothing else is replaced");
    }
}
