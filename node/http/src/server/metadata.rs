//! `/admin/metadata`: Icecast's request for setting a mount's title.

use autoradio_icy::{
    response_heads::{METADATA_UPDATED, RefusalReason, document, metadata},
    xml,
};
use autoradio_machine::MountName;
use autoradio_stream::ingest::{Credentials, IngestError, TitleOutcome};
use autoradio_text::Title;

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
    let response = match ctx.ingest.update_title(mount, &credentials, request.from.ip(), title).await {
        Ok(TitleOutcome::Accepted) => metadata(METADATA_UPDATED, &date::now()),
        Ok(TitleOutcome::StatusOnly) => {
            document(&date::now(), xml::XML, &xml::response(TITLES_UNSUPPORTED, false), true)
        }
        Err(IngestError::UnknownMount) => {
            return request.refuse(&RefusalReason::Other(400, "Source does not exist".into())).await;
        }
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
