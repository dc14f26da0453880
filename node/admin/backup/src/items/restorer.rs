//! Restores items. It changes nothing that the cluster has. Each command is atomic, so an interrupted restore can be
//! run again. A dry run applies the same commands to a copy of the store.

use std::{cell::RefCell, collections::BTreeSet, sync::Arc};

use autoradio_library::{TrackIndex, release_cover};
use autoradio_machine::{
    Catalog, Command, Compare, ListWrite, Machine, Mount, MountName, Op, PutRequest, RangeRequest, Response,
    TxnRequest, UniqueId,
    bin::{BinId, BinWrite, Item, MountItem, RestoredMount},
    library::{Download, Library, LibraryWrite, Track},
};
use autoradio_placement::{ClusterView, mounts::alias, routing::extra_ports};
use autoradio_proto::admin::PutFileRequest;
use autoradio_settings::{ETag, Resource};
use futures_util::future::BoxFuture;
use tokio::{runtime::Handle, task::spawn_blocking};
use tonic::Code;

use super::{
    Candidate, Content, Kind, State, broadcasts,
    candidate::{Outcome, existing, restored},
    mount_parts::{self, OLD_PASSWORD},
    places::Places,
    warnings,
};
use crate::{BackupError, Context, RestoreWriter, import_record};

/// With the longest paths and tags, this many tracks still fit into one log entry.
const LONG_TRACKS_PER_WRITE: usize = 50;
/// The number for tracks with at most [`SHORT_TRACK_BYTES`] of text. Each write is an entry of the audit log.
const SHORT_TRACKS_PER_WRITE: usize = 500;
const SHORT_TRACK_BYTES: usize = 1_000;
/// With the longest chapters, this many episodes still fit into one log entry.
const EPISODES_PER_WRITE: usize = 6;
/// How many times a write is planned and attempted when it conflicts with a concurrent one.
const ATTEMPTS_MAX: usize = 5;

pub struct Restoration {
    pub items: Vec<Candidate>,
    /// The backup that has the content of the uploaded files.
    pub saved: Option<Arc<Machine>>,
    pub is_dry_run: bool,
}

/// Gives each pending item its result. Also returns the catalog as it is afterwards, or as it would be.
///
/// # Errors
/// The cluster has no majority. Some items may have been restored.
pub fn restore(
    context: &Context,
    writer: Arc<dyn RestoreWriter>,
    Restoration { mut items, saved, is_dry_run }: Restoration,
) -> BoxFuture<'_, Result<(Vec<Candidate>, Catalog), BackupError>> {
    Box::pin(async move {
        context.raft.barrier().await?;
        let copy = is_dry_run.then(|| context.raft.read(Machine::clone));
        let mut restorer = Restorer {
            context: context.clone(),
            writer,
            runtime: Handle::current(),
            copy,
            saved_library: saved.as_ref().map(|saved| saved.catalog().library),
            index: RefCell::default(),
            has_written: false,
        };
        let library = context.library.clone();
        // A library has up to 200,000 tracks, which would hold up the runtime's thread.
        let work = spawn_blocking(move || {
            let result = library.with_index(|index| {
                restorer.index.replace(index.clone());
                let result = restorer.run(&mut items, saved.as_deref());
                *index = restorer.index.take();
                result
            });
            match result {
                Ok(()) => Ok((items, restorer.catalog())),
                Err(error) if restorer.has_written => Err(error.after("some items are restored")),
                Err(error) => Err(error),
            }
        });
        work.await?
    })
}

struct Restorer {
    context: Context,
    writer: Arc<dyn RestoreWriter>,
    runtime: Handle,
    /// The store of a dry run.
    copy: Option<Machine>,
    /// The library of the backup.
    saved_library: Option<Library>,
    index: RefCell<TrackIndex>,
    has_written: bool,
}

fn pending<'a>(items: &'a mut [Candidate], kinds: &[Kind]) -> Vec<&'a mut Candidate> {
    items.iter_mut().filter(|it| it.state == State::Pending && kinds.contains(&it.kind)).collect()
}

/// Whether a track with the same file has the saved place and edits. One from release 1.0.0 may have been read again.
fn is_as_saved(present: &Track, saved: &Track) -> bool {
    let has_tags =
        present.tags.differences(&saved.tags).all(|tag| saved.sha256.is_empty() && !present.edited.contains(&tag));
    has_tags && (&present.mount, &present.paths, present.cues) == (&saved.mount, &saved.paths, saved.cues)
}

fn deleted_ms(catalog: &Catalog, id: Option<BinId>) -> Option<u64> {
    Some(catalog.bin.entries.get(&id?)?.deleted_ms)
}

/// The result for a download that the cluster has, or whose track another download has.
fn plan_download(catalog: &Catalog, id: UniqueId, saved: &Download) -> Option<Outcome> {
    let (_, present) = catalog.library.downloads.iter().find(|(other, it)| {
        let has_track = saved.state.track.is_some() && it.state.track == saved.state.track;
        **other == id || has_track || (&it.mount, &it.path) == (&saved.mount, &saved.path)
    })?;
    let is_equal = **present == Download { state: present.state.clone(), ..saved.clone() };
    Some(existing(is_equal, "the station has this download, with other settings"))
}

/// Whether every further item would fail too.
fn ends_restore(error: &BackupError) -> bool {
    matches!(error, BackupError::Write(status) if matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded))
}

fn etag(mount: &Mount) -> ETag {
    ETag::of_mount(&mount.username, Some(&mount.read()))
}

fn text_bytes(item: &Candidate) -> usize {
    let Content::Item(Item::Track { track, .. }) = &item.content else { return usize::MAX };
    track.paths.iter().map(String::len).chain(track.tags.texts().map(str::len)).sum::<usize>()
        + 64 * track.silences.len()
}

impl Restorer {
    fn read<T>(&self, read: impl FnOnce(&Machine) -> T) -> T {
        match &self.copy {
            Some(copy) => read(copy),
            None => self.context.raft.read(read),
        }
    }

    fn catalog(&self) -> Catalog {
        self.read(Machine::catalog)
    }

    /// Returns false if another write came first.
    fn apply(&mut self, command: Command) -> Result<bool, BackupError> {
        if self.context.stop.is_cancelled() {
            return Err(BackupError::Stopping);
        }
        let response = match &mut self.copy {
            None => self.runtime.block_on(self.writer.propose(command)),
            Some(copy) => self.writer.apply_to_copy(copy, &command),
        };
        let is_applied = !matches!(response.map_err(BackupError::Write)?, Response::Txn { succeeded: false, .. });
        self.has_written |= is_applied && self.copy.is_none();
        Ok(is_applied)
    }

    /// Plans a command for some items and applies it, again if another write came first. Then gives them their results.
    fn step(
        &mut self,
        items: &mut [&mut Candidate],
        plan: impl Fn(&Self, &Catalog, &[&mut Candidate]) -> (Option<Command>, Vec<Outcome>),
    ) -> Result<(), BackupError> {
        let conflict =
            format!("cannot change it: {ATTEMPTS_MAX} attempts conflicted with concurrent changes; try again");
        let (mut outcomes, mut failure) = (Vec::new(), Some(conflict));
        for _ in 0..ATTEMPTS_MAX {
            let command;
            (command, outcomes) = plan(self, &self.catalog(), items);
            match command.map_or(Ok(true), |command| self.apply(command)) {
                Ok(false) => continue,
                Ok(true) => failure = None,
                Err(error) if ends_restore(&error) || self.context.stop.is_cancelled() => return Err(error),
                Err(error) => failure = Some(error.to_string()),
            }
            break;
        }
        for (item, (state, note)) in items.iter_mut().zip(outcomes) {
            match failure.as_ref().filter(|_| state == State::Restored) {
                Some(reason) => item.end(State::Failed, reason),
                None => item.end(state, note),
            }
        }
        Ok(())
    }

    fn run(&mut self, items: &mut [Candidate], saved: Option<&Machine>) -> Result<(), BackupError> {
        for item in pending(items, &[Kind::Setting, Kind::Dns, Kind::Alias]) {
            self.step(&mut [item], Self::plan_key)?;
        }
        for (item, saved) in pending(items, &[Kind::File]).into_iter().zip(saved.into_iter().cycle()) {
            let (state, note) = self.copy_file(item, saved).unwrap_or_else(|error| (State::Failed, error.to_string()));
            item.end(state, note);
        }
        let mut tracks = pending(items, &[Kind::Track]);
        tracks.sort_by_key(|it| (it.mount.clone(), text_bytes(it) > SHORT_TRACK_BYTES));
        let is_alike = |one: &&mut Candidate, other: &&mut Candidate| {
            one.mount == other.mount && (text_bytes(one) > SHORT_TRACK_BYTES) == (text_bytes(other) > SHORT_TRACK_BYTES)
        };
        for alike in tracks.chunk_by_mut(is_alike) {
            let count =
                if text_bytes(alike[0]) > SHORT_TRACK_BYTES { LONG_TRACKS_PER_WRITE } else { SHORT_TRACKS_PER_WRITE };
            alike.chunks_mut(count).try_for_each(|batch| self.step(batch, Self::plan_library))?;
        }
        pending(items, &[Kind::Playlist, Kind::Download])
            .into_iter()
            .try_for_each(|item| self.step(&mut [item], Self::plan_library))?;
        self.restore_mounts(pending(items, &[Kind::Mount]))?;
        let mut parts = pending(items, &[Kind::Dj, Kind::Show]);
        parts.sort_by_key(|part| (part.mount.clone(), mount_parts::order(part)));
        parts.chunk_by_mut(|one, other| one.mount == other.mount).try_for_each(|it| self.step(it, Self::plan_parts))?;
        for of_mount in
            pending(items, &[Kind::Episode, Kind::Upload]).chunk_by_mut(|one, other| one.mount == other.mount)
        {
            self.restore_broadcasts(of_mount)?;
        }
        // It comes last, because an import takes a recorded item that is missing for a deleted one.
        for item in pending(items, &[Kind::Setting]) {
            self.restore_import_record(item)?;
        }
        self.finish(items)
    }

    fn restore_import_record(&self, item: &mut Candidate) -> Result<(), BackupError> {
        let Content::ImportRecord(saved) = &item.content else { return Ok(()) };
        let present = import_record::entries(&self.read(Machine::clone));
        let lacking = saved.iter().filter(|(key, _)| !present.contains_key(*key));
        let lacking = Vec::from_iter(lacking.map(|(key, value)| (key.clone(), value.clone())));
        if self.copy.is_none() {
            self.runtime.block_on(import_record::restore(&self.context.raft, &lacking))?;
        }
        item.end(if lacking.is_empty() { State::Present } else { State::Restored }, "");
        Ok(())
    }

    fn plan_key(&self, _: &Catalog, items: &[&mut Candidate]) -> (Option<Command>, Vec<Outcome>) {
        let Content::Key(key, value) = items[0].content.clone() else { return (None, Vec::new()) };
        let request = RangeRequest { key: key.clone(), ..RangeRequest::default() };
        if let Some(stored) = self.read(|machine| machine.range(&request).ok()?.kvs.pop()) {
            return (None, vec![existing(stored.value == value, "the station has another value")]);
        }
        let compare = vec![Compare::unchanged_since(key.clone(), 0)];
        let success = vec![Op::Put(PutRequest { key, value, ..PutRequest::default() })];
        (Some(Command::Txn(TxnRequest { compare, success, failure: vec![] })), vec![restored()])
    }

    fn copy_file(&self, item: &Candidate, saved: &Machine) -> Result<Outcome, BackupError> {
        let Content::File(name, file) = &item.content else { return Ok((State::Pending, String::new())) };
        if let Some(present) = self.read(|machine| machine.file(name)) {
            return Ok(existing(present.bytes == file.bytes, "the cluster has another file of this name"));
        }
        let mut request =
            PutFileRequest { name: name.to_string(), total_bytes: file.bytes as u64, ..Default::default() };
        let chunks = saved.file_chunks(*file).ok_or_else(|| BackupError::Damaged("a part of it is missing".into()))?;
        for chunk in chunks.iter().filter(|_| self.copy.is_none()) {
            request.data = chunk.load().map_err(|error| BackupError::Damaged(error.to_string()))?;
            request.upload =
                self.runtime.block_on(self.writer.put_file(request.clone())).map_err(BackupError::Write)?;
            request.offset_bytes += request.data.len() as u64;
        }
        Ok(restored())
    }

    /// The command for a write that restores some of the items, and takes those from the bin.
    fn command(
        library: LibraryWrite,
        mount: Option<RestoredMount>,
        items: &[&mut Candidate],
        outcomes: &[Outcome],
    ) -> Option<Command> {
        let returning = items.iter().zip(outcomes).filter(|(_, (state, _))| *state == State::Restored);
        let entries = Vec::from_iter(returning.clone().filter_map(|(item, _)| item.bin_id));
        (returning.count() > 0).then(|| Command::Bin(Box::new(BinWrite::new(library, mount, &entries))))
    }

    /// Plans tracks, playlists or downloads of one mount.
    fn plan_library(&self, catalog: &Catalog, items: &[&mut Candidate]) -> (Option<Command>, Vec<Outcome>) {
        let (library, mut write) = (&catalog.library, LibraryWrite::new(items[0].mount.clone(), catalog.revision));
        let (mut outcomes, mut added) = (Vec::new(), BTreeSet::new());
        let mut index = self.index.borrow_mut();
        let mut places = Places::new(library, &mut index, self.saved_library.as_ref());
        for item in items {
            outcomes.push(match &item.content {
                Content::Item(Item::Track { id, track }) => match library.tracks.get(id) {
                    Some(present) if present.has_file_of(track) => existing(
                        is_as_saved(present, track),
                        "the library has this track, with other tags or another path",
                    ),
                    Some(present) if item.bin_id.is_none() || present.mount != track.mount => {
                        (State::Skipped, "the library has this track, with other audio".into())
                    }
                    _ if !added.insert(*id) => (State::Skipped, "another copy of this track was restored".into()),
                    Some(present) => {
                        let earlier = Track { cues: track.cues, ..present.with_file_of(track) };
                        let leaving = item.bin_id.as_slice();
                        // The present version goes to the bin with its cover.
                        let cover = track.cover_audio(*id).filter(|_| track.cover != present.cover);
                        write = release_cover(
                            write.track(*id, &earlier),
                            catalog,
                            cover,
                            Some(&earlier),
                            leaving,
                            present.added_ms,
                        );
                        (State::Restored, "the audio that it replaces is now in the bin".into())
                    }
                    None => match places.assign(track, deleted_ms(catalog, item.bin_id)) {
                        Ok((track, note)) => {
                            write = write.track(*id, &track);
                            (State::Restored, note)
                        }
                        Err(reason) => {
                            added.remove(id);
                            (State::Skipped, reason)
                        }
                    },
                },
                Content::Item(Item::Playlist { name, playlist }) => match library.playlists.get(name) {
                    Some(present) => existing(present == playlist, "another playlist has this name"),
                    None => {
                        write = write.playlist(name, Some(playlist));
                        restored()
                    }
                },
                Content::Download(id, download) => match plan_download(catalog, *id, download) {
                    Some(outcome) => outcome,
                    None => {
                        write = write.download(*id, Some(download));
                        restored()
                    }
                },
                _ => (State::Pending, String::new()),
            });
        }
        (Self::command(write, None, items, &outcomes), outcomes)
    }

    /// A source comes before the mounts that are transcoded from it.
    fn restore_mounts(&mut self, mut waiting: Vec<&mut Candidate>) -> Result<(), BackupError> {
        let item_of =
            |it: &Candidate| if let Content::Item(Item::Mount(item)) = &it.content { Some(item.clone()) } else { None };
        while !waiting.is_empty() {
            let names = BTreeSet::from_iter(waiting.iter().map(|it| it.name.clone()));
            let source = |it: &Candidate| Some(item_of(it)?.mount.transcode.as_ref()?.source.to_string());
            let (later, now): (Vec<_>, Vec<_>) =
                waiting.into_iter().partition(|it| source(it).is_some_and(|source| names.contains(&source)));
            // If all wait, they form a cycle, which only an etcd client can have stored.
            let (now, later) = if now.is_empty() { (later, now) } else { (now, later) };
            for candidate in now {
                let Some(item) = item_of(candidate) else { continue };
                self.step(&mut [&mut *candidate], |this, catalog, items| this.plan_mount(catalog, &item, items))?;
                if candidate.state == State::Restored && !item.accounts.is_empty() {
                    self.restore_accounts(candidate, &item)?;
                }
            }
            waiting = later;
        }
        Ok(())
    }

    fn plan_mount(
        &self,
        catalog: &Catalog,
        item: &MountItem,
        items: &[&mut Candidate],
    ) -> (Option<Command>, Vec<Outcome>) {
        let MountItem { name, mount, .. } = item;
        if let Some(present) = catalog.mounts.get(name) {
            let is_same = item.identity.as_ref().is_none_or(|it| catalog.is_same_mount(name, it.own.id));
            let is_equal = etag(present) == etag(mount);
            return match is_same {
                // An interrupted restore has left the entry, because listener accounts were still to be written.
                true if items[0].bin_id.is_some() && present == mount && !item.accounts.is_empty() => {
                    (None, vec![(State::Restored, OLD_PASSWORD.into())])
                }
                true => (None, vec![existing(is_equal, "the cluster has this mount, with other settings")]),
                false => (None, vec![(State::Skipped, "another mount has this name; delete that one first".into())]),
            };
        }
        let (published, settings) = (self.context.view.now(), self.context.raft.settings());
        let view = ClusterView { catalog: catalog.clone(), settings, ..ClusterView::clone(&published) };
        if let Err(reason) =
            alias::check_sid(catalog, name, mount).and(extra_ports::check_source_port(&view, name, mount))
        {
            return (None, vec![(State::Skipped, reason.into())]);
        }
        // The recordings of a copy are protected by its source's rules, and another source has other rules.
        let has_its_source = mount.transcode.as_ref().zip(item.source_id).is_none_or(|(transcode, id)| {
            catalog.mounts.contains_key(&transcode.source) && catalog.is_same_mount(&transcode.source, id)
        });
        let note = match (has_its_source, mount.djs.is_empty() && item.accounts.is_empty()) {
            (false, _) => "its source is gone, so it returns without its recordings",
            (true, true) => OLD_PASSWORD,
            (true, false) => "the old passwords of its source, its DJs and its listeners work again",
        };
        let restored = RestoredMount::new(name, mount, item.identity.as_ref().filter(|_| has_its_source));
        let (entry, start) = (Vec::from_iter(items[0].bin_id), LibraryWrite::new(Some(name.clone()), catalog.revision));
        let write = match item.accounts.is_empty() {
            true => BinWrite::new(start, Some(restored), &entry),
            false => BinWrite::new(start, Some(restored), &[]).while_in_bin(&entry),
        };
        (Some(Command::Bin(Box::new(write))), vec![(State::Restored, note.into())])
    }

    /// Writes a restored mount's listener accounts, and then takes it from the bin.
    fn restore_accounts(&mut self, candidate: &mut Candidate, item: &MountItem) -> Result<(), BackupError> {
        let accounts = Vec::from_iter(item.accounts.iter().map(|(name, it)| (name.as_str(), Some(&**it))));
        for chunk in accounts.chunks(ListWrite::ENTRIES_MAX) {
            self.step(&mut [&mut *candidate], |_, catalog, items| {
                let present = catalog.accounts.get(&item.name);
                let lacking =
                    chunk.iter().copied().filter(|(name, _)| present.is_none_or(|it| !it.contains_key(*name)));
                let write = Command::List(ListWrite::accounts(&item.name, catalog.revision, lacking));
                (Some(write), vec![(items[0].state, String::new())])
            })?;
        }
        match candidate.bin_id.filter(|_| candidate.state == State::Restored) {
            Some(id) => self.take_from_bin(Some(&item.name), &[id]),
            None => Ok(()),
        }
    }

    fn take_from_bin(&mut self, owner: Option<&MountName>, ids: &[BinId]) -> Result<(), BackupError> {
        let write = BinWrite::new(LibraryWrite::new(owner.cloned(), self.catalog().revision), None, ids);
        // If another client came first, the entries that remain do no harm.
        self.apply(Command::Bin(Box::new(write))).map(drop)
    }

    fn plan_parts(&self, catalog: &Catalog, parts: &[&mut Candidate]) -> (Option<Command>, Vec<Outcome>) {
        let Some(name) = &parts[0].mount else { return (None, Vec::new()) };
        let (mut mount, outcomes) = mount_parts::add(catalog, name, parts);
        if let Some(mount) = &mut mount
            && let Err(refusal) = self.read(|machine| machine.keep_unknown_fields(mount.put_mut()))
        {
            return (None, vec![(State::Failed, refusal.to_string()); parts.len()]);
        }
        (Self::command(LibraryWrite::new(Some(name.clone()), catalog.revision), mount, parts, &outcomes), outcomes)
    }

    /// Restores episodes and uploads of one mount.
    fn restore_broadcasts(&mut self, items: &mut [&mut Candidate]) -> Result<(), BackupError> {
        let now_ms = self.context.clock.now_ms();
        for batch in items.chunks_mut(EPISODES_PER_WRITE) {
            self.step(batch, |_, catalog, items| {
                let (write, outcomes) = broadcasts::plan(catalog, items, now_ms);
                (Self::command(write, None, items, &outcomes), outcomes)
            })?;
        }
        Ok(())
    }

    /// Notes what the restored items lack, and takes from the bin what has returned from a backup in the same form.
    fn finish(&mut self, items: &mut [Candidate]) -> Result<(), BackupError> {
        let (catalog, mut unnecessary) = (self.catalog(), Vec::new());
        let files = BTreeSet::from_iter(items.iter().filter(|it| it.kind == Kind::File).map(|it| it.name.clone()));
        let has_file =
            |name: &_| self.read(|machine| machine.file(name)).is_some() || files.contains(&name.to_string());
        for candidate in items.iter_mut().filter(|it| it.state == State::Restored) {
            let Content::Item(item) = &candidate.content else { continue };
            candidate.notes.extend(warnings::lacking(&catalog, item, has_file));
            candidate.notes.extend(warnings::lost_fallbacks(&catalog, item));
            let current = match item {
                Item::Mount(mount) => catalog.items_of_mount(&mount.name).into_iter().next(),
                _ => Some(item.clone()),
            };
            let entries = match item {
                _ if candidate.bin_id.is_some() => Vec::new(),
                Item::Track { id, track } => vec![BinId::Track(track.audio(*id))],
                _ => catalog.bin.except_tracks().map(|(id, _)| id).collect(),
            };
            let is_same =
                |id: &BinId| catalog.bin.entries.get(id).zip(current.as_ref()).is_some_and(|(a, b)| a.item.is_same(b));
            unnecessary.extend(entries.into_iter().filter(is_same));
        }
        unnecessary.chunks(BinWrite::ENTRIES_MAX).try_for_each(|ids| self.take_from_bin(None, ids))
    }
}
