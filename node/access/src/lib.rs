//! Decides who may listen to a mount.

#![warn(clippy::pedantic)]

pub mod link;
