//! The admin calls for listener accounts, bans and links, and who may make them.

use autoradio_proto::{
    admin::{
        AddBansRequest, AddListenersRequest, BanInfo, CreateLinkRequest, CreateMountRequest, DeleteBansRequest,
        DeleteListenerRequest, DeleteMountRequest, LinkSecretRequest, ListBansRequest, ListListenersRequest,
        MountSettings, NewListener, SetAuthRequest, TranscodeSettings, admin_client::AdminClient,
    },
    etcd::etcdserverpb::{RangeRequest, kv_client::KvClient},
};
use tonic::{Code, transport::Channel};

use crate::{
    people::{Station, code, create, with},
    support::eventually,
};

/// Starts a node, and creates the private mount `/live`.
async fn start() -> (Station, AdminClient<Channel>) {
    let station = Station::start().await;
    let mut root = AdminClient::new(station.by_socket());
    let settings = Some(MountSettings { private: Some(true), ..MountSettings::default() });
    let request = CreateMountRequest { settings, ..create("/live") };
    eventually("the mount is created", async || root.create_mount(request.clone()).await.ok()).await;
    (station, root)
}

/// Builds a request to add accounts. Each tuple holds a name, a password and a password hash.
fn add(mount: &str, listeners: &[(&str, &str, &str)]) -> AddListenersRequest {
    let listener = |&(name, password, hash): &(&str, &str, &str)| NewListener {
        name: name.into(),
        password: password.into(),
        password_hash: hash.into(),
    };
    AddListenersRequest { mount: mount.into(), listeners: listeners.iter().map(listener).collect(), replace: false }
}

async fn count_keys(station: &Station, key: &'static str, range_end: &'static str) -> i64 {
    let request = RangeRequest { key: key.into(), range_end: range_end.into(), ..RangeRequest::default() };
    KvClient::new(station.by_port()).range(request).await.expect("auth is off").into_inner().count
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accounts_close_their_mount_and_end_with_it() {
    let (station, mut root) = start().await;
    let list = async |root: &mut AdminClient<Channel>| {
        let reply = root.list_listeners(ListListenersRequest { mount: "/live".into() }).await.unwrap().into_inner();
        (reply.listeners.into_iter().map(|it| it.hash_scheme).collect::<Vec<_>>().join(" "), reply.required)
    };
    let rejected = root.add_listeners(add("/live", &[("a:b", "", ""), ("dora", "", "$6$x")])).await.unwrap();
    assert_eq!((rejected.into_inner().rejected.len(), list(&mut root).await), (2, (String::new(), false)));

    let md5 = "5ebe2294ecd0e0f08eab7690d2a6ee69";
    let request = add("/live", &[("anna", "", ""), ("ben", "hunter2", ""), ("carl", "", md5), ("carl", "", md5)]);
    let reply = root.add_listeners(request).await.unwrap().into_inner();
    assert_eq!(reply.added.iter().map(|it| it.password.len()).collect::<Vec<_>>(), [20, 0, 0]);
    assert_eq!((reply.rejected.len(), list(&mut root).await), (1, ("pbkdf2 argon2 md5".into(), true)));
    let again = add("/live", &[("carl", "", "")]);
    assert_eq!(root.add_listeners(again.clone()).await.unwrap().into_inner().existing, ["carl"]);
    root.add_listeners(AddListenersRequest { replace: true, ..again }).await.unwrap();
    let delete = DeleteListenerRequest { mount: "/live".into(), name: "ben".into() };
    root.delete_listener(delete.clone()).await.unwrap();
    assert_eq!(code(root.delete_listener(delete).await), Code::NotFound);
    assert_eq!(list(&mut root).await, ("pbkdf2 pbkdf2".into(), true));
    let audit = format!("{:?}", station.audit(0).await);
    assert!(audit.contains("listener account deleted") && !audit.contains(md5) && !audit.contains("argon2"), "{audit}");

    root.delete_mount(DeleteMountRequest { name: "/live".into() }).await.unwrap();
    root.create_mount(create("/live")).await.unwrap();
    assert_eq!(list(&mut root).await, (String::new(), false));
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_creates_the_secret_and_removes_expired_bans() {
    let (station, mut root) = start().await;
    let ban = |network: &str, until_ms| BanInfo { network: network.into(), until_ms, ..BanInfo::default() };
    eventually("the bans are added", async || {
        let soon_ms = jiff::Timestamp::now().as_millisecond().unsigned_abs() + 500;
        let bans = vec![ban("203.0.113.9", Some(soon_ms)), ban("198.51.100.7/24", None)];
        root.add_bans(AddBansRequest { bans, replace: false }).await.ok()
    })
    .await;
    eventually("one ban and the secret are stored", async || {
        let bans = count_keys(&station, "autoradio/cluster/bans/", "autoradio/cluster/bans0").await;
        (bans == 1 && count_keys(&station, "autoradio/cluster/link-key", "").await == 1).then_some(())
    })
    .await;
    let bans = root.list_bans(ListBansRequest {}).await.unwrap().into_inner().bans;
    assert_eq!(bans.iter().map(|ban| ban.network.as_str()).collect::<Vec<_>>(), ["198.51.100.0/24"]);
    let deleted = root.delete_bans(DeleteBansRequest { bans: bans.clone() }).await.unwrap().into_inner().deleted;
    assert_eq!(deleted, bans);
    station.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operators_manage_only_their_own_listeners_and_never_see_the_secret() {
    let (station, mut root) = start().await;
    let request = RangeRequest { key: "autoradio/cluster/identities/live".into(), ..RangeRequest::default() };
    let read = async || KvClient::new(station.by_port()).range(request.clone()).await.unwrap().into_inner().kvs.pop();
    let stored = eventually("the mount has its id", read).await;
    let identity: serde_json::Value = serde_json::from_slice(&stored.value).unwrap();
    // The stored id has no leading zeros.
    let subject = format!("/live {:0>16}", identity["own"]["id"].as_str().unwrap());
    let transcode = Some(TranscodeSettings { source: "/live".into(), codec: "mp3".into(), ..Default::default() });
    let settings = Some(MountSettings { transcode, ..MountSettings::default() });
    root.create_mount(CreateMountRequest { settings, ..create("/dj/copy") }).await.unwrap();
    root.create_mount(create("/dj/own")).await.unwrap();
    station.people().set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    let (dj, vera) = (station.person("dj", "operator", "/dj/").await, station.person("vera", "viewer", "").await);
    let mut admin = AdminClient::new(station.by_port());
    let link = |mount: &str| CreateLinkRequest { mount: mount.into(), valid_s: 60 };

    for (token, mount, expected) in
        [(&dj, "/dj/own", Code::Ok), (&dj, "/live", Code::PermissionDenied), (&vera, "/dj/own", Code::PermissionDenied)]
    {
        assert_eq!(code(admin.add_listeners(with(token, add(mount, &[("anna", "", "")]))).await), expected);
        assert_eq!(
            code(admin.list_listeners(with(token, ListListenersRequest { mount: mount.into() })).await),
            expected
        );
        assert_eq!(code(admin.create_link(with(token, link(mount))).await), expected);
        assert_eq!(code(admin.link_secret(with(token, LinkSecretRequest::default())).await), Code::PermissionDenied);
        assert_eq!(code(admin.add_bans(with(token, AddBansRequest::default())).await), Code::PermissionDenied);
        assert_eq!(code(admin.list_bans(with(token, ListBansRequest {})).await), Code::PermissionDenied);
    }
    assert_eq!(code(admin.create_link(with(&dj, link("/dj/copy"))).await), Code::PermissionDenied);

    let old = root.link_secret(LinkSecretRequest::default()).await.unwrap().into_inner().secret;
    let replace = LinkSecretRequest { replace: true, secret: String::new() };
    let new = root.link_secret(replace).await.unwrap().into_inner().secret;
    let signed = root.create_link(link("/live")).await.unwrap().into_inner();
    let query = autoradio_access::link::LinkKey::new(&new).sign(&subject, signed.expires_ms / 1_000);
    assert!(old != new && signed.private && signed.stream_url.ends_with(&format!("/live?{query}")), "{signed:?}");
    let audit = format!("{:?}", station.audit(0).await);
    assert!(audit.contains("link secret changed") && !audit.contains(&old) && !audit.contains(&new), "{audit}");
    station.stop().await;
}
