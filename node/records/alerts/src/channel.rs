//! Checks an alert's address, and delivers a message there.

mod chat;
mod mail;

use std::time::Duration;

use autoradio_events::http_client::{HttpClient, Post, PostError, require_success};
use autoradio_machine::{Alert, Channel};
use autoradio_text::{InvalidValue, invalid, sanitize};
use url::Url;

use crate::rules::{Message, shortened};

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
        .map_err(|error| invalid!("{error}; write the URL as {example}"))?;
    alert.url = url.to_string();
    alert.check()?;
    match alert.channel {
        Channel::Mail => mail::check(&alert, &url)?,
        Channel::Ntfy if url.path() == "/" => return Err(invalid!("the URL lacks a topic; write it as {example}")),
        Channel::Telegram if !url.path().ends_with("/sendMessage") => {
            return Err(invalid!("give the bot's token, or a URL such as {example}"));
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

/// Makes one attempt to deliver a message. Returns the error as one line, if there is one.
pub(crate) async fn deliver(client: &HttpClient, alert: &Alert, message: &Message) -> Option<String> {
    let error = send(client, alert, message).await.err()?;
    Some(shortened(&sanitize::line(&error.to_string()), ERROR_CHARS_MAX))
}

async fn send(client: &HttpClient, alert: &Alert, message: &Message) -> Result<(), SendError> {
    let mut url = Url::parse(&alert.url).map_err(PostError::from)?;
    let response = match alert.channel {
        Channel::Mail => return Box::pin(mail::send(alert, &url, message)).await,
        Channel::Heartbeat => client.get(&url, TIMEOUT).await?,
        _ => {
            let (content_type, body) = chat::request(alert, message, &mut url);
            client.post(&Post { url: &url, content_type, body: &body, authorization: None, timeout: TIMEOUT }).await?
        }
    };
    Ok(require_success(response).map(drop)?)
}
