//! The bin, which keeps deleted tracks, playlists, shows, DJs and mounts.

use autoradio_proto::admin::{BinRequest, ItemInfo, ItemsReply, bin_server::Bin};
use axum::extract::State;
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, params::Search};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_bin)).routes(routes!(restore_from_bin)).routes(routes!(empty_bin))
}

/// Chooses items of the bin or of a backup.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ItemChoice {
    /// Each is an id, a name, a folder of tracks, or a kind such as `shows`. `KIND:NAME` limits a name to one kind.
    items: Vec<String>,
    /// Changes nothing, and reports what would happen.
    #[serde(default)]
    dry_run: bool,
}

impl ItemChoice {
    /// The items, and whether this is a dry run. An empty list is rejected, because the services take it for all items.
    pub(super) fn check(self) -> Result<(Vec<String>, bool), Problem> {
        if self.items.is_empty() {
            return Err(Problem::invalid("items is empty; give at least one id, name or kind"));
        }
        Ok((self.items, self.dry_run))
    }

    fn into_request(self) -> Result<BinRequest, Problem> {
        self.check().map(|(items, dry_run)| BinRequest { items, dry_run, since_ms: 0 })
    }
}

/// The requested page of the items that match a search.
pub(super) fn search(
    mut items: Vec<ItemInfo>,
    paging: &Paging,
    search: &Search,
) -> Result<Json<Page<ItemInfo>>, Problem> {
    let matches = search.matcher();
    items.retain(|item| matches(&[&item.name, &item.mount, &item.kind, &item.deleted_by]));
    paging.page(items, |item| item.id.clone()).map(Json)
}

/// List the deleted items
///
/// The list has only the items that you could have deleted.
#[utoipa::path(
    get, path = "/bin", tag = "bin", params(Paging, Search),
    responses((status = 200, description = "The items, newest first", body = Page<ItemInfo>))
)]
async fn list_bin(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
    Query(wanted): Query<Search>,
) -> Result<Json<Page<ItemInfo>>, Problem> {
    search(api.admin.list_bin(login.request(BinRequest::default())).await?.into_inner().items, &paging, &wanted)
}

/// Restore deleted items
///
/// Each item's `state` says whether it has returned. Its `notes` say why not, or that an old password works again.
#[utoipa::path(
    post, path = "/bin/restore", tag = "bin", request_body = ItemChoice,
    responses((status = 200, description = "The result for each item", body = ItemsReply))
)]
async fn restore_from_bin(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(choice): Json<ItemChoice>,
) -> Result<Json<ItemsReply>, Problem> {
    Ok(Json(api.admin.restore_from_bin(login.request(choice.into_request()?)).await?.into_inner()))
}

/// Delete items of the bin for good
#[utoipa::path(
    post, path = "/bin/empty", tag = "bin", request_body = ItemChoice,
    responses((status = 200, description = "The deleted items", body = ItemsReply))
)]
async fn empty_bin(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(choice): Json<ItemChoice>,
) -> Result<Json<ItemsReply>, Problem> {
    Ok(Json(api.admin.empty_bin(login.request(choice.into_request()?)).await?.into_inner()))
}
