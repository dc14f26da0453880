//! `library sync`: makes a folder of the library match a local one, once or continuously.

mod apply;
mod folder;
mod given;
mod hash_cache;
mod plan;
mod shifts;

use std::{
    collections::{BTreeSet, HashSet},
    path::PathBuf,
    time::Duration,
};

use autoradio_machine::MountName;
use autoradio_proto::consent::Consent;
use autoradio_text::{
    duration::{DurationError, SECOND},
    sanitize,
};
use clap::Args;
use tokio::time::{Instant, sleep};

use self::{
    apply::Pass,
    folder::LocalFolder,
    plan::{Plan, Scope},
};
use super::{
    parse_folder,
    walk::{self, Scan, stored_path},
};
use crate::{
    base::{
        confirm, duration,
        error::CliError,
        exit::Exit,
        output::{print, report},
        session::{Outcome, Session},
    },
    programme::{
        library::{
            sync_summary::{KeepReason, SyncSummary},
            upload_summary::FileNote,
        },
        render,
    },
};

const WHAT: &str = "library sync";

/// How often `--watch` compares the library with a folder that has not changed.
const RECHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Without a question, a pass may always delete this many tracks, or half of them if that is more.
const SMALL_DELETION: usize = 10;
/// The most tracks that a pass of `--watch` deletes by default. That is several albums.
const WATCH_DELETIONS_MAX: usize = 100;

/// The arguments of `library sync`.
#[derive(Debug, Args)]
pub(crate) struct SyncArgs {
    /// The local folder. It is only read. If it is missing or empty, nothing is deleted
    #[arg(value_name = "FOLDER")]
    local: PathBuf,
    /// The library's folder that is made to match; / is the whole library [default: the local folder's name]
    #[arg(long, value_parser = parse_folder)]
    folder: Option<String>,
    /// The mount that the tracks belong to. Other tracks are left alone [default: all mounts share them]
    #[arg(long, value_parser = MountName::parse)]
    mount: Option<MountName>,
    /// List the changes without making them
    #[arg(long, conflicts_with = "watch")]
    dry_run: bool,
    /// Keep running, and apply changes as they appear
    #[arg(long)]
    watch: bool,
    /// The pause between two scans of --watch. A file is uploaded when it has stayed the same for this long
    #[arg(long, value_name = "TIME", default_value = "30s", requires = "watch", value_parser = parse_interval)]
    interval: Duration,
    /// Delete nothing if more tracks than this have lost their files [default with --yes or --watch: half of the
    /// tracks, but at least 10, and at most 100 with --watch]
    #[arg(long, value_name = "NUMBER")]
    max_delete: Option<usize>,
    /// Do not ask before deleting tracks
    #[arg(short, long)]
    yes: bool,
}

fn parse_interval(text: &str) -> Result<Duration, DurationError> {
    match duration::parse_limit(text)? {
        interval if interval < SECOND => Err(DurationError::TooShort(SECOND)),
        interval => Ok(interval),
    }
}

impl SyncArgs {
    fn scope(&self) -> Result<Scope, CliError> {
        let folder = match (&self.folder, stored_path(&walk::own_name(&self.local))) {
            (Some(folder), _) => stored_path(folder.as_ref()),
            (None, name) if !name.is_empty() => name,
            (None, _) => return Err(CliError::Usage("the folder has no name; choose one with --folder".into())),
        };
        Ok(Scope { folder, mount: self.mount.as_ref().map(ToString::to_string).unwrap_or_default() })
    }

    /// The most removals of one pass over this many tracks.
    fn removals_max(&self, tracks: usize) -> usize {
        let half = (tracks / 2).max(SMALL_DELETION);
        match self.max_delete {
            Some(limit) => limit,
            None if self.watch => half.min(WATCH_DELETIONS_MAX),
            None if self.yes => half,
            None => usize::MAX,
        }
    }
}

impl Session {
    pub(super) async fn sync_library(&self, args: &SyncArgs) -> Result<Outcome, CliError> {
        let mut job = SyncJob::new(self, args, hash_cache::user_folder())?;
        if args.watch { job.watch().await } else { job.run_once().await }
    }
}

/// The state that lasts from one pass to the next.
struct SyncJob<'a> {
    session: Session,
    args: &'a SyncArgs,
    scope: Scope,
    folder: LocalFolder,
    /// The paths that had no file in the previous pass.
    missing: HashSet<String>,
    /// The notes of the previous pass, which are not printed again.
    reported: BTreeSet<FileNote>,
}

impl<'a> SyncJob<'a> {
    fn new(session: &Session, args: &'a SyncArgs, cache_folder: Option<PathBuf>) -> Result<Self, CliError> {
        // The folder is the person's stated wish, so only a grave consequence needs a confirmation.
        let consent = if session.consent == Consent::Ask { Consent::Unstated } else { session.consent };
        let (session, scope) = (Session { one_line: args.watch, consent, ..session.clone() }, args.scope()?);
        let folder = LocalFolder::new(&args.local, &scope.folder, cache_folder);
        Ok(Self { session, args, scope, folder, missing: HashSet::new(), reported: BTreeSet::new() })
    }

    async fn run_once(&mut self) -> Result<Outcome, CliError> {
        let scan = self.folder.settled_scan().await?;
        let mut summary = SyncSummary { dry_run: self.args.dry_run, ..SyncSummary::default() };
        let result = self.pass(scan, &mut summary).await;
        self.report_notes(&summary)?;
        let outcome = self.outcome(&summary);
        if result.is_err() && summary.has_changes() {
            print(&outcome.text)?;
        }
        result.map(|()| outcome)
    }

    /// Polls, because network shares do not notify of changes. It prints only what is new.
    async fn watch(&mut self) -> Result<Outcome, CliError> {
        let question = format!(
            "Keep {}/ in the library the same as {}, and delete the tracks that have no file there?",
            self.scope.folder,
            self.args.local.display()
        );
        confirm::ask(format!("{WHAT} --watch"), &sanitize::line(&question), self.args.yes)?;
        let (mut last_state, mut last_error, mut has_worked) = (None, None, false);
        let mut quiet_since: Option<Instant> = None;
        loop {
            let mut summary = SyncSummary::default();
            let is_recent = quiet_since.is_some_and(|since| since.elapsed() < RECHECK_INTERVAL);
            let result = match self.folder.scan() {
                Ok(scan) if is_recent && self.folder.is_as_before(&scan) => {
                    sleep(self.args.interval).await;
                    continue;
                }
                Ok(scan) => self.pass(scan, &mut summary).await,
                Err(error) => Err(error),
            };
            let is_quiet = !summary.has_changes() && summary.waiting.is_empty() && summary.kept.is_empty();
            quiet_since =
                (result.is_ok() && is_quiet && summary.failed.len() == self.folder.rejected_count()).then(Instant::now);
            self.report_notes(&summary)?;
            let state = result.is_ok().then(|| (summary.kept.clone(), summary.failed.clone()));
            if summary.has_changes() || (state.is_some() && state != last_state) {
                print(&self.outcome(&summary).text)?;
            }
            last_state = state;
            match result {
                Ok(()) => {
                    has_worked = true;
                    last_error = None;
                }
                // Waiting does not fix a wrong option or password.
                Err(error)
                    if !has_worked && matches!(error.exit(), Exit::Usage | Exit::NotAllowed | Exit::NotFound) =>
                {
                    return Err(error);
                }
                Err(error) => {
                    self.missing.clear();
                    if last_error.replace(error.to_string()) != Some(error.to_string()) {
                        report(&error, self.session.output);
                        self.session.warn(&[format!("trying again every {}", duration::show(self.args.interval))])?;
                    }
                }
            }
            sleep(self.args.interval).await;
        }
    }

    async fn pass(&mut self, scan: Scan, summary: &mut SyncSummary) -> Result<(), CliError> {
        let reading = self.folder.read(scan, summary).await;
        let mut pass = Pass { session: &self.session, scope: &self.scope, reading, summary, given: None };
        let mut plan = pass.plan().await?;
        if plan.removals.len() > self.args.removals_max(plan.tracks) {
            plan.keep(KeepReason::TooMany, |_| true);
        }
        if self.args.watch {
            // Programs save or move a file by deleting it and writing another, so one scan proves nothing.
            let missing = plan.removals.iter().flat_map(|removal| &removal.paths).cloned().collect();
            let before = std::mem::replace(&mut self.missing, missing);
            plan.keep(KeepReason::MayBeMoving, |removal| !removal.paths.iter().all(|path| before.contains(path)));
        }
        pass.summary.unchanged = plan.unchanged;
        pass.summary.waiting.append(&mut plan.waiting);
        pass.summary.skipped.append(&mut plan.skipped);
        pass.summary.kept = std::mem::take(&mut plan.kept);
        if self.args.dry_run {
            pass.preview_deletions(&plan).await?;
            pass.preview(plan);
            return Ok(());
        }
        confirm_removals(&plan, self.args.yes || self.args.watch || !self.session.must_ask())?;
        pass.apply(plan, &mut self.folder).await
    }

    fn outcome(&self, summary: &SyncSummary) -> Outcome {
        let exit = if summary.is_complete() { Exit::Ok } else { Exit::Failed };
        Outcome { exit, ..self.session.format_outcome(|| render::synchronized(summary), || summary) }
    }

    fn report_notes(&mut self, summary: &SyncSummary) -> Result<(), CliError> {
        let before = std::mem::take(&mut self.reported);
        for (label, notes) in
            [("Skipped", &summary.skipped), ("Failed", &summary.failed), ("Warning", &summary.warnings)]
        {
            let new = Vec::from_iter(notes.iter().filter(|note| !before.contains(note)).cloned());
            self.session.report_files(label, &new)?;
            self.reported.extend(notes.iter().cloned());
        }
        Ok(())
    }
}

fn confirm_removals(plan: &Plan, yes: bool) -> Result<(), CliError> {
    if plan.removals.is_empty() {
        return Ok(());
    }
    let paths = Vec::from_iter(plan.removals.iter().flat_map(|removal| &removal.paths));
    let deleted = plan.removals.iter().filter(|removal| removal.remaining.is_empty()).count();
    confirm::ask(WHAT.into(), &render::removal_question(&paths, deleted), yes)
}

#[cfg(test)]
mod tests;
