//! The inputs of the certificate tasks, and the status that they report.

use std::{net::IpAddr, path::PathBuf};

use autoradio_cluster::{
    raft::RaftHandle,
    tls::{CertificateBundle, PublicCertificate, TlsFiles},
    view::ViewHandle,
};
use autoradio_placement::{
    nodes::host::node_host,
    status::https::{HttpsLoad, Lifetime},
};
use autoradio_runtime::watched::WatchExt;
use tokio::sync::watch;

use crate::{acme::certified_address, rules::RenewalState};

/// The node state that the certificate tasks use. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// Reads and writes the replicated state.
    pub raft: RaftHandle,
    /// The cluster as this node sees it now.
    pub view: ViewHandle,
    /// This node's own certificate files, which take precedence over the cluster's certificate.
    pub files: Option<TlsFiles>,
    /// The file of this node's self-signed certificate. `None` if the node serves no HTTPS without a real certificate.
    pub self_signed_file: Option<PathBuf>,
    /// The certificate being served.
    pub certificate: PublicCertificate,
    /// The latest errors, for the node's status.
    pub problems: Problems,
}

/// The latest errors from loading and from ordering a certificate. Clones share the same values.
#[derive(Clone, Default)]
pub struct Problems {
    pub(crate) loading: watch::Sender<Option<String>>,
    pub(crate) ordering: watch::Sender<Option<String>>,
    /// The failures and the back-off from when this node was last the leader.
    pub(crate) renewal: watch::Sender<RenewalState>,
}

impl Context {
    /// Unix time according to the majority of the voters' clocks.
    pub(crate) fn now_s(&self) -> i64 {
        i64::try_from(self.raft.clock().now_ms() / 1_000).unwrap_or(i64::MAX)
    }

    /// This node's address, if `certified` is valid for it now.
    pub(crate) fn covered_address(&self, certified: &CertificateBundle) -> Option<IpAddr> {
        let view = self.view.now();
        let address = certified_address(view.catalog.members.get(&view.me)?)?;
        (self.now_s() <= certified.info.not_after_s && certified.covers(&address.to_string())).then_some(address)
    }

    /// The host of a URL at which browsers trust this node although its own name is not certified: the domain, or the
    /// node's address.
    #[must_use]
    pub fn trusted_host(&self) -> Option<String> {
        let certified = self.certificate.get().filter(|it| self.now_s() <= it.info.not_after_s)?;
        let domain = self.raft.settings().domain().filter(|domain| certified.covers(domain)).map(str::to_owned);
        domain.or_else(|| {
            self.covered_address(&certified).map(|ip| if ip.is_ipv6() { format!("[{ip}]") } else { ip.to_string() })
        })
    }

    /// The HTTPS status for this node's load report. `port` is the HTTPS port, if the node has one.
    #[must_use]
    pub fn load(&self, port: Option<u16>) -> HttpsLoad {
        let (view, now_s, certified) = (self.view.now(), self.now_s(), self.certificate.get());
        let url = || {
            let host = node_host(view.catalog.members.get(&view.me)?, &view.settings.domain)?;
            certified.as_ref().filter(|certified| certified.covers(&host) && now_s <= certified.info.not_after_s)?;
            Some(match port? {
                443 => format!("https://{host}"),
                port => format!("https://{host}:{port}"),
            })
        };
        let ending = certified.as_ref().and_then(|certified| lifetime(certified).warning(now_s));
        HttpsLoad {
            url: url().unwrap_or_default(),
            not_after_s: certified.as_ref().map_or(0, |certified| certified.info.not_after_s),
            problems: [ending, self.problems.ordering.value(), self.problems.loading.value()]
                .into_iter()
                .flatten()
                .collect(),
        }
    }
}

pub(crate) fn lifetime(certified: &CertificateBundle) -> Lifetime {
    Lifetime { not_before_s: certified.info.not_before_s, not_after_s: certified.info.not_after_s }
}
