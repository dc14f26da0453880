//! Port 2379: gRPC and HTTP/1.1 together. The etcd API's services are added to the router here.

use std::{net::SocketAddr, sync::Arc};

use autoradio_admin::{self as admin, NodeHandle};
use autoradio_cluster::tls::{ReloadableTls, TlsFileWatcher};
use autoradio_etcd::{
    self as etcd,
    server::{
        Limits, Listener, Port,
        admission::{self, Admission},
        request_filter::{self, Names, unknown},
    },
};
use autoradio_icy::forwarded::is_trusted;
use axum::{
    Json, Router,
    extract::State,
    http::header::CONTENT_TYPE,
    middleware::{from_fn, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::get,
};
use tokio::net::TcpListener;

use super::{StartError, cluster_tls, ports, start_wait};
use crate::{config::Config, context::Context, status};

/// Serves clients on these listeners until the node stops.
pub(super) fn start(context: &Context, listeners: Listeners) {
    let admin_context = context.admin();
    let node = NodeHandle::new(move || Ok(admin_context.clone()));
    let shared = Arc::new(context.clone());
    let admin = start_wait::delay(admin::services(&node), move || start_wait::is_forming(&shared));
    let grpc = etcd::add_services(admin, &context.etcd).prepare().into_axum_router();
    let grpc = grpc.layer(from_fn_with_state(node, admin::authorize_apply));
    let calls = Arc::new(etcd::CallMetrics::new());
    let plain = Router::new()
        .route("/health", get(etcd::health_page).with_state(context.etcd.clone()))
        .route("/version", get(version))
        .route("/metrics", get(metrics))
        .with_state(PageState {
            context: context.clone(),
            calls: calls.clone(),
            by_label: status::ByLabel::of(context),
        });
    let v2 = etcd::v2::router(context.etcd.clone());
    let grpc = grpc.reset_fallback().layer(from_fn_with_state(calls.clone(), etcd::count));
    let gateway = etcd::gateway::router(&grpc.clone().fallback(unknown));
    let grpc = grpc.layer(from_fn(request_filter::only_grpc));
    let names = Names { own: cluster_tls::hosts(&context.config, None).into(), view: context.view.clone() };
    let router = plain.merge(gateway).merge(grpc).merge(v2).fallback(unknown);
    let networks = context.config.trusted_networks.clone();
    let admission = Admission { raft: context.raft.clone(), is_trusted: Arc::new(move |ip| is_trusted(&networks, ip)) };
    let router = router.layer(from_fn_with_state(admission, admission::admit));
    let router = router.layer(from_fn_with_state(names, request_filter::refuse_pages));
    let lasting = &context.supervisor;
    lasting.supervise("leader change counter", context.etcd.clone(), |context, _| {
        Box::pin(etcd::metrics::count_leaders(context.clone()))
    });
    lasting.supervise("watch notifier", context.etcd.watch_hub.clone(), |hub, stop| Box::pin(hub.clone().run(stop)));
    let serve = |port: &Port, listener| {
        lasting
            .supervise("client server", (port.clone(), listener), |(port, listener), _| Box::pin(port.serve(listener)));
    };
    let port = Port::new(router, Limits::with_connections(context.config.places.clients), context.stop.clone());
    for listener in listeners.plain {
        serve(&port, Listener::Tcp(listener));
    }
    let Some(follower) = listeners.follower else {
        let waiting = cluster_tls::ClusterTlsServer::new(context.clone(), port, listeners.tls);
        lasting.supervise_to_completion("client port certificate", waiting, |waiting, _| Box::pin(waiting.serve()));
        return;
    };
    for listener in listeners.tls {
        serve(&port, Listener::Tls(listener, follower.live().clone()));
    }
    lasting.supervise("TLS file reloader", follower, |follower, stop| Box::pin(follower.watch(stop)));
}

/// The client port's bound listeners and loaded certificate.
pub(super) struct Listeners {
    plain: Vec<TcpListener>,
    tls: Vec<TcpListener>,
    follower: Option<TlsFileWatcher>,
}

impl Listeners {
    /// Binds all listeners and loads the certificate. Called early in startup.
    pub(super) async fn open(config: &Config) -> Result<Self, StartError> {
        let bind = async |addrs: &[SocketAddr]| ports::bind_all(addrs, "clients", "--listen-client-urls").await;
        let follower = match config.client_tls.files.clone() {
            None => None,
            // Load the files on a blocking thread, because the disk may be slow.
            Some(files) => {
                let opened = tokio::task::spawn_blocking(|| ReloadableTls::open(files)).await;
                Some(opened.map_err(|_| StartError::Stopped)??)
            }
        };
        Ok(Self { plain: bind(&config.client_listen).await?, tls: bind(&config.client_tls.listen).await?, follower })
    }
}

/// State of the HTTP handlers.
#[derive(Clone)]
struct PageState {
    context: Context,
    calls: Arc<etcd::CallMetrics>,
    by_label: status::ByLabel,
}

/// Serves the HTTP server's `/metrics`, plus etcd's well-known metrics.
async fn metrics(State(PageState { context, calls, by_label }): State<PageState>) -> Response {
    let (view, raft) = (context.view.now(), &context.raft);
    let mut etcds = etcd::metrics::registry(&context.etcd);
    calls.register(&mut etcds);
    status::process_metrics::register(&mut etcds, &context.metrics.life);
    let by_label = by_label.text(view.clone()).await;
    let text = context.metrics.render(|registry| status::register(registry, &view, Some(raft)), &by_label, &etcds);
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], status::exposition::to_prometheus_text(&text))
        .into_response()
}

/// Serves `/version`: the etcd versions that etcd's clients expect, and autoradio's version.
async fn version() -> Response {
    let ours = env!("CARGO_PKG_VERSION");
    let (server, cluster) = (etcd::SERVER_VERSION, etcd::CLUSTER_VERSION);
    Json(serde_json::json!({ "etcdserver": server, "etcdcluster": cluster, "autoradio": ours })).into_response()
}
