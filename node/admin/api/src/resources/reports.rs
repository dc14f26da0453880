//! Royalty reports.

use autoradio_proto::admin::{
    HistoryCoverage, IncompletePlay, RoyaltyReportRequest, history_server::History, royalty_report_request::Kind,
};
use axum::{extract::State, response::Response};
use futures_util::TryStreamExt;
use serde::{Deserialize, Serialize};
use tokio::{fs::File, io::AsyncWriteExt};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    auth::Login,
    web::{
        Api, Json, Path, Problem, Query,
        download::{Binary, Reservation, TemporaryFile, blocking, in_time, temporary_file_problem},
    },
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(download_report)).routes(routes!(get_report_summary))
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum ReportKind {
    Plays,
    Soundexchange,
    SoundexchangeAth,
    Ppl,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct ReportPath {
    #[param(inline)]
    kind: ReportKind,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ReportQuery {
    /// The month in the cluster's time zone.
    #[param(example = "2026-01")]
    month: String,
    /// A mount such as `/live.mp3`. The default is all mounts.
    mount: Option<String>,
    /// SoundExchange's NAME_OF_SERVICE. The default is the cluster's domain.
    service: Option<String>,
    /// SoundExchange's TRANSMISSION_CATEGORY. The default is A.
    category: Option<String>,
    /// Counts SoundExchange's performances only in this country, such as US.
    country: Option<String>,
}

#[derive(Default, Serialize, ToSchema)]
struct ReportSummary {
    file_name: String,
    bytes: usize,
    plays: u64,
    /// The number of plays that lack fields which the society requires.
    incomplete_plays: u64,
    /// The first 1,000 titles of those plays.
    incomplete: Vec<IncompletePlay>,
    coverage: HistoryCoverage,
}

/// Runs a report, and writes it to `output` if there is one.
async fn run(
    api: &Api,
    login: &Login,
    kind: ReportKind,
    query: ReportQuery,
    mut output: Option<(&mut File, &mut Reservation)>,
) -> Result<ReportSummary, Problem> {
    let kind = match kind {
        ReportKind::Plays => Kind::Plays,
        ReportKind::Soundexchange => Kind::Soundexchange,
        ReportKind::SoundexchangeAth => Kind::SoundexchangeAth,
        ReportKind::Ppl => Kind::Ppl,
    };
    let [mount, service, category, country] =
        [query.mount, query.service, query.category, query.country].map(Option::unwrap_or_default);
    let request = RoyaltyReportRequest { kind: kind.into(), month: query.month, mount, service, category, country };
    let mut replies = api.admin.report(login.request(request)).await?.into_inner();
    let mut summary = ReportSummary::default();
    while let Some(reply) = replies.try_next().await? {
        summary.bytes += reply.data.len();
        if let Some((file, space)) = &mut output {
            api.built_files.reserve(space, summary.bytes as u64)?;
            file.write_all(&reply.data).await.map_err(temporary_file_problem)?;
        }
        summary.incomplete.extend(reply.incomplete);
        summary.coverage = reply.coverage.unwrap_or(summary.coverage);
        if !reply.file_name.is_empty() {
            summary.file_name = reply.file_name;
            (summary.plays, summary.incomplete_plays) = (reply.plays, reply.incomplete_plays);
        }
    }
    Ok(summary)
}

/// Download a royalty report
#[utoipa::path(
    get, path = "/reports/{kind}", tag = "history", params(ReportPath, ReportQuery),
    responses((status = 200, description = "The file, with its name in Content-Disposition", body = Binary, content_type = "text/*"))
)]
async fn download_report(
    State(api): State<Api>,
    login: Login,
    Path(path): Path<ReportPath>,
    Query(query): Query<ReportQuery>,
) -> Result<Response, Problem> {
    // The file's name is known only after its last row, so the report cannot be streamed.
    let mut file = File::from_std(blocking(tempfile::tempfile).await?.map_err(temporary_file_problem)?);
    let mut space = Reservation::default();
    let name = in_time(run(&api, &login, path.kind, query, Some((&mut file, &mut space)))).await?.file_name;
    file.flush().await.map_err(temporary_file_problem)?;
    let content_type = if name.ends_with(".csv") { "text/csv; charset=utf-8" } else { "text/plain; charset=utf-8" };
    // A report of the current month changes between requests, so parts of it would not fit together.
    TemporaryFile { file: file.into_std().await.into(), space: space.into(), name, content_type, is_attachment: true }
        .respond(None, move || login.is_current())
        .await
}

/// Check a royalty report for missing data
#[utoipa::path(
    get, path = "/reports/{kind}/summary", tag = "history", params(ReportPath, ReportQuery),
    responses((status = 200, description = "A summary of the report", body = ReportSummary))
)]
async fn get_report_summary(
    State(api): State<Api>,
    login: Login,
    Path(path): Path<ReportPath>,
    Query(query): Query<ReportQuery>,
) -> Result<Json<ReportSummary>, Problem> {
    in_time(run(&api, &login, path.kind, query, None)).await.map(Json)
}
