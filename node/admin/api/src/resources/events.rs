//! Live events, as server-sent events.

use std::{convert::Infallible, time::Duration};

use autoradio_machine::Topic;
use autoradio_proto::admin::{EventInfo, EventsRequest, ops_server::Ops};
use axum::{
    extract::State,
    http::StatusCode,
    response::{IntoResponse, Response, Sse, sse::Event},
};
use futures_util::{
    StreamExt,
    stream::{self, BoxStream},
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Interval, MissedTickBehavior, interval},
};
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::cluster;
use crate::{
    auth::Login,
    web::{Api, Problem, Query},
};

/// Limits the open streams, because each one computes the cluster's status.
static STREAMS: Semaphore = Semaphore::const_new(64);
/// How often a stream checks its login, and sends the status or a keep-alive comment.
const STATUS_INTERVAL: Duration = Duration::from_secs(2);
const STATUS: &str = "status";

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(follow_events))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct EventsQuery {
    /// The events to send, separated by commas: `status`, `source-up`, `source-down`, `title`, `listener-in`,
    /// `listener-out`, `node-down`, `node-up`. The default is all.
    types: Option<String>,
}

/// The names of the events that a client wants. `None` selects all.
struct Filter(Option<Vec<String>>);

impl Filter {
    fn parse(types: Option<&str>) -> Result<Self, Problem> {
        let names: Option<Vec<String>> = types.map(|types| types.split(',').map(|name| name.trim().into()).collect());
        for name in names.iter().flatten().filter(|name| *name != STATUS) {
            serde_json::from_value::<Topic>(name.as_str().into())
                .map_err(|error| Problem::invalid(format!("invalid event type: {error}, or `{STATUS}`")))?;
        }
        Ok(Self(names))
    }

    fn accepts(&self, name: &str) -> bool {
        self.0.as_ref().is_none_or(|names| names.iter().any(|it| it == name))
    }

    fn is_status_only(&self) -> bool {
        self.0.as_ref().is_some_and(|names| names.iter().all(|name| name == STATUS))
    }
}

fn json_event(name: &str, data: &impl Serialize) -> Event {
    Event::default().event(name).data(serde_json::to_string(data).unwrap_or_default())
}

struct Subscription {
    api: Api,
    login: Login,
    filter: Filter,
    cluster_events: BoxStream<'static, Result<EventInfo, tonic::Status>>,
    ticks: Interval,
    _permit: SemaphorePermit<'static>,
}

impl Subscription {
    /// Waits for the next event. An error ends the stream.
    async fn next(&mut self) -> Result<Event, Problem> {
        loop {
            let received = tokio::select! {
                _ = self.ticks.tick() => None,
                received = self.cluster_events.next() => Some(received),
            };
            if !self.login.is_current() {
                return Err(Problem::unauthenticated("the login has ended; log in again"));
            }
            match received {
                None if self.filter.accepts(STATUS) => {
                    return Ok(json_event(STATUS, &cluster::status(&self.api, &self.login).await?));
                }
                None => return Ok(Event::default().comment("")),
                Some(None) => return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "this node is shutting down")),
                Some(Some(info)) => {
                    if let Some(event) = self.convert(&info?) {
                        return Ok(event);
                    }
                }
            }
        }
    }

    fn convert(&self, info: &EventInfo) -> Option<Event> {
        if !info.notice.is_empty() {
            return Some(json_event("notice", &serde_json::json!({ "text": info.notice })));
        }
        let data: serde_json::Value = serde_json::from_str(&info.json).ok()?;
        // A line break in an event's name would end the field.
        let name = data.get("event")?.as_str().filter(|name| !name.contains(['\r', '\n']))?;
        self.filter.accepts(name).then(|| json_event(name, &data))
    }
}

/// Follow live events
///
/// `status` carries the body of `/status`, at once and then every 2 seconds. The events of all nodes carry the JSON
/// that a webhook receives. `notice` reports from which nodes events arrive, and when some were lost. `end` carries a
/// problem and is the last event, for example after a logout. Missed events are not replayed.
#[utoipa::path(
    get, path = "/events", tag = "events", params(EventsQuery),
    responses((status = 200, description = "Server-sent events", body = String, content_type = "text/event-stream"))
)]
async fn follow_events(
    State(api): State<Api>,
    login: Login,
    Query(query): Query<EventsQuery>,
) -> Result<Response, Problem> {
    api.admin.check_viewer(&login.requester()).await?;
    let filter = Filter::parse(query.types.as_deref())?;
    let permit = STREAMS.try_acquire().map_err(|_| {
        Problem::new(
            StatusCode::TOO_MANY_REQUESTS,
            "too many event streams on this node; close one, or use another node",
        )
    })?;
    let cluster_events = if filter.is_status_only() {
        stream::pending().boxed()
    } else {
        api.admin.events(login.request(EventsRequest {})).await?.into_inner().boxed()
    };
    let mut ticks = interval(STATUS_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let subscription = Subscription { api, login, filter, cluster_events, ticks, _permit: permit };
    let events = stream::unfold(Some(subscription), |subscription| async move {
        let mut subscription = subscription?;
        Some(match subscription.next().await {
            Ok(event) => (Ok::<_, Infallible>(event), Some(subscription)),
            Err(problem) => (Ok(json_event("end", &problem)), None),
        })
    });
    // nginx would otherwise hold events back until its buffer is full.
    Ok(([("x-accel-buffering", "no")], Sse::new(events)).into_response())
}
