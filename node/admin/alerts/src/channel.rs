//! Checks an alert's address, and delivers a message there.

mod answer;
mod chat;
mod mail;

use std::time::Duration;

use autoradio_events::http_client::{HttpClient, Post, PostError};
use autoradio_machine::{Alert, Channel};
use autoradio_text::{InvalidValue, invalid, sanitize};
use url::Url;

pub(crate) use self::mail::Greeting;
use crate::rules::{Failure, Message, shortened};

/// The timeout of one attempt. A shorter one would repeat messages that a slow receiver has accepted.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The longest error in the ledger. It may quote a mail server's response.
const ERROR_CHARS_MAX: usize = 300;

/// Why a message was not delivered. No error contains a secret of the URL.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error(transparent)]
    Http(#[from] PostError),
    #[error(transparent)]
    Invalid(#[from] InvalidValue),
    #[error("{0}")]
    Mail(String),
    #[error("{}{}", PostError::Status(*status), reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default())]
    Refused { status: u16, reason: Option<String>, retry_after_ms: Option<u64> },
    #[error("the receiver has ignored the heartbeat, and answered: {0}; check the URL")]
    Ignored(String),
}

/// Completes and checks an alert as a user has typed it.
///
/// # Errors
/// The URL or an address is invalid, or does not suit the channel. The error does not quote the URL.
pub fn prepare(mut alert: Alert) -> Result<Alert, InvalidValue> {
    let typed = alert.url.trim();
    let expanded = chat::telegram_url(typed).filter(|_| alert.channel == Channel::Telegram);
    let example = example_url(alert.channel);
    let url = Url::parse(expanded.as_deref().unwrap_or(typed))
        .map_err(|error| invalid!("{error}; write the URL as {example}").in_field("url"))?;
    alert.url = url.to_string();
    alert.check()?;
    match alert.channel {
        Channel::Mail => mail::check(&alert, &url)?,
        Channel::Ntfy if url.path() == "/" => {
            return Err(invalid!("the URL lacks a topic; write it as {example}").in_field("url"));
        }
        Channel::Telegram if !url.path().ends_with("/sendMessage") => {
            return Err(invalid!("give the bot's token, or a URL such as {example}").in_field("url"));
        }
        _ => {}
    }
    Ok(alert)
}

fn example_url(channel: Channel) -> &'static str {
    match channel {
        Channel::Mail => "smtp://HOST:PORT, with USER:PASSWORD@ before the host and / ? # in a password as %2F %3F %23",
        Channel::Ntfy => "https://ntfy.sh/TOPIC",
        Channel::Telegram => "https://api.telegram.org/botTOKEN/sendMessage",
        _ => "https://example.org/PATH",
    }
}

/// Makes one attempt to deliver a message. Returns the failure, if there is one.
pub(crate) async fn deliver(
    client: &HttpClient,
    greeting: Greeting,
    alert: &Alert,
    message: &Message,
) -> Option<Failure> {
    let error = send(client, greeting, alert, message).await.err()?;
    let retry_after_ms = if let SendError::Refused { retry_after_ms, .. } = error { retry_after_ms } else { None };
    Some(Failure { error: shortened(&sanitize::line(&error.to_string()), ERROR_CHARS_MAX), retry_after_ms })
}

async fn send(client: &HttpClient, greeting: Greeting, alert: &Alert, message: &Message) -> Result<(), SendError> {
    let mut url = Url::parse(&alert.url).map_err(PostError::from)?;
    let response = match alert.channel {
        Channel::Mail => return Box::pin(mail::send(alert, greeting, &url, message)).await,
        Channel::Heartbeat => client.get(&url, TIMEOUT).await?,
        _ => {
            let (content_type, body) = chat::request(alert, message, &mut url);
            client
                .post_for_answer(&Post { url: &url, content_type, body: &body, authorization: None, timeout: TIMEOUT })
                .await?
        }
    };
    let (status, is_heartbeat) = (response.head.status, alert.channel == Channel::Heartbeat);
    if (200..300).contains(&status) && !is_heartbeat {
        return Ok(());
    }
    let retry_after_s = response.head.header("retry-after").and_then(|seconds| seconds.trim().parse::<u64>().ok());
    let (retry_after_ms, body) = (retry_after_s.map(|seconds| seconds.saturating_mul(1_000)), response.text().await);
    match (status, answer::reason(&body, &url)) {
        (200..300, Some(reason)) if answer::is_ignored_heartbeat(&body) => Err(SendError::Ignored(reason)),
        (200..300, _) => Ok(()),
        (_, reason) => Err(SendError::Refused { status, reason, retry_after_ms }),
    }
}
