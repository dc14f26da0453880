//! Prints the result of `init` and `join`, and what to do next.

use std::{path::Path, time::Duration};

use anyhow::Context;
use autoradio_proto::admin::{
    CreateConsoleLinkReply, CreateConsoleLinkRequest, SetupReply, ShowCertificateRequest,
    certificates_client::CertificatesClient, logins_client::LoginsClient,
};
use autoradio_text::shell;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

use crate::{
    daemon::{Start, socket},
    log::{print_error, print_output},
};

/// How long a new cluster may take to accept its first request.
const LINK_TIMEOUT: Duration = Duration::from_secs(10);
const LINK_RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long `init` waits for the first certificate. An order takes a few seconds.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(45);
const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// After `init`, requests a login link from the daemon at `admin_socket`, if that is given.
pub(crate) async fn print(reply: &SetupReply, start: &Start, admin_socket: Option<&Path>) {
    let SetupReply { already, cluster_id, node_id, role, took_ms, name, .. } = reply;
    if *already {
        return print_output(format_args!("{name} is a member of cluster {cluster_id} already"));
    }
    if matches!(start, Start::JoinByToken(..)) {
        let (seconds, tenths) = (took_ms / 1_000, took_ms % 1_000 / 100);
        print_output(format_args!("joined in {seconds}.{tenths} s (cluster {cluster_id}, node {node_id}, {role})"));
        return print_output("Next: radioctl status");
    }
    print_output(format_args!("cluster {cluster_id} created; this node: {name} ({role})"));
    print_output(format_args!(
        "To add a server, run radioctl token create here, then run this on the other server: autoradio-node join {}",
        shell::quote(name)
    ));
    let Some(path) = admin_socket else { return print_output("For a link to the web console, run: radioctl console") };
    match timeout(CERTIFICATE_TIMEOUT, await_certificate(path)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => print_output(format_args!("HTTPS has no trusted certificate yet: {error}")),
        Err(_) => print_output("HTTPS has no trusted certificate yet; radioctl cert show has the progress."),
    }
    match console_link(path).await {
        Ok(link) => {
            print_output("Next, open this link to the web console. It works once; radioctl console prints a new one.");
            ["", &link.url, ""].into_iter().chain(link.advice.lines()).for_each(print_output);
        }
        Err(error) => print_error(format_args!("cannot print a link to the web console: {error}")),
    }
}

/// If the owner has accepted the CA's terms, waits for the certificate, so that the first link opens without a warning.
async fn await_certificate(admin_socket: &Path) -> anyhow::Result<()> {
    let mut client = CertificatesClient::new(socket::connect(admin_socket).await?.context("the daemon has stopped")?);
    let started = Instant::now();
    loop {
        // A daemon that is still starting gets another request.
        if let Ok(reply) = client.show_certificate(ShowCertificateRequest {}).await.map(tonic::Response::into_inner) {
            let Some(acme) = reply.acme.filter(|_| reply.certificate.is_none()) else { return Ok(()) };
            // A new cluster may report a problem before its first attempt.
            let has_failed = acme.failures > 0 || acme.delegation == "failed" || started.elapsed() > LINK_TIMEOUT;
            anyhow::ensure!(acme.problem.is_empty() || !has_failed, "{}", acme.problem);
        } else if started.elapsed() > LINK_TIMEOUT {
            return Ok(());
        }
        sleep(CERTIFICATE_POLL_INTERVAL).await;
    }
}

async fn console_link(admin_socket: &Path) -> anyhow::Result<CreateConsoleLinkReply> {
    let mut logins = LoginsClient::new(socket::connect(admin_socket).await?.context("the daemon has stopped")?);
    let deadline = Instant::now() + LINK_TIMEOUT;
    loop {
        let reply = timeout(LINK_TIMEOUT, logins.create_console_link(CreateConsoleLinkRequest {})).await;
        let status = match reply.context("the daemon did not respond; try radioctl console")? {
            Ok(reply) => return Ok(reply.into_inner()),
            Err(status) => status,
        };
        let may_pass = matches!(status.code(), Code::FailedPrecondition | Code::Unavailable);
        anyhow::ensure!(may_pass && Instant::now() < deadline, "{}", status.message());
        sleep(LINK_RETRY_INTERVAL).await;
    }
}
