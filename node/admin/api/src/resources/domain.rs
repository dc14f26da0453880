//! The domain's delegation, and the HTTPS certificate.

use autoradio_admin::ParentRecord;
use autoradio_proto::admin::{
    FindingInfo, RenewCertificateRequest, ShowCertificateReply, ShowCertificateRequest,
    certificates_server::Certificates,
};
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, servers::Finding};
use crate::{
    auth::{self, Login},
    web::{Api, Json, Problem},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(get_domain))
        .routes(routes!(check_domain))
        .routes(routes!(get_certificate))
        .routes(routes!(renew_certificate))
}

/// A record to create in the parent zone.
#[derive(Serialize, ToSchema)]
struct DomainRecord {
    /// The full name, without the trailing dot.
    name: String,
    /// `NS`, `A` or `AAAA`.
    #[serde(rename = "type")]
    kind: &'static str,
    value: String,
    /// Whether the parent zone serves the record. Null if that was not looked up, or if the lookup failed.
    found: Option<bool>,
}

#[derive(Serialize, ToSchema)]
struct Domain {
    /// Empty if the cluster has no domain.
    domain: String,
    records: Vec<DomainRecord>,
    /// The results of the check; empty without one.
    findings: Vec<Finding>,
    /// The station's HTTPS address. Null while no node serves HTTPS.
    https_url: Option<String>,
}

fn describe(api: &Api, records: Vec<ParentRecord>, findings: Vec<FindingInfo>) -> Json<Domain> {
    let record = |ParentRecord { name, kind, value, is_found }| DomainRecord { name, kind, value, found: is_found };
    let findings = Finding::list(findings);
    let domain = api.context.raft.settings().domain.clone();
    let https_url = auth::https_base(&api.context, Some(&domain));
    Json(Domain { domain, records: records.into_iter().map(record).collect(), findings, https_url })
}

/// Get the DNS records that delegate the domain to the cluster
#[utoipa::path(get, path = "/domain", tag = "cluster", responses((status = 200, description = "The records", body = Domain)))]
async fn get_domain(State(api): State<Api>, login: Login) -> Result<Json<Domain>, Problem> {
    Ok(describe(&api, api.admin.parent_records(&login.requester()).await?, Vec::new()))
}

/// Look the domain's records up in public DNS
///
/// Takes up to 20 s. Works without a majority.
#[utoipa::path(get, path = "/domain/check", tag = "cluster", responses((status = 200, description = "The records and the findings", body = Domain)))]
async fn check_domain(State(api): State<Api>, login: Login) -> Result<Json<Domain>, Problem> {
    let check = api.admin.check_domain(&login.requester()).await?;
    Ok(describe(&api, check.records, check.findings))
}

/// Get the responding node's HTTPS certificate, and the state of its renewal
#[utoipa::path(get, path = "/certificate", tag = "cluster", responses((status = 200, description = "The certificate", body = ShowCertificateReply)))]
async fn get_certificate(State(api): State<Api>, login: Login) -> Result<Json<ShowCertificateReply>, Problem> {
    Ok(Json(api.admin.show_certificate(login.request(ShowCertificateRequest {})).await?.into_inner()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Renewal {
    /// Order even if the delegation check fails.
    #[serde(default)]
    skip_check: bool,
}

/// Order a new certificate
///
/// Returns at once. `GET /certificate` shows the result.
#[utoipa::path(post, path = "/certificate/renewal", tag = "cluster", request_body = Renewal, responses((status = 202, description = "The leader will order")))]
async fn renew_certificate(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(Renewal { skip_check }): Json<Renewal>,
) -> Result<StatusCode, Problem> {
    api.admin.renew_certificate(login.request(RenewCertificateRequest { skip_check })).await?;
    Ok(StatusCode::ACCEPTED)
}
