//! Decides which node does what, without IO: health, load balancing, replication trees and takeovers.
//!
//! Every decision is a function of a [`ClusterView`], which holds the configuration and each node's latest [`Load`].
//! Read those two types first, then [`eligibility`] and [`balance`]. The crate also derives from the configuration how
//! clients find and see a mount: [`alias`], [`visibility`] and [`stream_info`].

pub mod aac_sibling;
pub mod alias;
pub mod audio_budget;
pub mod balance;
pub mod bandwidth;
pub mod claims;
pub mod clocks;
pub mod cluster_log;
pub mod data_copies;
mod dead_air;
pub mod deadline;
mod disk_space;
pub mod doctor;
pub mod eligibility;
pub mod epoch;
#[cfg(any(test, feature = "sample"))]
pub mod example;
pub mod extra_ports;
pub mod fallback;
#[cfg(feature = "sample")]
pub mod fixture;
pub mod followers;
pub mod health;
pub mod history;
pub mod host;
pub mod https;
pub mod isolation;
pub mod label;
pub mod lag;
pub mod leases;
pub mod ledger;
pub mod link;
pub mod load_change;
pub mod log_holders;
pub mod membership;
pub mod missing_audio;
pub mod mount_warnings;
pub mod music;
pub mod own_address;
pub mod playing;
pub mod reach;
pub mod readiness;
pub mod rejected_sources;
pub mod relay_address;
pub mod running_time;
pub mod seeded_hash;
pub mod senders;
pub mod settings;
pub mod shoutcast_mounts;
pub mod song;
pub mod status_line;
pub mod stream_info;
pub mod takeover;
pub mod task_assignment;
pub mod transcode;
pub mod tree;
pub mod upstream;
mod view;
pub mod visibility;
pub mod zone;

pub use view::{ClusterView, DiskLoad, Load, LoadReport, MountLoad};
