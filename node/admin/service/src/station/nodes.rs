//! Adds and removes nodes for a caller who has no shell on a member.

use std::time::Duration;

use autoradio_cluster::caller::Requester;
use autoradio_files::data::{
    Progress,
    operations::{self, Kind, Operation},
};
use autoradio_machine::{Catalog, Command, MemberUpdate, NodeId};
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_proto::failure;
use autoradio_runtime::{aligned, watched::WatchReceiverExt};
use autoradio_text::shell;
use futures_util::future::BoxFuture;
use tonic::Status;

use crate::{
    AdminService, Context,
    error::from_raft,
    members_and_backups::{await_known_members, check_removal, find, hand_over_and_remove, remove_at_once},
    mounts,
    service::view_now,
    trust,
};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const DEFAULT_PEER_PORT: &str = ":2380";
const HAND_OVER_ADVICE: &str = "The node stays drained. Remove it again to continue, or put it back in service";

/// The shell command that makes a new machine a member.
pub struct JoinCommand {
    /// The command. It holds a secret.
    pub command: String,
    /// When the secret expires, in milliseconds since 1970.
    pub expires_ms: Option<u64>,
}

/// The result of a request to remove a node.
#[derive(Debug)]
pub enum Removal {
    /// The node was unreachable, and is removed. Each sentence names data that was given up.
    Done(Vec<String>),
    /// The node hands over its data, and then leaves.
    Started,
}

/// `echo` is built into the shell, so the token appears in no process's arguments (invariant 10).
fn join_line(peer_url: &str, token: &str) -> String {
    let host = peer_url.split_once("://").map_or(peer_url, |(_, host)| host);
    let host = host.strip_suffix(DEFAULT_PEER_PORT).filter(|host| !host.starts_with('[')).unwrap_or(host);
    format!("echo {token} | autoradio-node join {}", shell::quote(host))
}

fn is_drained(context: &Context, node: NodeId) -> bool {
    context.raft.with_catalog(|catalog| catalog.members.get(&node).is_some_and(|member| member.drained))
}

impl AdminService {
    /// Creates a join token, and returns the command that uses it.
    ///
    /// # Errors
    /// The caller is not an owner, there are too many unused tokens, or there is no majority.
    pub async fn join_command(&self, caller: &Requester) -> Result<JoinCommand, Status> {
        let context = self.for_owner(caller).await?;
        let me = context.raft.catalog().members.get(&context.raft.node_id()).cloned();
        let url = me.and_then(|me| me.peer_urls.first().cloned());
        let url = url.ok_or_else(|| Status::unavailable("this node is no longer a member; use another node"))?;
        let reply = trust::create_token(&context, caller, Default::default()).await?;
        Ok(JoinCommand { command: join_line(&url, &reply.token), expires_ms: reply.info.map(|it| it.ends_ms) })
    }

    /// Removes a node by name or id. A reachable node first hands over its data. Undraining it cancels that.
    /// For such a node, `discard_data` applies only after a hand-over has failed.
    ///
    /// # Errors
    /// The caller is not an owner, the majority would be lost, or data would be lost without `discard_data`.
    pub async fn remove_node(&self, caller: &Requester, node: &str, discard_data: bool) -> Result<Removal, Status> {
        let context = self.for_owner(caller).await?;
        mounts::current(&context.raft).await?;
        await_known_members(&context).await?;
        let view = view_now(&context);
        let id = find(&view, node)?;
        if !is_alive(&view, id) {
            return Ok(Removal::Done(Box::pin(remove_at_once(&context, caller, id, discard_data)).await?.discarded));
        }
        check_removal(&context, id)?;
        // The caller may have agreed to a loss while the node was unreachable. It can now try to hand over its data.
        let has_failed = operations::read(&context.raft, Kind::Removal(id)).is_some_and(|(it, _)| it.error.is_some());
        let discard_data = discard_data && has_failed;
        // The leader deletes the removal of a node that is in service, so the node is drained first.
        let drain = Command::MemberUpdate(MemberUpdate { id, drained: Some(true), ..MemberUpdate::default() });
        context.raft.propose_as(caller, drain).await.map_err(|error| from_raft(&error))?;
        let request = operations::request(&context.raft, caller, Kind::Removal(id), id, discard_data);
        request.await.map_err(|error| failure::after("the node is drained", &from_raft(&error)))?;
        Ok(Removal::Started)
    }

    /// The removals that are running or have failed.
    ///
    /// # Errors
    /// The caller may not view the cluster.
    pub async fn removals(&self, caller: &Requester) -> Result<Vec<Operation>, Status> {
        let context = self.for_viewer(caller).await?;
        let stored = operations::removals(&context.raft).into_iter().map(|(operation, _)| operation);
        Ok(stored.filter(|operation| is_drained(&context, operation.node)).collect())
    }
}

/// Makes this node leave when that is requested. The leader also deletes the requests that are obsolete. Never returns.
pub fn run_removals(context: Context) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            aligned::sleep(POLL_INTERVAL).await;
            for (operation, revision) in operations::removals(&context.raft) {
                if !is_drained(&context, operation.node) {
                    if context.raft.is_leader() {
                        operations::forget(&context.raft, Kind::Removal(operation.node), revision).await;
                    }
                } else if operation.is_waiting_for(context.raft.node_id()) && context.life.ready() {
                    leave(&context, &operation).await;
                }
            }
        }
    })
}

async fn leave(context: &Context, operation: &Operation) {
    let (kind, progress) = (Kind::Removal(operation.node), Progress::default());
    let caller = Requester::trusted(&operation.requested_by, "HTTP API");
    let work = hand_over_and_remove(context, &caller, operation.discard_data, &progress, HAND_OVER_ADVICE);
    let mut catalog = context.raft.watch_catalog();
    let cancelled = async {
        let is_in_service =
            |catalog: &Catalog| catalog.members.get(&operation.node).is_some_and(|member| !member.drained);
        catalog.until(is_in_service).await.is_ok()
    };
    let result = tokio::select! {
        biased;
        true = cancelled => return,
        result = operations::with_reports(&context.raft, kind, operation, &progress, Box::pin(work)) => result,
    };
    // A node that stops resumes the removal at its next start.
    if let Some(status) = result.err().filter(|_| !context.stop.is_cancelled()) {
        tracing::warn!(error = status.message(), "cannot leave the cluster");
        operations::end(&context.raft, kind, operation, Some(status.message().to_owned())).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn join_command_names_the_port_only_where_it_is_needed() {
        assert_eq!(join_line("https://192.0.2.1:2380", "t"), "echo t | autoradio-node join 192.0.2.1");
        assert_eq!(join_line("https://a.test:12380", "t"), "echo t | autoradio-node join a.test:12380");
        assert_eq!(join_line("https://[fd00::1]:2380", "t"), "echo t | autoradio-node join '[fd00::1]:2380'");
    }
}
