//! The parts that alerts and webhooks share. Each kind is stored as one list.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Catalog, Compare, MountName, Op, PutRequest, TxnRequest};
use autoradio_placement::{label::node_label, reports::ledger::Delivery};
use autoradio_proto::admin::DeliveryInfo;
use bytes::Bytes;
use tonic::Status;

use crate::{
    context::Context,
    error::no_mount,
    mounts::{ATTEMPTS_MAX, current, transact},
    service::parse,
};

/// Replaces the list under `key` with compare-and-swap. `change` returns the new value and its own result.
pub(super) async fn edit_list<T>(
    raft: &RaftHandle,
    asker: &Requester,
    key: &'static str,
    change: impl Fn(&Catalog) -> Result<(Bytes, T), Status>,
) -> Result<T, Status> {
    for _ in 0..ATTEMPTS_MAX {
        let catalog = current(raft).await?;
        let (value, result) = change(&catalog)?;
        let put = PutRequest { key: key.into(), value, ..PutRequest::default() };
        let compare = vec![Compare::unchanged_since(key.into(), catalog.revision)];
        if transact(raft, asker, TxnRequest { compare, success: vec![Op::Put(put)], failure: vec![] }).await? {
            return Ok(result);
        }
    }
    Err(Status::aborted("another client changed the list at the same time; try again"))
}

/// The id of a new entry: the store's revision, unless a list from another cluster's backup already has that id.
pub(super) fn unused_id(catalog: &Catalog, used: impl Iterator<Item = u64> + Clone) -> u64 {
    (catalog.revision.unsigned_abs()..).find(|id| used.clone().all(|used| used != *id)).unwrap_or_default()
}

/// Parses the name of a mount that must exist, because a misspelt name would silence the receiver unnoticed.
pub(super) fn existing_mount(catalog: &Catalog, name: &str) -> Result<MountName, Status> {
    Some(parse(name)?).filter(|mount| catalog.mounts.contains_key(mount)).ok_or_else(|| no_mount(name))
}

pub(super) fn delivery_info(context: &Context, delivery: &Delivery) -> DeliveryInfo {
    let error = (delivery.failures > 0).then(|| delivery.error.clone());
    DeliveryInfo { time_ms: delivery.at_ms, node: node_label(&context.view.now(), delivery.node), error }
}
