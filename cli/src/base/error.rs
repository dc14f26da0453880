//! radioctl's errors. Each message states what failed, why, and what to try.

use std::{io, net::SocketAddr, path::PathBuf, time::Duration};

use autoradio_proto::failure;
use autoradio_recording_file::DownloadError;
use autoradio_send::SendError;
use autoradio_text::{Message, sanitize};
use tonic::{Code, Status};

use super::{duration, exit::Exit};

/// Whether an RPC changes state. If no response arrives, this determines the exit code and the advice in the error
/// message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The RPC only reads, so it is safe to retry.
    Reads,
    /// The request makes changes. It may have been applied even if no response arrived.
    Changes,
}

/// Any error that ends a command.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    #[error("{0}")]
    Usage(String),
    #[error("{0}: not confirmed; nothing was changed")]
    NotConfirmed(String),
    #[error("{0} cannot be undone, and there is no terminal to confirm it on: add --yes to proceed")]
    ConfirmationRequired(String),
    #[error("{what} has consequences, and there is no terminal to confirm them on: add --yes to proceed. {listed}")]
    HasConsequences { what: String, listed: String },
    #[error(
        "no socket at {0}: start autoradio-node (systemctl start autoradio-node, or autoradio-node run), pass --socket PATH \
        if it uses another socket, or connect to another node with --server HOST"
    )]
    NoSocket(PathBuf),
    #[error(
        "connection refused at {0}: autoradio-node has stopped; start it (systemctl start autoradio-node, or autoradio-node \
        run), or connect to another node with --server HOST"
    )]
    StaleSocket(PathBuf),
    #[error("permission denied for the socket {0}: use sudo, or join the group that owns the socket")]
    SocketDenied(PathBuf),
    #[error("cannot connect to {address}: {reason}; is autoradio-node running?")]
    Connect { address: String, reason: String },
    #[error(
        "cannot connect to {address}: {reason}; is autoradio-node running there? Port 2379 listens on loopback unless \
        --listen-client-urls is set: run radioctl on the node itself, or expose the port with TLS"
    )]
    NoServer { address: String, reason: String },
    #[error(
        "timed out waiting for {node} to drain (listeners left: {left}); wait again, or stop the node to disconnect them"
    )]
    DrainTimedOut { node: String, left: u32 },
    #[error("{path}: {reason}")]
    TlsFile { path: PathBuf, reason: String },
    #[error("no password: {0}")]
    NoPassword(String),
    #[error("{what} failed: connection lost: {reason}{}", after_break(*.effect))]
    ConnectionLost { what: String, effect: Effect, reason: String },
    #[error("{what}: no response within {}{}", duration::show(*.limit), after_timeout(*.effect))]
    TimedOut { what: String, effect: Effect, limit: Duration },
    #[error("{what} failed: {}", answer(.what, .status))]
    Rejected { what: String, status: Status },
    #[error("the command stopped after some of its changes: {0}")]
    PartlyDone(Box<CliError>),
    #[error("{what}: the response is missing {lacks}; check that radioctl and autoradio-node have the same version")]
    Incomplete { what: String, lacks: &'static str },
    #[error("{path}: {reason}")]
    File { path: PathBuf, reason: String },
    #[error(
        "cannot listen on {at}: {error}; if Icecast uses that port, choose another port for --listen and set it in the encoder"
    )]
    Listen { at: SocketAddr, error: io::Error },
    #[error(transparent)]
    Send(#[from] SendError),
    #[error(transparent)]
    Download(#[from] DownloadError),
    #[error("cannot write the output: {0}")]
    Output(#[source] io::Error),
}

fn after_break(effect: Effect) -> &'static str {
    match effect {
        Effect::Reads => "; try again",
        Effect::Changes => "; the change may have been applied: check radioctl status before retrying",
    }
}

fn after_timeout(effect: Effect) -> &'static str {
    match effect {
        Effect::Reads => "; the cluster may have no majority: check radioctl status, or retry with --timeout 30s",
        Effect::Changes => {
            "; the change may have been applied, or the cluster may have no majority: check radioctl status before retrying"
        }
    }
}

fn answer(what: &str, status: &Status) -> String {
    let message = match status.message() {
        "" => status.code().description().to_owned(),
        _ => sanitize::line(&failure::message(status).to_string()),
    };
    match status.code() {
        Code::OutOfRange if message.contains("message length too large") => format!(
            "the request or its reply exceeds a size limit ({}); retry with fewer mounts per command",
            message.trim_start_matches("Error, ")
        ),
        Code::Unimplemented if status.message().is_empty() || message.starts_with("unknown service") => {
            "this node's version does not support the command; upgrade the node".to_owned()
        }
        Code::DeadlineExceeded | Code::Cancelled if !message.contains("majority") => {
            format!("{message} (the change may have been applied, or the cluster may have no majority)")
        }
        // The node's message also appears in the console, which has a checkbox instead.
        _ if message.ends_with("allow private addresses") => {
            let option = if what.starts_with("show ") { "--relay-allow-private" } else { "--allow-private" };
            format!("{message} with {option}")
        }
        _ => message,
    }
}

impl CliError {
    /// Names another command as the one that has failed.
    pub(crate) fn about(mut self, command: &str) -> Self {
        if let Self::ConnectionLost { what, .. } | Self::TimedOut { what, .. } | Self::Rejected { what, .. } = &mut self
        {
            *what = command.into();
        }
        self
    }

    /// The field and the advice of a node's rejection.
    pub(crate) fn details(&self) -> Message {
        match self {
            Self::Rejected { status, .. } => failure::message(status),
            Self::PartlyDone(error) => error.details(),
            _ => Message::default(),
        }
    }

    /// The exit code for this error.
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Usage(_) | Self::ConfirmationRequired(_) | Self::HasConsequences { .. } => Exit::Usage,
            Self::SocketDenied(_) | Self::NoPassword(_) => Exit::NotAllowed,
            Self::TimedOut { .. }
            | Self::DrainTimedOut { .. }
            | Self::ConnectionLost { effect: Effect::Changes, .. } => Exit::TimedOut,
            Self::Rejected { status, .. } => Exit::from_grpc(status.code()),
            Self::Send(SendError::Usage(_)) => Exit::Usage,
            Self::Send(SendError::Unauthorized(_) | SendError::OutsideSlot(_)) => Exit::NotAllowed,
            Self::Send(SendError::NoMount(_)) | Self::Download(DownloadError::Empty) => Exit::NotFound,
            Self::Send(SendError::InUse) => Exit::Conflict,
            Self::NotConfirmed(_)
            | Self::PartlyDone(_)
            | Self::Send(_)
            | Self::Download(_)
            | Self::Listen { .. }
            | Self::TlsFile { .. }
            | Self::NoSocket(_)
            | Self::StaleSocket(_)
            | Self::Connect { .. }
            | Self::NoServer { .. }
            | Self::ConnectionLost { .. }
            | Self::Incomplete { .. }
            | Self::File { .. }
            | Self::Output(_) => Exit::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_response_to_a_write_exits_as_timed_out() {
        let broken =
            |effect| CliError::ConnectionLost { what: "drain host1".into(), effect, reason: "reset".into() }.exit();
        assert_eq!((broken(Effect::Changes), broken(Effect::Reads)), (Exit::TimedOut, Exit::Failed));
    }

    #[test]
    fn rejections_keep_their_cause_and_are_sanitized() {
        let refused = |status| CliError::Rejected { what: "create-mount /a".into(), status }.to_string();
        assert_eq!(
            refused(Status::unavailable("no node can read the history\u{1b}[1m")),
            "create-mount /a failed: no node can read the history\u{fffd}[1m"
        );
        assert!(refused(Status::deadline_exceeded("not done in 5 s")).contains("majority"));
        assert_eq!(refused(Status::not_found("no mount /a")), "create-mount /a failed: no mount /a");
    }

    #[test]
    fn refused_private_address_names_the_option() {
        let refusal = Status::invalid_argument("localhost is this machine; an owner can allow private addresses");
        assert!(answer("edit-mount /a", &refusal).ends_with("allow private addresses with --allow-private"));
        assert!(answer("show edit /a Jazz", &refusal).ends_with("addresses with --relay-allow-private"));
    }

    #[test]
    fn unknown_service_suggests_an_upgrade() {
        assert!(
            answer("dns list", &Status::unimplemented("unknown service autoradio.admin.v1.Dns"))
                .contains("upgrade the node")
        );
    }

    #[test]
    fn missing_socket_error_suggests_a_fix() {
        let error = CliError::NoSocket("/run/autoradio/admin.sock".into());
        assert_eq!(error.exit(), Exit::Failed);
        assert!(error.to_string().contains("--server"), "{error}");
        assert_eq!(CliError::SocketDenied("/s".into()).exit(), Exit::NotAllowed);
    }
}
