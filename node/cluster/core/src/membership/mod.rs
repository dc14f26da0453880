//! Cluster membership: joining and leaving, the certificates of members, and the load reports that they exchange.

mod begin_tls;
mod certificate_renewal;
pub(crate) mod certificates;
mod enrolment;
pub(crate) mod incoming_reports;
pub(crate) mod join;
pub(crate) mod join_limits;
mod minimum_level;
mod missing_voters;
mod moved_peers;
mod old_peers;
mod own_entry;
mod reconciler;
pub(crate) mod removed_member;
mod report;
mod token_join;
mod voters_clocks;

pub use certificate_renewal::maintain_trust;
pub use certificates::{MemberRequestError, ServerCertificateError, certify_server, sealing_key};
pub use enrolment::enrol;
pub use join::{Applicant, JoinError, probe};
pub use minimum_level::reach_minimum_level;
pub use missing_voters::{describe_unreachable_voters, label};
pub use moved_peers::{find_peers_at, follow_moved_peers};
pub use old_peers::old_peers;
pub use own_entry::{publish_self, report_new_addresses};
pub use reconciler::reconcile_membership;
pub use report::{ProcessInstance, refresh_own_load, report_to_all};
pub use token_join::{JoinOutcome, join_by_token};
pub use voters_clocks::track_cluster_time;
