//! Tries a relay's URLs in order, and returns the first that works.

use std::time::Duration;

use autoradio_text::redact;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep_until},
};
use tokio_util::task::TaskTracker;

use super::{client::Client, error::FetchError, fetch::Fetch, hls::StartAt};

/// If a URL has not responded after this time, the next one is tried in parallel.
const NEXT_URL_DELAY: Duration = Duration::from_millis(700);

/// Returns the index and stream of the first URL that delivers audio, or a message with every URL's error.
pub(super) async fn first_of(
    client: &Client,
    tasks: &TaskTracker,
    urls: impl IntoIterator<Item = (usize, String)>,
    start: StartAt,
) -> Result<(usize, Fetch), String> {
    let (mut urls, mut errors) = (urls.into_iter().peekable(), Vec::new());
    let mut attempts: JoinSet<(usize, String, Result<Fetch, FetchError>)> = JoinSet::new();
    let mut next_at = Instant::now();
    loop {
        if attempts.is_empty() && urls.peek().is_none() {
            return Err(errors.join("; "));
        }
        tokio::select! {
            Some(result) = attempts.join_next() => match result {
                Ok((at, _, Ok(fetch))) => return Ok((at, fetch)),
                Ok((_, url, Err(error))) => {
                    errors.push(format!("{}: {error}", redact::bare_url(&url)));
                    next_at = Instant::now();
                }
                Err(error) => errors.push(error.to_string()),
            },
            () = sleep_until(next_at), if urls.peek().is_some() => {
                if let Some((at, url)) = urls.next() {
                    let (client, tasks) = (client.clone(), tasks.clone());
                    attempts.spawn(async move {
                        let opened = Fetch::open(&client, &tasks, &url, start).await;
                        (at, url, opened)
                    });
                }
                next_at = Instant::now() + NEXT_URL_DELAY;
            }
        }
    }
}
