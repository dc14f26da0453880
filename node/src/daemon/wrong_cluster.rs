//! Detects that `--initial-cluster` lists nodes of another cluster, and logs how to fix it. A node that creates a
//! cluster from such a list waits forever for a majority. etcd does too, and logs "request cluster ID mismatch".

use std::time::Duration;

use autoradio_cluster::peer::{CLUSTER_ID_MISMATCH, Lane};
use autoradio_machine::hex_id;
use autoradio_proto::peer::ReadIndexRequest;
use tokio::time::{sleep, timeout};

use super::Bootstrap;
use crate::context::Context;

/// How often the listed members are probed until the cluster is initialized.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout for one probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Probes for nodes of another cluster until this node's cluster is initialized.
pub(super) async fn watch(context: Context, record: Bootstrap) {
    let others: Vec<_> = record.members.iter().filter(|member| member.id != record.identity.node_id).collect();
    if !record.founder || others.is_empty() {
        return;
    }
    loop {
        sleep(PROBE_INTERVAL).await;
        if context.raft.read(|machine| machine.cluster_id().is_some()) {
            return;
        }
        for other in &others {
            let Ok(mut client) = context.peers.client_on(other.id, Lane::Control) else { continue };
            let answer = timeout(
                context.peers.request_timeout(other.id, PROBE_TIMEOUT),
                client.read_index(ReadIndexRequest { timeout_ms: 0 }),
            )
            .await;
            if let Ok(Err(status)) = answer
                && status.message().starts_with(CLUSTER_ID_MISMATCH)
            {
                let (own, data_dir) = (hex_id(record.identity.cluster_id), context.config.data_dir.display());
                tracing::error!(
                    "{} at {} belongs to another cluster ({}); this node created its own cluster {own} from \
                     --initial-cluster, and that cluster has no majority. To join the other cluster: stop this \
                     node, empty {data_dir}, run etcdctl member add on the other cluster, and start this node \
                     with ETCD_INITIAL_CLUSTER_STATE=existing",
                    other.name,
                    other.peer_url,
                    status.message()
                );
            }
        }
    }
}
