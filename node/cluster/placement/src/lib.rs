//! Decides which node does what, without IO: health, load balancing, replication trees and takeovers.
//!
//! Every decision is a function of a [`ClusterView`], which holds the configuration and each node's latest [`Load`].
//! Read those two types first, then [`nodes::eligibility`] and [`routing::balance`].

pub mod deadline;
#[cfg(any(test, feature = "sample"))]
pub mod example;
pub mod failover;
#[cfg(feature = "sample")]
pub mod fixture;
pub mod label;
pub mod mounts;
pub mod nodes;
pub mod replication;
pub mod reports;
pub mod routing;
pub mod seeded_hash;
pub mod settings;
pub mod status;
mod view;

pub use view::{ClusterView, DiskLoad, Load, LoadReport, MountLoad};
