//! Child processes: finds programs, starts them as another user, logs their output, and stops them with the node.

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
