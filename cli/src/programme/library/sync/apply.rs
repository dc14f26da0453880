//! Applies the plan of a sync to the library.

use std::collections::{HashMap, HashSet};

use autoradio_proto::admin::{
    DeleteTracksRequest, EditTracksRequest, ListTracksRequest, MoveFolderRequest, TRACKS_PER_CALL_MAX,
    TRACKS_PER_CHANGE_MAX, TrackEdit, TrackInfo, UploadTrackRequest,
};
use autoradio_proto::consent::Consent;
use tokio::time::Instant;
use tonic::Code;

use super::{
    WHAT,
    folder::{LocalFolder, Reading},
    given,
    plan::{self, Plan, Removal, Scope},
    shifts::{self, Step},
};
use crate::{
    base::{
        error::{CliError, Effect},
        output::progress,
        session::{RpcClient, Session},
    },
    programme::library::{
        Library,
        sync_summary::{KeepReason, Move, SyncSummary},
        upload_summary::FileNote,
    },
};

/// One comparison of the folder with the library.
pub(super) struct Pass<'a> {
    pub(super) session: &'a Session,
    pub(super) scope: &'a Scope,
    pub(super) reading: Reading,
    pub(super) summary: &'a mut SyncSummary,
    /// The tracks that were given to mounts, once they are needed.
    pub(super) given: Option<Vec<TrackInfo>>,
}

/// The node's reason, if it has rejected only this change, and the others may succeed.
fn objection(error: CliError) -> Result<String, CliError> {
    match error {
        CliError::Rejected { status, .. }
            if matches!(status.code(), Code::InvalidArgument | Code::AlreadyExists | Code::NotFound) =>
        {
            Ok(status.message().into())
        }
        error => Err(error),
    }
}

impl Pass<'_> {
    async fn list(&self, folder: &str, mount: Option<&str>) -> Result<Vec<TrackInfo>, CliError> {
        // This order is the cheapest for the node, and concurrent uploads do not shift its pages.
        let (folder, mount, sort) = (folder.into(), mount.map(Into::into), "added".into());
        self.session.list_tracks(WHAT, ListTracksRequest { folder, mount, sort, ..Default::default() }).await
    }

    /// A mount's operator may have moved a track since, so this searches the whole library.
    async fn list_given(&self) -> Result<Vec<TrackInfo>, CliError> {
        if self.session.count_tracks(WHAT, "", None).await? == self.session.count_tracks(WHAT, "", Some("")).await? {
            return Ok(Vec::new());
        }
        Ok(self.list("", None).await?.into_iter().filter(given::may_be_given).collect())
    }

    pub(super) async fn plan(&mut self) -> Result<Plan, CliError> {
        let tracks = self.list(&self.scope.folder, Some(&self.scope.mount)).await?;
        let mut plan = plan::plan(&self.reading.state, self.scope, &tracks);
        if self.scope.mount.is_empty() && !plan.additions.is_empty() {
            if self.given.is_none() {
                self.given = Some(self.list_given().await?);
            }
            let tracks = self.given.as_deref().unwrap_or_default();
            plan.skipped = given::leave_out(&mut plan.additions, &self.reading.state, tracks);
        }
        Ok(plan)
    }

    /// Notes what else the deletions would do. New files could make up for them, so a plan that has any is not judged.
    pub(super) async fn preview_deletions(&mut self, plan: &Plan) -> Result<(), CliError> {
        let tracks = Vec::from_iter(plan.removals.iter().filter(|it| it.remaining.is_empty()).map(|it| it.id.clone()));
        let session = self.session.for_many_tracks().with_consent(Consent::DryRun);
        let is_judged =
            plan.additions.is_empty() && plan.moves.is_empty() && (1..=TRACKS_PER_CHANGE_MAX).contains(&tracks.len());
        // A node of an earlier release cannot judge them.
        if !is_judged || session.check_dry_run().await.is_err() {
            return Ok(());
        }
        let call = async |mut library: Library| library.delete_tracks(DeleteTracksRequest { tracks }).await;
        if let Err(error) = session.call(WHAT, Effect::Reads, call).await {
            let sentences = error.consequences().ok_or(error)?.sentences;
            self.summary.warnings.extend(sentences.iter().map(|it| FileNote::new(self.scope.folder.as_ref(), it)));
        }
        Ok(())
    }

    /// Notes what [`Self::apply`] would do.
    pub(super) fn preview(&mut self, plan: Plan) {
        self.summary.moved = plan.moves.into_iter().flat_map(|track| track.moves).collect();
        self.summary.added = plan.additions;
        self.summary.replaced = plan.replacements;
        for removal in plan.removals {
            let paths =
                if removal.remaining.is_empty() { &mut self.summary.deleted } else { &mut self.summary.removed };
            paths.extend(removal.paths);
        }
    }

    /// New files come first and removals last, so that a folder's playlist is never empty in between. Only a track that is in the way of a
    /// move goes first.
    pub(super) async fn apply(&mut self, mut plan: Plan, folder: &mut LocalFolder) -> Result<(), CliError> {
        // Moving a folder changes a track's path.
        let approved = plan.removals.iter().flat_map(|it| it.paths.iter().chain([&it.id])).cloned();
        let approved = HashSet::<String>::from_iter(approved);
        if self.move_folders(&plan).await? {
            plan = self.approved_plan(&approved).await?;
        }
        let displaced = plan.take_displaced();
        if !displaced.is_empty() {
            self.remove(displaced).await?;
        }
        let leaving = HashSet::<&String>::from_iter(plan.moves.iter().flat_map(|it| &it.moves).map(|it| &it.from));
        let at_free_paths = Vec::from_iter(plan.additions.extract_if(.., |path| !leaving.contains(path)));
        self.upload(&at_free_paths, false, folder).await?;
        self.move_tracks(&mut plan).await?;
        self.upload(&plan.replacements, true, folder).await?;
        self.upload(&plan.additions, false, folder).await?;
        if approved.is_empty() {
            return Ok(());
        }
        let removals = self.approved_plan(&approved).await?.removals;
        self.remove(removals).await
    }

    /// A new plan, with only the removals whose ids or paths are `approved`.
    async fn approved_plan(&mut self, approved: &HashSet<String>) -> Result<Plan, CliError> {
        let mut plan = self.plan().await?;
        let is_approved =
            |it: &Removal| approved.contains(&it.id) || it.paths.iter().all(|path| approved.contains(path));
        plan.keep(KeepReason::MayBeMoving, |removal| !is_approved(removal));
        Ok(plan)
    }

    /// Moves whole folders, so that the playlists that list them follow. Returns whether it has tried any.
    async fn move_folders(&mut self, plan: &Plan) -> Result<bool, CliError> {
        for Move { from, to } in &plan.folder_moves {
            // The call would also move the tracks of other mounts.
            let own = self.session.count_tracks(WHAT, from, Some(&self.scope.mount)).await?;
            if own != self.session.count_tracks(WHAT, from, None).await? {
                continue;
            }
            let request =
                MoveFolderRequest { folder: from.clone(), to: Some(to.clone()), mount: None, leave_playlists: true };
            let warnings = match self.session.move_folder(WHAT, request).await {
                Ok(reply) => {
                    let (moves, prefix) = (plan.moves.iter().flat_map(|track| &track.moves), format!("{from}/"));
                    self.summary.moved.extend(moves.filter(|it| it.from.starts_with(&prefix)).cloned());
                    reply.warnings
                }
                Err(error) => vec![format!("playlists do not follow the folder to {to}: {}", objection(error)?)],
            };
            self.summary.warnings.extend(warnings.iter().map(|warning| FileNote::new(from.as_ref(), warning)));
        }
        Ok(!plan.folder_moves.is_empty())
    }

    async fn connect(&self) -> Result<Library, CliError> {
        Ok(Library::on(self.session.connect(Instant::now() + self.session.timeout).await?))
    }

    async fn move_tracks(&mut self, plan: &mut Plan) -> Result<(), CliError> {
        if plan.moves.is_empty() {
            return Ok(());
        }
        let (mut library, bar) = (self.connect().await?, progress::spinner("Moving tracks"));
        let (steps, mut failed) = (shifts::steps(&plan.moves), HashSet::new());
        for (done, step) in (0..).zip(&steps) {
            progress::count(&bar, done, steps.len() as u64);
            match step {
                Step::Aside(track, paths) => {
                    self.set_paths(&mut library, &track.id, paths).await?;
                }
                Step::Move(track) => {
                    if self.set_paths(&mut library, &track.id, &track.paths).await? {
                        self.summary.moved.extend_from_slice(&track.moves);
                    } else {
                        failed.insert(track.id.clone());
                    }
                }
            }
        }
        plan.postpone(&failed);
        Ok(())
    }

    /// Returns whether the node has accepted the paths.
    async fn set_paths(&mut self, library: &mut Library, id: &str, paths: &[String]) -> Result<bool, CliError> {
        let edit = Some(TrackEdit { paths: paths.to_vec(), leave_playlists: Some(true), ..TrackEdit::default() });
        let call = library.edit_tracks(EditTracksRequest { tracks: vec![id.into()], edit });
        let note = |message| FileNote { file: paths.join(", "), message };
        match self.session.await_response(WHAT, Effect::Changes, Instant::now() + self.session.timeout, call).await {
            Ok(reply) => {
                self.summary.warnings.extend(reply.warnings.into_iter().map(note));
                Ok(true)
            }
            Err(error) => {
                self.summary.failed.push(note(objection(error)?));
                Ok(false)
            }
        }
    }

    async fn upload(&mut self, paths: &[String], are_changed: bool, folder: &mut LocalFolder) -> Result<(), CliError> {
        let paths = HashSet::<&String>::from_iter(paths);
        let files = Vec::from_iter(self.reading.files.iter().filter(|file| paths.contains(&file.path)).cloned());
        if files.is_empty() {
            return Ok(());
        }
        let place = UploadTrackRequest {
            mount: self.scope.mount.clone(),
            replace: true,
            same_owner: true,
            ..Default::default()
        };
        let (uploaded, result) = self.session.upload_files(self.connect().await?, &files, &place, false).await;
        let stored = HashMap::<String, bool>::from_iter(uploaded.stored);
        let failed = HashMap::<&str, &FileNote>::from_iter(uploaded.failed.iter().map(|note| (&*note.file, note)));
        self.summary.warnings.extend(uploaded.warnings);
        for file in &files {
            let note = match (stored.get(&file.path), failed.get(&*file.file.display().to_string())) {
                (Some(is_replaced), _) if *is_replaced || are_changed => {
                    self.summary.replaced.push(file.path.clone());
                    continue;
                }
                (Some(_), _) => {
                    self.summary.added.push(file.path.clone());
                    continue;
                }
                (None, Some(note)) => (*note).clone(),
                (None, None) if result.is_err() => continue,
                (None, None) => FileNote::new(&file.file, "its track was moved during the upload"),
            };
            folder.give_up(file, note.clone()).await;
            self.summary.failed.push(note);
        }
        result.map_err(|error| error.about(WHAT))
    }

    async fn remove(&mut self, removals: Vec<Removal>) -> Result<(), CliError> {
        let (deletions, others): (Vec<_>, Vec<_>) = removals.into_iter().partition(|it| it.remaining.is_empty());
        for batch in deletions.chunks(TRACKS_PER_CALL_MAX) {
            let request = DeleteTracksRequest { tracks: batch.iter().map(|it| it.id.clone()).collect() };
            let call = async |mut library: Library| library.delete_tracks(request).await;
            self.session.call(WHAT, Effect::Changes, call).await?;
            self.summary.deleted.extend(batch.iter().flat_map(|it| &it.paths).cloned());
        }
        let mut library = self.connect().await?;
        for removal in others {
            if self.set_paths(&mut library, &removal.id, &removal.remaining).await? {
                self.summary.removed.extend(removal.paths);
            }
        }
        Ok(())
    }
}
