//! Creating and joining clusters through the admin socket or by static bootstrap, and the admin service.

use autoradio_cluster::trust::{Authority, JoinToken};
use autoradio_launcher::Settled;
use autoradio_machine::{Level, Machine};
use autoradio_node::{
    config::Config,
    daemon::{Daemon, Node, Start, StartError},
};
use autoradio_proto::admin::{
    CreateMountRequest, EditMountRequest, GetMountRequest, InitRequest, JoinRequest, MountSettings, SetDrainedRequest,
    SettingValue, StatusRequest, admin_client::AdminClient, setup_client::SetupClient,
};
use autoradio_proto::admin::{CreateTokenRequest, trust_client::TrustClient};
use tonic::{
    Code,
    transport::{Channel, Endpoint},
};

use crate::support::{Cluster, config, config_with_socket, eventually, http_get, put};

pub(crate) fn by_socket(config: &Config) -> Channel {
    let path = config.admin_socket.clone().expect("the test has a socket");
    let connector = tower::service_fn(move |_: tonic::transport::Uri| {
        let path = path.clone();
        async move { tokio::net::UnixStream::connect(path).await.map(hyper_util::rt::TokioIo::new) }
    });
    Endpoint::from_static("http://socket").connect_with_connector_lazy(connector)
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_daemon_becomes_a_node_through_init_or_join() {
    let dir = tempfile::tempdir().unwrap();
    let (first, second) = (config_with_socket(dir.path(), "n0"), config_with_socket(dir.path(), "n1"));
    let (a, b) = (Daemon::open(first.clone()).await.unwrap(), Daemon::open(second.clone()).await.unwrap());
    let waits = a.start(Start::Existing).await.unwrap_err();
    assert!(waits.to_string().contains("autoradio-node init"), "{waits}");
    let refused = AdminClient::new(by_socket(&first)).status(StatusRequest {}).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);

    let domain_setting = |domain: &str| vec![SettingValue { name: "domain".into(), value: domain.into() }];
    let made = SetupClient::new(by_socket(&first)).init(InitRequest { settings: domain_setting("a.test") }).await;
    let made = made.unwrap().into_inner();
    assert_eq!((made.already, made.role.as_str()), (false, "voter"));
    let again = SetupClient::new(by_socket(&first)).init(InitRequest::default()).await.unwrap().into_inner();
    assert_eq!((again.already, again.cluster_id), (true, made.cluster_id.clone()));

    let host = first.peer_urls[0].clone();
    let without_token =
        SetupClient::new(by_socket(&second)).join(JoinRequest { host: host.clone(), ..Default::default() }).await;
    assert!(without_token.unwrap_err().message().contains("radioctl token create"));
    let token = TrustClient::new(by_socket(&first))
        .create_token(CreateTokenRequest::default())
        .await
        .unwrap()
        .into_inner()
        .token;
    let request = JoinRequest { host: host.clone(), settings: domain_setting("b.test"), token: token.clone() };
    let joined = SetupClient::new(by_socket(&second)).join(request).await.unwrap().into_inner();
    assert!(joined.warnings[0].contains("a.test") && joined.warnings[0].contains("b.test"), "{joined:?}");
    assert_eq!((joined.already, joined.role.as_str(), &joined.cluster_id), (false, "voter", &made.cluster_id));
    let again = SetupClient::new(by_socket(&second))
        .join(JoinRequest { host, token, ..JoinRequest::default() })
        .await
        .unwrap()
        .into_inner();
    assert!(again.already);

    let open = Daemon::open(first).await.err().unwrap();
    assert!(matches!(open, StartError::FolderInUse { .. }), "{open}");
    b.stop().await;
    a.stop().await;
}

/// Regression test: a script saw a healthy etcd endpoint, and its next radioctl command got "this node is starting".
#[tokio::test(flavor = "multi_thread")]
async fn command_waits_briefly_for_a_node_that_is_starting() {
    let dir = tempfile::tempdir().unwrap();
    let config = config_with_socket(dir.path(), "n0");
    let daemon = Daemon::open(config.clone()).await.unwrap();
    let mut admin = AdminClient::new(by_socket(&config));
    let error = admin.status(StatusRequest {}).await.unwrap_err();
    assert!(error.code() == Code::FailedPrecondition && error.message().contains("is starting"), "{error}");

    // The connection is open by now, so the request arrives before the node has started.
    let (status, started) = tokio::join!(admin.status(StatusRequest {}), daemon.start(Start::Init));
    assert_eq!(status.unwrap().into_inner().cluster_id, started.unwrap().cluster_id);
    daemon.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn static_member_list_forms_one_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut configs: Vec<Config> = (0..3).map(|index| config(dir.path(), &format!("n{index}"))).collect();
    let list: Vec<_> = configs.iter().map(|config| (config.name.clone(), config.peer_urls[0].clone())).collect();
    for config in &mut configs {
        config.initial_cluster = list.clone();
    }
    let mut nodes = Vec::new();
    for config in configs {
        nodes.push(Node::start(config).await.unwrap());
    }
    // Regression test: a script's first command was rejected, because the new cluster was still at the first level.
    let mut admin = AdminClient::connect(nodes[2].context().config.client_urls[0].clone()).await.unwrap();
    eventually("the cluster is formed", async || nodes[2].context().raft.read(Machine::cluster_id)).await;
    admin.status(StatusRequest {}).await.unwrap();
    put(nodes[2].context(), "first", "1").await;
    assert!(nodes[2].context().raft.read(Machine::level) >= Level::MINIMUM);
    eventually("all know all", async || {
        nodes.iter().all(|node| node.context().raft.catalog().members.len() == 3).then_some(())
    })
    .await;
    let ids: std::collections::BTreeSet<_> = nodes.iter().map(|node| node.context().raft.cluster_id()).collect();
    assert_eq!(ids.len(), 1);
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn name_in_use_is_rejected() {
    let cluster = Cluster::start(1).await;
    let dir = tempfile::tempdir().unwrap();
    let join = crate::support::invite(cluster.context(0)).await;
    let refused = Node::start_as(config(dir.path(), "n0"), join).await.err().unwrap();
    assert!(refused.to_string().contains("choose another --name"), "{refused}");
    let nobody = Node::start(config(dir.path(), "n5")).await.err().unwrap();
    assert!(matches!(nobody, StartError::NotInitialised), "{nobody}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mounts_are_made_changed_and_deleted_from_any_node() {
    let cluster = Cluster::start(3).await;
    let client = |index: usize| {
        let url = cluster.configs[index].client_urls[0].clone();
        AdminClient::new(Endpoint::from_shared(url).unwrap().connect_lazy())
    };
    let name = "/path/to/live.ogg".to_owned();
    let request = CreateMountRequest { name: name.clone(), ..CreateMountRequest::default() };
    let made = client(2).create_mount(request.clone()).await.unwrap().into_inner();
    assert_eq!(made.password.len(), 20);
    assert_eq!(made.mount.unwrap().username, "source");
    let twice = client(1).create_mount(request).await.unwrap_err();
    assert_eq!(twice.code(), Code::AlreadyExists, "{twice}");

    let settings = Some(MountSettings { burst_ms: Some(1_500), ..MountSettings::default() });
    let edit = EditMountRequest { name: name.clone(), settings, ..EditMountRequest::default() };
    client(1).edit_mount(edit).await.unwrap();
    let shown = client(0).get_mount(GetMountRequest { name: name.clone() }).await.unwrap().into_inner();
    assert_eq!(shown.settings.unwrap().burst_ms, Some(1_500));
    let absent = client(0).get_mount(GetMountRequest { name: "/absent".into() }).await.unwrap_err();
    assert_eq!(absent.code(), Code::NotFound, "{absent}");
    let bad = CreateMountRequest { name: "no-slash".into(), ..CreateMountRequest::default() };
    assert_eq!(client(0).create_mount(bad).await.unwrap_err().code(), Code::InvalidArgument);

    client(0).set_drained(SetDrainedRequest { node: "n1".into(), drained: true }).await.unwrap();
    let status = client(0).status(StatusRequest {}).await.unwrap().into_inner();
    let drained: Vec<_> = status.nodes.iter().filter(|node| node.state == "drained").map(|node| &node.name).collect();
    assert_eq!(drained, ["n1"]);
    cluster.settle(Settled::All).await;
    let status = client(0).status(StatusRequest {}).await.unwrap().into_inner();
    assert_eq!((status.quorum, status.voters, status.can_lose), (true, 3, 1), "a drained node is a working voter");

    let delete = autoradio_proto::admin::DeleteMountRequest { name: name.clone() };
    client(2).delete_mount(delete.clone()).await.unwrap();
    assert_eq!(client(1).delete_mount(delete).await.unwrap_err().code(), Code::NotFound);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_port_speaks_http_too() {
    let cluster = Cluster::start(1).await;
    let get = async |path: &str| http_get(&cluster, 0, path).await;
    let health = get("/health").await;
    assert!(health.starts_with("HTTP/1.1 200") && health.contains(r#""health":"true""#), "{health}");
    assert!(get("/version").await.contains(env!("CARGO_PKG_VERSION")));
    assert!(get("/nope").await.starts_with("HTTP/1.1 404"));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn joining_daemon_reports_it_and_aborts_on_shutdown() {
    let dir = tempfile::tempdir().unwrap();
    let config = config_with_socket(dir.path(), "n0");
    let daemon = Daemon::open(config.clone()).await.unwrap();
    let token = JoinToken::create(Authority::create(9).unwrap().certificate()).unwrap();
    let nobody = format!("http://{}", crate::support::free_addr());
    let joining = tokio::spawn({
        let daemon = daemon.clone();
        async move { daemon.start(Start::JoinByToken(nobody, token)).await }
    });
    // Regression check: during a join, the error used to advise running `init`.
    let asked = AdminClient::new(by_socket(&config)).status(StatusRequest {}).await.unwrap_err();
    assert!(asked.message().contains("try again in a moment") && !asked.message().contains("init"), "{asked}");
    tokio::time::timeout(crate::support::TIMEOUT, daemon.stop()).await.unwrap();
    let given_up = tokio::time::timeout(crate::support::TIMEOUT, joining).await.unwrap().unwrap();
    let error = given_up.unwrap_err();
    assert!(error.to_string().contains("was stopped"), "{error}");
}
