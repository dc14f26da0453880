//! The `link` and `link-secret` commands.

use std::{path::PathBuf, time::Duration};

use autoradio_proto::admin::{CreateLinkRequest, LinkSecretRequest};
use autoradio_text::sanitize;
use clap::Subcommand;
use serde_json::json;

use super::render;
use crate::base::{
    duration,
    error::{CliError, Effect},
    session::{Admin, Outcome, Session, login},
};

#[derive(Debug, clap::Subcommand)]
pub(crate) enum LinkCommand {
    /// Print signed, expiring links to a private mount
    Link {
        /// The mount's path
        mount: String,
        /// How long the links are valid
        #[arg(long, value_name = "TIME", default_value = "24h", value_parser = |text: &str| duration::parse_validity(text, duration::HOUR))]
        expires: Duration,
    },
    /// Show or replace the secret that signs links
    LinkSecret {
        #[command(subcommand)]
        command: LinkSecretCommand,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum LinkSecretCommand {
    /// Print the secret, so that a website can sign its own links
    Show,
    /// Replace the secret and print the new one; all earlier links stop working
    Replace {
        /// Read the new secret from the first line of this file, or - for standard input, instead of generating one
        #[arg(long, value_name = "FILE")]
        from: Option<PathBuf>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

impl Session {
    pub(crate) async fn link(&self, command: &LinkCommand) -> Result<Outcome, CliError> {
        match command {
            LinkCommand::Link { mount, expires } => self.sign_link(mount, *expires).await,
            LinkCommand::LinkSecret { command } => self.link_secret(command).await,
        }
    }

    async fn sign_link(&self, mount: &str, valid: Duration) -> Result<Outcome, CliError> {
        let request = CreateLinkRequest { mount: mount.into(), valid_s: valid.as_secs() };
        let call = async |mut admin: Admin| admin.create_link(request).await;
        let link = self.call(&format!("link {mount}"), Effect::Reads, call).await?;
        let to_json = || {
            json!({"link": {
                "stream_url": link.stream_url,
                "hls_url": link.hls_url,
                "playlist_url": link.playlist_url,
                "player_url": link.player_url,
                "query": link.query,
                "expires_ms": link.expires_ms,
                "private": link.private,
            }})
        };
        Ok(self.format_outcome(|| render::signed_link(mount, &link), to_json))
    }

    async fn link_secret(&self, command: &LinkSecretCommand) -> Result<Outcome, CliError> {
        let (what, effect, request) = match command {
            LinkSecretCommand::Show => ("link-secret show", Effect::Reads, LinkSecretRequest::default()),
            LinkSecretCommand::Replace { from, .. } => {
                let secret = from.as_deref().map(login::password_from_file).transpose()?.unwrap_or_default();
                ("link-secret replace", Effect::Changes, LinkSecretRequest { replace: true, secret })
            }
        };
        let call = async |mut admin: Admin| admin.link_secret(request).await;
        let secret = self.call(what, effect, call).await?.secret;
        // Print only the secret, so that the output can be redirected to a file.
        Ok(self.format_outcome(|| sanitize::line(&secret) + "\n", || json!({"secret": secret})))
    }
}
