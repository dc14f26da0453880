//! The `cert` commands.

use std::time::Duration;

use autoradio_proto::admin::{
    AcmeInfo, CertificateInfo, RenewCertificateRequest, ShowCertificateReply, ShowCertificateRequest,
    certificates_client::CertificatesClient,
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::render;
use crate::base::{
    duration,
    error::{CliError, Effect},
    session::{Outcome, Session},
};

/// How often `cert renew` polls for the result.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The subcommands of `cert`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum CertCommand {
    /// Show this node's HTTPS certificate, its renewal time, and any failed orders
    Show,
    /// Order a new certificate now, and wait for it
    Renew {
        /// Order even if the cluster's own check of the DNS delegation fails
        #[arg(long)]
        skip_check: bool,
        /// How long to wait for the certificate; the order continues afterwards
        #[arg(long, value_name = "TIME", default_value = "3m", value_parser = duration::parse_limit)]
        wait: Duration,
    },
}

impl Session {
    pub(crate) async fn cert(&self, command: &CertCommand) -> Result<Outcome, CliError> {
        let (heading, reply) = match *command {
            CertCommand::Show => ("", self.show_certificate("cert show").await?),
            CertCommand::Renew { skip_check, wait } => {
                ("Renewed the certificate.\n\n", self.renew_certificate(skip_check, wait).await?)
            }
        };
        Ok(self.format_outcome(|| format!("{heading}{}", render::certificate(&reply)), || to_json(&reply)))
    }

    async fn show_certificate(&self, what: &str) -> Result<ShowCertificateReply, CliError> {
        let deadline = Instant::now() + self.timeout;
        let mut client = CertificatesClient::new(self.connect(deadline).await?);
        self.await_response(what, Effect::Reads, deadline, client.show_certificate(ShowCertificateRequest {})).await
    }

    async fn renew_certificate(&self, skip_check: bool, wait: Duration) -> Result<ShowCertificateReply, CliError> {
        let (what, started) = ("cert renew", Instant::now());
        let mut client = CertificatesClient::new(self.connect(started + self.timeout).await?);
        let call = client.renew_certificate(RenewCertificateRequest { skip_check });
        let id = self.await_response(what, Effect::Changes, started + self.timeout, call).await?.request_id;
        let failed = |status| CliError::Rejected { what: what.into(), status };
        loop {
            let reply = self.show_certificate(what).await?;
            match reply.acme.as_ref().filter(|acme| acme.request_id >= id) {
                Some(acme) if !acme.problem.is_empty() => {
                    let text = format!("{}; the leader keeps trying, see radioctl cert show", acme.problem);
                    return Err(failed(Status::unknown(text)));
                }
                Some(acme) if !acme.is_requested && is_loaded(&reply, acme) => return Ok(reply),
                _ if started.elapsed() >= wait => {
                    let text = "no new certificate yet; the order continues, see radioctl cert show";
                    return Err(failed(Status::deadline_exceeded(text)));
                }
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    }
}

/// Whether the node serves the cluster's certificate, or never will because it has its own files.
fn is_loaded(reply: &ShowCertificateReply, acme: &AcmeInfo) -> bool {
    reply.certificate.as_ref().is_some_and(|own| own.serial == acme.serial || own.source == "files")
}

/// The JSON output. A time is in milliseconds since the Unix epoch, and a missing value is `null`.
fn to_json(reply: &ShowCertificateReply) -> Value {
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let ms = |seconds: i64| (seconds != 0).then(|| seconds.saturating_mul(1_000));
    let certificate = |own: &CertificateInfo| {
        json!({
            "names": own.names, "issuer": own.issuer, "serial": own.serial, "source": own.source,
            "not_before_ms": ms(own.not_before_s), "not_after_ms": ms(own.not_after_s),
        })
    };
    let acme = |acme: &AcmeInfo| {
        json!({
            "directory": acme.directory, "serial": text(&acme.serial), "renewal_ms": ms(acme.renewal_s),
            "window_start_ms": ms(acme.window_start_s), "window_end_ms": ms(acme.window_end_s),
            "window_explanation_url": text(&acme.window_explanation_url), "window_error": text(&acme.window_error),
            "next_poll_ms": ms(acme.next_poll_s), "renewal_requested": acme.is_requested,
            "delegation": text(&acme.delegation), "delegation_reason": text(&acme.delegation_reason),
            "failures": acme.failures, "problem": text(&acme.problem), "next_attempt_ms": ms(acme.next_attempt_s),
        })
    };
    json!({
        "certificate": reply.certificate.as_ref().map(certificate),
        "acme": reply.acme.as_ref().map(acme),
        "loading_problem": text(&reply.loading_problem),
    })
}
