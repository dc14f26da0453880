//! Compares the members' states after the clients have stopped.

use std::time::Duration;

use autoradio_proto::etcd::etcdserverpb::{
    AuthDisableRequest, AuthRoleListRequest, AuthStatusRequest, AuthUserListRequest, HashKvRequest, PutRequest,
    auth_client::AuthClient, kv_client::KvClient, maintenance_client::MaintenanceClient,
};
use tokio::time::sleep;
use tonic::{Status, transport::Channel};

use crate::house::Harness;

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A member's state: the hash of its keys and their history, its users and its roles.
#[derive(Debug, PartialEq, Eq)]
struct MemberState {
    hash: u32,
    auth_revision: u64,
    users: Vec<String>,
    roles: Vec<String>,
}

/// Waits until all members have reached the same revision, and compares them.
pub(crate) async fn equal(house: &Harness, endpoints: &[String]) -> Result<(), String> {
    let revision = loop {
        match last(house).await {
            Ok(revision) => break revision,
            Err(status) => println!("not ready yet: {}", status.message()),
        }
        sleep(RETRY_DELAY).await;
    };
    let mut all: Vec<MemberState> = Vec::new();
    for (channel, endpoint) in house.channels.iter().zip(endpoints) {
        let held = loop {
            match held(channel, revision).await {
                Ok(held) => break held,
                Err(_) => sleep(RETRY_DELAY).await,
            }
        };
        println!("{endpoint}: hash {:x} at revision {revision}, {} users", held.hash, held.users.len());
        all.push(held);
    }
    match all.iter().find(|held| **held != all[0]) {
        Some(other) => Err(format!("the members are not equal: {:?}, {other:?}", all[0])),
        None => Ok(()),
    }
}

/// Disables auth and makes a final write. Returns the revision of that write.
async fn last(house: &Harness) -> Result<i64, Status> {
    // The cleanup logs in if auth is enabled, and clears alarms.
    let _enabled_or_not = house.clean_up(true).await;
    AuthClient::new(house.channels[0].clone()).auth_disable(house.as_root(AuthDisableRequest {})).await?;
    let put = PutRequest { key: "last".into(), ..PutRequest::default() };
    let answer = KvClient::new(house.channels[0].clone()).put(put).await?.into_inner();
    answer.header.map(|header| header.revision).ok_or_else(|| Status::internal("an answer without a header"))
}

/// Reads the member's local state. Fails until the member has reached `revision`.
async fn held(channel: &Channel, revision: i64) -> Result<MemberState, Status> {
    let hash = MaintenanceClient::new(channel.clone()).hash_kv(HashKvRequest { revision }).await?.into_inner().hash;
    let mut auth = AuthClient::new(channel.clone());
    Ok(MemberState {
        hash,
        auth_revision: auth.auth_status(AuthStatusRequest {}).await?.into_inner().auth_revision,
        users: auth.user_list(AuthUserListRequest {}).await?.into_inner().users,
        roles: auth.role_list(AuthRoleListRequest {}).await?.into_inner().roles,
    })
}
