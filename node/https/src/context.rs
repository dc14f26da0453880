//! What certificates need of the node, and what it is told of them.

use autoradio_cluster::{
    raft::RaftHandle,
    tls::{Certified, PublicCertificate, TlsFiles},
    view::ViewHandle,
};
use autoradio_policy::{
    host::node_host,
    https::{HttpsLoad, Lifetime},
};
use autoradio_watched::Watched;
use tokio::sync::watch;

/// What certificates need of the node. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The replicated state, and the way to change it.
    pub raft: RaftHandle,
    /// The cluster as this node sees it now.
    pub view: ViewHandle,
    /// This node's own, which it shows in place of the cluster's.
    pub files: Option<TlsFiles>,
    /// The one in use.
    pub certificate: PublicCertificate,
    /// What went wrong last.
    pub problems: Problems,
}

/// What went wrong last, in words. Clones are one.
#[derive(Clone, Default)]
pub struct Problems {
    pub(crate) loading: watch::Sender<Option<String>>,
    pub(crate) ordering: watch::Sender<Option<String>>,
}

impl Context {
    /// By most voters' clocks.
    pub(crate) fn now_s(&self) -> i64 {
        i64::try_from(self.raft.peers().keyring().time().now_ms() / 1_000).unwrap_or(i64::MAX)
    }

    /// What this node tells the others, where it serves HTTPS on `port`.
    #[must_use]
    pub fn load(&self, port: Option<u16>) -> HttpsLoad {
        let (view, now_s, certified) = (self.view.now(), self.now_s(), self.certificate.get());
        let url = || {
            let host = node_host(view.catalog.members.get(&view.me)?, &view.settings.domain)?;
            certified.as_ref().filter(|certified| certified.covers(&host) && now_s <= certified.facts.not_after_s)?;
            Some(match port? {
                443 => format!("https://{host}"),
                port => format!("https://{host}:{port}"),
            })
        };
        let ending = certified.as_ref().and_then(|certified| lifetime(certified).warning(now_s));
        HttpsLoad {
            url: url().unwrap_or_default(),
            not_after_s: certified.as_ref().map_or(0, |certified| certified.facts.not_after_s),
            problems: [ending, self.problems.ordering.value(), self.problems.loading.value()]
                .into_iter()
                .flatten()
                .collect(),
        }
    }
}

pub(crate) fn lifetime(certified: &Certified) -> Lifetime {
    Lifetime { not_before_s: certified.facts.not_before_s, not_after_s: certified.facts.not_after_s }
}
