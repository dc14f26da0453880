//! Cluster membership: joining and leaving, the certificates of members, and the load reports that they exchange.

mod begin_tls;
mod certificate_renewal;
pub(crate) mod certificates;
mod first_release;
pub(crate) mod join;
pub(crate) mod join_limits;
mod missing_voters;
mod own_entry;
mod reconciler;
pub(crate) mod removed_member;
mod report;
pub(crate) mod report_in;
mod token_join;
mod voters_clocks;

pub use begin_tls::begin_tls;
pub use certificate_renewal::keep_trust;
pub use certificates::{NobodyDid, ServerCertificateError, certify_server, sealing_key};
pub use first_release::{FIRST_RELEASE_UPGRADE, first_release_peers};
pub use join::{Applicant, JoinError, ask_to_join, probe};
pub use missing_voters::{label, silent_voters};
pub use own_entry::{Entry, publish_self};
pub use reconciler::reconcile_membership;
pub use report::{Process, refresh_own_load, report_to_all};
pub use token_join::{Joined, join_by_token};
pub use voters_clocks::keep_clock;
