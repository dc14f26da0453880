//! The `events` command. Prints one line per event to standard output, and notices to standard error.

use std::{
    io::{self, Write},
    time::Duration,
};

use autoradio_proto::admin::{EventInfo, EventsRequest};
use autoradio_text::sanitize;
use serde_json::Value;
use tonic::Streaming;

use super::render;
use crate::base::{
    error::{CliError, Effect},
    exit::Exit,
    output::{Output, json::json_text, print},
    session::{Ops, Outcome, Session},
};

/// Delay between reconnection attempts. The same as the refresh interval of `status --watch`.
const RECONNECT_DELAY: Duration = Duration::from_secs(2);

impl Session {
    /// Streams events until interrupted or until access is denied. Reconnects if the node restarts.
    pub(super) async fn events(&self, only: &[String], mount: Option<&str>) -> Result<Outcome, CliError> {
        let is_wanted = |event: &Value| {
            (only.is_empty() || only.iter().any(|kind| event["event"] == *kind))
                && mount.is_none_or(|mount| event["mount"] == mount)
        };
        let mut events = self.subscribe().await?;
        loop {
            while let Ok(Some(EventInfo { json, notice })) = events.message().await {
                match serde_json::from_str(&json) {
                    Ok(event) if !is_wanted(&event) => {}
                    Ok(event) if self.output == Output::Json => print(&(json_text(&event, true) + "\n"))?,
                    Ok(event) => print(&render::event(&event))?,
                    Err(_) => print_notice(&notice)?,
                }
            }
            print_notice("connection lost; reconnecting (events in the meantime will be missed)")?;
            events = loop {
                tokio::time::sleep(RECONNECT_DELAY).await;
                match self.subscribe().await {
                    Err(error) if error.exit() != Exit::NotAllowed => {}
                    result => break result?,
                }
            };
        }
    }

    async fn subscribe(&self) -> Result<Streaming<EventInfo>, CliError> {
        self.call("events", Effect::Reads, async |mut ops: Ops| ops.events(EventsRequest {}).await).await
    }
}

fn print_notice(notice: &str) -> Result<(), CliError> {
    writeln!(io::stderr(), "radioctl: {}", sanitize::line(notice)).map_err(CliError::Output)
}
