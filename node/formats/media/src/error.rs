//! Errors of the mount log.

use crate::Position;

/// Why the mount log rejected an append or a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// A newer epoch has superseded the frame's epoch.
    #[error("epoch {epoch} is stale: the newer epoch {newest} has started")]
    StaleEpoch {
        /// The epoch that was refused.
        epoch: u64,
        /// The newer epoch that superseded it.
        newest: u64,
    },
    /// The frame is in the log already.
    #[error("frame {0:?} is already in the log")]
    Duplicate(Position),
    /// Frames are missing before this one.
    #[error("frames are missing between {newest:?} and {frame:?}")]
    Gap {
        /// The position of the rejected frame.
        frame: Position,
        /// The newest frame in the log.
        newest: Option<Position>,
    },
    /// `begin_epoch` was not called for the frame's epoch.
    #[error("epoch {epoch} has not started yet")]
    NotBegun {
        /// The epoch of the rejected frame.
        epoch: u64,
    },
    /// The requested frames have been evicted from the log.
    #[error("the frames after {after:?} are no longer in the log, which starts at {oldest:?}")]
    Evicted {
        /// The position after which frames were requested.
        after: Position,
        /// The oldest frame still in the log.
        oldest: Option<Position>,
    },
}
