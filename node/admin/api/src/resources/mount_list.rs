//! The list of mounts, in rows that are small enough to show a thousand at once.

use std::{cmp::Reverse, collections::BTreeMap};

use autoradio_machine::{Catalog, MountName};
use autoradio_proto::admin::{ListMountsRequest, MountInfo, admin_server::Admin};
use autoradio_runtime::watched::WatchExt;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::params::Search;
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_mounts))
}

/// A summary of a mount.
#[derive(Serialize, ToSchema)]
struct MountRow {
    name: String,
    /// The mount's `title` setting.
    stream_name: String,
    /// The current song.
    title: String,
    listeners: u32,
    /// `source`, `dj`, `relay`, `playout`, `fallback`, `transcoder` or `nothing`.
    playing: String,
    /// The DJ, the fallback, or the mount that is transcoded.
    playing_name: String,
    since_ms: Option<u64>,
    /// Whether a fallback plays, the relay fails, or the source sends no audio.
    impaired: bool,
    reason: String,
    /// When it lost its source, until that is back or someone dismisses the notice.
    lost_source_ms: Option<u64>,
    /// The node that the source is connected to.
    origin: String,
    codec: String,
    bitrate_bits_per_s: u64,
    /// The number of DJs.
    djs: usize,
    recorded: bool,
    hidden: bool,
    private: bool,
}

impl MountRow {
    fn new(info: MountInfo, catalog: &Catalog, lost: &BTreeMap<MountName, u64>) -> Self {
        let (settings, playing) = (info.settings.unwrap_or_default(), info.playing.unwrap_or_default());
        let name = MountName::parse(&info.name).ok();
        let stored = name.as_ref().and_then(|name| catalog.mounts.get(name));
        let lost_ms = name.and_then(|name| lost.get(&name).copied());
        Self {
            lost_source_ms: lost_ms.filter(|_| lost_ms > stored.and_then(|mount| mount.dismissed_ms)),
            name: info.name,
            stream_name: settings.title.unwrap_or_default(),
            title: info.title,
            listeners: info.listeners,
            playing: playing.kind,
            playing_name: playing.name,
            since_ms: playing.since_ms,
            impaired: playing.impaired,
            reason: playing.reason,
            origin: info.origin,
            codec: info.codec,
            bitrate_bits_per_s: info.bitrate_bits_per_s,
            djs: stored.map_or(0, |mount| mount.djs.len()),
            recorded: settings.record_s.is_some(),
            hidden: settings.hidden.unwrap_or_default(),
            private: settings.private.unwrap_or_default(),
        }
    }
}

/// Whether a mount with this `Playing.kind` has audio.
pub(super) fn is_playing(kind: &str) -> bool {
    kind != "nothing"
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum MountState {
    Playing,
    Idle,
    Impaired,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum MountOrder {
    Name,
    Listeners,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct MountFilter {
    /// Lists only the mounts whose name starts with this text, such as `/dj/`.
    prefix: Option<String>,
    #[param(inline)]
    state: Option<MountState>,
    /// By name, or with the most listeners first.
    #[param(inline)]
    sort: Option<MountOrder>,
}

impl MountFilter {
    fn accepts(&self, row: &MountRow) -> bool {
        let is_in_state = self.state.is_none_or(|state| match state {
            MountState::Playing => is_playing(&row.playing),
            MountState::Idle => !is_playing(&row.playing),
            MountState::Impaired => row.impaired,
        });
        is_in_state && self.prefix.as_ref().is_none_or(|prefix| row.name.starts_with(prefix))
    }
}

/// List the mounts
///
/// `q` searches the name, the stream's name, the current song and the DJ on air.
#[utoipa::path(
    get, path = "/mounts", tag = "mounts", params(Paging, Search, MountFilter),
    responses((status = 200, description = "The mounts", body = Page<MountRow>))
)]
async fn list_mounts(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(search): Query<Search>,
    Query(filter): Query<MountFilter>,
) -> Result<Json<Page<MountRow>>, Problem> {
    let mounts = api.admin.list_mounts(login.request(ListMountsRequest {})).await?.into_inner().mounts;
    let (catalog, matches) = (api.context.raft.catalog(), search.matcher());
    let lost = api.context.http.reporter.lost_sources.value();
    let mut rows: Vec<_> = mounts.into_iter().map(|info| MountRow::new(info, &catalog, &lost)).collect();
    rows.retain(|row| filter.accepts(row) && matches(&[&row.name, &row.stream_name, &row.title, &row.playing_name]));
    if matches!(filter.sort, Some(MountOrder::Listeners)) {
        rows.sort_by_key(|row| Reverse((row.listeners, is_playing(&row.playing))));
        return paging.page(rows, |_| String::new()).map(Json);
    }
    paging.page(rows, |row| row.name.clone()).map(Json)
}
