//! Receives a stream from an RTMP encoder such as OBS, for the daemon and for `radioctl send`.
//!
//! H.264 with AAC, MP3 or no audio becomes MPEG-TS, and audio alone becomes ADTS or MP3. Read [`Session`] first, which
//! is the protocol without IO, and then [`Connection`], which runs a session on a socket.

mod amf;
mod chunks;
mod connection;
mod error;
mod flv;
mod key;
mod remux;
mod responses;
mod session;
#[cfg(test)]
mod tests;

pub use connection::{Connection, STEP_TIMEOUT};
pub use error::RtmpError;
pub use key::{StreamKey, secure_server_url, server_url};
pub use session::Session;

/// The first byte that an RTMP client sends. No HTTP request starts with it.
pub const FIRST_BYTE: u8 = 3;
