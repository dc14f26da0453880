//! Now-playing updates in the messages of Centrifugo, which AzuraCast's widgets expect. Server-sent events and the
//! WebSocket both carry them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_runtime::aligned;
use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;

use super::{Site, UNKNOWN_STATION, site::Snapshot};

/// How often a connection checks for a new song.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// After this many polls, every station is sent again, with its current listener count. This also keeps the connection
/// alive.
const POLLS_PER_REFRESH: u32 = 15;
/// The most stations per connection. A client that wants more polls `/api/nowplaying`.
const STATIONS_MAX: usize = 32;
const STATION_PREFIX: &str = "station:";

/// The reason why a client cannot subscribe. A WebSocket's close frame has room for 123 bytes of it.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error(r#"Subscribe to 1 to {STATIONS_MAX} stations with JSON such as {{"subs":{{"station:live_mp3":{{}}}}}}."#)]
    Invalid,
    #[error("{UNKNOWN_STATION}")]
    UnknownStation,
}

/// A client's request.
#[derive(Deserialize)]
struct Connect {
    subs: BTreeMap<String, IgnoredAny>,
}

struct Channel {
    /// The channel's name as a JSON string.
    name: String,
    /// The station's id or shortcode.
    station: String,
    /// The song of the last message.
    song: Option<(u64, u32)>,
}

pub(super) struct Subscription {
    site: Arc<Site>,
    base: String,
    channels: Vec<Channel>,
    polls: u32,
    is_connected: bool,
}

impl Channel {
    /// The station's state, if its song has changed or `always` is set. Nothing is sent for a station that is no longer
    /// listed.
    fn publication(&mut self, snapshot: &Snapshot, base: &str, always: bool) -> serde_json::Result<Option<String>> {
        let Some(station) = snapshot.stations.get(&self.station) else { return Ok(None) };
        let (json, now_s) = (snapshot.station_json(station)?, snapshot.now_ms / 1_000);
        let has_changed = std::mem::replace(&mut self.song, json.song) != json.song;
        Ok((has_changed || always).then(|| {
            format!(r#"{{"data":{{"np":{},"triggers":[],"current_time":{now_s}}}}}"#, json.template.complete(base))
        }))
    }
}

impl Subscription {
    /// `request` is the client's JSON. At least one of its stations must be listed.
    pub(super) fn new(site: Arc<Site>, base: String, request: &str) -> Result<Self, Refusal> {
        let Connect { subs } = serde_json::from_str(request).map_err(|_| Refusal::Invalid)?;
        let channel = |name: String| {
            let station = name.strip_prefix(STATION_PREFIX)?.to_owned();
            Some(Channel { name: Value::from(name).to_string(), station, song: None })
        };
        let (channels, snapshot) = (subs.into_keys().filter_map(channel).collect::<Vec<_>>(), site.snapshot());
        if !(1..=STATIONS_MAX).contains(&channels.len()) {
            return Err(Refusal::Invalid);
        }
        if channels.iter().all(|channel| snapshot.stations.get(&channel.station).is_none()) {
            return Err(Refusal::UnknownStation);
        }
        Ok(Self { site, base, channels, polls: 0, is_connected: false })
    }

    /// The first message, which has the current state of each station.
    fn connect_message(&mut self, snapshot: &Snapshot) -> serde_json::Result<String> {
        let mut subs = Vec::new();
        for channel in &mut self.channels {
            let publication = channel.publication(snapshot, &self.base, true)?.unwrap_or_default();
            subs.push(format!(r#"{}:{{"publications":[{publication}]}}"#, channel.name));
        }
        let (subs, now_ms) = (subs.join(","), snapshot.now_ms);
        Ok(format!(r#"{{"connect":{{"subs":{{{subs}}},"ping":{POLLS_PER_REFRESH},"time":{now_ms}}}}}"#))
    }

    /// Waits for the next messages. Returns `None` when the node stops.
    pub(super) async fn next_messages(&mut self) -> serde_json::Result<Option<Vec<String>>> {
        if !std::mem::replace(&mut self.is_connected, true) {
            let snapshot = self.site.snapshot();
            return Ok(Some(vec![self.connect_message(&snapshot)?]));
        }
        while self.site.context.stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await.is_some() {
            self.polls = (self.polls + 1) % POLLS_PER_REFRESH;
            let (snapshot, is_refresh, mut messages) = (self.site.snapshot(), self.polls == 0, Vec::new());
            for channel in &mut self.channels {
                if let Some(publication) = channel.publication(&snapshot, &self.base, is_refresh)? {
                    messages.push(format!(r#"{{"channel":{},"pub":{publication}}}"#, channel.name));
                }
            }
            if !messages.is_empty() {
                return Ok(Some(messages));
            }
            if is_refresh {
                // An empty object is Centrifugo's ping.
                return Ok(Some(vec!["{}".to_owned()]));
            }
        }
        Ok(None)
    }
}
