//! Icecast's and SHOUTcast's admin pages, used by station control panels. Any node responds for the whole cluster on
//! its HTTP port.

mod accounts;
mod icecast;
mod listeners;
mod login;
mod shoutcast;

use autoradio_http::{
    pages::to_front_page,
    panel::rules::{
        Station,
        icecast::{Server, server_version},
    },
};
use autoradio_icy::{forwarded::Client, head::RequestHead, route::table::panel_paths, xml::Format};
use autoradio_machine::MountName;
use autoradio_placement::{ClusterView, replication::log_holders::LogHolders};
use autoradio_proto::failure;
use axum::{
    Extension, Router,
    extract::State,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
    routing::get,
};
use tonic::{Code, Status};

use super::service::view_now;
use crate::context::Context;

/// A page's MIME type and body, or the error.
type Page = Result<(&'static str, String), Status>;

/// A panel's request.
struct PanelRequest {
    context: Context,
    view: ClusterView,
    client: Client,
    head: RequestHead,
    /// HTML for the `.xsl` URLs, otherwise XML.
    format: Format,
}

impl PanelRequest {
    /// Returns the panel data (`Station`) of each of these mounts. Unknown mounts are skipped.
    fn stations<'a>(&'a self, names: &'a [MountName]) -> Vec<Station<'a>> {
        let logs = LogHolders::of_mounts(&self.view, names);
        let now_ms = self.context.clock.now_ms();
        names.iter().filter_map(|name| Station::of(&self.view, &logs, name, now_ms)).collect()
    }

    /// The host name that the client requested.
    fn host(&self) -> &str {
        self.client.host.as_deref().or(self.view.settings.domain()).unwrap_or("localhost")
    }

    fn server(&self) -> Server<'_> {
        Server::of(&self.view, self.client.scheme(), self.host())
    }

    fn station<'a>(&'a self, name: &'a MountName) -> Result<Station<'a>, Status> {
        self.stations(std::slice::from_ref(name)).pop().ok_or_else(no_source)
    }

    /// Rejects changes triggered from a web page (CSRF). A browser sends its saved password even when another site
    /// triggers the request.
    fn may_change(&self) -> Result<(), Status> {
        let is_from_a_page = match self.head.header("sec-fetch-site") {
            Some(site) => site != "none",
            // Over plain HTTP, browsers may omit `Sec-Fetch-Site`. Detect a browser by other headers that only browsers
            // send.
            None => {
                let has = |name| self.head.header(name).is_some();
                let is_browser = has("upgrade-insecure-requests")
                    || (self.head.user_agent().starts_with("Mozilla/") && has("accept-language"));
                has("origin") || has("referer") || (is_browser && has("authorization"))
            }
        };
        match is_from_a_page || self.head.method == "HEAD" {
            true => {
                Err(Status::permission_denied("HEAD requests and links on web pages are not allowed to make changes"))
            }
            false => Ok(()),
        }
    }
}

/// The error for an unknown mount, in Icecast's wording.
fn no_source() -> Status {
    failure::invalid("Source does not exist")
}

fn missing(parameter: &str) -> Status {
    failure::invalid(format!("Missing parameter: {parameter}="))
}

/// Routes for the admin pages.
pub fn panels(context: Context) -> Router {
    panel_paths().fold(Router::new(), |router, path| router.route(path, get(serve))).with_state(context)
}

async fn serve(
    State(context): State<Context>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
) -> Response {
    let format = if head.path.ends_with(".xsl") || head.path == "/admin/" { Format::Html } else { Format::Xml };
    let call = PanelRequest { view: view_now(&context), context, client, head, format };
    let page = match (call.head.path.as_str(), call.head.path.strip_prefix("/admin/")) {
        ("/auth.xsl", _) => return to_front_page().await,
        ("/server_version.xsl", _) => Ok((format.mime(), server_version(&call.server()))),
        (_, Some("")) => icecast::serve(&call, "stats").await,
        (_, Some(command)) => icecast::serve(&call, command.trim_end_matches(".xml").trim_end_matches(".xsl")).await,
        (_, None) => shoutcast::serve(&call).await,
    };
    let (status, (mime, body)) = match page {
        Ok(page) => (StatusCode::OK, page),
        Err(refusal) => (http_status(refusal.code()), (format.mime(), format.response(refusal.message(), false))),
    };
    let headers = [
        (header::CONTENT_TYPE, mime),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
        // Allow any origin. With `*`, browsers still hide responses fetched with a remembered password from scripts.
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
    ];
    let mut answer = (status, headers, body).into_response();
    if status == StatusCode::UNAUTHORIZED {
        answer.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"autoradio\""));
    }
    answer
}

fn http_status(code: Code) -> StatusCode {
    match code {
        Code::InvalidArgument | Code::FailedPrecondition => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    }
}
