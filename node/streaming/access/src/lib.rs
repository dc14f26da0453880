//! Decides who may listen to a mount: bans, countries, signed links, accounts, authentication backends and time limits.
//!
//! Every way of listening passes through [`Access`] (invariant 12). Read that type first, and then [`Applicant`], which
//! describes a request. `docs/streaming/access.md` describes the rules for users.

mod admission;
mod anonymizer;
mod applicant;
mod backend;
mod context;
mod countries;
mod denial;
mod keys;
pub mod link;
mod metrics;
mod pass;
mod review;
mod rules;
mod sessions;

pub use admission::{Access, Screening};
pub use anonymizer::{Anonymizer, ListenerHash};
pub use applicant::Applicant;
pub use context::{Config, Context};
pub use denial::Denial;
pub use metrics::Metrics;
pub use pass::Pass;
pub use rules::bans::BanIndex;
