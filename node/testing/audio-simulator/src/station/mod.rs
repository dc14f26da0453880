//! The station around the cluster: its nodes, its encoders and its listeners.

pub(crate) mod feed_server;
pub(crate) mod hls_player;
pub(crate) mod listener;
pub(crate) mod nodes;
pub(crate) mod recorder;
pub(crate) mod source;
pub(crate) mod tape;
mod upstream;
pub(crate) mod visitor;
pub(crate) mod webhook_receiver;

/// Splits an HTTP response into its head and its body, once the head is complete.
pub(crate) fn split_response(bytes: &[u8]) -> Option<(String, &[u8])> {
    let at = bytes.windows(4).position(|end| end == b"\r\n\r\n")?;
    Some((String::from_utf8_lossy(&bytes[..at]).into_owned(), &bytes[at + 4..]))
}

pub(crate) fn status_of(head: &str) -> u16 {
    head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0)
}
