//! The wire formats of Icecast and SHOUTcast, without IO: request and response heads, chunked bodies, playlists and
//! the PROXY protocol.
//!
//! The HTTP server, relays and `radioctl send` share this crate. Start with [`head::RequestHead`] and [`response_heads`].

pub mod audio_info;
pub mod charset;
pub mod chunked;
pub mod forwarded;
pub mod framing;
pub mod head;
pub mod media_type;
pub mod paths;
pub mod playlist;
pub mod proxy_protocol;
pub mod response;
pub mod response_heads;
pub mod route;
pub mod sender_messages;
pub mod shoutcast;
pub mod target;
pub mod xml;

pub use target::MAX_QUERY_PARAMETERS;
