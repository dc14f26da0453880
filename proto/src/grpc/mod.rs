//! The client and the server of every service, on top of tonic. `stubs.rs` generates their methods.
//!
//! tonic's own stubs compile its whole request handling again for each RPC, in every crate that calls or serves it.
//! Here all unary RPCs share one copy, which passes encoded messages.

mod client;
mod server;

pub use client::{Client, Transport};
pub(crate) use server::unknown_method;
pub use server::{Dispatch, HttpReply, HttpRequest, Server};
