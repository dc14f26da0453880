//! Raft consensus and durable storage for autoradio's replicated state, built on openraft and sled. No openraft type
//! appears in the public API.
//!
//! Start with [`Consensus`], which opens a node's store, proposes commands and reads the state. [`Options`] configures
//! it, and [`RaftStatus`] describes it. The caller supplies a [`Transport`] for RPCs between nodes and an [`Observer`]
//! for applied entries. The state machine itself is in the `autoradio-machine` crate.

mod addresses;
mod append_stream;
mod applied;
mod barrier;
mod blocking;
mod checkpoint;
mod clock;
mod commit_notice;
mod consensus;
mod content_file;
mod critical_tasks;
mod database;
mod disk;
mod disk_full_guard;
mod disk_space;
mod disk_waits;
mod election;
mod entry_files;
mod erasure;
mod error;
mod files;
mod flusher;
mod folder_files;
mod handover;
mod identity;
mod journal;
mod journal_over_sled;
mod lag;
mod last_proposal;
mod leader_heartbeat;
mod leadership;
mod log;
mod membership;
mod memtable;
mod messages;
mod metrics;
mod network;
mod observer;
mod open;
mod options;
mod panics;
mod proposals;
mod quarantine;
mod quorum;
mod restore;
mod rollback;
mod rounds;
mod shared;
mod sled_folder;
mod snapshot;
mod snapshot_data;
mod snapshot_fetch;
mod snapshot_transfer;
mod state;
mod status;
mod threads;
mod timeouts;
mod transport;
mod types;
mod unsynced_appends;
mod version_too_old;
mod votes;
mod watermark;

pub use clock::{Clock, Moment};
pub use consensus::{Consensus, ProposalResult};
pub use disk::{Cell, ContentWriter, Disk, Files, OpenFile, ProgressCallback, SyncCallback, Tree, Visitor};
pub use disk_space::DiskSpace;
pub use error::{ConsensusError, StoreError};
pub use identity::Identity;
pub use observer::Observer;
pub use open::Storage;
pub use options::Options;
pub use restore::SalvagedState;
pub use status::{RaftStatus, Role};
pub use transport::{BoxFuture, RpcKind, Transport, TransportError};
