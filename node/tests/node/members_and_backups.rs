//! Leaving, removal, backup, restore and recovery, through the admin socket as radioctl uses it.

use std::path::Path;

use autoradio_icy::head::basic_authorization;
use autoradio_node::{
    config::Config,
    daemon::{Daemon, Start},
};
use autoradio_proto::{
    admin::{
        CreateMountRequest, HookInfo, SetSettingRequest, StateRequest, StatusRequest, admin_client::AdminClient,
        ops_client::OpsClient, setup_client::SetupClient,
    },
    keep::{
        BackupRequest, LeaveRequest, Piece, RecoverReply, RecoverRequest, RemoveNodeReply, RemoveNodeRequest,
        RestoreReply, keep_client::KeepClient, leave_output, recover_output,
    },
};
use autoradio_runtime::watched::WatchExt;
use tokio::{io::AsyncReadExt, net::TcpListener, time::timeout};
use tonic::{Code, Status, transport::Channel};

use crate::{
    connection::{connect, wait_for_stream},
    setup::by_socket,
    support::{TIMEOUT, config_with_socket, eventually, get, put},
};

/// Daemons with admin sockets.
struct Daemons {
    dir: tempfile::TempDir,
    configs: Vec<Config>,
    daemons: Vec<Option<Daemon>>,
}

impl Daemons {
    async fn start(count: usize) -> Self {
        let mut all = Self { dir: tempfile::tempdir().expect("a folder"), configs: vec![], daemons: vec![] };
        for index in 0..count {
            let start = if index == 0 { Start::Init } else { crate::support::invite(&all.context(0)).await };
            all.waiting(index).await.start(start).await.expect("the node starts");
        }
        eventually("all hear each other", async || {
            let whole = (0..count).all(|index| all.context(index).view.now().loads.len() == count);
            whole.then_some(())
        })
        .await;
        all
    }

    /// A daemon that waits for `init`, `join` or `restore`.
    async fn waiting(&mut self, index: usize) -> Daemon {
        let config = config_with_socket(self.dir.path(), &format!("n{index}"));
        let daemon = Daemon::open(config.clone()).await.expect("the socket can be made");
        self.configs.push(config);
        self.daemons.push(Some(daemon.clone()));
        daemon
    }

    fn keep(&self, index: usize) -> KeepClient<Channel> {
        KeepClient::new(by_socket(&self.configs[index]))
    }

    async fn leave(&self, index: usize) -> Result<RemoveNodeReply, Status> {
        let mut messages = self.keep(index).leave_with_progress(LeaveRequest::default()).await?.into_inner();
        loop {
            let output = messages.message().await?.expect("the last message has the reply");
            if let Some(leave_output::Message::Reply(reply)) = output.message {
                return Ok(reply);
            }
        }
    }

    async fn recover(&self, index: usize, request: RecoverRequest) -> Result<RecoverReply, Status> {
        let mut messages = self.keep(index).recover_with_progress(request).await?.into_inner();
        loop {
            let output = messages.message().await?.expect("the last message has the reply");
            if let Some(recover_output::Message::Reply(reply)) = output.message {
                return Ok(reply);
            }
        }
    }

    fn context(&self, index: usize) -> autoradio_node::context::Context {
        let daemon = self.daemons[index].as_ref().expect("the daemon runs");
        daemon.watch_context().value().expect("its node runs")
    }

    async fn initialised(&self, index: usize) -> bool {
        let mut setup = SetupClient::new(by_socket(&self.configs[index]));
        setup.state(StateRequest {}).await.expect("the socket is served").into_inner().initialised
    }

    async fn stops(&self, index: usize) {
        eventually("the node stops", async || (!self.initialised(index).await).then_some(())).await;
    }

    async fn stop(&mut self, index: usize) {
        self.daemons[index].take().expect("the daemon runs").stop().await;
    }

    async fn restart(&mut self, index: usize) {
        let daemon = Daemon::open(self.configs[index].clone()).await.expect("the socket can be made");
        daemon.start(Start::Existing).await.expect("the node starts again");
        self.daemons[index] = Some(daemon);
    }

    async fn shutdown(mut self) {
        for daemon in self.daemons.iter_mut().filter_map(Option::take) {
            daemon.stop().await;
        }
    }
}

fn removal(node: &str) -> RemoveNodeRequest {
    RemoveNodeRequest { node: node.into(), discard_data: false }
}

fn count_entries(data_dir: &Path, what: &str) -> usize {
    let entries = std::fs::read_dir(data_dir).expect("the folder is there");
    entries.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with(what)).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_node_stops_and_can_rejoin() {
    let all = Daemons::start(2).await;
    let old = all.context(1).raft.node_id();
    let own = all.keep(0).remove_node(removal("n0")).await.unwrap_err();
    assert!(own.message().contains("radioctl node leave"), "{own}");
    let unknown = all.keep(0).remove_node(removal("n7")).await.unwrap_err();
    assert_eq!(unknown.code(), Code::NotFound);
    let removed = all.keep(0).remove_node(removal("n1")).await.unwrap().into_inner();
    assert_eq!((removed.name.as_str(), removed.voters_left), ("n1", 1));
    all.stops(1).await;
    put(&all.context(0), "after", "1").await;
    eventually("its store and its keys are erased", async || {
        ["raft", "tls"].iter().all(|name| count_entries(&all.configs[1].data_dir, name) == 0).then_some(())
    })
    .await;
    // The same daemon rejoins with a new id.
    let join = crate::support::invite(&all.context(0)).await;
    all.daemons[1].as_ref().unwrap().start(join).await.unwrap();
    let context = all.context(1);
    assert_ne!(context.raft.node_id(), old);
    eventually("it has all", async || get(&context, "after")).await;
    all.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_removed_while_down_stops_when_it_returns() {
    let mut all = Daemons::start(3).await;
    all.stop(2).await;
    // With one node dead, removing a live node is refused. Removing the dead one works.
    eventually("its silence is noticed", async || {
        let view = all.context(0).view.now();
        view.loads.values().any(|heard| heard.age_ms > 3_000).then_some(())
    })
    .await;
    let refused = all.keep(0).remove_node(removal("n1")).await.unwrap_err();
    assert!(
        refused.message().contains("1 of the 2 remaining voters would be reachable, and 2 are needed"),
        "{refused}"
    );
    all.keep(0).remove_node(removal("n2")).await.unwrap();
    all.restart(2).await;
    all.stops(2).await;
    all.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_continues_after_the_leader_leaves() {
    let all = Daemons::start(3).await;
    // Leave as soon as Raft has three voters, which the view may not show yet.
    let leader = eventually("there is a leader, and three voters", async || {
        let leads = |index: &usize| all.context(*index).raft.is_leader();
        (0..3).find(leads).filter(|index| all.context(*index).raft.status().voters.len() == 3)
    })
    .await;
    let left = all.leave(leader).await.unwrap();
    assert_eq!(left.voters_left, 2);
    all.stops(leader).await;
    let other = (leader + 1) % 3;
    put(&all.context(other), "after", "1").await;
    assert_eq!(all.context(other).raft.catalog().members.len(), 2);
    all.shutdown().await;
}

async fn backup(all: &Daemons, index: usize) -> Vec<u8> {
    let mut pieces = all.keep(index).backup(BackupRequest {}).await.expect("it is served").into_inner();
    let mut file = Vec::new();
    while let Some(piece) = pieces.message().await.expect("it does not break off") {
        file.extend_from_slice(&piece.data);
    }
    file
}

async fn restore(all: &Daemons, index: usize, file: &[u8]) -> Result<RestoreReply, Status> {
    let pieces: Vec<Piece> =
        file.chunks(1_000).map(|chunk| Piece { data: chunk.to_vec().into(), remaining_bytes: 0 }).collect();
    all.keep(index).restore(tokio_stream::iter(pieces)).await.map(tonic::Response::into_inner)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_restored_into_a_new_cluster_and_a_damaged_one_is_refused() {
    let mut all = Daemons::start(1).await;
    put(&all.context(0), "kept", "1").await;
    let cluster = all.context(0).raft.cluster_id();
    let file = backup(&all, 0).await;
    let taken = restore(&all, 0, &file).await.unwrap_err();
    assert!(taken.message().contains("is a member of cluster"), "{taken}");
    all.waiting(1).await;
    let cut = restore(&all, 1, &file[..file.len() - 10]).await.unwrap_err();
    assert!(cut.message().contains("cut off"), "{cut}");
    let mut bad = file.clone();
    bad[200] ^= 1;
    let bad = restore(&all, 1, &bad).await.unwrap_err();
    assert!(bad.message().contains("SHA-256"), "{bad}");
    assert!(!all.initialised(1).await, "nothing was begun");

    let made = restore(&all, 1, &file).await.unwrap();
    let context = all.context(1);
    assert_eq!(made.cluster_id, autoradio_machine::hex_id(context.raft.cluster_id()));
    assert_ne!(context.raft.cluster_id(), cluster);
    assert_eq!(get(&context, "kept").as_deref(), Some("1"));
    let members: Vec<_> = context.raft.catalog().members.values().map(|member| member.name.clone()).collect();
    assert_eq!(members, ["n1"]);
    put(&context, "after", "1").await;
    all.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_never_ends_is_refused_by_its_header() {
    let mut all = Daemons::start(1).await;
    let file = backup(&all, 0).await;
    all.waiting(1).await;
    for (start, expected) in [(Vec::new(), "this is no"), (file, "copy of etcd's database")] {
        let data = std::iter::once(start).chain(std::iter::repeat(vec![0; 64 << 10]));
        let pieces = data.map(|data| Piece { data: data.into(), remaining_bytes: 0 });
        let refused = all.keep(1).restore(tokio_stream::iter(pieces)).await.unwrap_err();
        assert!(refused.code() == Code::InvalidArgument && refused.message().contains(expected), "{refused}");
    }
    all.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_mounts_are_applied_in_one_request() {
    use autoradio_proto::admin::{ApplyMountsRequest, MountSettings, WantedMount, ops_client::OpsClient};

    let all = Daemons::start(1).await;
    let settings = MountSettings { description: Some("d".repeat(500)), ..MountSettings::default() };
    let mount = |n| WantedMount { name: format!("/m{n}"), settings: Some(settings.clone()), ..WantedMount::default() };
    let request = ApplyMountsRequest { mounts: (0..10_000).map(mount).collect(), ..ApplyMountsRequest::default() };
    let mut ops = OpsClient::new(by_socket(&all.configs[0])).max_decoding_message_size(64 << 20);
    let reply = ops.apply_mounts(request).await.unwrap().into_inner();
    assert_eq!((reply.changes.len(), reply.failure.as_str()), (10_000, ""));
    assert_eq!(all.context(0).raft.catalog().mounts.len(), 10_000);

    let mounts = vec![WantedMount::default(); 50_001];
    let refused = ops.apply_mounts(ApplyMountsRequest { mounts, ..ApplyMountsRequest::default() }).await.unwrap_err();
    assert!(refused.message().contains("limit of 50000"), "{refused}");
    all.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn last_node_recovers_into_a_new_cluster_with_its_data() {
    let mut all = Daemons::start(3).await;
    put(&all.context(0), "kept", "1").await;
    let needless = all.recover(0, RecoverRequest::default()).await.unwrap_err();
    assert!(needless.message().contains("the cluster has a majority"), "{needless}");
    eventually("the last node has it", async || get(&all.context(2), "kept")).await;
    all.stop(0).await;
    all.stop(1).await;
    let preview =
        eventually("the majority is lost", async || all.recover(2, RecoverRequest::default()).await.ok()).await;
    assert!(!preview.done && preview.voters.len() == 3, "{preview:?}");
    let wrong = all.recover(2, RecoverRequest { confirm: "beef".into(), discard_data: false }).await.unwrap_err();
    assert_eq!(wrong.code(), Code::InvalidArgument);
    let confirm =
        RecoverRequest { confirm: preview.cluster_id.clone(), discard_data: !preview.missing_data.is_empty() };
    let done = all.recover(2, confirm).await.unwrap();
    assert!(done.done && done.new_cluster_id != preview.cluster_id, "{done:?}");
    let context = all.context(2);
    assert_eq!(get(&context, "kept").as_deref(), Some("1"));
    put(&context, "after", "1").await;
    assert_eq!(count_entries(&all.configs[2].data_dir, "raft.lost-"), 1);
    // A node of the old cluster restarts. Its cluster id differs, so it stays out.
    all.restart(0).await;
    put(&context, "undisturbed", "1").await;
    assert_eq!(context.raft.catalog().members.len(), 1);
    assert!(all.context(0).raft.barrier().await.is_err(), "it found nobody");
    all.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_cluster_calls_no_webhook_until_its_trial_ends() {
    let mut all = Daemons::start(1).await;
    let receiver = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", receiver.local_addr().unwrap());
    let hook = HookInfo { event: "source-up".into(), url, ..HookInfo::default() };
    OpsClient::new(by_socket(&all.configs[0])).add_hook(hook).await.unwrap();
    let mut passwords = Vec::new();
    for name in ["/trial", "/real"] {
        let request = CreateMountRequest { name: name.into(), ..Default::default() };
        let created = AdminClient::new(by_socket(&all.configs[0])).create_mount(request).await;
        passwords.push(created.unwrap().into_inner().password);
    }
    let file = backup(&all, 0).await;
    all.waiting(1).await;
    let notes = restore(&all, 1, &file).await.unwrap().notes.concat();
    assert!(notes.contains("radioctl cluster set trial false"), "{notes}");

    let (mut admin, context) = (AdminClient::new(by_socket(&all.configs[1])), all.context(1));
    let status = admin.status(StatusRequest {}).await.unwrap().into_inner();
    assert!(status.problems.concat().contains("radioctl cluster set trial false"), "{status:?}");
    let go_on_air = async |mount: &str, password: &str| {
        let login = basic_authorization("source", password);
        let head = format!("PUT {mount} HTTP/1.0\r\nAuthorization: {login}\r\nContent-Type: a/b\r\n\r\naudio;");
        let source = connect(context.config.http_listen[0], &head).await;
        wait_for_stream(context.config.http_listen[0], mount, "").await;
        source
    };
    let _in_trial = go_on_air("/trial", &passwords[0]).await;

    admin.set_setting(SetSettingRequest { name: "trial".into(), value: "false".into() }).await.unwrap();
    eventually("the trial has ended", async || (!context.view.now().settings.trial).then_some(())).await;
    let _after_trial = go_on_air("/real", &passwords[1]).await;
    let (mut first_call, mut request) = (timeout(TIMEOUT, receiver.accept()).await.unwrap().unwrap().0, Vec::new());
    while !request.ends_with(b"}") {
        assert_ne!(timeout(TIMEOUT, first_call.read_buf(&mut request)).await.unwrap().unwrap(), 0);
    }
    assert!(String::from_utf8_lossy(&request).contains("\"/real\""), "{}", request.escape_ascii());
    all.shutdown().await;
}
