//! The commands `stats`, `history`, `spots`, `timeline` and `report`. Results go to standard output, and notices to standard error.

mod args;
mod chart;
mod spots;
mod spreadsheet;
mod timeline;
mod views;

use std::io::{self, Write};

use autoradio_proto::admin::{EraseSessionsReply, EraseSessionsRequest, PlaysRequest, history_client::HistoryClient};
use autoradio_text::sanitize;
use serde_json::json;
use tokio::time::Instant;
use tonic::{Response, Status, Streaming};

pub(crate) use self::{
    args::{Grouping, HistoryCommand, TIMES},
    chart::chart,
    spots::{Airing, Spot, Spots},
    timeline::{AirTime, Months, Timeline, TimelineEntry},
    views::{Coverage, Figures, Play, Plays, Report, SessionLengths, Stats},
};
use self::{
    args::{PlayLogArgs, ReportArgs, ReportKind, SpotsArgs, StatsArgs, TimelineArgs},
    spreadsheet::{months_csv, plays_csv, spots_csv, stats_csv, timeline_csv},
};
use super::render;
use crate::base::{
    error::{CliError, Effect},
    output::{Output, print},
    session::{Connection, Outcome, Session, notify},
};

/// What `erase-sessions` gives up, and what it does not reach.
pub(crate) const ERASURE_LOSSES: &str = "Today's listener figures so far, all figures by hour or minute, and the audience \
    of every play and spot are lost. Royalty reports need those audiences. Earlier days keep their totals, except for \
    listeners that only an unreachable node has recorded. Backups and the archive keep the sessions that they have.";

impl Session {
    pub(crate) async fn erase_sessions(&self) -> Result<Outcome, CliError> {
        let call = async |mut history: HistoryClient<Connection>| history.erase_sessions(EraseSessionsRequest {}).await;
        let EraseSessionsReply { before_ms, pending_nodes } =
            self.slow().call("erase-sessions", Effect::Changes, call).await?;
        let to_text = || match sanitize::line(&pending_nodes.join(", ")) {
            names if names.is_empty() => format!("Erased the listener sessions on all nodes.\n{ERASURE_LOSSES}\n"),
            names => format!(
                "Erased the listener sessions, but not yet on {names}. A node does that by itself when it can.\n{ERASURE_LOSSES}\n"
            ),
        };
        Ok(self.format_outcome(to_text, || json!({"before_ms": before_ms, "pending_nodes": pending_nodes})))
    }

    pub(crate) async fn history(&self, command: &HistoryCommand) -> Result<Outcome, CliError> {
        match command {
            HistoryCommand::Stats(args) => self.stats(args).await,
            HistoryCommand::History(args) => self.plays(args).await,
            HistoryCommand::Spots(args) => self.spots(args).await,
            HistoryCommand::Timeline(args) => self.timeline(args).await,
            HistoryCommand::Report(args) => self.report(args).await,
        }
    }

    /// Reads a whole stream, and passes each message to `inspect` first. The timeout applies to each message.
    async fn collect<T>(
        &self,
        what: &str,
        call: impl Future<Output = Result<Response<Streaming<T>>, Status>>,
        mut inspect: impl FnMut(&mut T) -> io::Result<()>,
    ) -> Result<Vec<T>, CliError> {
        let deadline = || Instant::now() + self.timeout;
        let (mut stream, mut messages) =
            (self.await_response(what, Effect::Reads, deadline(), call).await?, Vec::new());
        loop {
            let next = async { stream.message().await.map(Response::new) };
            let Some(mut message) = self.await_response(what, Effect::Reads, deadline(), next).await? else {
                return Ok(messages);
            };
            inspect(&mut message).map_err(CliError::Output)?;
            messages.push(message);
        }
    }

    async fn stats(&self, args: &StatsArgs) -> Result<Outcome, CliError> {
        let (mut client, calendar) = self.calendar("stats").await?;
        let mut replies = self.collect("stats", client.stats(args.request(&calendar)?), |_| Ok(())).await?;
        let total = replies.iter_mut().find_map(|reply| reply.total.take());
        let total = total.ok_or_else(|| CliError::Incomplete { what: "stats".into(), lacks: "the total" })?;
        let range = [total.from_ms, total.until_ms].map(|time_ms| calendar.local(time_ms));
        let stats = Stats {
            coverage: Coverage::of(replies.iter_mut().filter_map(|reply| reply.coverage.take())),
            mount: args.mount.clone(),
            by: args.by,
            rows: replies.into_iter().flat_map(|reply| reply.rows).map(|row| Figures::new(row, &calendar)).collect(),
            total: Figures::new(total, &calendar),
        };
        let text = || render::stats(&stats, &range, self.style);
        self.show_history(&stats, &stats.coverage, text, || stats_csv(&stats, io::stdout()))
    }

    async fn plays(&self, PlayLogArgs { history: args, all }: &PlayLogArgs) -> Result<Outcome, CliError> {
        let what = format!("history {}", args.mount);
        let (mut client, calendar) = self.calendar(&what).await?;
        let request = PlaysRequest { all: *all, ..args.request(&calendar)? };
        let range = [request.from_ms, request.until_ms];
        let mut replies = self.collect(&what, client.plays(request), |_| Ok(())).await?;
        let plays = Plays {
            coverage: Coverage::of(replies.iter_mut().filter_map(|reply| reply.coverage.take())),
            mount: args.mount.clone(),
            from: calendar.rfc3339(range[0]),
            until: calendar.rfc3339(range[1]),
            plays: replies.into_iter().flat_map(|reply| reply.plays).map(|play| Play::new(play, &calendar)).collect(),
        };
        let text = || render::plays(&plays, range, &calendar, self.style);
        self.show_history(&plays, &plays.coverage, text, || plays_csv(&plays, io::stdout()))
    }

    async fn spots(&self, args: &SpotsArgs) -> Result<Outcome, CliError> {
        let what = format!("spots {}", args.history.mount);
        let (mut client, calendar) = self.calendar(&what).await?;
        let request = args.request(&calendar)?;
        let replies = self.collect(&what, client.spots(request.clone()), |_| Ok(())).await?;
        let spots = Spots::new(&request, replies, &calendar);
        let text = || render::spots(&spots, [request.from_ms, request.until_ms], &calendar, self.style);
        self.show_history(&spots, &spots.coverage, text, || spots_csv(&spots, io::stdout()))
    }

    async fn timeline(&self, args: &TimelineArgs) -> Result<Outcome, CliError> {
        let what = format!("timeline {}", args.history.mount);
        let (mut client, calendar) = self.calendar(&what).await?;
        let request = args.request(&calendar)?;
        let replies = self.collect(&what, client.timeline(request.clone()), |_| Ok(())).await?;
        if args.months {
            let months = Months::new(&request, replies, &calendar);
            let text = || render::months_on_air(&months, self.style);
            return self.show_history(&months, &months.coverage, text, || months_csv(&months, io::stdout()));
        }
        let timeline = Timeline::new(&request, replies, &calendar);
        let timeline = timeline.ok_or(CliError::Incomplete { what, lacks: "the total" })?;
        let text = || render::timeline(&timeline, &calendar, self.style);
        self.show_history(&timeline, &timeline.coverage, text, || timeline_csv(&timeline, io::stdout()))
    }

    fn show_history(
        &self,
        result: &impl serde::Serialize,
        coverage: &Coverage,
        text: impl FnOnce() -> String,
        write_csv: impl FnOnce() -> io::Result<()>,
    ) -> Result<Outcome, CliError> {
        match self.output {
            Output::Csv => write_csv().map_err(CliError::Output)?,
            _ => print(&self.format_outcome(text, || result).text)?,
        }
        notify(&render::incomplete_result(coverage))
    }

    async fn report(&self, args: &ReportArgs) -> Result<Outcome, CliError> {
        if let Some(option) = args.unused_option() {
            return Err(CliError::Usage(format!("{option} applies only to the report soundexchange: omit it")));
        }
        if self.output == Output::Csv && args.kind == ReportKind::Soundexchange {
            return Err(CliError::Usage("SoundExchange's layout is not CSV: omit -o csv, or use report plays".into()));
        }
        let (mut client, calendar) = self.calendar("report").await?;
        let request = args.request(&calendar)?;
        let (month, is_json) = (request.month.clone(), self.output == Output::Json);
        let replies = self
            .collect("report", client.report(request), |reply| match is_json {
                true => Ok(()),
                false => io::stdout().write_all(&std::mem::take(&mut reply.data)),
            })
            .await?;
        let report = Report::new(month, &replies, &calendar)
            .ok_or_else(|| CliError::Incomplete { what: "report".into(), lacks: "the end of the file" })?;
        print(&self.format_outcome(String::new, || &report).text)?;
        let summary = if is_json { String::new() } else { render::report_summary(&report) };
        notify(&(summary + &render::incomplete_result(&report.coverage)))
    }
}
