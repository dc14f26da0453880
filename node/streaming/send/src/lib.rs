//! The lossless source client behind `radioctl send`.
//!
//! The sender numbers an encoder's frames and keeps the last 30 seconds. If its node fails, it resumes at another node
//! with exactly the frames that the cluster lacks. Read [`send`], [`Options`] and [`Input`] first.

mod dial;
mod error;
mod http;
mod inlet;
mod input;
mod link;
mod nodes;
mod options;
mod paced_input;
mod probe;
mod sending;
mod status;
mod streams;
mod timeouts;

use std::sync::Arc;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

pub use error::SendError;
pub use input::Input;
pub use options::Options;
pub use status::{State, Status};

/// Capacity of the channel from the input: about the number of frames in one read.
const EVENTS_MAX: usize = 64;

/// Sends until the input has ended and a node has received all of it. After `stop`, buffered audio gets a few seconds
/// to be delivered.
///
/// # Errors
/// Only errors that a retry would not fix. Unreachable nodes are retried, and reported in `status`.
pub async fn send(
    options: Options,
    input: Input,
    status: &watch::Sender<Status>,
    stop: &CancellationToken,
) -> Result<(), SendError> {
    let (options, (events, fed)) = (Arc::new(options), mpsc::channel(EVENTS_MAX));
    let sending = sending::SendLoop::new(options.clone(), input.kind()).run(fed, status, stop);
    let (waits_for_encoders, dialer) = (input.kind() == input::InputKind::Encoders, dial::Dialer::new(options.clone()));
    // Report a wrong password now, not when the show begins.
    let checking = async {
        if waits_for_encoders {
            dialer.check_login(nodes::look_up(dialer.options.clone()).await.unwrap_or_default()).await?;
        }
        std::future::pending().await
    };
    // Audio that was read before an input error is still sent.
    let reading = async { Ok(stop.run_until_cancelled(input.read(options, events)).await) };
    let (read, ()) = tokio::select! { ended = async { tokio::try_join!(reading, sending) } => ended, refused = checking => refused }?;
    read.unwrap_or(Ok(()))
}
