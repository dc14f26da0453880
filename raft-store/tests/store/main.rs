//! Integration tests that run several nodes in one process, over an in-memory transport that can be partitioned.
#![allow(clippy::unwrap_used, reason = "a test")]

mod auth;
mod cluster;
mod disk;
mod distance;
mod elections;
mod file_content;
mod formats;
mod full;
mod lost;
mod power;
mod rollback;
mod rot;
mod seed;
mod slow;

pub(crate) use cluster::{Cluster, TIMEOUT, eventually, put};
