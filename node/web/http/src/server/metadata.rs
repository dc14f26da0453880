//! Title updates: Icecast's `/admin/metadata` and SHOUTcast's `/admin.cgi`.

use autoradio_icy::{
    response_heads::{METADATA_UPDATED, RefusalReason, document, metadata},
    route, shoutcast, xml,
};
use autoradio_machine::MountName;
use autoradio_placement::{mounts::alias, routing::shoutcast_mounts};
use autoradio_stream::ingest::{Credentials, IngestError, Purpose, TitleOutcome};
use autoradio_text::Title;
use socket2::SockRef;

use super::{ConnectionError, auth, date, request::Request, state::ServerState};
use crate::{context::Context, panel::rules::ADMIN};

/// The response for a format without titles. The part before the colon is Icecast's wording.
const TITLES_UNSUPPORTED: &str =
    "Mountpoint will not accept URL updates: WebM and video cannot carry a title, so only the status shows it";

/// Handles a title update. `password` is SHOUTcast's `pass` query parameter.
pub(crate) async fn serve(
    front: &ServerState,
    request: Request,
    mount: &MountName,
    title: Option<Title>,
    password: Option<&str>,
) -> Result<(), ConnectionError> {
    let ctx = front.context();
    let credentials = credentials(ctx, &request, mount, password);
    update(ctx, request, mount, &credentials, title).await
}

/// Handles a title update of a SHOUTcast encoder, which names no mount. The port and the password select the mount.
pub(crate) async fn serve_shoutcast(
    front: &ServerState,
    request: Request,
    password: &str,
) -> Result<(), ConnectionError> {
    let (ctx, head) = (front.context(), &request.head);
    let local = request.stream.socket().map(|socket| SockRef::from(&socket).local_addr()).transpose()?;
    let port = local.and_then(|address| address.as_socket()).map_or(0, |address| address.port());
    let catalog = ctx.raft.catalog();
    let selection = (head.parameter("sid").and_then(|sid| sid.parse().ok()), alias::selected_mount(&catalog, head));
    let candidates = shoutcast_mounts::title_candidates(&catalog, port, selection, password);
    if candidates.is_empty() {
        return request.refuse(&no_such_source()).await;
    }
    let (name, credentials) = match ctx.ingest.select_mount(&candidates, Purpose::Title, request.from.ip()).await {
        Ok(selected) => selected,
        Err(error) => return request.refuse(&auth::rejection(error)).await,
    };
    let charset = catalog.mounts.get(&name).and_then(|mount| mount.charset.as_deref());
    let title = route::title(&shoutcast::with_charset(head, charset));
    update(ctx, request, &name, &credentials, title).await
}

fn no_such_source() -> RefusalReason {
    RefusalReason::Other(400, "Source does not exist".into())
}

async fn update(
    ctx: &Context,
    request: Request,
    mount: &MountName,
    credentials: &Credentials,
    title: Option<Title>,
) -> Result<(), ConnectionError> {
    let response = match ctx.ingest.update_title(mount, credentials, request.from.ip(), title).await {
        Ok(TitleOutcome::Accepted) => metadata(METADATA_UPDATED, &date::now()),
        Ok(TitleOutcome::StatusOnly) => {
            document(&date::now(), xml::XML, &xml::response(TITLES_UNSUPPORTED, false), true)
        }
        Err(IngestError::UnknownMount) => return request.refuse(&no_such_source()).await,
        Err(error) => return request.refuse(&auth::rejection(error)).await,
    };
    request.respond(&response).await
}

fn credentials(ctx: &Context, request: &Request, mount: &MountName, password: Option<&str>) -> Credentials {
    if let Some(transcoder) = ctx.transcoders.sender(&ctx.config.http_listen, mount, &request.head, request.from.ip()) {
        return auth::transcoder_credentials(&transcoder);
    }
    match (password, auth::basic_credentials(&request.head)) {
        (Some(password), _) => Credentials::Password(password.to_owned()),
        // Accept `admin` as a generic user name, because control panels send titles as Icecast's administrator.
        (None, Credentials::User { user, password }) if user == ADMIN => Credentials::GenericUser { user, password },
        (None, credentials) => credentials,
    }
}
