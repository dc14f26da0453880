//! Child processes: finds programs, starts them as another user, logs their output, and stops them with the node.

mod ffmpeg;
mod log;
mod password;
mod process;
mod program;
mod sandbox;

pub use ffmpeg::{Ffmpeg, FfmpegError, FfmpegLimits, FolderJob, JobInput, JobOutput};
pub use log::{LastLine, log_output};
pub use password::Password;
pub use process::TERM_TIMEOUT;
pub use process::{describe_exit, signal, spawn_with_parent_thread, terminate};
pub use program::{ProgramMode, User, command, create_private_dir, find, user};
