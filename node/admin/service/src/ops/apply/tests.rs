//! Plans whole configurations, and checks that an export applies without a change.

use std::sync::Arc;

use autoradio_proto::admin::{
    WantedAlerts, WantedDj, WantedDjs, WantedMount, WantedPlaylist, WantedPlaylists, WantedShows,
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
        alerts: Some(WantedAlerts { items: from_value(alerts).unwrap() }),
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
    request.alerts.as_mut().unwrap().items[1].conditions.clear();
    let expected = ["change dj anna", "change show Jazz", "change alert ntfy to https://ntfy.example"];
    assert_eq!(apply(&mut view, &request).unwrap(), expected);
}
