//! Describes the settings of a mount, so that a client can build a form for them.

use autoradio_settings::{ALL, Kind, Setting, clearable};
use axum::extract::State;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_mount_settings))
}

/// A setting, or a member of a group of settings.
#[derive(Serialize, ToSchema)]
struct SettingField {
    /// The name in `clear`, and of radioctl's option.
    name: &'static str,
    /// The name in a mount's `settings`.
    field: &'static str,
    /// `duration_ms`, `duration_s`, `number`, `integer`, `switch`, `optional_bool`, `text`, `choice`, `list` or `group`.
    kind: &'static str,
    help: &'static str,
    /// A description of the behaviour while the setting is not set.
    default: Option<&'static str>,
    /// A description of limits other than `min` and `max`.
    limits: Option<&'static str>,
    /// The form of a text, or of a list's items.
    placeholder: Option<&'static str>,
    min: Option<u64>,
    /// The highest value, or the maximum number of items in a list.
    max: Option<u64>,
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
        Kind::Integer => ("integer", None, None),
        Kind::Switch | Kind::Flag => ("switch", None, None),
        Kind::OptionalBool => ("optional_bool", None, None),
        Kind::Text(placeholder) => ("text", None, Some(*placeholder)),
        Kind::Choice(_) => ("choice", None, None),
        Kind::List(placeholder, _) => ("list", None, Some(*placeholder)),
        Kind::Group(_) | Kind::Section(_) => ("group", None, None),
    };
    SettingField {
        name: setting.name,
        field: setting.field,
        kind,
        help: setting.help,
        default: setting.default,
        limits: setting.limits,
        placeholder,
        min: range.map(|range| u64::from(*range.start())),
        max: match setting.kind {
            Kind::List(_, items_max) => Some(items_max as u64),
            _ => range.map(|range| u64::from(*range.end())),
        },
        choices: if let Kind::Choice(choices) = setting.kind { choices.to_vec() } else { Vec::new() },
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
    api.admin.check_viewer(&login.requester()).await?;
    let all = ALL.iter().map(|setting| MountSetting {
        description: describe(setting),
        clearable: clearable().any(|name| name == setting.name),
        members: setting.members().iter().map(describe).collect(),
    });
    paging.page(all.collect(), |setting: &MountSetting| setting.description.name.into()).map(Json)
}
