//! Who may write a mount, and who takes over when a source or its node fails.

pub mod claims;
pub mod epoch;
pub mod fallback;
pub mod isolation;
pub mod music;
pub mod senders;
pub mod takeover;
pub mod task_assignment;
pub mod transcode;
