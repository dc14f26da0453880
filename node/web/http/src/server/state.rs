//! The state that the handlers of all connections share.

use std::sync::{Arc, Mutex};

use autoradio_machine::{Mount, MountName, NodeId};
use autoradio_placement::ClusterView;
use autoradio_runtime::connection_limits::LogThrottle;

use super::{listener::Delivery, pages::Pages};
use crate::{
    context::Context,
    downloads::Downloads,
    redirect::{Redirects, recent::RecentRedirects},
};

/// The state that all connections share. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ServerState {
    inner: Arc<Inner>,
}

struct Inner {
    context: Context,
    pages: Pages,
    delivery: Delivery,
    downloads: Downloads,
    limit_warning: LogThrottle,
    redirects: Redirects,
    recent_redirects: Mutex<RecentRedirects>,
}

impl ServerState {
    pub(crate) fn new(context: &Context, pages: axum::Router, redirects: Redirects, downloads: Downloads) -> Self {
        Self {
            inner: Arc::new(Inner {
                context: context.clone(),
                pages: Pages::new(context, pages),
                delivery: Delivery::start(context),
                downloads,
                limit_warning: LogThrottle::default(),
                redirects,
                recent_redirects: Mutex::default(),
            }),
        }
    }

    pub(crate) fn context(&self) -> &Context {
        &self.inner.context
    }

    pub(crate) fn pages(&self) -> &Pages {
        &self.inner.pages
    }

    /// The state for redirects to Icecast, used when proxying is off.
    pub(crate) fn redirects(&self) -> &Redirects {
        &self.inner.redirects
    }

    /// The loops and tasks that write to listeners.
    pub(crate) fn delivery(&self) -> &Delivery {
        &self.inner.delivery
    }

    pub(crate) fn downloads(&self) -> &Downloads {
        &self.inner.downloads
    }

    /// Returns the cluster view, adjusted for listeners that were redirected to other nodes but do not appear in those
    /// nodes' load reports yet.
    pub(crate) fn projected_view(&self, view: &Arc<ClusterView>) -> Arc<ClusterView> {
        self.inner.recent_redirects.lock().expect("no thread panics while it holds this lock").projected(view)
    }

    /// Records that a listener was redirected to `node`.
    pub(crate) fn record_redirect(&self, view: &ClusterView, node: NodeId, mount: &MountName) {
        self.inner
            .recent_redirects
            .lock()
            .expect("no thread panics while it holds this lock")
            .record(view, node, mount);
    }

    /// Throttles the warning that the connection limit is reached.
    pub(crate) fn limit_warning(&self) -> &LogThrottle {
        &self.inner.limit_warning
    }

    /// A mount's settings, or `None` if the mount does not exist.
    pub(crate) async fn mount(&self, name: &MountName) -> Option<Arc<Mount>> {
        self.context().claims.context().find_mount(name).await
    }
}
