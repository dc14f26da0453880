//! Passwords that we made, and whose hashes are from when all were hashed as those that people choose: they get one that is
//! checked at once, when their source logs in. A node that takes over hundreds of sources has no time for the others.

use std::time::Duration;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, MountName, Op, PutRequest, RangeRequest, TxnRequest,
};
use bytes::Bytes;
use serde_json::{Map, Value};
use tokio::{sync::mpsc, time::sleep};

use crate::context::Context;

/// Between two of them: it is in no hurry, and others may be.
const PAUSE: Duration = Duration::from_millis(50);

/// A mount's hash, and a better one of the same password.
#[derive(Debug)]
pub(crate) struct Renewal {
    pub(crate) mount: MountName,
    pub(crate) before: String,
    pub(crate) after: String,
}

/// Renews hashes until the node stops.
pub(crate) async fn keep_renewing(ctx: &Context, waiting: &mut mpsc::Receiver<Renewal>) {
    let renewing = async {
        while let Some(renewal) = waiting.recv().await {
            if let Err(error) = renew(&ctx.raft, &renewal).await {
                tracing::debug!(mount = %renewal.mount, %error, "the password's hash stays as it is for now");
            }
            sleep(PAUSE).await;
        }
    };
    let _stopped = ctx.stop.run_until_cancelled(renewing).await;
}

/// Puts the better one in place of the other, unless somebody has changed the mount meanwhile.
async fn renew(raft: &RaftHandle, renewal: &Renewal) -> Result<(), RaftError> {
    let key = renewal.mount.key();
    let request = RangeRequest { key: key.clone(), ..RangeRequest::default() };
    let found = raft.read(|machine| machine.range(&request)).ok().and_then(|found| found.kvs.into_iter().next());
    let renewed = found.and_then(|pair| Some((renewed(&pair.value, renewal)?, pair.mod_revision)));
    let Some((value, revision)) = renewed else { return Ok(()) };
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

/// The mount's JSON with the better hash and all else as it is; `None` where the hash is another by now.
fn renewed(json: &[u8], renewal: &Renewal) -> Option<Bytes> {
    let mut mount: Map<String, Value> = serde_json::from_slice(json).ok()?;
    let hash = mount.get_mut("password_hash").filter(|hash| hash.as_str() == Some(&renewal.before))?;
    *hash = renewal.after.clone().into();
    serde_json::to_vec(&mount).ok().map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_hash_changes_and_only_the_one_that_was_checked() {
        let mount = MountName::parse("/a").unwrap();
        let renewal = Renewal { mount, before: "old".into(), after: "new".into() };
        let json = br#"{"username":"source","password_hash":"old","colour":{"a":1}}"#;
        let value: Value = serde_json::from_slice(&renewed(json, &renewal).unwrap()).unwrap();
        assert_eq!(value, serde_json::json!({ "username": "source", "password_hash": "new", "colour": { "a": 1 } }));
        for other in [br#"{"password_hash":"another"}"#.as_slice(), b"{}", b"", br#"{"password_hash":1}"#] {
            assert_eq!(renewed(other, &renewal), None);
        }
    }
}
