//! The state of a node's listener history, as part of its load report.

use serde::{Deserialize, Serialize};

/// A node's part in storing the listener history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryRole {
    /// The node has not opened its database yet.
    #[default]
    Starting,
    /// The node stores its own records, and can become a replica.
    Standby,
    /// The node is a replica that is still fetching older records.
    Filling,
    /// The node is a replica that has the records of all nodes.
    Complete,
    /// The node stores its own records, but has too little disk space to be a replica.
    LowSpace,
    /// The node cannot store records. A role of a later release is treated the same way.
    #[serde(other)]
    Failed,
}

/// The history fields of a load report. Other nodes use them to choose replicas and to notice new records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryLoad {
    /// The node's part in storing the history.
    pub role: HistoryRole,
    /// Changes whenever the node's database receives records.
    pub version: u64,
    /// Whether the node has records of its own that no replica has fetched in time.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_copy: bool,
    /// The estimated time until a replica that is filling is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fill_s: Option<u64>,
    /// The node has erased the listener sessions from before this time.
    pub erased_ms: u64,
}
