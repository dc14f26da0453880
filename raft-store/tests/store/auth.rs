//! Regression tests for known etcd bugs in which auth state diverged, so that one member applied what another refused.

use autoradio_machine::{
    AttributedCommand, AuthCommand, AuthRefusal, Caller, CallerIdentity, Command, NodeId, Permission, PermissionKind,
    Refusal,
};
use autoradio_store::ConsensusError;

use crate::{Cluster, TIMEOUT, eventually, put};

/// Entries between snapshots. The number is small, so that a node that was down needs a snapshot to catch up.
const SNAPSHOT_EVERY: u64 = 40;

fn role(name: &str) -> AuthCommand {
    AuthCommand::RoleAdd { role: name.into() }
}

fn grant(role: &str, key: &str) -> AuthCommand {
    let permission = Permission { kind: PermissionKind::ReadWrite, key: key.to_owned().into(), range_end: "".into() };
    AuthCommand::RoleGrant { role: role.into(), permission }
}

/// Wraps a command as sent by user `u`, authenticated at `auth_revision`.
fn by_u(auth_revision: u64, command: Command) -> Command {
    let who = CallerIdentity::User { name: "u".into(), auth_revision };
    Command::As(Box::new(AttributedCommand { caller: Caller { who, from: "test".into(), at_ms: 1 }, command }))
}

/// The commands that enable auth and let `u` write the key `mine`.
fn enable_auth_commands() -> Vec<AuthCommand> {
    let user = |name: &str| AuthCommand::UserAdd { name: name.into(), password_hash: Some("h".into()) };
    let give = |user: &str, role: &str| AuthCommand::UserGrant { user: user.into(), role: role.into() };
    let mut all = vec![user("root"), give("root", "root"), user("u"), role("r"), give("u", "r"), grant("r", "mine")];
    all.push(AuthCommand::Enable);
    all
}

/// Proposes a command on the current leader, and returns the refusal if there is one.
async fn propose(cluster: &Cluster, command: &Command) -> Option<Refusal> {
    eventually("the proposal's result", || async {
        let leader = cluster.leader().await;
        match cluster.node(leader).propose(command, TIMEOUT).await {
            Ok(_) => Some(None),
            Err(ConsensusError::Refused(refusal)) => Some(Some(refusal)),
            Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum) => None,
            Err(error) => panic!("{error}"),
        }
    })
    .await
}

async fn change(cluster: &Cluster, command: AuthCommand) {
    assert_eq!(propose(cluster, &Command::Auth(command)).await, None);
}

/// Checks that `u` can write its own key, but neither another key nor with an old auth revision.
async fn assert_permissions_enforced(cluster: &Cluster, value: &str) {
    let leader = cluster.leader().await;
    let now = cluster.node(leader).read(|machine| machine.auth_revision());
    assert_eq!(propose(cluster, &by_u(now, put("mine", value))).await, None);
    let denied = Some(Refusal::Auth(AuthRefusal::Denied));
    assert_eq!(propose(cluster, &by_u(now, put("theirs", value))).await, denied);
    let old = Some(Refusal::Auth(AuthRefusal::OldRevision));
    assert_eq!(propose(cluster, &by_u(now - 1, put("mine", "old"))).await, old);
}

/// Waits until all nodes have caught up with the leader, and asserts that their states are equal, including auth.
async fn assert_states_equal(cluster: &Cluster) {
    let leader = cluster.leader().await;
    let index = cluster.read_index(leader).await;
    let mut states = Vec::new();
    for id in cluster.running_ids() {
        cluster.node(id).wait_applied(index, TIMEOUT).await.unwrap();
        states.push(cluster.node(id).read(|machine| (machine.auth_revision(), machine.hash(0), machine.to_snapshot())));
    }
    for state in &states[1..] {
        assert_eq!((state.0, &state.1), (states[0].0, &states[0].1), "auth revision and hash");
        assert!(state.2 == states[0].2, "the whole state");
    }
}

fn another(than: NodeId) -> NodeId {
    (1..=3).find(|id| *id != than).expect("the cluster has three nodes")
}

/// etcd #11651: a restarted member had an older auth revision than the others, and refused entries that they applied.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_have_one_auth_revision_over_restarts() {
    let mut cluster = Cluster::with(3, SNAPSHOT_EVERY).await;
    for command in enable_auth_commands() {
        change(&cluster, command).await;
    }
    for round in 0..4 {
        // Restart the leader and a follower in turn, each with and without a snapshot that predates the last changes.
        let leader = cluster.leader().await;
        let victim = if round % 2 == 0 { leader } else { another(leader) };
        if round > 1 {
            cluster.node(victim).snapshot_now(TIMEOUT).await.unwrap();
        }
        change(&cluster, role(&format!("before{round}"))).await;
        assert_permissions_enforced(&cluster, &format!("before {round}")).await;
        cluster.stop(victim).await;
        change(&cluster, role(&format!("while{round}"))).await;
        assert_permissions_enforced(&cluster, &format!("while {round}")).await;
        cluster.start(victim).await.unwrap();
        assert_permissions_enforced(&cluster, &format!("after {round}")).await;
        assert_states_equal(&cluster).await;
    }
    let revision = cluster.node(1).read(|machine| machine.auth_revision());
    assert_eq!(revision, 1 + 6 + 2 * 4, "each change counts once, and enabling does not");
}

/// etcd #14571: a member that was restored from a snapshot had no permissions, and refused entries that the others
/// applied.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_restored_from_snapshot_enforces_the_same_permissions() {
    let mut cluster = Cluster::with(3, SNAPSHOT_EVERY).await;
    let away = cluster.follower().await;
    cluster.stop(away).await;
    for command in enable_auth_commands() {
        change(&cluster, command).await;
    }
    for n in 0..2 * SNAPSHOT_EVERY {
        assert_permissions_enforced(&cluster, &n.to_string()).await;
    }
    cluster.node(cluster.leader().await).snapshot_now(TIMEOUT).await.unwrap();
    cluster.start(away).await.unwrap();
    cluster.wait_restored(away, SNAPSHOT_EVERY).await;
    assert_permissions_enforced(&cluster, "with it").await;
    assert_states_equal(&cluster).await;
    // Make the restored member the leader.
    let handed = eventually("the leadership transfer", || async {
        let leader = cluster.leader().await;
        cluster.node(leader).transfer_leadership(Some(away), TIMEOUT).await.ok()
    });
    assert_eq!(handed.await, away);
    assert_permissions_enforced(&cluster, "led by it").await;
    assert_states_equal(&cluster).await;
}
