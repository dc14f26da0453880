//! Listener accounts, links, bans, aliases and routing.

pub(crate) mod accounts;
pub(crate) mod alias;
pub(crate) mod bans;
mod connected;
pub(crate) mod icecast_lists;
pub(crate) mod links;
mod render;
pub(crate) mod route;
