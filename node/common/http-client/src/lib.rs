//! The HTTP/1.1 client for relays, downloads, webhooks, authentication backends, directories, the certificate authority
//! and the archive.
//!
//! Start with [`Client`]. It follows no redirects, and leaves the timeout and the size limit of a response to its caller.
//! Its futures are boxed and its types are concrete, so that hyper's client is compiled only here.

mod client;
mod cookies;
mod dial;
mod error;
mod exchange;
#[cfg(test)]
mod tests;
pub mod tls;

pub use client::{Client, Connected, USER_AGENT, is_same_server, request};
pub use cookies::CookieJar;
pub use dial::Connection;
pub use error::{BoxError, Error};
pub use exchange::{Body, HEAD_BYTES_MAX, exchange};
