//! What operators are shown: the cluster's health, its problems, and what each mount plays.

pub mod cluster_log;
pub mod data_copies;
mod dead_air;
mod disk_space;
pub mod doctor;
pub mod health;
pub mod https;
pub mod link_problems;
pub mod missing_audio;
pub mod mount_warnings;
pub mod playing;
pub mod rejected_sources;
pub mod status_line;
mod transcode_problems;
