//! Describes the settings of each resource, so that a client can build a form for them.

use autoradio_settings::{Kind, Setting, TABLES};
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_mount_settings)).routes(routes!(list_resource_settings))
}

/// A setting, or a member of a group of settings.
#[derive(Serialize, ToSchema)]
struct SettingField {
    /// The name in `clear`, and of radioctl's option.
    name: &'static str,
    /// The name in JSON.
    field: &'static str,
    /// The name for people.
    label: &'static str,
    /// `duration_ms`, `duration_s`, `number`, `integer`, `time`, `switch`, `optional_bool`, `text`, `paragraph`, `choice`,
    /// `choices`, `list`, `items` or `group`. An entry of `items` may contain commas.
    kind: &'static str,
    help: &'static str,
    /// A description of the behaviour while the setting is not set.
    default: Option<&'static str>,
    /// A description of limits other than `min` and `max`.
    limits: Option<&'static str>,
    /// The form of a text, or of a list's items.
    placeholder: Option<&'static str>,
    min: Option<i64>,
    /// The highest value, or the maximum number of items in a list.
    max: Option<i64>,
    choices: Vec<&'static str>,
    /// Whether the group needs this member.
    required: bool,
}

#[derive(Serialize, ToSchema)]
struct MountSetting {
    #[serde(flatten)]
    description: SettingField,
    /// Whether `clear` accepts the setting.
    clearable: bool,
    members: Vec<SettingField>,
}

fn describe(setting: &Setting) -> SettingField {
    let (kind, range, placeholder) = match &setting.kind {
        Kind::Duration(range) => ("duration_ms", Some(range), None),
        Kind::LongDuration(range) => ("duration_s", Some(range), None),
        Kind::Count(range) | Kind::Number(range) => ("number", Some(range), None),
        Kind::Integer(_) => ("integer", None, None),
        Kind::Time => ("time", None, None),
        Kind::Paragraph => ("paragraph", None, None),
        Kind::Choices(_) => ("choices", None, None),
        Kind::Items(placeholder, _) => ("items", None, Some(*placeholder)),
        Kind::Switch | Kind::Flag => ("switch", None, None),
        Kind::OptionalBool => ("optional_bool", None, None),
        Kind::Text(placeholder) => ("text", None, Some(*placeholder)),
        Kind::Choice(_) => ("choice", None, None),
        Kind::List(placeholder, _) => ("list", None, Some(*placeholder)),
        Kind::Group(_) | Kind::Section(_) => ("group", None, None),
    };
    let (min, max) = match &setting.kind {
        Kind::List(_, items_max) | Kind::Items(_, items_max) => (None, i64::try_from(*items_max).ok()),
        Kind::Integer(range) => (Some((*range.start()).into()), Some((*range.end()).into())),
        _ => range.map(|range| (i64::from(*range.start()), i64::from(*range.end()))).unzip(),
    };
    SettingField {
        name: setting.name,
        field: setting.field,
        label: setting.label,
        kind,
        help: setting.help,
        default: setting.default,
        limits: setting.limits,
        placeholder,
        min,
        max,
        choices: if let Kind::Choice(choices) | Kind::Choices(choices) = setting.kind {
            choices.to_vec()
        } else {
            Vec::new()
        },
        required: setting.is_required,
    }
}

/// Describe the settings of a mount
#[utoipa::path(
    get, path = "/mount-settings", tag = "mounts", params(Paging),
    responses((status = 200, description = "The settings, in display order", body = Page<MountSetting>))
)]
async fn list_mount_settings(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<MountSetting>>, Problem> {
    list_resource_settings(State(api), login, Path(ResourcePath { resource: "mount".into() }), Query(paging)).await
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct ResourcePath {
    /// `mount`, `show`, `playlist`, `download`, `dj` or `alert`.
    #[param(example = "show")]
    resource: String,
}

/// Describe the settings of any resource
#[utoipa::path(
    get, path = "/resources/{resource}/settings", tag = "mounts", params(ResourcePath, Paging),
    responses((status = 200, description = "The settings, in display order", body = Page<MountSetting>))
)]
async fn list_resource_settings(
    State(api): State<Api>,
    login: Login,
    Path(ResourcePath { resource }): Path<ResourcePath>,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<MountSetting>>, Problem> {
    api.admin.check_viewer(&login.requester()).await?;
    let Some((_, table)) = TABLES.iter().find(|(name, _)| *name == resource) else {
        return Err(Problem::not_found(format!("no such resource; use {}", TABLES.map(|(name, _)| name).join(", "))));
    };
    let all = table.iter().map(|setting| MountSetting {
        description: describe(setting),
        clearable: setting.is_clearable(),
        members: setting.members().iter().map(describe).collect(),
    });
    paging.page(all.collect(), |setting: &MountSetting| setting.description.name.into()).map(Json)
}
