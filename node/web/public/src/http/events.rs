//! Serves `/api/live/nowplaying/sse`: a subscription as server-sent events.

use std::sync::Arc;

use autoradio_icy::{forwarded::Client, head::RequestHead};
use axum::{
    Extension,
    body::Body,
    extract::State,
    http::{HeaderName, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures_util::stream;

use super::{
    Site, base_url, error,
    subscription::{Refusal, Subscription},
    unknown_station,
};

pub(super) async fn subscribe(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
) -> Response {
    let base = base_url(&site, &client);
    let subscription = match Subscription::new(site, base, head.parameter("cf_connect").unwrap_or_default()) {
        Ok(subscription) => subscription,
        Err(Refusal::UnknownStation) => return unknown_station(),
        Err(invalid) => {
            return error(StatusCode::BAD_REQUEST, &format!("The parameter cf_connect is invalid. {invalid}"));
        }
    };
    let events = stream::try_unfold(subscription, |mut subscription| async move {
        let frame =
            |messages: Vec<String>| messages.iter().fold(String::new(), |all, json| all + "data: " + json + "\n\n");
        Ok::<_, serde_json::Error>(subscription.next_messages().await?.map(|messages| (frame(messages), subscription)))
    });
    // nginx buffers a proxied response unless it has the second header.
    let headers = [(header::CONTENT_TYPE, "text/event-stream"), (HeaderName::from_static("x-accel-buffering"), "no")];
    (headers, Body::from_stream(events)).into_response()
}
