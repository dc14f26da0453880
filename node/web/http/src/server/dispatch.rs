//! Calls the handler of a request's [`Route`].

use std::{net::SocketAddr, sync::Arc};

use autoradio_icy::{
    forwarded::Client,
    head::RequestHead,
    response_heads::{RefusalReason, options, permanent_redirect, poke, redirect},
    route::Route,
};
use autoradio_machine::Catalog;
use autoradio_placement::mounts::alias::{Resolution, resolve};
use autoradio_runtime::date;
use bytes::BytesMut;

use super::{
    ConnectionError, alias, auth, icecast_login, icecast_redirect, metadata, numbered_stream,
    pages::{self, PageRequest, PageResponse, Prepared},
    plain_stream, playlist,
    request::{HandlerFuture, Request},
    retired_output,
    short_responses::has_no_body,
    shows, source,
    state::ServerState,
};

/// Routes a request. If the mount of a source or of a title update has a charset, `decode_in` decodes the head again.
pub(crate) fn route(
    state: &ServerState,
    peer: &Client,
    head: &mut RequestHead,
    decode_in: impl FnOnce(&str) -> Option<RequestHead>,
) -> Route {
    let (ctx, raft) = (state.context(), &state.context().raft);
    let port = |head: &RequestHead| {
        let http_port = ctx.config.http_listen.first().map_or(0, SocketAddr::port);
        alias::port(&peer.clone().with_head(head, &ctx.config.trusted_proxies), http_port)
    };
    let route_in = |catalog: &Catalog, head: &mut RequestHead| match resolve(catalog, head, &port) {
        Resolution::Route(route) => route,
        Resolution::Redirect(redirect) => alias::route(catalog, &redirect, head, ctx.clock.now_ms()),
    };
    let route = raft.with_catalog(|catalog| route_in(catalog, head));
    if let Route::Source { mount, .. } | Route::Metadata { mount, .. } = &route
        && let catalog = raft.catalog()
        && let Some(charset) = catalog.mounts.get(mount).and_then(|mount| mount.charset.as_deref())
        && let Some(decoded) = decode_in(charset)
    {
        *head = decoded;
        return route_in(&catalog, head);
    }
    route
}

/// Returns the response to a request if its route allows keep-alive. Other requests are handled by [`start_handler`].
pub(crate) async fn short_response(
    state: &ServerState,
    request: &Request,
    route: &Route,
) -> Result<Prepared, ConnectionError> {
    let response = match route {
        Route::Playlist { mount, kind, head_only } => {
            Some(playlist::answer(state, request, mount, *kind, !head_only).await.into())
        }
        Route::Listen { mount, head_only, passthrough: false } if icecast_redirect::applies(state, request) => {
            icecast_redirect::listener(state, request, mount, *head_only).await.map(Arc::new)
        }
        Route::Http if pages::is_health(&request.head) => {
            Some(state.pages().health(&request.client, &request.head).await?)
        }
        Route::Web if has_no_body(&request.head) => return state.pages().prepare(&request.client, &request.head).await,
        _ => None,
    };
    Ok(response.map_or(Prepared::Long(None), Prepared::Short))
}

/// Starts a handler that takes over the connection. Each future is boxed separately, so that a listener's task is not
/// as large as a source's. `raw_head` is the head as it was received, and is empty on HTTP/2.
pub(crate) fn start_handler(
    state: ServerState,
    request: Request,
    route: Route,
    raw_head: BytesMut,
    prepared: Option<Box<PageResponse>>,
) -> HandlerFuture {
    let is_retired = |mount| {
        let ctx = state.context();
        let sending = ctx.transcoders.sender(&ctx.config.http_listen, mount, &request.head, request.from.ip());
        sending.is_some_and(|sending| sending.is_retired())
    };
    match route {
        Route::Source { ref mount, .. } if is_retired(mount) => {
            Box::pin(async move { retired_output::discard(state.context(), request).await })
        }
        Route::Source { mount, passthrough: false } if icecast_redirect::applies(&state, &request) => {
            Box::pin(icecast_redirect::source(state, request, mount))
        }
        Route::IcecastLogin => Box::pin(icecast_login::serve(state, request)),
        Route::Source { mount, .. } => Box::pin(source::serve(state, request, mount)),
        Route::Listen { mount, head_only, passthrough } => {
            Box::pin(plain_stream::serve(state, request, mount, head_only, passthrough))
        }
        Route::Numbered(mount) => Box::pin(numbered_stream::serve(state, request, mount)),
        Route::Metadata { mount, title, password } => {
            Box::pin(async move { metadata::serve(&state, request, &mount, title, password.as_deref()).await })
        }
        Route::ShoutcastTitle(password) => {
            Box::pin(async move { metadata::serve_shoutcast(&state, request, &password).await })
        }
        Route::Options => Box::pin(async move { request.respond(&options(&date::now())).await }),
        Route::TlsUpgrade => Box::pin(async move { request.respond_http1(&[]).await }),
        Route::Poke => Box::pin(async move { request.respond(&poke(&date::now())).await }),
        Route::Redirect { location, is_permanent } => {
            let build = if is_permanent { permanent_redirect } else { redirect };
            let response = build(&location, &date::now(), request.head.method != "HEAD");
            Box::pin(async move { request.respond(&response).await })
        }
        Route::Bad { status, reason } => {
            if matches!(request.head.method.as_str(), "PUT" | "SOURCE") {
                // Report a fixed reason. The reason sent to the client quotes the path, which may contain a password.
                let reason = "the path cannot be the name of a mount";
                auth::report_reason(state.context(), &request.head.path, request.from.ip(), reason);
            }
            Box::pin(async move { request.refuse(&RefusalReason::Other(status, reason)).await })
        }
        Route::Show => Box::pin(shows::serve(state, request)),
        Route::Http | Route::Web => start_page(state, request, raw_head, prepared),
        Route::Playlist { .. } | Route::Hls(..) => unreachable!("playlists and HLS are answered before this point"),
    }
}

fn start_page(
    state: ServerState,
    request: Request,
    raw_head: BytesMut,
    prepared: Option<Box<PageResponse>>,
) -> HandlerFuture {
    let Request { stream, client, permit, head, rest, visit, .. } = request;
    let request = PageRequest { stream, raw_head, rest, client, head, permit, visit };
    Box::pin(async move { state.pages().serve(request, prepared).await })
}
