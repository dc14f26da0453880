//! The `ban` command.

use std::path::PathBuf;

use autoradio_machine::{BanTarget, ListWrite};
use autoradio_proto::admin::{AddBansReply, AddBansRequest, BanInfo, DeleteBansRequest, ListBansRequest};
use autoradio_text::file::{self, Line, LineError, TextFile};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use tonic::Status;

use super::render;
use crate::base::{
    calendar::check_future,
    error::{CliError, Effect},
    input,
    session::{Admin, Outcome, Session},
};

/// Maximum size of a file of bans. It is enough for the cluster's limit of 100,000 bans, each with a comment.
const FILE_BYTES_MAX: u64 = 32 << 20;
/// In a file of bans, the label at the start of a line that bans a user agent.
const USER_AGENT_LABEL: &str = "user-agent";

/// Subcommands of `ban`.
#[derive(Debug, Subcommand)]
pub(crate) enum BanCommand {
    /// Ban listeners from all mounts and disconnect them; if the ban already exists, its expiry time and reason are
    /// replaced
    Add {
        #[command(flatten)]
        targets: BanTargets,
        /// When the ban ends: a time such as "2026-12-31 22:00", or a delay such as 2h [default: never]
        #[arg(long, value_name = "TIME", value_parser = check_future)]
        until: Option<String>,
        /// A note shown by `ban list` and in the audit log; listeners do not see it
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// List the bans that are in force
    List,
    /// Lift bans
    Delete {
        #[command(flatten)]
        targets: BanTargets,
    },
}

/// The listeners that `ban add` and `ban delete` refer to.
#[derive(Debug, Args)]
#[group(required = true)]
pub(crate) struct BanTargets {
    /// IP addresses or networks, such as 203.0.113.9 or 2001:db8::/32
    #[arg(value_name = "ADDRESS", value_parser = BanTarget::network)]
    networks: Vec<BanTarget>,
    /// Match every user agent that contains this text, ignoring case (can be repeated)
    #[arg(long, value_name = "TEXT", value_parser = BanTarget::user_agent)]
    user_agent: Vec<BanTarget>,
    /// A file, or - for standard input, with one address, network or "user-agent: TEXT" per line
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
}

impl BanTargets {
    /// Reads the file, if any, and returns one ban per target. The bans have no end time and no reason.
    fn read(&self) -> Result<Vec<BanInfo>, CliError> {
        let mut targets = [&self.networks[..], &self.user_agent[..]].concat();
        if let Some(path) = &self.file {
            let parsed = parse_file(&input::read(path, FILE_BYTES_MAX)?);
            let invalid = |error| CliError::Usage(format!("{}: {error}; nothing was changed", path.display()));
            targets.extend(parsed.map_err(invalid)?);
        }
        let info = |target: &BanTarget| match target {
            BanTarget::Network(_) => BanInfo { network: target.to_string(), ..BanInfo::default() },
            BanTarget::UserAgent(text) => BanInfo { user_agent: text.to_string(), ..BanInfo::default() },
        };
        Ok(targets.iter().map(info).collect())
    }
}

fn parse_file(bytes: &[u8]) -> Result<Vec<BanTarget>, LineError> {
    // Also skip lines that start with a semicolon, which published block lists use for comments.
    TextFile::decode(bytes).entries().filter(|line| !line.text.starts_with(';')).map(|line| parse_line(&line)).collect()
}

fn parse_line(line: &Line<'_>) -> Result<BanTarget, LineError> {
    let target = match line.text.split_once(':') {
        Some((label, text)) if file::trim(label).eq_ignore_ascii_case(USER_AGENT_LABEL) => {
            BanTarget::user_agent(line.check(text)?)
        }
        _ => BanTarget::network(line.check(file::trim(line.text.split(['#', ';']).next().unwrap_or_default()))?),
    };
    target.map_err(|reason| line.error(reason))
}

fn bans_json(bans: &[BanInfo]) -> Vec<Value> {
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let one = |ban: &BanInfo| {
        json!({
            "network": text(&ban.network),
            "user_agent": text(&ban.user_agent),
            "added_ms": ban.added_ms,
            "until_ms": ban.until_ms,
            "reason": text(&ban.reason),
        })
    };
    bans.iter().map(one).collect()
}

impl Session {
    pub(crate) async fn ban(&self, command: &BanCommand) -> Result<Outcome, CliError> {
        match command {
            BanCommand::Add { targets, until, reason } => {
                let until_ms = self.future_ms(until.as_deref()).await?;
                let complete = |ban| BanInfo { until_ms, reason: reason.clone().unwrap_or_default(), ..ban };
                let reply = self.add_bans(targets.read()?.into_iter().map(complete).collect(), true).await?;
                // A file is an import, which may bring nothing new.
                if reply.added.is_empty() && targets.file.is_none() {
                    return Err(self.exists("ban add", "this ban"));
                }
                let to_json = || json!({"added": bans_json(&reply.added), "existing": reply.existing});
                Ok(self.format_outcome(|| render::added_bans(&reply), to_json))
            }
            BanCommand::List => {
                let call = async |mut admin: Admin| admin.list_bans(ListBansRequest {}).await;
                let bans = self.call("ban list", Effect::Reads, call).await?.bans;
                Ok(self.format_outcome(|| render::bans(&bans, self.style), || json!({"bans": bans_json(&bans)})))
            }
            BanCommand::Delete { targets } => self.delete_bans(&targets.read()?).await,
        }
    }

    /// Adds any number of bans, in as many requests as needed. After an error, it is safe to repeat the call.
    pub(crate) async fn add_bans(&self, bans: Vec<BanInfo>, replace: bool) -> Result<AddBansReply, CliError> {
        let mut total = AddBansReply::default();
        for batch in bans.chunks(ListWrite::ENTRIES_MAX) {
            let call = async |mut admin: Admin| admin.add_bans(AddBansRequest { bans: batch.to_vec(), replace }).await;
            let what = match total.added.len() {
                0 => "ban add".to_owned(),
                added => format!("ban add (after {added} bans were added)"),
            };
            let reply = self.call(&what, Effect::Changes, call).await?;
            total.added.extend(reply.added);
            total.existing += reply.existing;
        }
        Ok(total)
    }

    async fn delete_bans(&self, bans: &[BanInfo]) -> Result<Outcome, CliError> {
        let mut deleted = Vec::new();
        for batch in bans.chunks(ListWrite::ENTRIES_MAX) {
            let call = async |mut admin: Admin| admin.delete_bans(DeleteBansRequest { bans: batch.to_vec() }).await;
            deleted.extend(self.call("ban delete", Effect::Changes, call).await?.deleted);
        }
        if deleted.is_empty() {
            let status = Status::not_found("no such ban; give it exactly as radioctl ban list shows it");
            return Err(CliError::Rejected { what: "ban delete".into(), status });
        }
        let missing = bans.len() - deleted.len();
        let to_json = || json!({"deleted": bans_json(&deleted), "missing": missing});
        Ok(self.format_outcome(|| render::deleted_bans(&deleted, missing), to_json))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_has_addresses_networks_user_agents_and_comments() {
        let file =
            b"; list\r\n203.0.113.9 # caf\xe9\r\n\r\n2001:db8::1/32 ; SBL1\r\nUser-Agent: Ripper/1.0 (a; #b)\r\n";
        let targets: Vec<_> = parse_file(file).unwrap().iter().map(ToString::to_string).collect();
        assert_eq!(targets, ["203.0.113.9", "2001:db8::/32", "user agent \"ripper/1.0 (a; #b)\""]);
    }

    #[test]
    fn invalid_line_is_named() {
        for file in ["10.0.0.1\n10.0.0.256", "#\n10.0.0.0/33", "\nuser-agent:", "::1\nexample.org"] {
            assert_eq!(parse_file(file.as_bytes()).unwrap_err().line, 2, "{file}");
        }
    }
}
