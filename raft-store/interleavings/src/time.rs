//! Replaces `tokio::time`. There is no clock: a timeout expires after a random number of polls.

use std::{pin::pin, time::Duration};

pub use real_tokio::time::Instant;
use shuttle::rand::{Rng, thread_rng};

/// A timeout that never expires.
pub const NEVER: Duration = Duration::MAX;

/// Maximum number of polls before a timeout expires.
const POLLS_MAX: u32 = 12;

/// The timeout expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elapsed;

/// Polls a future a random number of times, or until it completes if the timeout is [`NEVER`].
///
/// # Errors
/// The timeout expired first.
pub async fn timeout<F: Future>(limit: Duration, future: F) -> Result<F::Output, Elapsed> {
    if limit == NEVER {
        return Ok(future.await);
    }
    let (mut future, mut polls) = (pin!(future), thread_rng().gen_range(0..POLLS_MAX));
    std::future::poll_fn(|cx| {
        if let std::task::Poll::Ready(done) = future.as_mut().poll(cx) {
            return std::task::Poll::Ready(Ok(done));
        }
        let Some(left) = polls.checked_sub(1) else { return std::task::Poll::Ready(Err(Elapsed)) };
        polls = left;
        cx.waker().wake_by_ref();
        std::task::Poll::Pending
    })
    .await
}
