//! Serves `/PATH.m3u`, `.pls` and `.xspf`, which list the best nodes first.

use autoradio_icy::{
    forwarded::Client,
    paths::url_path,
    response_heads::{RefusalReason, Response, document, refusal},
    route::PlaylistKind,
};
use autoradio_machine::{Catalog, Member, MountName, NodeId};
use autoradio_media::playlist::{m3u, pls, xspf};
use autoradio_placement::{
    ClusterView,
    failover::isolation::nodes_with_audio,
    mounts::stream_info,
    nodes::bandwidth::Room,
    routing::{
        balance::{best_nodes, redirect_target},
        extra_ports::base_url_for,
    },
};

use super::{
    date,
    listener::hold::check_audio,
    listener_admission::{applicant, with_query},
    request::Request,
    state::ServerState,
};
use crate::context::Context;

/// The maximum number of nodes in a playlist. Four are enough to survive two node failures, and few enough for hardware
/// radios to handle.
const NODES_MAX: usize = 4;

/// The response to a request for a playlist.
pub(crate) async fn answer(
    state: &ServerState,
    request: &Request,
    mount: &MountName,
    kind: PlaylistKind,
    with_body: bool,
) -> Response {
    let Some(settings) = state.mount(mount).await else {
        return refusal(&RefusalReason::UnknownMount, &date::now(), with_body);
    };
    let (access, applicant) = (&state.context().access, applicant(request, mount, &settings));
    // Do not query the authentication backend yet. It is queried when the player opens one of the playlist's URLs.
    if let Err(denial) = access.screen(&applicant).await {
        return refusal(&denial.into(), &date::now(), with_body);
    }
    let (urls, credentials) = (urls_for(state.context(), &request.client, mount), access.credentials_query(&applicant));
    // Turn off the intro in every URL but the first, because a player opens those URLs only when it fails over.
    let intro = |index| if index > 0 && settings.intro.is_some() { "intro=0" } else { "" };
    let complete = |(index, url): (usize, String)| with_query(with_query(url, intro(index)), &credentials);
    let urls: Vec<_> = urls.into_iter().enumerate().map(complete).collect();
    if let Err(refuse) = check_audio(state.context(), mount)
        && urls.is_empty()
    {
        return refusal(&refuse, &date::now(), with_body);
    }
    let name = |catalog: &Catalog| stream_info::configured(catalog, mount, "name").unwrap_or(mount.as_str()).to_owned();
    let title = &state.context().raft.with_catalog(name);
    let (mime, body) = match kind {
        PlaylistKind::M3u => ("audio/x-mpegurl", m3u(title, &urls)),
        PlaylistKind::Pls => ("audio/x-scpls", pls(title, &urls)),
        PlaylistKind::Xspf => ("application/xspf+xml", xspf(title, &urls)),
    };
    document(&date::now(), mime, &body, with_body)
}

/// The mount's URLs, best node first.
pub(crate) fn urls_for(ctx: &Context, client: &Client, mount: &MountName) -> Vec<String> {
    let view = ctx.view.now();
    let members = nodes_for(ctx, &view, mount).into_iter().filter_map(|id| view.catalog.members.get(&id));
    let urls: Vec<_> = members.filter_map(|member| url_at(&view, member, mount, client)).collect();
    if ctx.logs.isolation().is_starved(mount) {
        return if client.is_proxied { Vec::new() } else { urls };
    }
    // Behind a proxy the nodes' own addresses are unreachable, and a node without a public address has no URL. Use the
    // request's host then.
    let base = client.base_url().filter(|_| client.is_proxied || urls.is_empty());
    base.map_or(urls, |base| vec![base + &url_path(mount)])
}

/// Like [`urls_for`], but lists this node last, because a listener that is already connected to this node needs the
/// list only if this node dies.
pub(crate) fn urls_with_own_last(ctx: &Context, client: &Client, mount: &MountName) -> Vec<String> {
    let (view, mut urls) = (ctx.view.now(), urls_for(ctx, client, mount));
    let own = view.catalog.members.get(&view.me).and_then(|me| url_at(&view, me, mount, client));
    urls.sort_by_key(|url| Some(url) == own.as_ref());
    urls
}

fn url_at(view: &ClusterView, member: &Member, mount: &MountName, client: &Client) -> Option<String> {
    Some(base_url_for(view, member, client.is_secure, client.extra_port)? + &url_path(mount))
}

/// Returns the base URL of another node whose spare capacity exceeds this node's (`room`). The listener is immediately
/// added to the other node's projected load.
pub(crate) fn other_node(
    state: &ServerState,
    mount: &MountName,
    client: &Client,
    room: Room,
    seed: u64,
) -> Option<String> {
    let view = state.context().view.now();
    let base_of =
        |node: &NodeId| base_url_for(&view, view.catalog.members.get(node)?, client.is_secure, client.extra_port);
    let node = if state.context().logs.isolation().is_starved(mount) {
        let is_drained = |node: &NodeId| view.catalog.members.get(node).is_some_and(|member| member.drained);
        nodes_with_audio(&view, mount).into_iter().find(|node| !is_drained(node) && base_of(node).is_some())?
    } else {
        redirect_target(&state.projected_view(&view), mount, room, seed, |member| {
            !client.is_secure || base_of(&member.id).is_some()
        })?
    };
    state.record_redirect(&view, node, mount);
    base_of(&node)
}

/// The nodes for a mount's listeners, best first. If this node is isolated and has no audio for the mount, returns only
/// the nodes that have audio.
fn nodes_for(ctx: &Context, view: &ClusterView, mount: &MountName) -> Vec<NodeId> {
    if ctx.logs.isolation().is_starved(mount) {
        return nodes_with_audio(view, mount).into_iter().take(NODES_MAX).collect();
    }
    best_nodes(view, &view.settings.lb_policy, mount, NODES_MAX, fastrand::u64(..))
}
