//! A published show of the DJ `anna` on the private mount, with an episode and an uploaded file.

use jiff::{Timestamp, ToSpan, tz::TimeZone};
use serde_json::{Value, json};

use super::{
    super::{mp3, text},
    station::Station,
};

const SHOWS: &str = "mounts/members%2Flive/shows";

/// Adds the show, and the placeholders that name it and its audio.
pub(super) async fn add(station: &mut Station) {
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    let (past, future) = ((today - 2.days()).to_string(), (today + 2.days()).to_string());
    // The show never ends, because its DJ may send only during it.
    let show =
        json!({ "name": "Night", "slots": ["daily 00:00-24:00"], "from": past, "djs": ["anna"], "podcast": true });
    station.owner.send(&format!("POST {SHOWS}"), show).await.expect(201);
    upload(station, &format!("broadcasts/{future}/upload")).await;
    let episode = upload(station, &format!("episodes/{past}/audio")).await["episode"].take();
    let [show_id, id, version] = ["show_id", "id", "version"].map(|field| text(&episode[field]).to_owned());
    station.placeholders.extend([
        ("{past}", past),
        ("{future}", future),
        ("{show-folder}", format!("/api/shows/members/live/{show_id}")),
        ("{episode}", id),
        ("{version}", version),
    ]);
}

async fn upload(station: &Station, path: &str) -> Value {
    let (audio, mut offset) = (mp3(100), 0);
    loop {
        let line = format!("POST {SHOWS}/Night/{path}?name=a.mp3&bytes={}&key=a&offset={offset}", audio.len());
        let reply = station.owner.raw(&line, &[], audio[offset..].to_vec()).await.expect(200);
        if reply["state"] == "added" {
            return reply;
        }
        offset = reply["offset"].as_u64().expect("the reply has an offset") as usize;
    }
}
