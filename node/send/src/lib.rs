//! A source that loses nothing: it numbers an encoder's frames, keeps the last half minute, and goes on at another node with just what
//! the cluster lacks.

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

/// Frames on their way from the input: what one read brings.
const EVENTS_MAX: usize = 64;

/// Sends until the input has ended and a node has all of it, or until `stop`, after which what is left has a few seconds.
///
/// # Errors
/// What another try would not change. Nodes that cannot be reached are none of that: the status says so, and they are tried on.
pub async fn send(
    options: Options,
    input: Input,
    status: &watch::Sender<Status>,
    stop: &CancellationToken,
) -> Result<(), SendError> {
    let (options, (events, fed)) = (Arc::new(options), mpsc::channel(EVENTS_MAX));
    let sending = sending::Sending::new(options.clone(), input.kind()).run(fed, status, stop);
    let (waits_for_encoders, dialer) = (input.kind() == input::Kind::Encoders, dial::Dialer::new(options.clone()));
    // A wrong password is to be known now, and not when the show begins.
    let checking = async {
        if waits_for_encoders {
            dialer.check_login(nodes::look_up(dialer.options.clone()).await.unwrap_or_default()).await?;
        }
        std::future::pending().await
    };
    // What was read before the input failed is still sent.
    let reading = async { Ok(stop.run_until_cancelled(input.read(options, events)).await) };
    let (read, ()) = tokio::select! { ended = async { tokio::try_join!(reading, sending) } => ended, refused = checking => refused }?;
    read.unwrap_or(Ok(()))
}
