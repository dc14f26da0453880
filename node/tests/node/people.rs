//! User roles, the audit log, and access to the admin socket.

use std::os::unix::fs::PermissionsExt;

use autoradio_cluster::peer::endpoint;
use autoradio_node::{
    config::Config,
    daemon::{Daemon, Start},
};
use autoradio_proto::{
    admin::{
        AddUserRequest, AuditEntry, AuditRequest, CreateMountRequest, DeleteMountRequest, DeleteUserRequest,
        EditMountRequest, GetMountRequest, ListMountsRequest, ListUsersRequest, MountSettings, RelaySettings,
        ResetPasswordRequest, ResetUserPasswordRequest, SetAuthRequest, SetDrainedRequest, StatusRequest,
        admin_client::AdminClient, people_client::PeopleClient,
    },
    etcd::etcdserverpb::{
        AuthenticateRequest, MemberAddRequest, PutRequest, RangeRequest, auth_client::AuthClient,
        cluster_client::ClusterClient, kv_client::KvClient,
    },
};
use tonic::{Code, Request, transport::Channel};

use crate::{setup::by_socket, support::config_with_socket};

/// A single node whose admin socket is in a world-readable folder.
pub(crate) struct Station {
    daemon: Daemon,
    config: Config,
    dir: tempfile::TempDir,
}

impl Station {
    pub(crate) async fn start() -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder can be made");
        // Open the folder, so that only the socket's own permissions restrict access.
        let open = std::fs::Permissions::from_mode(0o755);
        std::fs::set_permissions(dir.path(), open).expect("the folder is ours");
        let config = config_with_socket(dir.path(), "n0");
        let daemon = Daemon::open(config.clone()).await.expect("the socket opens");
        daemon.start(Start::Init).await.expect("the node starts");
        Self { daemon, config, dir }
    }

    pub(crate) fn by_socket(&self) -> Channel {
        by_socket(&self.config)
    }

    pub(crate) fn by_port(&self) -> Channel {
        endpoint(&self.config.client_urls[0]).expect("it is a URL").connect_lazy()
    }

    pub(crate) fn people(&self) -> PeopleClient<Channel> {
        PeopleClient::new(self.by_socket())
    }

    /// Adds a user through the admin socket, logs in through the client port, and returns the token.
    pub(crate) async fn person(&self, name: &str, role: &str, prefix: &str) -> String {
        let request =
            AddUserRequest { name: name.into(), role: role.into(), prefix: prefix.into(), ..Default::default() };
        let password = self.people().add_user(request).await.expect("the user is added").into_inner().password;
        self.log_in(name, password).await
    }

    async fn log_in(&self, name: &str, password: String) -> String {
        let request = AuthenticateRequest { name: name.into(), password };
        let reply = AuthClient::new(self.by_port()).authenticate(request).await;
        reply.expect("the password is right").into_inner().token
    }

    pub(crate) async fn audit(&self, limit: u32) -> Vec<AuditEntry> {
        let reply = self.people().audit(AuditRequest { limit }).await;
        reply.expect("owners may read it").into_inner().entries
    }

    pub(crate) async fn stop(self) {
        self.daemon.stop().await;
        drop(self.dir);
    }
}

/// Builds a request that carries the token, unless the token is empty.
pub(crate) fn with<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if !token.is_empty() {
        request.metadata_mut().insert("token", token.parse().expect("tokens are plain"));
    }
    request
}

pub(crate) fn code<T: std::fmt::Debug>(result: Result<T, tonic::Status>) -> Code {
    result.map_or_else(|status| status.code(), |_| Code::Ok)
}

pub(crate) fn create(name: &str) -> CreateMountRequest {
    CreateMountRequest { name: name.into(), ..CreateMountRequest::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn owners_operators_and_viewers_have_their_roles_rights() {
    let station = Station::start().await;
    let mut root = AdminClient::new(station.by_socket());
    // Until auth is enabled, the client port is open to everyone, as in etcd.
    AdminClient::new(station.by_port()).create_mount(create("/live")).await.unwrap();
    station.people().set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    let owner = station.person("olga", "owner", "").await;
    let operator = station.person("dj", "operator", "/dj/").await;
    let viewer = station.person("vera", "viewer", "").await;
    let mut port = AdminClient::new(station.by_port());

    assert_eq!(code(port.status(StatusRequest {}).await), Code::Unauthenticated);
    assert_eq!(code(port.create_mount(create("/x")).await), Code::Unauthenticated);
    assert_eq!(code(port.status(with("made.up", StatusRequest {})).await), Code::Unauthenticated);
    for (token, wanted) in [(&owner, Code::Ok), (&operator, Code::PermissionDenied), (&viewer, Code::Ok)] {
        port.status(with(token, StatusRequest {})).await.unwrap();
        let listed = port.list_mounts(with(token, ListMountsRequest {})).await.unwrap().into_inner().mounts;
        assert_eq!(listed.len(), usize::from(wanted == Code::Ok));
        assert_eq!(code(port.get_mount(with(token, GetMountRequest { name: "/live".into() })).await), wanted);
    }
    for (token, name, wanted) in [
        (&viewer, "/dj/a", Code::PermissionDenied),
        (&operator, "/dj/a", Code::Ok),
        (&operator, "/djx", Code::PermissionDenied),
        (&operator, "/other", Code::PermissionDenied),
        (&owner, "/other", Code::Ok),
    ] {
        assert_eq!(code(port.create_mount(with(token, create(name))).await), wanted, "{name}");
    }
    let edit = |name: &str| {
        let settings = Some(MountSettings { title: Some("T".into()), ..MountSettings::default() });
        EditMountRequest { name: name.into(), settings, ..EditMountRequest::default() }
    };
    let reset = |name: &str| ResetPasswordRequest { name: name.into(), ..Default::default() };
    port.edit_mount(with(&operator, edit("/dj/a"))).await.unwrap();
    port.reset_password(with(&operator, reset("/dj/a"))).await.unwrap();
    assert_eq!(code(port.edit_mount(with(&operator, edit("/live"))).await), Code::PermissionDenied);
    assert_eq!(code(port.reset_password(with(&viewer, reset("/live"))).await), Code::PermissionDenied);
    let drain = SetDrainedRequest { node: "n0".into(), drained: true };
    assert_eq!(code(port.set_drained(with(&operator, drain.clone())).await), Code::PermissionDenied);
    port.set_drained(with(&owner, SetDrainedRequest { drained: false, ..drain })).await.unwrap();
    port.delete_mount(with(&operator, DeleteMountRequest { name: "/dj/a".into() })).await.unwrap();

    // The same roles apply to etcd clients.
    let hashes = RangeRequest { key: "autoradio/mounts/live".into(), ..RangeRequest::default() };
    let mut kv = KvClient::new(station.by_port());
    assert_eq!(code(kv.range(with(&viewer, hashes.clone())).await), Code::PermissionDenied);
    kv.range(with(&owner, hashes)).await.unwrap();

    root.create_mount(create("/by-socket")).await.unwrap();
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_owners_manage_users_and_read_the_audit_log() {
    let station = Station::start().await;
    station.people().set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    let owner = station.person("olga", "owner", "").await;
    let operator = station.person("dj", "operator", "/dj/").await;
    let viewer = station.person("vera", "viewer", "").await;
    let mut port = AdminClient::new(station.by_port());
    let mut people = PeopleClient::new(station.by_port());
    for token in [&operator, &viewer] {
        let add = AddUserRequest { name: "me".into(), role: "owner".into(), ..Default::default() };
        assert_eq!(code(people.add_user(with(token, add)).await), Code::PermissionDenied);
        assert_eq!(code(people.audit(with(token, AuditRequest { limit: 0 })).await), Code::PermissionDenied);
        assert_eq!(code(people.set_auth(with(token, SetAuthRequest { enabled: false })).await), Code::PermissionDenied);
    }
    let listed = people.list_users(with(&owner, ListUsersRequest {})).await.unwrap().into_inner();
    let listed: Vec<_> =
        listed.users.iter().map(|u| (u.name.as_str(), u.roles.join(","), u.prefixes.join(","))).collect();
    let wanted = [("dj", "operator", "/dj/"), ("olga", "owner", ""), ("root", "owner", ""), ("vera", "viewer", "")];
    assert_eq!(listed, wanted.map(|(name, role, prefix)| (name, role.to_owned(), prefix.to_owned())));
    // A new password invalidates the user's tokens.
    let renewed = people
        .reset_user_password(with(&owner, ResetUserPasswordRequest { name: "vera".into(), ..Default::default() }))
        .await;
    assert_eq!(code(port.status(with(&viewer, StatusRequest {})).await), Code::Unauthenticated);
    let viewer = station.log_in("vera", renewed.unwrap().into_inner().password).await;
    port.status(with(&viewer, StatusRequest {})).await.unwrap();
    people.delete_user(with(&owner, DeleteUserRequest { name: "vera".into(), ..Default::default() })).await.unwrap();
    assert_eq!(code(port.status(with(&viewer, StatusRequest {})).await), Code::Unauthenticated);
    assert_eq!(
        code(
            people
                .add_user(with(&owner, AddUserRequest { name: "x".into(), role: "king".into(), ..Default::default() }))
                .await
        ),
        Code::InvalidArgument
    );
    station.people().set_auth(SetAuthRequest { enabled: false }).await.unwrap();
    port.create_mount(create("/free")).await.unwrap();
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_log_records_user_action_and_address() {
    let station = Station::start().await;
    let mut root = AdminClient::new(station.by_socket());
    let password = root.create_mount(create("/live")).await.unwrap().into_inner().password;
    let settings = Some(MountSettings { title: Some("One".into()), ..MountSettings::default() });
    let edit = EditMountRequest { name: "/live".into(), settings, ..EditMountRequest::default() };
    root.edit_mount(edit).await.unwrap();
    station.people().set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    let owner = station.person("olga", "owner", "").await;
    let mut members = ClusterClient::new(station.by_port());
    let add = MemberAddRequest { peer_ur_ls: vec!["http://127.0.0.1:9".into()], is_learner: false };
    members.member_add(with(&owner, add)).await.unwrap();

    let entries = station.audit(0).await;
    let user = rustix::process::geteuid();
    let me = if user.is_root() { "root".to_owned() } else { entries.last().unwrap().who.clone() };
    let lines: Vec<_> = entries.iter().rev().map(|e| (e.who.as_str(), e.action.as_str(), e.target.as_str())).collect();
    let wanted = [
        (me.as_str(), "mount created", "/live"),
        (&me, "mount changed", "/live"),
        (&me, "user added", "root"),
        (&me, "role given to user", "root"),
        (&me, "auth enabled", ""),
        (&me, "user added", "olga"),
        (&me, "role given to user", "olga"),
        ("olga", "member created", lines.last().unwrap().2),
    ];
    assert_eq!(lines, wanted);
    assert_eq!(entries.last().unwrap().from, "admin socket");
    assert!(entries[0].from.starts_with("127.0.0.1:"), "{:?}", entries[0]);
    let changed = &entries[entries.len() - 2];
    assert_eq!((changed.old.as_str(), changed.new.as_str()), (r#"{"title":null}"#, r#"{"title":"One"}"#));
    let now_ms = u64::try_from(std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
    assert!(entries.iter().all(|e| e.at_ms <= now_ms && now_ms - e.at_ms < 600_000));
    let text = format!("{entries:?}");
    assert!(!text.contains("argon2") && !text.contains(&password), "no secret is in it: {text}");
    assert_eq!(station.audit(2).await.len(), 2);
    station.stop().await;
}

/// The kernel rejects users who neither own the socket nor are in its group.
#[tokio::test(flavor = "multi_thread")]
async fn an_unprivileged_user_is_refused_at_the_admin_socket() {
    if !rustix::process::geteuid().is_root() {
        autoradio_skip::skip("changing the user id needs root");
        return;
    }
    let station = Station::start().await;
    let path = station.config.admin_socket.clone().unwrap();
    let as_nobody = |path: std::path::PathBuf| {
        // Use a separate thread, because Linux keeps user ids per thread.
        std::thread::spawn(move || {
            let (user, group) = (rustix::process::Uid::from_raw(65_534), rustix::process::Gid::from_raw(65_534));
            rustix::thread::set_thread_groups(&[]).expect("root may");
            rustix::thread::set_thread_res_gid(group, group, group).expect("root may");
            rustix::thread::set_thread_res_uid(user, user, user).expect("root may");
            std::os::unix::net::UnixStream::connect(path).map(drop).map_err(|error| error.kind())
        })
        .join()
        .expect("the thread ends")
    };
    assert_eq!(as_nobody(path.clone()), Err(std::io::ErrorKind::PermissionDenied));
    // Confirm that only the socket's mode caused the rejection.
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o666)).unwrap();
    assert_eq!(as_nobody(path), Ok(()));
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn radioctl_and_etcdctl_need_the_same_rights_for_a_mount() {
    let station = Station::start().await;
    let (mut admin, mut kv) = (AdminClient::new(station.by_port()), KvClient::new(station.by_port()));
    admin.create_mount(create("/live")).await.unwrap();
    admin.create_mount(create("/dj/a")).await.unwrap();
    let key = "autoradio/mounts/dj/a";
    let stored = kv.range(RangeRequest { key: key.into(), ..RangeRequest::default() }).await.unwrap().into_inner();
    let stored: serde_json::Value = serde_json::from_slice(&stored.kvs[0].value).unwrap();
    station.people().set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    let (operator, owner) = (station.person("op", "operator", "/dj/").await, station.person("boss", "owner", "").await);
    let urls = vec!["http://127.0.0.1:9/".to_owned()];
    let relay = RelaySettings { urls: urls.clone(), on_demand: true, allow_private: true };
    for (settings, field, value) in [
        (
            MountSettings { relay: Some(relay), ..MountSettings::default() },
            "relay",
            serde_json::json!({ "urls": urls, "on_demand": true, "allow_private": true }),
        ),
        (MountSettings { sid: Some(1), ..MountSettings::default() }, "sid", 1.into()),
        (MountSettings { fallback: vec!["/live".into()], ..MountSettings::default() }, "fallback", ["/live"].into()),
    ] {
        let mut mount = stored.clone();
        mount[field] = value;
        let put = PutRequest { key: key.into(), value: mount.to_string().into(), ..PutRequest::default() };
        let edit = EditMountRequest { name: "/dj/a".into(), settings: Some(settings), ..EditMountRequest::default() };
        assert_eq!(code(admin.edit_mount(with(&operator, edit)).await), Code::PermissionDenied, "{field}");
        assert_eq!(code(kv.put(with(&operator, put.clone())).await), Code::PermissionDenied, "{field}");
        assert_eq!(code(kv.put(with(&owner, put)).await), Code::Ok, "{field}");
    }
    station.stop().await;
}
