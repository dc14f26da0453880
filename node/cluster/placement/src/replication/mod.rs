//! Which nodes hold a mount's log, and where each node copies it from.

pub mod audio_budget;
pub mod followers;
pub mod lag;
pub mod log_holders;
pub mod readiness;
pub mod tree;
pub mod upstream;
