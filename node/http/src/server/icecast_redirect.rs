//! With proxying off, listeners and sources of `/PATH` are redirected to an Icecast. If no Icecast runs, this server
//! serves them.

use std::sync::atomic::Ordering;

use autoradio_icecast::State;
use autoradio_icy::response_heads::{Refuse, Response, redirect, redirect_source, refusal};
use autoradio_machine::MountName;
use autoradio_runtime::date;

use super::{FrontError, listener_admission, request::Request, source, state::Front};
use crate::redirect::rules::{Destination, for_listener, for_source};

/// Whether a request should be redirected to an Icecast. Icecast's port has no TLS and is not behind a reverse proxy.
pub(crate) fn applies(front: &Front, request: &Request) -> bool {
    !front.context().config.icecast_proxy && !request.client.is_secure && !request.client.is_proxied
}

/// Whether the Icecasts know the mount, judging by the local one. An Icecast that has not reloaded yet rejects the
/// mount, and encoders do not retry.
async fn is_known(front: &Front, mount: &MountName) -> bool {
    let ctx = front.context();
    match front.redirects().inlets.as_ref().filter(|_| ctx.icecast_state.get() == State::Running) {
        Some(inlets) => inlets.knows_mount(ctx.raft.with_catalog(|catalog| catalog.created(mount))).await,
        None => true,
    }
}

/// The response that redirects or rejects a listener. `None` if this server must serve the listener.
pub(crate) async fn listener(front: &Front, mount: &MountName, head_only: bool) -> Option<Response> {
    let refused = |refuse| Some(refusal(&refuse, &date::now(), !head_only));
    let Some(settings) = front.mount(mount).await else { return refused(Refuse::UnknownMount) };
    if front.context().on_air.isolation().is_starved(mount) {
        // Admission sends the listener to a node that has audio, or rejects it.
        return None;
    }
    if let Err(refuse) = listener_admission::check_mount(front.context(), &settings, mount) {
        return refused(refuse);
    }
    let is_known = is_known(front, mount).await;
    let (view, turn) = (front.context().view.now(), front.redirects().turn.fetch_add(1, Ordering::Relaxed));
    let destination = if is_known { for_listener(&front.foreseen(&view), mount, turn) } else { Destination::Front };
    if let (Destination::Icecast(node, _), false) = (&destination, head_only) {
        front.sent_to(&view, *node, mount);
    }
    match destination {
        Destination::Icecast(_, url) => Some(redirect(&url, &date::now(), !head_only)),
        Destination::Full => refused(Refuse::Busy("all nodes have reached their listener limit".into())),
        Destination::Front => None,
    }
}

/// Redirects a source to an Icecast if possible, and serves it here otherwise.
pub(crate) async fn source(front: Front, request: Request, mount: MountName) -> Result<(), FrontError> {
    let ctx = front.context();
    let is_transcoder =
        ctx.transcoders.sender(&ctx.config.http_listen, &mount, &request.head, request.from.ip()).is_some();
    // Icecast 2.4 does not decode chunked bodies: the chunk sizes would end up in the audio.
    if !is_transcoder
        && !request.head.is_chunked()
        && front.mount(&mount).await.is_some()
        && is_known(&front, &mount).await
        && let Some(url) = for_source(&ctx.view.now(), &mount, request.head.basic_auth())
    {
        tracing::info!(%mount, from = %request.from, "source redirected to an Icecast; encoders that do not follow redirects can use /_stream{mount}");
        return request.answer(&redirect_source(&url, &date::now())).await;
    }
    source::serve(front, request, mount).await
}

//~ is_known>icecast_knows_mount front>state
