//! The Certificates service: `radioctl cert show` and `radioctl cert renew`.

use autoradio_cluster::caller::Requester;
use autoradio_https::{AcmeReport, CertificateDetails, DelegationCheck, RenewError, Report};
use autoradio_proto::{
    admin::{
        AcmeInfo, CertificateInfo, RenewCertificateReply, RenewCertificateRequest, ShowCertificateReply,
        ShowCertificateRequest,
        certificates_server::{Certificates, CertificatesServer},
    },
    failure,
};
use tonic::{Request, Response, Status};

use crate::{context::NodeHandle, error::from_raft, service::AdminService};

/// The Certificates service. Calls fail while the daemon has no running node.
pub(crate) fn certificates_service(node: NodeHandle) -> CertificatesServer<impl Certificates> {
    CertificatesServer::new(AdminService::new(node))
}

#[tonic::async_trait]
impl Certificates for AdminService {
    async fn show_certificate(
        &self,
        request: Request<ShowCertificateRequest>,
    ) -> Result<Response<ShowCertificateReply>, Status> {
        let context = self.for_viewer(&Requester::of(&request)).await?;
        let Report { certificate, uses_files, loading_problem, acme } = context.https.report();
        Ok(Response::new(ShowCertificateReply {
            certificate: certificate.map(|details| certificate_info(details, uses_files)),
            acme: acme.map(acme_info),
            loading_problem: loading_problem.unwrap_or_default(),
        }))
    }

    async fn renew_certificate(
        &self,
        request: Request<RenewCertificateRequest>,
    ) -> Result<Response<RenewCertificateReply>, Status> {
        let requester = Requester::of(&request);
        let context = self.for_owner(&requester).await?;
        match context.https.request_renewal(&requester, request.into_inner().skip_check).await {
            Ok(request_id) => Ok(Response::new(RenewCertificateReply { request_id })),
            Err(RenewError::NotReady(reason)) => Err(failure::conflict(reason)),
            Err(RenewError::Raft(error)) => Err(from_raft(&error)),
        }
    }
}

fn certificate_info(details: CertificateDetails, uses_files: bool) -> CertificateInfo {
    CertificateInfo {
        names: details.names,
        issuer: details.issuer,
        serial: details.serial,
        not_before_s: details.lifetime.not_before_s,
        not_after_s: details.lifetime.not_after_s,
        source: if uses_files { "files" } else { "acme" }.into(),
    }
}

fn acme_info(AcmeReport { directory, state, renewal_s, next_attempt_s, problem }: AcmeReport) -> AcmeInfo {
    let failures = state.failures();
    let (delegation, delegation_reason) = match state.check {
        None => ("", String::new()),
        Some(DelegationCheck::Passed) => ("passed", String::new()),
        Some(DelegationCheck::Failed(reason)) => ("failed", reason),
        Some(DelegationCheck::Inconclusive(reason)) => ("inconclusive", reason),
    };
    AcmeInfo {
        directory,
        serial: state.serial,
        renewal_s: renewal_s.unwrap_or(0),
        window_start_s: state.window.as_ref().map_or(0, |window| window.start_s),
        window_end_s: state.window.as_ref().map_or(0, |window| window.end_s),
        window_explanation_url: state.window.map(|window| window.explanation_url).unwrap_or_default(),
        window_error: state.window_error,
        next_poll_s: state.next_poll_s,
        delegation: delegation.into(),
        delegation_reason,
        failures,
        problem: problem.unwrap_or_default(),
        next_attempt_s: next_attempt_s.unwrap_or(0),
        request_id: state.request_id,
        is_requested: state.is_requested,
    }
}
