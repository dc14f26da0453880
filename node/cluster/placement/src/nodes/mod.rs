//! Which nodes are members, alive and eligible, and what is known about their links, clocks and addresses.

pub mod bandwidth;
pub mod clocks;
pub mod eligibility;
pub mod host;
pub mod leases;
pub mod link;
pub mod membership;
pub mod moved;
pub mod own_address;
pub mod reach;
pub mod restart;
pub mod running_time;
