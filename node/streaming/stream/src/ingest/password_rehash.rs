//! Upgrades the hashes of generated passwords when their source logs in.
//!
//! Earlier releases stored generated passwords with the slow hash that is meant for chosen passwords. A node that takes
//! over hundreds of sources has no time to check slow hashes.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, MountName, Op, PutRequest, RangeRequest, TxnRequest,
};
use bytes::Bytes;
use serde_json::{Map, Value};
use tokio::{sync::mpsc, time::sleep};

use crate::context::Context;

/// The maximum number of queued hash upgrades. An upgrade that does not fit is retried at the source's next login.
const QUEUE_MAX: usize = 256;
/// The pause between two hash upgrades, so that they do not delay more urgent writes to the store.
const PAUSE: Duration = Duration::from_millis(50);

/// A mount's password hash, and a faster hash of the same password.
#[derive(Debug)]
pub(super) struct Rehash {
    pub(super) mount: MountName,
    pub(super) old_hash: String,
    pub(super) new_hash: String,
}

/// Starts the task that stores new hashes, and returns its queue.
pub(super) fn start(ctx: &Context) -> mpsc::Sender<Rehash> {
    let (sender, queue) = mpsc::channel(QUEUE_MAX);
    ctx.supervisor.supervise_to_completion("password rehashing", (ctx.clone(), queue), |(ctx, queue), _| {
        Box::pin(run(ctx, queue))
    });
    sender
}

async fn run(ctx: &Context, queue: &mut mpsc::Receiver<Rehash>) {
    let work = async {
        while let Some(rehash) = queue.recv().await {
            if let Err(error) = store(&ctx.raft, &rehash).await {
                tracing::debug!(mount = %rehash.mount, %error, "cannot upgrade the password hash; retrying at the next login");
            }
            sleep(PAUSE).await;
        }
    };
    let _stopped = ctx.stop.run_until_cancelled(work).await;
}

/// Stores the new hash, unless the mount has changed meanwhile.
async fn store(raft: &RaftHandle, rehash: &Rehash) -> Result<(), RaftError> {
    let key = rehash.mount.key();
    let request = RangeRequest { key: key.clone(), ..RangeRequest::default() };
    let found = raft.read(|machine| machine.range(&request)).ok().and_then(|found| found.kvs.into_iter().next());
    let updated = found.and_then(|pair| Some((with_new_hash(&pair.value, rehash)?, pair.mod_revision)));
    let Some((value, revision)) = updated else { return Ok(()) };
    let unchanged = Compare {
        key: key.clone(),
        range_end: Bytes::new(),
        result: CompareResult::Equal,
        target: CompareTarget::Mod(revision),
    };
    let put = Op::Put(PutRequest { key, value, ..PutRequest::default() });
    let txn = TxnRequest { compare: vec![unchanged], success: vec![put], failure: vec![] };
    raft.propose(Command::Txn(txn)).await.map(drop)
}

/// The mount's JSON with only the hash replaced; `None` if the stored hash is no longer the old one.
fn with_new_hash(json: &[u8], rehash: &Rehash) -> Option<Bytes> {
    let mut mount: Map<String, Value> = serde_json::from_slice(json).ok()?;
    let hash = mount.get_mut("password_hash").filter(|hash| hash.as_str() == Some(&rehash.old_hash))?;
    *hash = rehash.new_hash.clone().into();
    serde_json::to_vec(&mount).ok().map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_verified_hash_is_replaced() {
        let mount = MountName::parse("/a").unwrap();
        let rehash = Rehash { mount, old_hash: "old".into(), new_hash: "new".into() };
        let json = br#"{"username":"source","password_hash":"old","colour":{"a":1}}"#;
        let value: Value = serde_json::from_slice(&with_new_hash(json, &rehash).unwrap()).unwrap();
        assert_eq!(value, serde_json::json!({ "username": "source", "password_hash": "new", "colour": { "a": 1 } }));
        for other in [br#"{"password_hash":"another"}"#.as_slice(), b"{}", b"", br#"{"password_hash":1}"#] {
            assert_eq!(with_new_hash(other, &rehash), None);
        }
    }
}
