//! Serves `/api/live/nowplaying/sse`: server-sent events in the framing of Centrifugo, which AzuraCast's widgets expect.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_icy::{forwarded::Client, head::RequestHead};
use autoradio_runtime::aligned;
use axum::{
    Extension,
    body::Body,
    extract::State,
    http::{HeaderName, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures_util::{StreamExt, stream};
use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;

use super::{Site, base_url, error, site::Snapshot, unknown_station};

/// How often a connection checks for a new song.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// After this many polls, every station is sent again, with its current listener count. This also keeps the connection
/// alive.
const POLLS_PER_REFRESH: u32 = 15;
/// The most stations per connection. A client that wants more polls `/api/nowplaying`.
const STATIONS_MAX: usize = 32;
const STATION_PREFIX: &str = "station:";

/// The query parameter `cf_connect`.
#[derive(Deserialize)]
struct Connect {
    subs: BTreeMap<String, IgnoredAny>,
}

struct Channel {
    /// The channel's name as a JSON string.
    name: String,
    /// The station's id or shortcode.
    station: String,
    /// The song of the last event.
    song: Option<(u64, u32)>,
}

struct Subscription {
    site: Arc<Site>,
    base: String,
    channels: Vec<Channel>,
    polls: u32,
}

impl Channel {
    /// The station's state, if its song has changed or `always` is set. Nothing is sent for a station that is no longer
    /// listed.
    fn publication(&mut self, snapshot: &Snapshot, base: &str, always: bool) -> serde_json::Result<Option<String>> {
        let Some(station) = snapshot.stations.get(&self.station) else { return Ok(None) };
        let (json, now_s) = (snapshot.station_json(station)?, snapshot.now_ms / 1_000);
        let has_changed = std::mem::replace(&mut self.song, json.song) != json.song;
        Ok((has_changed || always)
            .then(|| format!(r#"{{"data":{{"np":{},"current_time":{now_s}}}}}"#, json.template.complete(base))))
    }
}

impl Subscription {
    /// The first event, which has the current state of each station.
    fn connect_event(&mut self, snapshot: &Snapshot) -> serde_json::Result<String> {
        let mut subs = Vec::new();
        for channel in &mut self.channels {
            let publication = channel.publication(snapshot, &self.base, true)?.unwrap_or_default();
            subs.push(format!(r#"{}:{{"publications":[{publication}]}}"#, channel.name));
        }
        let (subs, now_ms) = (subs.join(","), snapshot.now_ms);
        Ok(event(&format!(r#"{{"connect":{{"subs":{{{subs}}},"ping":{POLLS_PER_REFRESH},"time":{now_ms}}}}}"#)))
    }

    /// Waits for the next events. Returns `None` when the node stops.
    async fn next_events(&mut self) -> serde_json::Result<Option<String>> {
        while self.site.context.stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await.is_some() {
            self.polls = (self.polls + 1) % POLLS_PER_REFRESH;
            let (snapshot, is_refresh, mut events) = (self.site.snapshot(), self.polls == 0, String::new());
            for channel in &mut self.channels {
                if let Some(publication) = channel.publication(&snapshot, &self.base, is_refresh)? {
                    events += &event(&format!(r#"{{"channel":{},"pub":{publication}}}"#, channel.name));
                }
            }
            if !events.is_empty() {
                return Ok(Some(events));
            }
            if is_refresh {
                // An empty object is Centrifugo's ping.
                return Ok(Some(event("{}")));
            }
        }
        Ok(None)
    }
}

fn event(json: &str) -> String {
    format!("data: {json}\n\n")
}

pub(super) async fn subscribe(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
) -> Response {
    let connect = head.parameter("cf_connect").and_then(|json| serde_json::from_str::<Connect>(json).ok());
    let channel = |name: String| {
        let station = name.strip_prefix(STATION_PREFIX)?.to_owned();
        Some(Channel { name: Value::from(name).to_string(), station, song: None })
    };
    let channels: Vec<_> =
        connect.into_iter().flat_map(|connect| connect.subs.into_keys()).filter_map(channel).collect();
    if !(1..=STATIONS_MAX).contains(&channels.len()) {
        let example = r#"{"subs":{"station:live_mp3":{}}}"#;
        let message = format!("The parameter cf_connect must name 1 to {STATIONS_MAX} stations, such as {example}.");
        return error(StatusCode::BAD_REQUEST, &message);
    }
    let snapshot = site.snapshot();
    if channels.iter().all(|channel| snapshot.stations.get(&channel.station).is_none()) {
        return unknown_station();
    }
    let mut subscription = Subscription { base: base_url(&site, &client), site, channels, polls: 0 };
    let first = subscription.connect_event(&snapshot);
    let later = stream::try_unfold(subscription, |mut subscription| async move {
        Ok::<_, serde_json::Error>(subscription.next_events().await?.map(|events| (events, subscription)))
    });
    // nginx buffers a proxied response unless it has the second header.
    let headers = [(header::CONTENT_TYPE, "text/event-stream"), (HeaderName::from_static("x-accel-buffering"), "no")];
    (headers, Body::from_stream(stream::iter([first]).chain(later))).into_response()
}
