//! Exit codes. Scripts depend on them, so they must not change.

use std::process::ExitCode;

use tonic::Code;

/// radioctl's exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Exit {
    /// The command succeeded.
    Ok = 0,
    /// A failure that has no more specific code.
    Failed = 1,
    /// The command line is invalid, or the server rejected a value.
    Usage = 2,
    /// No such mount or node.
    NotFound = 3,
    /// The object already exists, or was changed concurrently.
    Conflict = 4,
    /// Authentication failed, or permission was denied.
    NotAllowed = 5,
    /// The cluster has no majority, or cannot serve the request at the moment for another reason.
    NoMajority = 6,
    /// No response arrived in time. The change may have been applied.
    TimedOut = 7,
    /// `status` and `doctor` only: the cluster works, but has a problem that needs attention.
    Degraded = 8,
    /// `status` only: there is no majority.
    Down = 9,
}

/// The exit codes, for `--help`.
pub(crate) const HELP: &str = "\
Exit codes:
  0 ok           1 failed         2 usage          3 not found      4 conflict
  5 not allowed  6 no majority    7 timed out (the change may have been applied)
  8 degraded     9 down           (status and doctor only; check uses Nagios exit codes)
Code 6 also covers other reasons to retry later, such as a busy or unreachable node.";

impl Exit {
    /// Maps a gRPC status code to an exit code.
    pub(crate) fn from_grpc(code: Code) -> Self {
        match code {
            Code::Ok => Self::Ok,
            Code::InvalidArgument | Code::OutOfRange => Self::Usage,
            Code::NotFound => Self::NotFound,
            Code::AlreadyExists | Code::Aborted => Self::Conflict,
            Code::PermissionDenied | Code::Unauthenticated => Self::NotAllowed,
            Code::Unavailable => Self::NoMajority,
            Code::DeadlineExceeded | Code::Cancelled => Self::TimedOut,
            // A node that is not in a cluster returns FailedPrecondition. Retrying would not help.
            Code::FailedPrecondition
            | Code::ResourceExhausted
            | Code::Unimplemented
            | Code::Internal
            | Code::DataLoss
            | Code::Unknown => Self::Failed,
        }
    }

    /// Maps the health in a status reply to an exit code.
    pub(crate) fn from_health(health: &str) -> Self {
        match health {
            "healthy" => Self::Ok,
            "unavailable" => Self::Down,
            // This arm also covers health values that only newer versions send.
            _ => Self::Degraded,
        }
    }

    /// The `code` field of an error in JSON output.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Usage => "usage",
            Self::NotFound => "not_found",
            Self::Conflict => "conflict",
            Self::NotAllowed => "not_allowed",
            Self::NoMajority => "no_majority",
            Self::TimedOut => "timed_out",
            Self::Degraded => "degraded",
            Self::Down => "down",
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grpc_codes_map_to_exit_codes() {
        let cases = [
            (Code::NotFound, 3),
            (Code::AlreadyExists, 4),
            (Code::Aborted, 4),
            (Code::PermissionDenied, 5),
            (Code::Unauthenticated, 5),
            (Code::Unavailable, 6),
            (Code::DeadlineExceeded, 7),
            (Code::Cancelled, 7),
            (Code::InvalidArgument, 2),
            (Code::FailedPrecondition, 1),
            (Code::Internal, 1),
            (Code::Ok, 0),
        ];
        for (code, number) in cases {
            assert_eq!(Exit::from_grpc(code) as u8, number, "{code:?}");
        }
    }

    #[test]
    fn health_maps_to_exit_codes() {
        let codes = ["healthy", "degraded", "unavailable", "new word"].map(|word| Exit::from_health(word) as u8);
        assert_eq!(codes, [0, 8, 9, 8]);
    }

    #[test]
    fn the_help_names_every_code() {
        use Exit::*;
        for exit in [Ok, Failed, Usage, NotFound, Conflict, NotAllowed, NoMajority, TimedOut, Degraded, Down] {
            let entry = format!("{} {}", exit as u8, exit.name().replace('_', " "));
            assert!(HELP.contains(&entry), "{entry}");
        }
    }
}
