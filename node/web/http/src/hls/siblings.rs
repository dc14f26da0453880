//! Creates an AAC copy (a "sibling") of each mount that has `--hls-aac`, and deletes the copies that are no longer
//! needed. Runs on the leader.

use std::time::Duration;

use autoradio_cluster::raft::CatalogPoll;
use autoradio_machine::{Catalog, Command, Compare, DeleteRequest, MountName, Op, PutRequest, TxnRequest};
use autoradio_placement::mounts::aac_sibling::{self, SiblingChange, sibling_changes};
use autoradio_stream::mount_index::Mounts;

use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The mount whose segments appear in `mount`'s playlists. See [`aac_sibling::segment_source`].
pub(crate) fn segment_source(ctx: &Context, catalog: &Catalog, mount: &MountName) -> MountName {
    aac_sibling::segment_source(catalog, mount, || ctx.view.now().codec(mount).cloned())
}

/// Updates the AAC sibling mounts (see `--hls-aac`) whenever the mounts have changed. Never returns.
pub(crate) async fn run(ctx: &Context) {
    let mut settled = Mounts::new();
    let mut poll = CatalogPoll::new(&ctx.raft, POLL_INTERVAL);
    loop {
        poll.next(!ctx.raft.catalog().mounts.ptr_eq(&settled)).await;
        let catalog = ctx.raft.catalog();
        if catalog.mounts.ptr_eq(&settled) {
            continue;
        }
        let changes = sibling_changes(&catalog);
        if changes.is_empty() {
            settled = catalog.mounts.clone();
        }
        if !ctx.raft.is_leader() {
            continue;
        }
        for change in changes {
            if let Err(error) = ctx.raft.propose(command(&catalog, change)).await {
                tracing::info!(%error, "cannot create or delete a mount's AAC copy for HLS; will retry");
                // A refused command affects only this mount, so the loop continues. Any other error ends this pass.
                if error.refusal().is_none() {
                    break;
                }
            }
        }
    }
}

/// Builds a transaction that creates or deletes an AAC sibling mount. The transaction applies only if the sibling's key
/// has not changed since the catalog's revision.
fn command(catalog: &Catalog, change: SiblingChange) -> Command {
    let (key, op) = match change {
        SiblingChange::Create(name, mount) => {
            (name.key(), Op::Put(PutRequest { key: name.key(), value: mount.to_json(), ..PutRequest::default() }))
        }
        SiblingChange::Delete(name) => {
            (name.key(), Op::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() }))
        }
    };
    let unchanged = Compare::unchanged_since(key, catalog.revision);
    Command::Txn(TxnRequest { compare: vec![unchanged], success: vec![op], failure: Vec::new() })
}
