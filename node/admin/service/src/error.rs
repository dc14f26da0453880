//! Converts errors to gRPC statuses for radioctl: a code for programs, and a message that suggests a fix.

use autoradio_backup::BackupError;
use autoradio_cluster::raft::RaftError;
use autoradio_machine::{AuthRefusal, Refusal};
use autoradio_proto::failure;
use autoradio_store::ConsensusError;
use autoradio_text::{Action, advise};
use tonic::{Code, Status};

use crate::NoNode;

/// The status for a failed proposal or read.
pub(super) fn from_raft(error: &RaftError) -> Status {
    if let Some(Refusal::Auth(refusal)) = error.refusal() {
        return from_auth(refusal);
    }
    let code = match error {
        RaftError::Consensus(ConsensusError::Refused(refusal)) => refusal_code(refusal),
        // These are no refusals: a proposal may be in the log already.
        RaftError::Consensus(ConsensusError::Timeout(_) | ConsensusError::Stopped(_))
        | RaftError::LeaderReplaced
        | RaftError::Forward { .. } => Code::DeadlineExceeded,
        RaftError::Consensus(ConsensusError::TooLarge { .. }) => Code::InvalidArgument,
        RaftError::Consensus(ConsensusError::NoSpace(_)) => Code::ResourceExhausted,
        RaftError::Consensus(ConsensusError::Membership(_)) => Code::FailedPrecondition,
        RaftError::Busy | RaftError::Throttled(_) => Code::ResourceExhausted,
        RaftError::Consensus(_) | RaftError::NoLeader => Code::Unavailable,
    };
    let hint = match code {
        Code::Unavailable => format!("; try again when a majority is reachable{}", Action::ShowStatus),
        Code::DeadlineExceeded => "; check whether the change was applied before you retry".to_owned(),
        _ => String::new(),
    };
    Status::new(code, format!("{error}{hint}"))
}

/// The status for a read that the state machine rejected.
pub(super) fn from_refusal(refusal: &Refusal) -> Status {
    match refusal {
        Refusal::Auth(refusal) => from_auth(refusal),
        other => Status::new(refusal_code(other), other.to_string()),
    }
}

pub(super) fn from_backup(error: BackupError) -> Status {
    match error {
        BackupError::Invalid(message) => failure::invalid(*message),
        BackupError::NotFound(message) => failure::not_found(*message),
        BackupError::Conflict(message) => failure::conflict(*message),
        BackupError::Damaged(reason) => Status::data_loss(reason),
        BackupError::Busy => Status::resource_exhausted(error.to_string()),
        BackupError::Stopping => NoNode::Stopping.into(),
        BackupError::Write(status) => status,
        BackupError::Data(error) => error.into(),
        BackupError::Raft(error) => from_raft(&error),
        BackupError::Refused(refusal) => from_refusal(&refusal),
        BackupError::Task(error) => Status::internal(error.to_string()),
    }
}

/// Replaces etcd's wording, which exists for etcd clients, with messages that suggest a fix.
fn from_auth(refusal: &AuthRefusal) -> Status {
    match refusal {
        AuthRefusal::UserEmpty => {
            Status::unauthenticated("authentication required: use radioctl --user NAME or the admin socket")
        }
        AuthRefusal::InvalidToken | AuthRefusal::OldRevision => {
            Status::unauthenticated("users or roles were changed a moment ago; try again")
        }
        AuthRefusal::Denied => {
            Status::permission_denied("your role does not permit this; ask a user with the owner role for access")
        }
        AuthRefusal::UserNotFound => failure::not_found(advise!(Action::ListUsers, "no such user")),
        AuthRefusal::UserExists => failure::exists("a user with that name already exists"),
        AuthRefusal::RoleExists => Status::aborted("another client created the role at the same time; try again"),
        AuthRefusal::InvalidManagement => failure::conflict(advise!(
            Action::DisableAuth,
            "the root user and its role cannot be removed while auth is enabled; disable it first"
        )),
        other => failure::invalid(other.to_string()),
    }
}

fn refusal_code(refusal: &Refusal) -> Code {
    match refusal {
        Refusal::LeaseNotFound | Refusal::MemberNotFound => Code::NotFound,
        Refusal::LeaseExists
        | Refusal::PeerUrlsExist
        | Refusal::MemberNameExists { .. }
        | Refusal::Trust(_)
        | Refusal::AlreadyInitialised => Code::FailedPrecondition,
        Refusal::Compacted { .. } | Refusal::FutureRevision | Refusal::LeaseTtlTooLarge => Code::OutOfRange,
        Refusal::NoSpace
        | Refusal::TooManyKeys
        | Refusal::AnswerTooLarge
        | Refusal::LeaseFull
        | Refusal::Full { .. } => Code::ResourceExhausted,
        Refusal::Corrupt => Code::FailedPrecondition,
        Refusal::MountRight { .. } => Code::PermissionDenied,
        _ => Code::InvalidArgument,
    }
}

/// The status for an unknown mount.
pub(super) fn no_mount(name: &str) -> Status {
    failure::not_found(advise!(Action::ListMounts, "no mount {name}"))
}
