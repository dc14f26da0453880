//! Serves AzuraCast's routes for song requests.

use std::sync::Arc;

use autoradio_access::{Applicant, Denial};
use autoradio_http::pages::is_automatic;
use autoradio_icy::{forwarded::Client, head::RequestHead, response_heads::RefusalReason, target::percent_encode};
use autoradio_machine::MountName;
use axum::{
    Extension, Json,
    extract::{Path, State},
    http::{HeaderName, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use serde_json::json;

use super::{Site, base_url, typed_error, unknown_station};
use crate::rules::{
    cover::Cover,
    requests::{
        Refusal, addressed_mount,
        listing::{ListQuery, Urls, without_parameters},
    },
    stations::{is_listed, source_of},
};

const ACCEPTED: &str = "Your request was received. The song plays as soon as the station's rules allow it.";
/// The number of songs that match. It shows whether a list without pages is complete.
const TOTAL_COUNT: HeaderName = HeaderName::from_static("x-total-count");

/// A client that the mount's access rules have admitted.
struct Admission {
    /// The mount that has the playlists.
    source: MountName,
    /// The query that passes the client's credentials on.
    credentials: String,
    cover: Cover,
}

/// Returns `None` for a mount that is hidden or does not exist.
async fn admit(site: &Site, key: &str, client: &Client, head: &RequestHead) -> Result<Option<Admission>, Denial> {
    let (access, catalog) = (&site.context.access, site.context.raft.catalog());
    let mount = addressed_mount(&catalog, &site.snapshot().stations, key);
    let Some((mount, settings)) = mount.and_then(|mount| catalog.mounts.get_key_value(&mount)) else { return Ok(None) };
    let head = without_parameters(head);
    let applicant = Applicant { mount, settings, head: &head, client };
    // Only an authentication backend needs a session. Finding one takes requests to other nodes.
    if access.screen(&applicant).await?.needs_backend() {
        access.join(&applicant).await?;
    }
    Ok(Some(Admission {
        source: source_of(&catalog, mount).clone(),
        credentials: access.credentials_query(&applicant),
        cover: if is_listed(&catalog, mount) { Cover::of_mount(&catalog, mount) } else { Cover::Default },
    }))
}

fn status_code(status: u16) -> StatusCode {
    StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

fn denied(denial: Denial) -> Response {
    let status = status_code(RefusalReason::from(denial).status());
    let mut response = typed_error(status, "AccessDenied", &denial.to_string());
    if status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"autoradio\""));
    }
    response
}

fn refused(refusal: Refusal) -> Response {
    let (status, kind) = refusal.status_and_type();
    let mut response = typed_error(status_code(status), kind, &refusal.to_string());
    if let Some(seconds) = refusal.retry_after_s() {
        let headers = response.headers_mut();
        headers.insert(header::RETRY_AFTER, seconds.into());
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, header::RETRY_AFTER.into());
    }
    response
}

pub(super) async fn list(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
    Path(station): Path<String>,
) -> Response {
    let Admission { source, credentials, cover } = match admit(&site, &station, &client, &head).await {
        Ok(Some(admission)) => admission,
        Ok(None) => return unknown_station(),
        Err(denial) => return denied(denial),
    };
    let base = base_url(&site, &client);
    let station_path = format!("/api/station/{}", percent_encode(&station, b"-._~"));
    let urls = Urls { default_art: cover.url(&base), base, station_path, credentials };
    match site.requests.list(&source, client.address.ip(), ListQuery::of(&head), urls).await {
        Ok((json, total)) => {
            let headers = [
                (header::CONTENT_TYPE, HeaderValue::from_static("application/json")),
                (header::ACCESS_CONTROL_EXPOSE_HEADERS, TOTAL_COUNT.into()),
                (TOTAL_COUNT, total.into()),
            ];
            (headers, json).into_response()
        }
        Err(refusal) => refused(refusal),
    }
}

/// AzuraCast also takes a request by `GET`, and some widgets use that.
pub(super) async fn submit(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
    Path((station, song)): Path<(String, String)>,
) -> Response {
    if is_automatic(&head) {
        return refused(Refusal::Robot);
    }
    let source = match admit(&site, &station, &client, &head).await {
        Ok(Some(admission)) => admission.source,
        Ok(None) => return unknown_station(),
        Err(denial) => return denied(denial),
    };
    match site.requests.submit(&source, client.address.ip(), &song).await {
        Ok(()) => Json(json!({ "success": true, "message": ACCEPTED, "formatted_message": ACCEPTED })).into_response(),
        Err(refusal) => refused(refusal),
    }
}
