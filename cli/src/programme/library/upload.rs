//! `library add`: uploads several files at a time, and sums up the results.

pub(super) mod transfer;

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    path::PathBuf,
    time::Duration,
};

use autoradio_proto::admin::{
    CheckCopiesReply, CheckCopiesRequest, TRACKS_PER_CALL_MAX, UploadTrackReply, UploadTrackRequest,
};
use autoradio_text::{sanitize, unicode};
use indicatif::ProgressBar;
use tokio::time::{Instant, sleep};

use self::transfer::{CHUNK_TIMEOUT, Transfer, TransferError};
use super::{
    Library,
    walk::{self, LocalFile},
};
use crate::{
    base::{
        error::{CliError, Effect},
        exit::Exit,
        output::{Output, print, progress},
        session::{Outcome, RpcClient, Session, notify},
    },
    programme::{
        json,
        library::upload_summary::{FileNote, UploadSummary},
        render,
    },
};

const COPIES_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The state that the concurrent transfers share.
struct Upload<'a> {
    session: Session,
    /// The fields that the requests of all files share.
    place: &'a UploadTrackRequest,
    files: &'a [LocalFile],
    next_file: Cell<usize>,
    total_bytes: u64,
    bar: ProgressBar,
    summary: RefCell<UploadSummary>,
    /// Whether notes about files are printed as they arise.
    is_verbose: bool,
}

impl Session {
    pub(super) async fn add_tracks(
        &self,
        paths: &[PathBuf],
        place: &UploadTrackRequest,
        folder: &str,
        wait: Option<Duration>,
    ) -> Result<Outcome, CliError> {
        let library = Library::on(self.connect(Instant::now() + self.timeout).await?);
        let bar = progress::spinner("Looking for files");
        let walk::Scan { files, failed, skipped, passed_over, .. } = walk::scan(paths, folder);
        drop(bar);
        self.report_files("Skipped", &skipped)?;
        self.report_files("Not added", &failed)?;
        let (mut summary, result) = self.upload_files(library, &files, place, true).await;
        summary.failed.splice(..0, failed);
        summary.skipped.splice(..0, skipped);
        summary.passed_over = passed_over;
        if result.is_ok() {
            let tracks = summary.added.iter().chain(&summary.replaced).chain(&summary.duplicates);
            let ids = BTreeSet::from_iter(tracks.map(|track| track.id.clone()));
            match self.check_copies(Vec::from_iter(ids), wait.unwrap_or_default()).await {
                Ok(copies) => summary.copies = Some(copies),
                Err(error) => self.warn(&[error.to_string()])?,
            }
        }
        let to_text = || render::uploaded(&summary, files.iter().map(|file| file.path.as_str()), &place.mount);
        let outcome = self.format_outcome(to_text, || json::upload(&summary));
        if result.is_err() && summary.remaining < files.len() {
            print(&outcome.text)?;
        }
        let has_copies = wait.is_none() || summary.copies.as_ref().is_some_and(|copies| copies.single.is_empty());
        let exit = if summary.failed.is_empty() && !files.is_empty() && has_copies { Exit::Ok } else { Exit::Failed };
        result.map(|()| Outcome { exit, ..outcome })
    }

    /// Uploads the files. After an error of the node, the summary has what was done before.
    pub(super) async fn upload_files(
        &self,
        library: Library,
        files: &[LocalFile],
        place: &UploadTrackRequest,
        is_verbose: bool,
    ) -> (UploadSummary, Result<(), CliError>) {
        let upload = Upload {
            session: Self { timeout: self.timeout.max(CHUNK_TIMEOUT), ..self.clone() },
            place,
            files,
            next_file: Cell::new(0),
            total_bytes: files.iter().map(|file| file.stamp.bytes).sum(),
            bar: progress::spinner("Uploading"),
            summary: UploadSummary { remaining: files.len(), ..UploadSummary::default() }.into(),
            is_verbose,
        };
        // The node measures one file while it receives the others.
        let result = tokio::try_join!(upload.work(library.clone()), upload.work(library.clone()), upload.work(library));
        upload.bar.finish_and_clear();
        (upload.summary.into_inner(), result.map(drop))
    }

    /// Prints notes about files on standard error, unless the JSON output has them.
    pub(super) fn report_files(&self, label: &str, notes: &[FileNote]) -> Result<(), CliError> {
        if self.output == Output::Json {
            return Ok(());
        }
        let line =
            |FileNote { file, message }: &FileNote| sanitize::line(&format!("{label}: {file}: {message}")) + "\n";
        notify(&notes.iter().map(line).collect::<String>()).map(drop)
    }

    /// Finds the tracks that still have only one copy after waiting up to `wait` for the second.
    async fn check_copies(&self, mut tracks: Vec<String>, wait: Duration) -> Result<CheckCopiesReply, CliError> {
        let (bar, total, deadline) =
            (progress::spinner("Waiting for second copies"), tracks.len(), Instant::now() + wait);
        loop {
            let mut all = CheckCopiesReply::default();
            for batch in tracks.chunks(TRACKS_PER_CALL_MAX) {
                let request = CheckCopiesRequest { tracks: batch.to_vec() };
                let call = async |mut library: Library| library.check_copies(request).await;
                let reply = self.call("count the copies", Effect::Reads, call).await?;
                all.single.extend(reply.single);
                all.expects_copy = reply.expects_copy;
            }
            if all.single.is_empty() || !all.expects_copy || Instant::now() >= deadline {
                return Ok(all);
            }
            tracks = all.single;
            progress::count(&bar, (total - tracks.len()) as u64, total as u64);
            sleep(COPIES_POLL_INTERVAL).await;
        }
    }
}

impl Upload<'_> {
    /// Uploads files until none is left, or until an error concerns all files.
    async fn work(&self, mut library: Library) -> Result<(), CliError> {
        while let Some(file) = self.files.get(self.next_file.replace(self.next_file.get() + 1)) {
            let shown_bytes = Cell::new(0);
            let show_progress = |bytes: u64| {
                let done = (self.bar.position() + bytes).saturating_sub(shown_bytes.replace(bytes));
                let finished = self.files.len() - self.summary.borrow().remaining;
                self.bar.set_message(format!("{finished} of {} files", self.files.len()));
                progress::bytes(&self.bar, done, self.total_bytes);
            };
            show_progress(0);
            let destination = UploadTrackRequest { path: file.path.clone(), ..self.place.clone() };
            let (session, bytes) = (&self.session, file.stamp.bytes);
            let transfer = Transfer { session, client: &mut library, destination, file: &file.file, bytes };
            let result = match &file.sha256 {
                _ if !file.is_unchanged() => Err(TransferError::File("the file is being changed; try again".into())),
                Some(hash) => transfer.run_with_hash(hash.clone(), &show_progress).await,
                None => transfer.run(&show_progress).await,
            };
            match result {
                Ok(reply) => self.record(file, reply)?,
                Err(TransferError::File(message)) => self.fail(FileNote::new(&file.file, message))?,
                Err(TransferError::Node(error)) => return Err(*error),
            }
            self.summary.borrow_mut().remaining -= 1;
            show_progress(bytes);
        }
        Ok(())
    }

    fn record(&self, file: &LocalFile, reply: UploadTrackReply) -> Result<(), CliError> {
        let (track, mut summary) = (reply.track.unwrap_or_default(), self.summary.borrow_mut());
        if !reply.warning.is_empty() {
            let note = FileNote::new(&file.file, reply.warning);
            self.report("Warning", &note)?;
            summary.warnings.push(note);
        }
        if track.paths.iter().any(|path| unicode::is_same(path, &file.path)) {
            summary.stored.push((file.path.clone(), reply.replaced));
        }
        if reply.replaced {
            self.report("Replaced", &FileNote::new(&file.file, format!("it is the new audio of {}", file.path)))?;
            summary.replaced.push(track);
        } else if reply.state == "added" {
            summary.added.push(track);
        } else {
            summary.duplicates.push(track);
        }
        Ok(())
    }

    fn fail(&self, note: FileNote) -> Result<(), CliError> {
        self.report("Not added", &note)?;
        self.summary.borrow_mut().failed.push(note);
        Ok(())
    }

    fn report(&self, label: &str, note: &FileNote) -> Result<(), CliError> {
        if !self.is_verbose {
            return Ok(());
        }
        self.bar.suspend(|| self.session.report_files(label, std::slice::from_ref(note)))
    }
}
