//! With proxying off, listeners and sources of `/PATH` are redirected to an Icecast. If no Icecast runs, this server
//! serves them.

use std::sync::atomic::Ordering;

use autoradio_icecast::{State, rules::is_offered};
use autoradio_icy::response_heads::{RefusalReason, Response, redirect, redirect_source, refusal};
use autoradio_machine::MountName;
use autoradio_runtime::date;

use super::{ConnectionError, listener_admission, request::Request, source, state::ServerState};
use crate::redirect::rules::{Destination, for_listener, for_source};

/// Whether a request should be redirected to an Icecast. HTTPS and proxied requests are not redirected, because
/// Icecast's port has no TLS and is not behind the reverse proxy. Requests on an extra port are not redirected either.
pub(crate) fn applies(state: &ServerState, request: &Request) -> bool {
    let client = &request.client;
    !state.context().config.icecast_proxy && !client.is_secure && !client.is_proxied && client.extra_port.is_none()
}

/// Whether the local Icecast has loaded the mount. The other nodes' Icecasts are assumed to be in the same state. An
/// Icecast that has not reloaded yet would reject the mount, and encoders do not retry.
async fn icecast_knows_mount(state: &ServerState, mount: &MountName) -> bool {
    let ctx = state.context();
    match state.redirects().inlets.as_ref().filter(|_| ctx.icecast_state.get() == State::Running) {
        Some(inlets) => inlets.knows_mount(ctx.raft.with_catalog(|catalog| catalog.created(mount))).await,
        None => true,
    }
}

/// The response that redirects or rejects a listener. `None` if this server must serve the listener.
pub(crate) async fn listener(
    state: &ServerState,
    request: &Request,
    mount: &MountName,
    head_only: bool,
) -> Option<Response> {
    let refused = |refuse| Some(refusal(&refuse, &date::now(), !head_only));
    let Some(settings) = state.mount(mount).await else { return refused(RefusalReason::UnknownMount) };
    let (access, applicant) = (&state.context().access, listener_admission::applicant(request, mount, &settings));
    if access.is_protected(&applicant) || !state.context().raft.with_catalog(|catalog| is_offered(catalog, mount)) {
        return None;
    }
    if let Err(denial) = access.screen(&applicant).await {
        return refused(denial.into());
    }
    if state.context().logs.isolation().is_starved(mount) {
        // Do not redirect to an Icecast. This server's admission check sends the listener to a node that has audio, or
        // rejects it.
        return None;
    }
    if let Err(refuse) = listener_admission::check_mount(state.context(), &settings, mount) {
        return refused(refuse);
    }
    let icecast_knows_mount = icecast_knows_mount(state, mount).await;
    let (view, turn) = (state.context().view.now(), state.redirects().turn.fetch_add(1, Ordering::Relaxed));
    let destination = if icecast_knows_mount {
        for_listener(&state.projected_view(&view), mount, turn)
    } else {
        Destination::HttpServer
    };
    if let (Destination::Icecast(node, _), false) = (&destination, head_only) {
        state.record_redirect(&view, *node, mount);
    }
    match destination {
        Destination::Icecast(_, url) => Some(redirect(&url, &date::now(), !head_only)),
        Destination::Full => refused(RefusalReason::Busy("all nodes have reached their listener limit".into())),
        Destination::HttpServer => None,
    }
}

/// Redirects a source to an Icecast if possible, and serves it here otherwise.
pub(crate) async fn source(state: ServerState, request: Request, mount: MountName) -> Result<(), ConnectionError> {
    let ctx = state.context();
    let is_transcoder =
        ctx.transcoders.sender(&ctx.config.http_listen, &mount, &request.head, request.from.ip()).is_some();
    // Do not redirect a source with a chunked body. Icecast 2.4 does not decode chunks, so their sizes would end up in
    // the audio.
    if !is_transcoder
        && !request.head.is_chunked()
        && state.mount(&mount).await.is_some()
        && icecast_knows_mount(&state, &mount).await
        && let Some(url) = for_source(&ctx.view.now(), &mount, request.head.basic_auth())
    {
        tracing::info!(%mount, from = ctx.raft.source_detail(request.from), "source redirected to an Icecast; encoders that do not follow redirects can use /_stream{mount}");
        return request.respond(&redirect_source(&url, &date::now())).await;
    }
    source::serve(state, request, mount).await
}
