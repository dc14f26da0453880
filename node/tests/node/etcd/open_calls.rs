//! Revoking a user's access also ends that user's open calls. etcd itself only checks permissions when a call begins.

use std::time::Duration;

use autoradio_proto::etcd::{
    etcdserverpb::{
        AuthEnableRequest, AuthRoleRevokePermissionRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest,
        AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest, SnapshotRequest, watch_request::RequestUnion,
    },
    v3electionpb::{CampaignRequest, LeaderRequest, election_client::ElectionClient},
    v3lockpb::{LockRequest, lock_client::LockClient},
};
use tokio::time::timeout;
use tonic::Code;

use super::{
    WatchStream,
    auth::{add, auth, cluster_with_auth, token, with},
    bytes, channel, error_of, kv, maintenance, put, range, watch,
};
use crate::support::{Cluster, TIMEOUT, eventually};

const LONG: Duration = Duration::from_secs(300);
const GONE: &str = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
const REFUSED: &str = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

async fn watching(cluster: &Cluster, index: usize, token: &str, key: &str, end: &str) -> WatchStream {
    let mut watching = WatchStream::open_with(cluster, index, |requests| with(token, requests)).await;
    watching.create(watch(key, end, 0)).await;
    watching
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_ends_when_its_user_loses_access() {
    let (cluster, root, user) = cluster_with_auth(3, LONG).await;
    let mut both = watching(&cluster, 1, &user, "m", "").await;
    both.create(watch("r", "s", 0)).await;
    // A change to another user does not affect the watch.
    auth(&cluster, 0).user_add(with(&root, add("v", "vpw"))).await.unwrap();
    kv(&cluster, 0).put(with(&root, put("m", "1"))).await.unwrap();
    assert_eq!(both.events(1).await[0].2, "1");
    // Revoke one of the two ranges. Later writes to it must not be delivered.
    let revoke = AuthRoleRevokePermissionRequest { role: "mine".into(), key: bytes("m"), range_end: bytes("n") };
    auth(&cluster, 2).role_revoke_permission(with(&root, revoke)).await.unwrap();
    kv(&cluster, 2).put(with(&root, put("m", "secret"))).await.unwrap();
    kv(&cluster, 2).put(with(&root, put("r", "2"))).await.unwrap();
    let ended = both.next().await;
    assert!(ended.canceled && !ended.created && ended.watch_id == 0, "{ended:?}");
    assert_eq!(ended.cancel_reason, REFUSED);
    assert_eq!(both.events(1).await[0].2, "2");
    // A password change invalidates the user's tokens on every node.
    let change = AuthUserChangePasswordRequest { name: "u".into(), password: "new".into(), ..Default::default() };
    auth(&cluster, 0).user_change_password(with(&root, change)).await.unwrap();
    kv(&cluster, 0).put(with(&root, put("r", "secret"))).await.unwrap();
    let ended = both.next().await;
    assert_eq!((ended.canceled, ended.cancel_reason.as_str(), ended.events.len()), (true, GONE, 0));
    both.send(RequestUnion::CreateRequest(watch("r", "", 0))).await;
    assert_eq!(both.next().await.cancel_reason, GONE, "nor is there another on the same stream");
    // Deleting a user ends that user's watches too.
    let user = token(&cluster, 0, "u", "new").await;
    let mut last = watching(&cluster, 2, &user, "r", "").await;
    auth(&cluster, 1).user_delete(with(&root, AuthUserDeleteRequest { name: "u".into() })).await.unwrap();
    assert_eq!(last.next().await.cancel_reason, GONE);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_watch_ends_when_auth_is_enabled() {
    let cluster = Cluster::start(1).await;
    let mut watching = watching(&cluster, 0, "", "a", "").await;
    let mut client = auth(&cluster, 0);
    client.user_add(add("root", "pw")).await.unwrap();
    client.user_grant_role(AuthUserGrantRoleRequest { user: "root".into(), role: "root".into() }).await.unwrap();
    client.auth_enable(AuthEnableRequest {}).await.unwrap();
    let ended = watching.next().await;
    assert_eq!(ended.cancel_reason, "rpc error: code = InvalidArgument desc = etcdserver: user name is empty");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_keeps_its_users_token_in_use() {
    let (cluster, _, user) = cluster_with_auth(3, Duration::from_secs(2)).await;
    let mut watching = watching(&cluster, cluster.follower().await, &user, "m", "").await;
    eventually("root's token has ended, which nobody used", async || {
        (cluster.context(0).raft.read(|machine| machine.auth_tokens().count()) == 1).then_some(())
    })
    .await;
    let root = token(&cluster, 0, "root", "rootpw").await;
    auth(&cluster, 0).user_add(with(&root, add("v", "vpw"))).await.unwrap();
    kv(&cluster, 0).put(with(&root, put("m", "1"))).await.unwrap();
    assert_eq!(watching.events(1).await[0].2, "1", "it was not taken for one who was logged out");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_and_observing_calls_end_when_access_is_revoked() {
    let (cluster, root, user) = cluster_with_auth(1, LONG).await;
    let denied = (Code::Unknown, "etcdserver: permission denied".to_owned());
    let lock = |token: &str| with(token, LockRequest { name: bytes("m"), lease: 0 });
    LockClient::new(channel(&cluster, 0)).lock(lock(&root)).await.unwrap();
    let campaign = CampaignRequest { name: bytes("me"), lease: 0, value: bytes("1") };
    ElectionClient::new(channel(&cluster, 0)).campaign(with(&root, campaign.clone())).await.unwrap();
    let waits = tokio::spawn({
        let (mut client, request) = (LockClient::new(channel(&cluster, 0)), lock(&user));
        async move { client.lock(request).await }
    });
    let stands = tokio::spawn({
        let (mut client, request) = (ElectionClient::new(channel(&cluster, 0)), with(&user, campaign));
        async move { client.campaign(request).await }
    });
    let observe = with(&user, LeaderRequest { name: bytes("me") });
    let mut observed = ElectionClient::new(channel(&cluster, 0)).observe(observe).await.unwrap().into_inner();
    assert_eq!(observed.message().await.unwrap().unwrap().kv.unwrap().value, "1");
    let contenders = async || kv(&cluster, 0).range(with(&root, range("m", "n"))).await.unwrap().into_inner().count;
    eventually("both are in their queues", async || (contenders().await == 4).then_some(())).await;
    let revoke = AuthUserRevokeRoleRequest { name: "u".into(), role: "mine".into() };
    auth(&cluster, 0).user_revoke_role(with(&root, revoke)).await.unwrap();
    assert_eq!(error_of(timeout(TIMEOUT, waits).await.unwrap().unwrap()), denied);
    assert_eq!(error_of(timeout(TIMEOUT, stands).await.unwrap().unwrap()), denied);
    assert_eq!(error_of(timeout(TIMEOUT, observed.message()).await.unwrap()), denied);
    eventually("their keys are gone", async || (contenders().await == 2).then_some(())).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_transfer_ends_when_its_user_is_deleted() {
    let (cluster, root, _) = cluster_with_auth(1, LONG).await;
    auth(&cluster, 0).user_add(with(&root, add("keeper", "pw"))).await.unwrap();
    let give = AuthUserGrantRoleRequest { user: "keeper".into(), role: "root".into() };
    auth(&cluster, 0).user_grant_role(with(&root, give)).await.unwrap();
    // Store more data than the buffers hold, so that the transfer is still in progress when access is revoked.
    for key in 0..8 {
        let large = "x".repeat(1 << 20);
        kv(&cluster, 0).put(with(&root, put(&key.to_string(), &large))).await.unwrap();
    }
    let keeper = token(&cluster, 0, "keeper", "pw").await;
    let mut answers = maintenance(&cluster, 0).snapshot(with(&keeper, SnapshotRequest {})).await.unwrap().into_inner();
    answers.message().await.unwrap().expect("it begins");
    let delete = AuthUserDeleteRequest { name: "keeper".into() };
    auth(&cluster, 0).user_delete(with(&root, delete)).await.unwrap();
    let ended = loop {
        match timeout(TIMEOUT, answers.message()).await.unwrap() {
            Ok(Some(_)) => {}
            ended => break ended,
        }
    };
    assert_eq!(error_of(ended), (Code::Unauthenticated, "etcdserver: invalid auth token".to_owned()));
    cluster.shutdown().await;
}
