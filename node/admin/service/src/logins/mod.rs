//! Logins to the console and the HTTP API: sessions, tickets, one-time links, invitations and API tokens.
//!
//! Read [`Login`] first. The HTTP layer passes secrets to the functions here and gets a [`Login`], whose requester it
//! hands to the services. [`LoginsService`] issues links and API tokens.

mod authenticate;
mod console_url;
mod encryption;
mod identity;
mod passwords;
mod passwords_service;
mod secret;
mod service;
mod sessions;
mod ticket;
mod upkeep;

pub(crate) use self::passwords::{Holder, hash_chosen, new_password};
pub use authenticate::{authenticate_bearer, authenticate_cookie, authenticate_ticket};
pub use encryption::{Unencrypted, check_encryption};
pub use identity::{Login, LoginKind};
pub use passwords::{accept_invitation, change_password};
pub use service::LoginsService;
pub use sessions::{SESSION_LIFETIME, log_in_with_link, log_in_with_password, log_out};
pub use ticket::TICKET_LIFETIME;
pub use upkeep::remove_expired_logins;

use std::time::Duration;

use autoradio_cluster::raft::RaftHandle;
use tonic::Status;

use crate::error::from_raft;

/// Catches up with the leader, so that no login is issued for a password or a role that has changed.
async fn prepare_to_issue(raft: &RaftHandle) -> Result<(), Status> {
    raft.barrier().await.map_err(|error| from_raft(&error))
}

/// The end of a lifetime that starts at `start_ms`.
fn end_ms(start_ms: u64, lifetime: Duration) -> u64 {
    start_ms.saturating_add(u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX))
}
