//! The reasons for which a source ends.

use autoradio_media::Unplayable;

use crate::origin::BodyError;

/// Why a source ended.
#[derive(Debug)]
pub enum Ended {
    /// The source closed its connection.
    Source,
    /// A sender announced the end of its stream. Without that announcement it is expected to reconnect.
    Done,
    /// The connection broke, or the body is invalid.
    Broke(BodyError),
    /// The source sent no data for longer than its timeout.
    Silent,
    /// The source sent data that no player can decode.
    Unplayable(Unplayable),
    /// An operator kicked the source, a new source replaced it after a stall, or the node is stopping.
    Stopped,
    /// The mount was deleted.
    Deleted,
    /// The password changed, the DJ was deleted, or the DJ's time slot ended.
    Revoked,
    /// Another source holds the mount.
    Overtaken,
    /// The claim was lost and could not be renewed, for the given reason.
    LeaseLost(String),
}

impl std::fmt::Display for Ended {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Source => f.write_str("the source ended"),
            Self::Done => f.write_str("the source finished its stream"),
            Self::Broke(error) => write!(f, "{error}"),
            Self::Silent => f.write_str("the source sent nothing for too long"),
            Self::Unplayable(why) => write!(f, "the source was refused: {why}"),
            Self::Stopped => f.write_str("the node disconnected the source"),
            Self::Deleted => f.write_str("the mount was deleted"),
            Self::Revoked => f.write_str("the source is no longer authorized"),
            Self::Overtaken => f.write_str("another source holds the mount"),
            Self::LeaseLost(why) => write!(f, "the claim was lost and could not be renewed: {why}"),
        }
    }
}

//~ Ended>EndReason Source>Closed Done>Finished Broke>ReadFailed Silent>TimedOut LeaseLost>ClaimLost
