//! Serves the console's page at `/admin/`, a path that it shares with Icecast's statistics.

use autoradio_admin::Context;
use autoradio_icy::{
    forwarded::Client,
    head::RequestHead,
    route::{table::CONSOLE_PATH, wants_console},
};
use axum::{
    Extension, Router,
    extract::{Request, State},
    http::Method,
    middleware::{Next, from_fn_with_state},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};

/// Icecast's and SHOUTcast's admin pages, with the console in front of them.
pub(super) fn with_panels(context: Context) -> Router {
    autoradio_admin::panels(context.clone())
        .route_layer(from_fn_with_state(context, console_for_browsers))
        .route("/admin", get(|| async { Redirect::temporary(CONSOLE_PATH) }))
}

async fn console_for_browsers(
    State(context): State<Context>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
    request: Request,
    next: Next,
) -> Response {
    if head.path == CONSOLE_PATH && matches!(*request.method(), Method::GET | Method::HEAD) && wants_console(&head) {
        return match autoradio_api::login_redirect(&context, &client, &head) {
            Some(base) => Redirect::temporary(&format!("{base}{CONSOLE_PATH}")).into_response(),
            None => autoradio_console::shell(),
        };
    }
    next.run(request).await
}
