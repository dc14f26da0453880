//! The `bin` commands, and the end of every command that moves something to the bin.

pub(crate) mod json;
pub(crate) mod render;

use std::time::Duration;

use autoradio_proto::{
    admin::{BinRequest, ItemInfo, bin_client::BinClient},
    consent::Consent,
};
use autoradio_text::sanitize;
use clap::{Args, Subcommand};
use serde_json::json;

use crate::base::{
    calendar::Calendar,
    confirm, consent,
    error::{CliError, Effect},
    exit::Exit,
    output::progress,
    session::{Connection, Outcome, Session},
};

type Bin = BinClient<Connection>;

/// The least time that a change of the bin may take. It can concern a whole library.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(300);
/// With this many ids, a request stays far below the size limit.
const IDS_PER_CALL: usize = 20_000;

pub(crate) const HELP: &str = "\
An ITEM is an id from bin list, a name, a folder of tracks, or a kind: tracks, playlists, shows, episodes, djs or mounts.
KIND:NAME limits a name to one kind, as in show:Jazz.";

/// Subcommands of `bin`.
#[derive(Debug, Subcommand)]
pub(crate) enum BinCommand {
    /// List the deleted items, newest first
    #[command(after_help = HELP)]
    List(Choice),
    /// Bring items back, with their passwords, their episodes and their places in playlists
    #[command(after_help = HELP)]
    #[command(arg = consent::yes())]
    Restore {
        #[command(flatten)]
        choice: Choice,
        /// Only show what would come back
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete all items, or the named ones, for good
    #[command(after_help = HELP)]
    Empty {
        #[command(flatten)]
        choice: Choice,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The arguments that choose items of the bin.
#[derive(Debug, Args)]
pub(crate) struct Choice {
    /// Ids, names, folders or kinds
    #[arg(value_name = "ITEM")]
    items: Vec<String>,
    /// Only the items that were deleted since this time, such as 2h, yesterday or "2026-12-27 14:00"
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
}

/// The option of the commands that move something to the bin.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Purge {
    /// Delete it for good, instead of moving it to the bin
    #[arg(long)]
    pub(crate) purge: bool,
}

impl Purge {
    /// The end of the question that confirms the deletion.
    pub(crate) fn warning(self) -> &'static str {
        if self.purge { " This cannot be undone." } else { "" }
    }
}

impl Choice {
    fn request(&self, calendar: &Calendar, dry_run: bool) -> Result<BinRequest, CliError> {
        let since_ms = self.since.as_deref().map(|text| calendar.parse_ms(text)).transpose()?;
        Ok(BinRequest { items: self.items.clone(), since_ms: since_ms.map_or(0, |ms| ms.max(1)), dry_run })
    }
}

impl Session {
    pub(crate) async fn bin(&self, command: &BinCommand) -> Result<Outcome, CliError> {
        let calendar = self.calendar("bin").await?.1;
        let to_json = |items: &[ItemInfo]| json!({"items": json::items(items)});
        match command {
            BinCommand::List(choice) => {
                let items = self.list_bin("bin list", choice.request(&calendar, false)?).await?;
                let is_filtered = !choice.items.is_empty() || choice.since.is_some();
                Ok(self.format_outcome(|| render::bin(&items, is_filtered, &calendar, self.style), || to_json(&items)))
            }
            BinCommand::Restore { choice, dry_run } => {
                let (request, _progress) = (choice.request(&calendar, *dry_run)?, progress::spinner("bin restore"));
                let call = async |mut bin: Bin| bin.restore_from_bin(request).await;
                let items = self.patient().call("bin restore", Effect::Changes, call).await?.items;
                let is_done = !items.is_empty() && items.iter().all(|item| item.state == "restored");
                let outcome =
                    self.format_outcome(|| render::restored_items(&items, *dry_run, self.style), || to_json(&items));
                Ok(Outcome { exit: if is_done { Exit::Ok } else { Exit::Failed }, ..outcome })
            }
            BinCommand::Empty { choice, yes } => {
                const WHAT: &str = "bin empty";
                let items = self.list_bin(WHAT, choice.request(&calendar, false)?).await?;
                if !items.is_empty() {
                    confirm::ask(WHAT.into(), &render::emptying_question(&items), *yes)?;
                }
                // The ids leave out what somebody has deleted since the question.
                let items = self.remove_from_bin(WHAT, &Vec::from_iter(items.into_iter().map(|item| item.id))).await?;
                Ok(self.format_outcome(|| render::emptied(&items), || to_json(&items)))
            }
        }
    }

    fn patient(&self) -> Self {
        Self { timeout: self.timeout.max(CHANGE_TIMEOUT), ..self.clone() }
    }

    async fn list_bin(&self, what: &str, request: BinRequest) -> Result<Vec<ItemInfo>, CliError> {
        Ok(self.call(what, Effect::Reads, async |mut bin: Bin| bin.list_bin(request).await).await?.items)
    }

    /// The caller has asked for a confirmation.
    async fn remove_from_bin(&self, what: &str, ids: &[String]) -> Result<Vec<ItemInfo>, CliError> {
        let mut removed = Vec::new();
        for ids in ids.chunks(IDS_PER_CALL) {
            let request = BinRequest { items: ids.to_vec(), ..BinRequest::default() };
            let call = async |mut bin: Bin| bin.empty_bin(request).await;
            removed.extend(self.patient().with_consent(Consent::Yes).call(what, Effect::Changes, call).await?.items);
        }
        Ok(removed)
    }

    /// Purges what a command has just moved to the bin, or returns the line that says how to bring it back.
    pub(crate) async fn after_deletion(&self, bin_ids: &[String], Purge { purge }: Purge) -> Result<String, CliError> {
        if purge {
            self.remove_from_bin("it was moved to the bin, but bin empty", bin_ids).await?;
            return Ok(String::new());
        }
        Ok(match bin_ids {
            [] => String::new(),
            [id] => format!("It is in the bin. To undo: radioctl bin restore {}\n", sanitize::line(id)),
            _ => "They are in the bin. To undo, see radioctl bin list and radioctl bin restore.\n".into(),
        })
    }
}
