//! Plans whole configurations, and checks that an export applies without a change.

use std::sync::Arc;

use autoradio_machine::library::{Playlist, Track, TrackId};
use autoradio_proto::admin::{
    PlaylistContent, WantedAlert, WantedAlerts, WantedAliases, WantedDj, WantedDjs, WantedDownload, WantedDownloads,
    WantedMount, WantedPlaylist, WantedPlaylists, WantedShows,
};
use autoradio_schedule::Clock;
use jiff::tz::TimeZone;
use serde_json::{from_value, json};

use super::*;
use crate::ops::export::export;

fn station() -> ApplyMountsRequest {
    let shows = json!([
        {"name": "Again", "slots": ["Thu 10-12"], "repeat_of": "Jazz"},
        {"name": "Jazz", "slots": ["Wed 20-22"], "runs": "every-second-week", "djs": ["anna"], "playlist": "night"},
        {"name": "News", "slots": ["Mon-Fri 8:00-8:05"], "relay_urls": ["http://u:secret@news.example/"]},
    ]);
    let mount = WantedMount {
        name: "/live.mp3".into(),
        settings: from_value(json!({"playlist": ["night"]})).unwrap(),
        djs: Some(WantedDjs {
            items: vec![WantedDj {
                name: "anna".into(),
                settings: from_value(json!({"priority": 5})).unwrap(),
                ..WantedDj::default()
            }],
        }),
        shows: Some(WantedShows { items: from_value(shows).unwrap(), clear: Vec::new() }),
        ..WantedMount::default()
    };
    let night = WantedPlaylist { name: "night".into(), mount: "/live.mp3".into(), ..WantedPlaylist::default() };
    let alerts = json!([
        {"channel": "ntfy", "url": "https://ntfy.example/secret", "mounts": ["/live.mp3"]},
        {"channel": "ntfy", "url": "https://ntfy.example/other", "conditions": ["disk"]},
    ]);
    ApplyMountsRequest {
        mounts: vec![mount],
        playlists: Some(WantedPlaylists { items: vec![night] }),
        alerts: Some(WantedAlerts {
            items: from_value::<Vec<_>>(alerts)
                .unwrap()
                .into_iter()
                .map(|settings| WantedAlert { id: None, settings })
                .collect(),
        }),
        ..ApplyMountsRequest::default()
    }
}

/// Applies the request to the view, and returns a line for each change.
fn apply(view: &mut ClusterView, request: &ApplyMountsRequest) -> Result<Vec<String>, Status> {
    let plan = plan(view, request, Some(&Clock { zone: TimeZone::UTC, now_ms: 1_799_190_000_000 }))?;
    let mut changes: Vec<_> = plan.mounts.into_iter().flat_map(|step| step.changes).collect();
    changes.extend(plan.playlists.into_iter().map(|step| step.change));
    changes.extend(plan.downloads.into_iter().map(|step| step.change));
    changes.extend(plan.aliases.iter().map(|step| aliases::change(&plan.after, step)));
    view.catalog = plan.after;
    for step in plan.aliases {
        match step.after {
            Some(alias) => view.catalog.aliases.insert(step.address, alias.into()),
            None => view.catalog.aliases.remove(&step.address),
        };
    }
    if let Some((alerts, alert_changes)) = plan.alerts {
        view.catalog.alerts = Arc::from(alerts);
        changes.extend(alert_changes);
    }
    assert!(!format!("{changes:?}").contains("secret"), "{changes:?}");
    Ok(changes.iter().map(|it| format!("{} {} {}", it.action, it.kind, it.item).trim().to_owned()).collect())
}

#[test]
fn whole_station_is_created_once_and_its_export_changes_nothing() {
    let mut view = ClusterView::default();
    assert_eq!(apply(&mut view, &station()).unwrap().len(), 8);
    assert_eq!(apply(&mut view, &station()).unwrap(), [""; 0]);
    let mut exported = ApplyMountsRequest { prune: true, ..export(&view.catalog) };
    assert!(!format!("{exported:?}").contains("secret"));
    exported.alerts.as_mut().unwrap().items.reverse();
    assert_eq!(apply(&mut view, &exported).unwrap(), [""; 0]);
    let error = apply(&mut ClusterView::default(), &exported).unwrap_err();
    assert!(error.message().contains("give the complete URL"), "{error}");
}

#[test]
fn prune_deletes_only_from_lists_that_the_request_has() {
    let mut view = ClusterView::default();
    apply(&mut view, &station()).unwrap();
    let mut request = ApplyMountsRequest { prune: true, playlists: None, alerts: None, ..station() };
    (request.mounts[0].djs, request.mounts[0].shows) = (None, None);
    assert_eq!(apply(&mut view, &request).unwrap(), [""; 0]);
    request.playlists = Some(WantedPlaylists::default());
    assert!(apply(&mut view, &request).unwrap_err().message().contains("plays night"));
    request.playlists = None;
    request.mounts[0].djs = Some(WantedDjs::default());
    request.alerts = Some(WantedAlerts { items: station().alerts.unwrap().items[..1].to_vec() });
    assert_eq!(apply(&mut view, &request).unwrap(), ["delete dj anna", "delete alert ntfy to https://ntfy.example"]);
}

#[test]
fn omitted_restriction_stays_until_it_is_cleared() {
    let (mut view, mut request) = (ClusterView::default(), station());
    let restricted = json!({"playlist": ["night"], "private": true, "hidden": true, "record_s": 86_400});
    request.mounts[0].settings = from_value(restricted).unwrap();
    request.mounts[0].djs.as_mut().unwrap().items[0].settings =
        from_value(json!({"priority": 5, "until_ms": 1})).unwrap();
    apply(&mut view, &request).unwrap();
    let before = view.catalog.mounts.clone();
    let known_settings = ["private", "hidden", "record"].map(String::from).to_vec();
    let mut request = ApplyMountsRequest { known_settings, ..station() };
    request.mounts[0].shows.as_mut().unwrap().items[1].runs = None;
    assert_eq!(apply(&mut view, &request).unwrap(), [""; 0]);
    assert_eq!(view.catalog.mounts, before);
    request.mounts[0].clear = request.known_settings.clone();
    assert_eq!(apply(&mut view, &request).unwrap(), ["change"]);
    assert!(view.catalog.mounts.values().all(|mount| !mount.private));
}

#[test]
fn omitted_setting_is_reset() {
    let (mut view, mut request) = (ClusterView::default(), station());
    apply(&mut view, &request).unwrap();
    request.mounts[0].djs.as_mut().unwrap().items[0].settings = None;
    request.mounts[0].shows.as_mut().unwrap().items[1].playlist = None;
    request.alerts.as_mut().unwrap().items[1].settings.as_mut().unwrap().conditions.clear();
    let expected = ["change dj anna", "change show Jazz", "change alert ntfy to https://ntfy.example"];
    assert_eq!(apply(&mut view, &request).unwrap(), expected);
}

#[test]
fn request_with_only_some_lists_leaves_the_mounts_as_they_are() {
    let (mut view, mut request) = (ClusterView::default(), ApplyMountsRequest { prune: true, ..station() });
    apply(&mut view, &request).unwrap();
    (request.mounts[0].settings, request.known_settings) = (None, vec!["playlist".into()]);
    assert_eq!(apply(&mut view, &request).unwrap(), [""; 0]);
    request.mounts.clear();
    assert_eq!(apply(&mut view, &request).unwrap(), [""; 0]);
}

#[test]
fn alerts_on_one_server_never_swap_their_secrets() {
    let mut view = ClusterView::default();
    apply(&mut view, &station()).unwrap();
    let mut request = ApplyMountsRequest { prune: true, ..export(&view.catalog) };
    let alerts = &mut request.alerts.as_mut().unwrap().items;
    alerts[1].settings = alerts[0].settings.clone();
    alerts.remove(0);
    let mut without_id = request.clone();
    without_id.alerts.as_mut().unwrap().items[0].id = None;
    assert!(apply(&mut view, &without_id).unwrap_err().message().contains("give its id"));
    apply(&mut view, &request).unwrap();
    assert_eq!(Vec::from_iter(view.catalog.alerts.iter().map(|it| &it.url)), ["https://ntfy.example/other"]);
}

#[test]
fn playlist_whose_tracks_are_deleted_does_not_get_the_whole_library() {
    let mut view = ClusterView::default();
    let playlist = Playlist { tracks: vec![TrackId(1)], ..Playlist::default() };
    view.catalog.library.playlists.insert("jingles".parse().unwrap(), Arc::new(playlist));
    let exported = export(&view.catalog);
    assert_eq!(apply(&mut view, &exported).unwrap(), [""; 0]);
}

fn with_playlists(playlists: &[(&str, serde_json::Value)]) -> ApplyMountsRequest {
    let items = playlists.iter().map(|(name, settings)| WantedPlaylist {
        name: (*name).into(),
        settings: from_value(settings.clone()).unwrap(),
        ..WantedPlaylist::default()
    });
    ApplyMountsRequest {
        playlists: Some(WantedPlaylists { items: items.collect() }),
        prune: true,
        ..Default::default()
    }
}

#[test]
fn clocks_are_written_after_their_steps_and_deleted_before_them() {
    let all = [
        ("hour", json!({"clock": ["hits", "break", "hits"], "slots": ["Mon-Fri 6-10"], "exclusive": true})),
        ("break", json!({"clock": ["spots"], "insert_at_minutes": ["20", "50"], "last_date": "2027-03-31"})),
        ("hits", json!({"genres": ["Pop"], "years": "1980s", "newer_than_s": 86_400, "requests": true})),
        ("spots", json!({"insert_in_clocks": true})),
    ];
    let mut view = ClusterView::default();
    let expected = ["hits", "spots", "break", "hour"].map(|name| format!("create playlist {name}"));
    assert_eq!(apply(&mut view, &with_playlists(&all)).unwrap(), expected);
    assert_eq!(apply(&mut view, &with_playlists(&all)).unwrap(), [""; 0]);
    let exported = ApplyMountsRequest { prune: true, ..export(&view.catalog) };
    assert_eq!(apply(&mut view, &exported).unwrap(), [""; 0]);
    assert_eq!(apply(&mut ClusterView::default(), &exported).unwrap().len(), 4);
    let error = apply(&mut view, &with_playlists(&all[..3])).unwrap_err();
    assert!(error.message().contains("the clock break lists spots"), "{error}");
    let expected = ["hour", "break", "hits", "spots"].map(|name| format!("delete playlist {name}"));
    assert_eq!(apply(&mut view, &with_playlists(&[])).unwrap(), expected);
}

#[test]
fn earlier_show_stays_without_inserts_and_a_track_is_exported_by_its_path() {
    let (mut view, mut request) = (ClusterView::default(), station());
    let track = Track { paths: vec!["News/latest.mp3".into()], ..Track::default() };
    view.catalog.library.tracks.insert(TrackId(7), Arc::new(track));
    let shows = &mut request.mounts[0].shows.as_mut().unwrap().items;
    shows.push(from_value(json!({"name": "Bulletin", "slots": ["Sun 9:00-9:05"], "track": "latest.mp3"})).unwrap());
    let clock = Clock { zone: TimeZone::UTC, now_ms: 1_799_190_000_000 };
    request.alerts = None;
    view.catalog = plan(&view, &request, Some(&clock)).unwrap().after;
    // Shows from before 1.1.0 are stored without inserts.
    let name = autoradio_machine::MountName::parse(&request.mounts[0].name).unwrap();
    let mount = Arc::make_mut(view.catalog.mounts.get_mut(&name).unwrap());
    mount.shows.iter_mut().find(|show| show.name == "Jazz").unwrap().inserts = false;
    assert_eq!(apply(&mut view, &request).unwrap(), [""; 0]);
    let exported = export(&view.catalog);
    let shows = &exported.mounts[0].shows.as_ref().unwrap().items;
    let show = |name: &str| shows.iter().find(|show| show.name() == name).unwrap();
    assert_eq!((show("Jazz").inserts, show("Bulletin").track()), (Some(false), "News/latest.mp3"));
    assert_eq!(apply(&mut view, &exported).unwrap(), [""; 0]);
    view.catalog.library.tracks.clear();
    let exported = export(&view.catalog);
    assert_eq!(apply(&mut view, &exported).unwrap(), [""; 0]);
}

#[test]
fn download_keeps_its_secret_through_an_export() {
    let request = |settings| {
        let items = vec![WantedDownload { mount: String::new(), settings: from_value(settings).unwrap() }];
        ApplyMountsRequest { downloads: Some(WantedDownloads { items }), prune: true, ..Default::default() }
    };
    let (mut view, url) = (ClusterView::default(), "https://u:secret@news.example/a.mp3");
    let first = request(json!({"path": "News/a.mp3", "url": url, "max_age_s": 7_200}));
    assert_eq!(apply(&mut view, &first).unwrap(), ["create download News/a.mp3"]);
    let exported = export(&view.catalog);
    assert!(!format!("{exported:?}").contains("secret"));
    assert_eq!(apply(&mut view, &exported).unwrap(), [""; 0]);
    assert!(apply(&mut ClusterView::default(), &exported).is_err());
    let second = request(json!({"path": "News/a.mp3", "url": url}));
    assert_eq!(apply(&mut view, &second).unwrap(), ["change download News/a.mp3"]);
    assert_eq!(apply(&mut view, &second).unwrap(), [""; 0]);
    let other = request(json!({"path": "News/b.mp3", "url": url}));
    assert_eq!(apply(&mut view, &other).unwrap(), ["delete download News/a.mp3", "create download News/b.mp3"]);
}

#[test]
fn changes_have_the_warnings_of_the_single_commands() {
    let (mut view, mut request) = (ClusterView::default(), ApplyMountsRequest { prune: true, ..station() });
    apply(&mut view, &request).unwrap();
    request.mounts[0].shows = Some(WantedShows::default());
    request.playlists.as_mut().unwrap().items[0].content =
        Some(PlaylistContent { folders: vec!["Jaz".into()], ..PlaylistContent::default() });
    let warnings = plan(&view, &request, Some(&Clock { zone: TimeZone::UTC, now_ms: 0 })).unwrap().warnings;
    let expected = ["playlist \"night\": the folder Jaz has no tracks for this playlist yet"];
    assert_eq!(warnings, expected);
}

#[test]
fn aliases_may_name_a_new_show_and_are_pruned_without_the_mounts() {
    let list = |items| Some(WantedAliases { items: from_value(items).unwrap() });
    let stream = json!({"address": ":8005/", "mount": "/live.mp3"});
    let feed = json!({"address": "/feed", "mount": "/live.mp3", "kind": "feed", "show": "jazz"});
    let mut view = ClusterView::default();
    let changes = apply(&mut view, &ApplyMountsRequest { aliases: list(json!([stream, feed])), ..station() }).unwrap();
    assert!(changes.contains(&"create alias /feed".to_owned()), "{changes:?}");
    let exported = ApplyMountsRequest { aliases: export(&view.catalog).aliases, prune: true, ..Default::default() };
    assert_eq!(apply(&mut view, &exported).unwrap(), [""; 0]);
    let fewer = ApplyMountsRequest { aliases: list(json!([stream])), ..exported };
    assert_eq!(apply(&mut view, &fewer).unwrap(), ["delete alias /feed"]);
    let typo = ApplyMountsRequest { aliases: list(json!([{"address": "/x", "mount": "/lve.mp3"}])), ..fewer };
    assert!(apply(&mut view, &typo).unwrap_err().message().contains("there is no mount /lve.mp3"));
}

#[test]
fn dj_takes_an_existing_hash_and_keeps_it_when_none_is_given() {
    let hash = |passes: u32| format!("$argon2id$v=19$m=65536,t={passes},p=1${}${}", "A".repeat(22), "A".repeat(43));
    let mut view = ClusterView::default();
    let mut stored_after = |given: &str| {
        let mut request = station();
        request.mounts[0].djs.as_mut().unwrap().items[0].password_hash = given.into();
        apply(&mut view, &request).map_err(|status| status.message().to_owned())?;
        Ok::<_, String>(view.catalog.mounts.values().next().unwrap().djs["anna"].password_hash.clone())
    };
    assert_eq!(stored_after(&hash(4)), Ok(hash(4)));
    assert_eq!(stored_after(""), Ok(hash(4)));
    assert_eq!(stored_after(&hash(3)), Ok(hash(3)));
    assert!(stored_after(&hash(5)).unwrap_err().contains("costs too much"));
    assert!(stored_after("plain text").unwrap_err().contains("is not a password hash"));
}
