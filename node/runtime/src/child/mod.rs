//! Programs that the node runs: found, started as another user, followed, and ended with the node.

mod ffmpeg;
mod log;
mod password;
mod process;
mod program;

pub use ffmpeg::Ffmpeg;
pub use log::{LastLine, follow};
pub use password::Password;
pub use process::TERM_LIMIT;
pub use process::{describe, end, signal, spawn_kept};
pub use program::{ProgramMode, User, command, find, folder, user};
