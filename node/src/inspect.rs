//! This node's self-check and event stream. Other nodes request them for `radioctl doctor` and `radioctl events`.

use std::{io, path::Path, time::Duration};

use autoradio_cluster::{
    server::{Announcements, Inspector},
    tls,
    trust::now_ms,
};
use autoradio_placement::status::doctor::{Certificate, Diagnostics, Probe, Service, probes};
use autoradio_proto::peer::{AnnouncedEvent, ExamineReply};
use autoradio_runtime::{child::Ffmpeg, input, open_files::ConnectionLimits};
use futures_util::{StreamExt, future::join_all};
use rustix::process::{Resource, getrlimit};
use rustls::pki_types::{CertificateDer, pem::PemObject};
use tokio::{net::TcpStream, task::spawn_blocking, time::timeout};
use tokio_stream::wrappers::{BroadcastStream, errors::BroadcastStreamRecvError::Lagged};

use crate::context::Context;

/// Timeout for a port probe. It allows for a lost SYN, which is resent after a second.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

#[tonic::async_trait]
impl Inspector for Context {
    async fn examine(&self) -> ExamineReply {
        ExamineReply { json: serde_json::to_string(&examine(self).await).expect("plain data always serializes") }
    }

    fn events(&self) -> Announcements {
        let events = BroadcastStream::new(self.http.reporter.events.subscribe()).map(|next| match next {
            Ok(announced) => AnnouncedEvent { json: announced.json(), missed: 0 },
            Err(Lagged(missed)) => AnnouncedEvent { json: String::new(), missed },
        });
        events.map(Ok).take_until(self.stop.clone().cancelled_owned()).boxed()
    }
}

async fn examine(context: &Context) -> Diagnostics {
    let (asked_ms, view, space) = (now_ms(), context.view.now(), context.raft.space());
    let (ports, icecast, certificates, open_files) = tokio::join!(
        join_all(probes(&view).into_iter().map(|probe| try_port(probe, &view.settings.domain))),
        autoradio_icecast::icecast_version(&context.config.icecast),
        certificates(context),
        spawn_blocking(|| std::fs::read_dir("/proc/self/fd").map_or(0, Iterator::count)),
    );
    let missing_confinement = spawn_blocking(Ffmpeg::missing_confinement).await.ok();
    Diagnostics {
        missing_confinement,
        open_files: open_files.unwrap_or_default() as u64,
        open_files_max: getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX),
        open_files_wanted: ConnectionLimits::files_wanted(context.config.places.requested_listeners()),
        disk_available_bytes: space.available_bytes,
        disk_needed_bytes: space.needed_bytes,
        icecast: icecast.map(|version| version.map_err(|error| error.to_string())),
        certificates,
        ports,
        clock_ms: (asked_ms, now_ms()),
    }
}

async fn try_port(probe: Probe, domain: &str) -> (Probe, Option<String>) {
    let tried = match probe.service {
        Service::DnsUdp => autoradio_dns::lookup::probe(probe.address, domain).await,
        _ => match timeout(CONNECT_TIMEOUT, TcpStream::connect(probe.address)).await {
            Ok(connected) => connected.map(drop),
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        },
    };
    (probe, tried.err().map(|error| error.to_string()))
}

async fn certificates(context: &Context) -> Vec<Certificate> {
    let mut all = Vec::new();
    let mut add = |name: &str, valid_s, renewal: &str| {
        all.push(Certificate { name: name.into(), valid_s, renewal: renewal.into() });
    };
    if let Some(credentials) = context.peers.keyring().credentials() {
        let own = credentials.validity();
        let own = (own.not_before_s.cast_signed(), own.not_after_s.cast_signed());
        add(
            "the peer TLS certificate",
            Some(own),
            "It is renewed automatically. Check the node's log for renewal errors.",
        );
    }
    if let Some(facts) = context.https.certificate.get().map(|certified| certified.info) {
        let renewal =
            "Replace the certificate files. For an ACME certificate, check radioctl status for renewal errors.";
        add("the certificate for HTTPS", Some((facts.not_before_s, facts.not_after_s)), renewal);
    }
    if let Some(files) = &context.config.client_tls.files {
        let renewal = "Replace the file. It is reloaded without a restart.";
        for path in std::iter::once(&files.cert).chain(&files.trusted_ca) {
            add(&path.display().to_string(), file_valid_s(path).await, renewal);
        }
    }
    all
}

async fn file_valid_s(path: &Path) -> Option<(i64, i64)> {
    let path = path.to_owned();
    let pem = spawn_blocking(|| input::read_file(path, input::PEM_BYTES_MAX)).await.ok()?.ok()?;
    valid_s(&CertificateDer::from_pem_slice(&autoradio_text::file::pem::normalize(&pem)).ok()?)
}

fn valid_s(certificate: &CertificateDer<'_>) -> Option<(i64, i64)> {
    tls::certificate_info(certificate).map(|facts| (facts.not_before_s, facts.not_after_s))
}
