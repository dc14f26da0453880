//! The `node`, `backup`, `restore` and `raft` commands. All but `node list` require the admin socket.

use std::{
    io::{self, IsTerminal, Read, Write},
    path::Path,
    time::Duration,
};

use autoradio_proto::{
    admin::StatusRequest,
    keep::{
        BackupRequest, DeleteExpiredRequest, FindNodesRequest, LeaveRequest, Piece, RecoverReply, RecoverRequest,
        RemoveNodeReply, RemoveNodeRequest, RestartNowRequest, RestoreReply, keep_client::KeepClient, leave_output,
        recover_output,
    },
};
use clap::Subcommand;
use indicatif::ProgressBar;
use tokio::{
    sync::mpsc,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Response, Status, Streaming, transport::Channel};

use super::{json, render};
use crate::base::{
    error::{CliError, Effect},
    exit::Exit,
    input::{self, Input},
    output::{OutputStyle, progress},
    session::{Admin, Outcome, RESPONSE_BYTES_MAX, Session, rpc_error},
};

/// Chunk size for uploading a backup.
const CHUNK_BYTES: usize = 64 << 10;

/// Timeout of `restore` and `raft recover`, which have to create and start a cluster.
const CLUSTER_START_TIMEOUT: Duration = Duration::from_secs(120);

/// The time that `node remove` may take beyond the usual timeout, to learn which nodes are down, and to look for data
/// that has no other copy.
const DATA_CHECK_TIMEOUT: Duration = Duration::from_secs(20);

/// Timeout for transferring one chunk of a backup, or for the next progress report.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// List the nodes with their roles, states and peer URLs
    #[command(visible_alias = "ls")]
    List,
    /// Remove a node, whether running or dead. Refused if the cluster would lose its majority
    #[command(visible_aliases = ["delete", "rm"])]
    Remove {
        /// The node's name or id
        node: String,
        /// Give up the recordings and history that have no other copy
        #[arg(long)]
        discard_data: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Remove this node from its cluster, after handing over its recordings, its history and its leadership
    Leave {
        /// Leave at once, and give up the recordings and history that have no other copy
        #[arg(long)]
        discard_data: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Let this node restart now, although systemctl restart is waiting for another node
    RestartNow,
    /// Look for the other nodes at their new addresses, after all have moved at once
    Find {
        /// The new IP addresses or host names, in any order
        #[arg(required = true, value_name = "ADDRESS")]
        addresses: Vec<String>,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum RaftCommand {
    /// Create a new cluster from this node's data, after permanently losing a majority of the voters
    Recover {
        /// Id of the cluster to abandon; without this option, the command only shows what it would do
        #[arg(long, value_name = "CLUSTER-ID")]
        confirm: Option<String>,
        /// Give up the tracks, recordings and history that no reachable node has
        #[arg(long, requires = "confirm")]
        discard_data: bool,
    },
}

pub(crate) type Keep = KeepClient<Channel>;

impl Session {
    /// Runs a `node` subcommand. The caller has already confirmed `remove` and `leave`.
    pub(crate) async fn node(&self, command: &NodeCommand) -> Result<Outcome, CliError> {
        match command {
            NodeCommand::List => self.list_nodes().await,
            NodeCommand::Remove { node, discard_data, .. } => {
                let request = RemoveNodeRequest { node: node.clone(), discard_data: *discard_data };
                let call = async |mut keep: Keep| keep.remove_node(request).await;
                let reply =
                    self.call_keep(&format!("node remove {node}"), self.timeout + DATA_CHECK_TIMEOUT, call).await?;
                Ok(self.format_outcome(|| render::removed(&reply), || json::NodeRemoval::from(reply.clone())))
            }
            NodeCommand::Leave { discard_data, .. } => {
                let reply = self.leave(LeaveRequest { discard_data: *discard_data }).await?;
                Ok(self.format_outcome(|| render::left(&reply), || json::NodeRemoval::from(reply.clone())))
            }
            NodeCommand::RestartNow => {
                let call = async |mut keep: Keep| keep.restart_now(RestartNowRequest {}).await;
                self.call_keep("node restart-now", self.timeout, call).await?;
                Ok(self.format_outcome(
                    || "This node restarts now.\n".into(),
                    || serde_json::json!({ "restarting": true }),
                ))
            }
            NodeCommand::Find { addresses } => {
                let request = FindNodesRequest { addresses: addresses.clone() };
                let call = async |mut keep: Keep| keep.find_nodes(request).await;
                let reply = self.call_keep("node find", self.slow().timeout, call).await?;
                let found =
                    reply.found.iter().map(|it| serde_json::json!({ "name": it.name, "peer_url": it.peer_url }));
                let to_json = || serde_json::json!({ "found": Vec::from_iter(found), "missing": reply.missing });
                Ok(self.format_outcome(|| render::found(&reply), to_json))
            }
        }
    }

    async fn leave(&self, request: LeaveRequest) -> Result<RemoveNodeReply, CliError> {
        const WHAT: &str = "node leave";
        let bar = progress::spinner(WHAT);
        let call = async |mut keep: Keep| keep.leave_with_progress(request).await;
        let mut messages = self.call_keep(WHAT, self.timeout, call).await?;
        loop {
            match next_message(&mut messages, WHAT).await?.message {
                Some(leave_output::Message::Reply(reply)) => return Ok(reply),
                Some(leave_output::Message::Progress(step)) => progress::step(&bar, step),
                None => {}
            }
        }
    }

    pub(crate) async fn delete_expired(&self, confirm: bool) -> Result<Outcome, CliError> {
        let _progress = progress::spinner("counting the expired data");
        let call = async |mut keep: Keep| keep.delete_expired(DeleteExpiredRequest { confirm }).await;
        let expired = self.call_keep("delete-expired", CLUSTER_START_TIMEOUT, call).await?.expired;
        let to_json = || serde_json::json!({ "confirmed": confirm, "expired": expired });
        Ok(self.format_outcome(|| render::expired(&expired, confirm), to_json))
    }

    async fn list_nodes(&self) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.status(StatusRequest {}).await;
        let reply = self.call("node list", Effect::Reads, call).await?;
        let nodes = || json::Nodes { nodes: reply.nodes.iter().cloned().map(Into::into).collect() };
        Ok(self.format_outcome(|| render::nodes(&reply, self.style), nodes))
    }

    pub(crate) async fn raft(&self, command: &RaftCommand) -> Result<Outcome, CliError> {
        let RaftCommand::Recover { confirm, discard_data } = command;
        let request = RecoverRequest { confirm: confirm.clone().unwrap_or_default(), discard_data: *discard_data };
        let reply = self.recover(request).await?;
        let look = OutputStyle { colour: false, ..self.style };
        Ok(self.format_outcome(|| render::recovery(&reply, look), || json::Recovery::from(reply.clone())))
    }

    async fn recover(&self, request: RecoverRequest) -> Result<RecoverReply, CliError> {
        const WHAT: &str = "raft recover";
        let bar = progress::spinner(WHAT);
        let call = async |mut keep: Keep| keep.recover_with_progress(request).await;
        let mut messages = self.call_keep(WHAT, CLUSTER_START_TIMEOUT, call).await?;
        loop {
            match next_message(&mut messages, WHAT).await?.message {
                Some(recover_output::Message::Reply(reply)) => return Ok(reply),
                Some(recover_output::Message::Progress(step)) => progress::step(&bar, step),
                None => {}
            }
        }
    }

    /// Writes a backup to standard output.
    pub(crate) async fn backup(&self) -> Result<Outcome, CliError> {
        if io::stdout().is_terminal() {
            let reason =
                "refusing to write a binary backup to a terminal; redirect it: radioctl backup > autoradio.snapshot";
            return Err(CliError::Usage(reason.into()));
        }
        let bar = progress::spinner("backup");
        let call = async |mut keep: Keep| keep.backup(BackupRequest {}).await;
        let mut chunks = self.call_keep("backup", self.timeout, call).await?;
        let mut left = None;
        loop {
            let next = timeout(CHUNK_TIMEOUT, chunks.message()).await;
            let next = next.map_err(|_| timed_out("backup", Effect::Reads, CHUNK_TIMEOUT))?;
            match next.map_err(|status| rpc_error("backup".into(), Effect::Reads, status))? {
                None => break,
                Some(chunk) => {
                    io::stdout().lock().write_all(&chunk.data).map_err(CliError::Output)?;
                    left = Some(chunk.remaining_bytes);
                    let done = bar.position() + chunk.data.len() as u64;
                    progress::bytes(&bar, done, done.saturating_add(chunk.remaining_bytes));
                }
            }
        }
        if left != Some(0) {
            return Err(CliError::Incomplete { what: "backup".into(), lacks: "the end of the backup" });
        }
        Ok(Outcome { text: String::new(), exit: Exit::Ok })
    }

    /// Uploads a backup and waits for the new cluster to start.
    pub(crate) async fn restore(&self, file: &Path) -> Result<Outcome, CliError> {
        let what = format!("restore {}", file.display());
        // Read before connecting: the writer of a pipe may be slow to start, for example if it prompts for a
        // passphrase.
        let first = read_chunk(file, input::open(file)?).await?;
        let channel = self.target.connect_to_socket(&what, Instant::now() + CLUSTER_START_TIMEOUT).await?;
        let (mut keep, (chunks, sent)) = (KeepClient::new(channel), mpsc::channel(1));
        let bar = progress::spinner("restore");
        let uploaded = async {
            upload(file, first, chunks, &bar).await?;
            progress::set_spinner(&bar, "starting the new cluster");
            sleep(CLUSTER_START_TIMEOUT).await;
            Err(timed_out(&what, Effect::Changes, CLUSTER_START_TIMEOUT))
        };
        // Await the reply during the upload, because the daemon rejects an invalid backup before the upload ends.
        let reply: RestoreReply = tokio::select! {
            reply = keep.restore(ReceiverStream::new(sent)) => {
                reply.map_err(|status| rpc_error(what.clone(), Effect::Changes, status))?.into_inner()
            }
            never = uploaded => return never,
        };
        Ok(self.format_outcome(|| render::restored(&reply), || json::RestoreResult::from(reply.clone())))
    }

    /// Connects to the admin socket and makes one RPC. `limit` covers both steps.
    pub(crate) async fn call_keep<T, F>(
        &self,
        what: &str,
        limit: Duration,
        call: impl FnOnce(Keep) -> F,
    ) -> Result<T, CliError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + limit;
        let keep = KeepClient::new(self.target.connect_to_socket(what, deadline).await?)
            .max_decoding_message_size(RESPONSE_BYTES_MAX);
        // The response may only open a stream. The daemon's errors tell whether it has changed something.
        let session = Self { timeout: limit, has_changed: std::sync::Arc::default(), ..self.clone() };
        session.await_response(what, Effect::Changes, deadline, call(keep)).await
    }
}

/// The next message of an operation that ends with a result.
pub(crate) async fn next_message<T>(messages: &mut Streaming<T>, what: &str) -> Result<T, CliError> {
    let next = timeout(CHUNK_TIMEOUT, messages.message())
        .await
        .map_err(|_| timed_out(what, Effect::Changes, CHUNK_TIMEOUT))?;
    let message = next.map_err(|status| rpc_error(what.into(), Effect::Changes, status))?;
    message.ok_or_else(|| CliError::Incomplete { what: what.into(), lacks: "the result" })
}

/// Uploads a file, starting with the chunk already read, until the file ends or the daemon stops reading.
async fn upload(
    file: &Path,
    first: (Input, Vec<u8>),
    to: mpsc::Sender<Piece>,
    bar: &ProgressBar,
) -> Result<(), CliError> {
    let total_bytes = std::fs::metadata(file).map_or(0, |metadata| metadata.len());
    let ((mut from, mut data), mut sent_bytes) = (first, 0);
    while !data.is_empty() {
        sent_bytes += data.len() as u64;
        let sent = timeout(CHUNK_TIMEOUT, to.send(Piece { data: data.into(), remaining_bytes: 0 })).await;
        if sent.map_err(|_| timed_out("restore", Effect::Changes, CHUNK_TIMEOUT))?.is_err() {
            break;
        }
        if sent_bytes <= total_bytes {
            progress::bytes(bar, sent_bytes, total_bytes);
        }
        (from, data) = read_chunk(file, from).await?;
    }
    Ok(())
}

/// Reads the next chunk, which is empty at the end of the file.
async fn read_chunk(file: &Path, mut from: Input) -> Result<(Input, Vec<u8>), CliError> {
    let read = spawn_blocking(move || {
        let mut data = Vec::with_capacity(CHUNK_BYTES);
        (&mut from).take(CHUNK_BYTES as u64).read_to_end(&mut data)?;
        Ok((from, data))
    });
    read.await.unwrap_or_else(|error| Err(io::Error::from(error))).map_err(|error| input::unreadable(file, &error))
}

fn timed_out(what: &str, effect: Effect, limit: Duration) -> CliError {
    CliError::TimedOut { what: what.into(), effect, limit }
}
