//! Plans whole configurations, and checks that an export applies without a change.

use std::sync::Arc;

use autoradio_machine::library::{Playlist, TrackId};
use autoradio_proto::admin::{
    PlaylistContent, WantedAlert, WantedAlerts, WantedDj, WantedDjs, WantedMount, WantedPlaylist, WantedPlaylists,
    WantedShows,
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
            items: vec![WantedDj { name: "anna".into(), settings: from_value(json!({"priority": 5})).unwrap() }],
        }),
        shows: Some(WantedShows { items: from_value(shows).unwrap() }),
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
    view.catalog = plan.after;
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
fn omitted_setting_is_reset() {
    let (mut view, mut request) = (ClusterView::default(), station());
    apply(&mut view, &request).unwrap();
    request.mounts[0].djs.as_mut().unwrap().items[0].settings = None;
    request.mounts[0].shows.as_mut().unwrap().items[1].runs = None;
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

#[test]
fn changes_have_the_warnings_of_the_single_commands() {
    let (mut view, mut request) = (ClusterView::default(), ApplyMountsRequest { prune: true, ..station() });
    apply(&mut view, &request).unwrap();
    request.mounts[0].shows = Some(WantedShows::default());
    request.playlists.as_mut().unwrap().items[0].content =
        Some(PlaylistContent { folders: vec!["Jaz".into()], ..PlaylistContent::default() });
    let warnings = plan(&view, &request, Some(&Clock { zone: TimeZone::UTC, now_ms: 0 })).unwrap().warnings;
    let expected = [
        "/live.mp3: show \"Jazz\": anna has no show or slot any more, and may now send at any time",
        "playlist \"night\": the folder Jaz has no tracks for this playlist yet",
    ];
    assert_eq!(warnings, expected);
}
