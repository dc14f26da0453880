//! The HTTP API below `/api/v1/`, which the console and scripts use.
//!
//! Read [`router`] first. Handlers translate between HTTP and the admin service of `autoradio-admin`, which radioctl
//! also calls. Permissions and validation live there, not here.

mod auth;
#[cfg(test)]
mod console_types;
mod dj;
mod live;
mod openapi;
mod resources;
mod web;

pub use auth::{has_token_for_all_mounts, login_redirect, require_login};
use autoradio_admin::Context;
use axum::{
    Router,
    http::{Method, StatusCode, header},
    middleware::from_fn,
    response::IntoResponse,
    routing::{any, get},
};
use bytes::Bytes;
use utoipa::openapi::OpenApi;
use utoipa_axum::router::OpenApiRouter;

use crate::web::{Api, Problem};

const BASE: &str = "/api/v1";

/// All routes, and the OpenAPI document that describes them.
fn routes() -> (Router<Api>, OpenApi) {
    let routes = resources::routes().merge(auth::routes()).merge(dj::routes()).merge(live::routes());
    let (router, mut document) = OpenApiRouter::default().nest(BASE, routes).split_for_parts();
    openapi::complete(&mut document);
    (router, document)
}

/// The routes below `/api/v1/`, including the OpenAPI document that describes them.
pub fn router(context: Context) -> Router {
    let api = Api::new(context);
    let (router, document) = routes();
    let document = document.to_json().map(Bytes::from).map_err(|error| Problem::internal(error.to_string()));
    let document = document.map(|json| ([(header::CONTENT_TYPE, "application/json")], json));
    router
        .route(&format!("{BASE}/openapi.json"), get(move || std::future::ready(document.clone().into_response())))
        .method_not_allowed_fallback(wrong_method)
        .route(BASE, any(no_route))
        .route(&format!("{BASE}/"), any(no_route))
        .route(&format!("{BASE}/{{*rest}}"), any(no_route))
        .layer(from_fn(web::compress))
        .layer(from_fn(auth::cors))
        .with_state(api)
}

async fn no_route() -> Problem {
    Problem::not_found(format!(
        "no such route; see {BASE}/openapi.json. In a path, write a mount such as /dj/live.mp3 as dj%2Flive.mp3"
    ))
}

async fn wrong_method(method: Method) -> Problem {
    Problem::new(StatusCode::METHOD_NOT_ALLOWED, format!("this route does not support {method}; see the Allow header"))
}
