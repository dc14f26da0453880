//! The `show` commands.

use autoradio_proto::admin::{
    ChangeBroadcastRequest, DeleteShowRequest, ListBroadcastsRequest, ListShowsReply, ListShowsRequest, PutShowReply,
    PutShowRequest, ShowSettings, change_broadcast_request::Change, shows_client::ShowsClient,
};
use autoradio_text::sanitize;
use clap::{Args, Subcommand};
use serde_json::json;
use tonic::Status;

use super::render;
use crate::{
    base::{
        consent,
        error::{CliError, Effect},
        options::{Clear, Options},
        session::{Connection, Outcome, Session, check_supported},
    },
    undo::Purge,
};

type Shows = ShowsClient<Connection>;

/// Subcommands of `show`.
#[derive(Debug, Subcommand)]
pub(crate) enum ShowCommand {
    /// Add a show to a mount's schedule
    #[command(mut_arg("slot", |slots| slots.required_unless_present_any(["podcast", "listen-again"])))]
    #[command(args = consent::options())]
    #[command(visible_alias = "add")]
    Create {
        /// The mount
        mount: String,
        /// The show's public name
        name: String,
        #[command(flatten)]
        settings: Options<ShowSettings>,
    },
    /// Change a show; omitted settings keep their values
    #[command(args = consent::options())]
    Edit {
        #[command(flatten)]
        show: ShowName,
        #[command(flatten)]
        settings: Options<ShowSettings, true>,
        #[command(flatten)]
        clear: Clear<ShowSettings>,
    },
    /// List the shows and their next broadcasts
    List {
        /// The mount [default: all mounts]
        mount: Option<String>,
    },
    /// Print a show's settings, its cancelled and moved dates, and its podcast feed
    #[command(visible_alias = "show")]
    Info(ShowName),
    /// List a mount's broadcasts by day
    Week {
        /// The mount
        mount: String,
        /// The first day, such as 2027-01-04 [default: today]
        #[arg(long, value_name = "DATE")]
        from: Option<String>,
        /// The number of days, up to 92
        #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..))]
        days: u32,
    },
    /// Cancel one broadcast
    Cancel(BroadcastName),
    /// Move one broadcast to another time
    Move {
        #[command(flatten)]
        broadcast: BroadcastName,
        /// The new date and times, such as "2027-01-06 18:00-20:00"
        to: String,
    },
    /// Return a cancelled or moved broadcast to its regular time
    Restore(BroadcastName),
    /// Move a show to the bin
    #[command(arg = consent::dry_run())]
    Delete {
        #[command(flatten)]
        show: ShowName,
        /// Delete the show even if it has episodes or uploaded files, which go with it
        #[arg(long)]
        delete_episodes: bool,
        #[command(flatten)]
        purge: Purge,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The arguments that name a show.
#[derive(Debug, Args)]
pub(crate) struct ShowName {
    /// The mount
    pub(crate) mount: String,
    /// The show's name or id
    pub(crate) show: String,
}

/// The arguments that name a broadcast.
#[derive(Debug, Args)]
pub(crate) struct BroadcastName {
    #[command(flatten)]
    show: ShowName,
    /// The broadcast's date, such as 2027-01-05; add its time if the show has several on that day
    date: String,
}

impl Session {
    pub(crate) async fn shows(&self, command: &ShowCommand) -> Result<Outcome, CliError> {
        match command {
            ShowCommand::Create { mount, name, settings } => {
                let settings = Some(ShowSettings { name: Some(name.clone()), ..settings.resolve(self).await? });
                let request = PutShowRequest { mount: mount.clone(), settings, ..PutShowRequest::default() };
                self.put_show(format!("show create {mount} {name}"), request).await
            }
            ShowCommand::Edit { show: ShowName { mount, show }, settings, clear } => {
                if show.is_empty() {
                    return Err(CliError::Usage("give the name of the show to change".into()));
                }
                settings.check_edit(false, &clear.names()).map_err(CliError::Usage)?;
                let (settings, clear) = (settings.resolve(self).await?, clear.names());
                let request =
                    PutShowRequest { mount: mount.clone(), show: show.clone(), settings: Some(settings), clear };
                self.put_show(format!("show edit {mount} {show}"), request).await
            }
            ShowCommand::List { mount } => {
                let ListShowsReply { shows, timezone } = self.list_shows("show list", mount.as_deref()).await?;
                let to_json = || json!({"shows": shows, "timezone": timezone});
                Ok(self.format_outcome(|| render::shows(&shows, &timezone, self.style), to_json))
            }
            ShowCommand::Info(name) => self.show_info(name).await,
            ShowCommand::Week { mount, from, days } => {
                let request =
                    ListBroadcastsRequest { mount: mount.clone(), from: from.clone().unwrap_or_default(), days: *days };
                let call = async |mut shows: Shows| shows.list_broadcasts(request).await;
                let reply = self.call(&format!("show week {mount}"), Effect::Reads, call).await?;
                let to_json = || json!({"broadcasts": reply.broadcasts, "timezone": reply.timezone});
                Ok(self.format_outcome(|| render::broadcasts(&reply.broadcasts, &reply.timezone, self.style), to_json))
            }
            ShowCommand::Cancel(broadcast) => self.change_broadcast("cancel", broadcast, Change::Cancel(true)).await,
            ShowCommand::Move { broadcast, to } => {
                self.change_broadcast("move", broadcast, Change::MoveTo(to.clone())).await
            }
            ShowCommand::Restore(broadcast) => self.change_broadcast("restore", broadcast, Change::Restore(true)).await,
            ShowCommand::Delete { show: ShowName { mount, show }, delete_episodes, purge, .. } => {
                let request =
                    DeleteShowRequest { mount: mount.clone(), show: show.clone(), delete_episodes: *delete_episodes };
                let call = async |mut shows: Shows| shows.delete_show(request).await;
                let reply = self.call(&format!("show delete {mount} {show}"), Effect::Changes, call).await?;
                self.warn(&reply.warnings)?;
                let undo = self.after_deletion(&reply.bin_ids, *purge).await?;
                let to_json = || json!({"deleted": show, "warnings": reply.warnings});
                Ok(self.format_outcome(|| format!("Deleted the show {}.\n{undo}", sanitize::line(show)), to_json))
            }
        }
    }

    async fn list_shows(&self, what: &str, mount: Option<&str>) -> Result<ListShowsReply, CliError> {
        let request = ListShowsRequest { mount: mount.unwrap_or_default().into() };
        self.call(what, Effect::Reads, async |mut shows: Shows| shows.list_shows(request).await).await
    }

    async fn show_info(&self, ShowName { mount, show }: &ShowName) -> Result<Outcome, CliError> {
        let (what, wanted) = (format!("show info {mount} {show}"), show.trim().to_lowercase());
        let mut shows = self.list_shows(&what, Some(mount)).await?.shows.into_iter();
        let is_named = |settings: &ShowSettings| settings.name().to_lowercase() == wanted;
        let Some(show) = shows.find(|show| show.id == wanted || show.settings.as_ref().is_some_and(is_named)) else {
            return Err(CliError::Rejected { what, status: Status::not_found("no such show; see radioctl show list") });
        };
        Ok(self.format_outcome(|| render::show_details(&show), || json!({"show": show})))
    }

    async fn put_show(&self, what: String, request: PutShowRequest) -> Result<Outcome, CliError> {
        let ShowSettings { track, inserts, .. } = request.settings.clone().unwrap_or_default();
        let reply = self.call(&what, Effect::Changes, async |mut shows: Shows| shows.put_show(request).await).await?;
        let recent = ShowSettings { track, inserts, ..ShowSettings::default() };
        check_supported(&what, "show", &recent, reply.show.as_ref().and_then(|it| it.settings.as_ref()))?;
        self.saved_show(what, reply)
    }

    async fn change_broadcast(&self, verb: &str, name: &BroadcastName, change: Change) -> Result<Outcome, CliError> {
        let BroadcastName { show: ShowName { mount, show }, date } = name;
        let what = format!("show {verb} {mount} {show} {date}");
        let (mount, show, broadcast) = (mount.clone(), show.clone(), date.clone());
        let request = ChangeBroadcastRequest { mount, show, broadcast, change: Some(change) };
        let call = async |mut shows: Shows| shows.change_broadcast(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        self.saved_show(what, reply)
    }

    fn saved_show(&self, what: String, PutShowReply { show, warnings }: PutShowReply) -> Result<Outcome, CliError> {
        let show = show.ok_or(CliError::Incomplete { what, lacks: "the show" })?;
        self.warn(&warnings)?;
        Ok(self.format_outcome(|| render::show_details(&show), || json!({"show": show, "warnings": warnings})))
    }
}
