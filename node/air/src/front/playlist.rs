//! `/PATH.m3u`, `.pls`, `.xspf`: the best nodes in order.

use autoradio_machine::{Member, MountName, NodeId};
use autoradio_media::playlist::{m3u, pls, xspf};
use autoradio_policy::{
    ClusterView,
    balance::{best_nodes, listen_url, url_path},
    forwarded::Client,
    isolation::nodes_with_audio,
    response_heads::{Refuse, document, refusal},
    route::{PlaylistKind, STREAM_PREFIX},
};

use super::{
    connection::{Front, Request},
    date,
    listener_admission::check_audio,
};
use crate::context::Context;

/// Nodes that a playlist names: enough for two deaths, and short enough for kitchen radios.
const NODES_MAX: usize = 4;

/// The whole answer to who asks for a playlist.
pub(super) async fn answer(
    front: &Front,
    request: &Request,
    mount: &MountName,
    kind: PlaylistKind,
    with_body: bool,
) -> Vec<u8> {
    let Some(settings) = front.mount(mount).await else {
        return refusal(&Refuse::UnknownMount, &date::now(), with_body);
    };
    let urls = urls_for(front.context(), &request.client, mount);
    if let Err(refuse) = check_audio(front.context(), mount)
        && urls.is_empty()
    {
        return refusal(&refuse, &date::now(), with_body);
    }
    let title = settings.title.as_deref().unwrap_or(mount.as_str());
    let (mime, body) = match kind {
        PlaylistKind::M3u => ("audio/x-mpegurl", m3u(title, &urls)),
        PlaylistKind::Pls => ("audio/x-scpls", pls(title, &urls)),
        PlaylistKind::Xspf => ("application/xspf+xml", xspf(title, &urls)),
    };
    document(&date::now(), mime, &body, with_body)
}

/// Where the mount is best heard, in order.
pub(super) fn urls_for(ctx: &Context, client: &Client, mount: &MountName) -> Vec<String> {
    let view = ctx.view.now();
    let members = nodes_for(ctx, &view, mount).into_iter().filter_map(|id| view.catalog.members.get(&id));
    let urls: Vec<_> = members.filter_map(|member| url_at(&view, member, mount, client.is_secure)).collect();
    if ctx.on_air.isolation().is_starved(mount) {
        return if client.is_proxied { Vec::new() } else { urls };
    }
    // Behind a proxy the nodes' own addresses lead nowhere, and a node that nobody was told of has none: it is named as the player does.
    let base = client.base_url().filter(|_| client.is_proxied || urls.is_empty());
    base.map_or(urls, |base| vec![base + &url_path(mount)])
}

/// The same for who listens here already, and goes on when this node dies.
pub(super) fn urls_with_own_last(ctx: &Context, client: &Client, mount: &MountName) -> Vec<String> {
    let (view, mut urls) = (ctx.view.now(), urls_for(ctx, client, mount));
    let own = view.catalog.members.get(&view.me).and_then(|me| url_at(&view, me, mount, client.is_secure));
    urls.sort_by_key(|url| Some(url) == own.as_ref());
    urls
}

/// Who came by HTTPS is never sent to HTTP: browsers would refuse it.
fn url_at(view: &ClusterView, member: &Member, mount: &MountName, is_secure: bool) -> Option<String> {
    if !is_secure {
        return listen_url(member, &view.settings.domain, mount);
    }
    let base = &view.loads.get(&member.id)?.load.https.url;
    (!base.is_empty()).then(|| format!("{base}{}", url_path(mount)))
}

/// Where a listener that cannot be served here is sent: the best other node, at the path that is never redirected again.
pub(super) fn other_node(front: &Front, mount: &MountName, is_secure: bool) -> Option<String> {
    let view = front.context().view.now();
    let best = nodes_for(front.context(), &front.foreseen(&view), mount);
    let members = best.iter().filter_map(|id| view.catalog.members.get(id));
    let mut others = members.filter(|member| member.id != view.me && !member.drained);
    let (member, url) = others.find_map(|member| Some((member, url_at(&view, member, mount, is_secure)?)))?;
    front.sent_to(&view, member.id, mount);
    let host_end = url.len().checked_sub(url_path(mount).len())?;
    Some(format!("{}{STREAM_PREFIX}{}", &url[..host_end], &url[host_end..]))
}

/// The nodes for a mount's listeners, best first. If the mount is starved here, only those that have its audio.
fn nodes_for(ctx: &Context, view: &ClusterView, mount: &MountName) -> Vec<NodeId> {
    if ctx.on_air.isolation().is_starved(mount) {
        return nodes_with_audio(view, mount).into_iter().take(NODES_MAX).collect();
    }
    best_nodes(view, &view.settings.lb_policy, mount, NODES_MAX, fastrand::u64(..))
}
