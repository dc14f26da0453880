//! Programs that the node runs: found, started as another user, followed, and ended with the node.

mod ffmpeg;
mod log;
mod password;
mod process;
mod program;

pub(crate) use ffmpeg::Ffmpeg;
pub(crate) use log::{LastLine, follow};
pub(crate) use password::Password;
#[cfg(test)]
pub(crate) use process::TERM_LIMIT;
pub(crate) use process::{describe, end, signal, spawn_kept};
pub(crate) use program::{User, command, find, folder, user};
