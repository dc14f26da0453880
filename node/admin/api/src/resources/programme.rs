//! The preview of a mount's day.

use autoradio_proto::admin::{GetProgrammeRequest, ProgrammeReply, library_server::Library};
use axum::extract::State;
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::params::MountPath;
use crate::{
    auth::Login,
    web::{Api, Json, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(get_programme))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ProgrammeQuery {
    /// Today or one of the next 7 days, in the cluster's time zone, such as `2027-01-05`. Default: today.
    #[param(example = "tomorrow")]
    date: Option<String>,
}

/// Get the programme of a day
///
/// It lists what the playlists will play if nothing is edited, and each problem of that day.
#[utoipa::path(
    get, path = "/mounts/{mount}/programme", tag = "music", params(MountPath, ProgrammeQuery),
    responses((status = 200, description = "The day's log and its problems", body = ProgrammeReply))
)]
async fn get_programme(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(ProgrammeQuery { date }): Query<ProgrammeQuery>,
) -> Result<Json<ProgrammeReply>, Problem> {
    let request = GetProgrammeRequest { mount: mount.name(), date: date.unwrap_or_default() };
    Ok(Json(api.admin.get_programme(login.request(request)).await?.into_inner()))
}
