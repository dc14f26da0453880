//! The settings that all nodes share.

use autoradio_machine::Setting;
use autoradio_proto::admin::{SetSettingRequest, SettingInfo, admin_server::Admin};
use autoradio_settings::ETag;
use axum::{extract::State, http::header};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Editor, Tagged},
    params::NamePath,
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_settings)).routes(routes!(get_setting, set_setting))
}

#[derive(Serialize, ToSchema)]
struct ClusterSetting {
    #[serde(flatten)]
    info: SettingInfo,
    help: &'static str,
    /// A description of the value's type, such as `boolean` or `duration`.
    kind: &'static str,
    limits: String,
    /// Whether responses hide the value.
    secret: bool,
    /// The value for `If-Match`.
    etag: String,
}

fn describe((info, etag): (SettingInfo, ETag)) -> Option<ClusterSetting> {
    let setting = Setting::from_name(&info.name).ok()?;
    let (kind, limits) = setting.type_and_limits();
    Some(ClusterSetting {
        info,
        help: setting.help(),
        kind,
        limits,
        secret: setting.is_secret(),
        etag: etag.to_string(),
    })
}

async fn find(api: &Api, login: &Login, name: &str) -> Result<Tagged<ClusterSetting>, Problem> {
    let all = api.admin.settings_with_etags(&login.requester()).await?;
    let setting = all.into_iter().find(|(info, _)| info.name == name).and_then(describe);
    let setting = setting.ok_or_else(|| Problem::not_found(format!("there is no setting {name}")))?;
    Ok(([(header::ETAG, setting.etag.clone())], Json(setting)))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct SettingChange {
    /// The value, written as for `radioctl`. An empty value selects the default.
    value: String,
}

/// List the cluster settings
#[utoipa::path(
    get, path = "/settings", tag = "cluster", params(Paging),
    responses((status = 200, description = "The settings, in display order", body = Page<ClusterSetting>))
)]
async fn list_settings(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<ClusterSetting>>, Problem> {
    let all = api.admin.settings_with_etags(&login.requester()).await?;
    paging.page(all.into_iter().filter_map(describe).collect(), |it: &ClusterSetting| it.info.name.clone()).map(Json)
}

/// Get a cluster setting
#[utoipa::path(
    get, path = "/settings/{name}", tag = "cluster", params(NamePath),
    responses((status = 200, description = "The setting", body = ClusterSetting, headers(("ETag" = String))))
)]
async fn get_setting(
    State(api): State<Api>,
    login: Login,
    Path(setting): Path<NamePath>,
) -> Result<Tagged<ClusterSetting>, Problem> {
    find(&api, &login, &setting.name).await
}

/// Change a cluster setting
#[utoipa::path(
    put, path = "/settings/{name}", tag = "cluster", params(NamePath), request_body = SettingChange,
    responses((status = 200, description = "The setting", body = ClusterSetting, headers(("ETag" = String))))
)]
async fn set_setting(
    State(api): State<Api>,
    editor: Editor,
    Path(setting): Path<NamePath>,
    Json(change): Json<SettingChange>,
) -> Result<Tagged<ClusterSetting>, Problem> {
    Setting::from_name(&setting.name).map_err(|error| Problem::not_found(error.to_string()))?;
    let request = editor.request(SetSettingRequest { name: setting.name.clone(), value: change.value });
    let warning = api.admin.set_setting(request).await?.into_inner().warning;
    let (headers, Json(mut changed)) = find(&api, &editor.login, &setting.name).await?;
    changed.info.warning = warning;
    Ok((headers, Json(changed)))
}
