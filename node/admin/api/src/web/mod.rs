//! The parts that all routes share: state, errors, extractors, paging, compression and downloads.

pub(crate) mod built_files;
mod compression;
pub(crate) mod download;
pub(crate) mod durations;
mod extract;
mod message;
mod paging;
mod problem;
mod state;

pub(crate) use compression::compress;
pub(crate) use extract::{Json, Path, Query, read_body};
pub(crate) use message::Message;
pub(crate) use paging::{Page, Paging};
pub(crate) use problem::Problem;
pub(crate) use state::Api;
