//! Access to the replicated state: proposals and reads from any node, with forwarding to the leader. Start with
//! [`RaftHandle`].

mod authenticate;
mod authorised;
mod catalog_poll;
mod claim_table;
mod compactor;
mod error;
mod forward;
mod handle;
mod lease_clock;
mod lease_expiry;
mod level_gate;
mod node_lease;
mod observer;
mod proposals;
mod quota;
mod reads;
pub mod retention;
mod settings;
mod token_expiry;
mod token_idle_time;
mod transport;
mod value_check;

pub use authorised::TokenGuard;
pub use catalog_poll::CatalogPoll;
pub use claim_table::{ClaimTable, follow_claim_reports};
pub use compactor::auto_compact;
pub use error::RaftError;
pub use handle::{PROPOSE_TIMEOUT, RaftHandle};
pub use lease_expiry::expire_leases;
pub use node_lease::hold_node_lease;
pub use observer::{AppliedSink, CatalogObserver};
pub use proposals::ProposalCounters;
pub use settings::{init_settings, reconcile_settings};
pub use token_expiry::expire_tokens;
pub use token_idle_time::TokenTimers;
pub use transport::PeerTransport;
