//! Reads a track's audio and cover from whichever holder has them.

use std::{
    collections::{BTreeSet, VecDeque},
    fs,
    io::{self, Write},
    ops::Range,
    os::unix::fs::FileExt,
    sync::Arc,
};

use autoradio_files::{
    Part,
    layout::day_of,
    rules::copies::{Holder, Stored},
};
use autoradio_machine::library::{AudioId, Track, TrackId};
use autoradio_placement::nodes::eligibility::is_alive;
use bytes::Bytes;
use futures_util::future::BoxFuture;

use crate::{
    Library, LibraryError, Shared, WorkPermit,
    cache::share_with_ffmpeg,
    file::{BLOCK_BYTES, TrackFile, audio_blocks, group_of},
};

/// Finds the stored files of one track. It lists a holder only when the earlier ones have failed.
pub(crate) struct Reader<'a> {
    shared: &'a Shared,
    audio: AudioId,
    unlisted: VecDeque<Holder>,
    files: Vec<Stored<TrackFile>>,
    last_error: String,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(shared: &'a Shared, audio: AudioId) -> Self {
        let view = shared.files.ctx.view.now();
        let is_other =
            |holder: &Holder| matches!(holder, Holder::Node(node) if *node != view.me && is_alive(&view, *node));
        // A node that has just received a track is not known as a holder yet.
        let mut others: Vec<_> = view.catalog.members.keys().copied().map(Holder::Node).filter(is_other).collect();
        let likely = shared.files.likely_holders(&group_of(audio.track));
        others.sort_by_key(|holder| !likely.contains(holder));
        let unlisted = [Holder::Node(view.me)].into_iter().chain(others).chain([Holder::Archive]).collect();
        Self { shared, audio, unlisted, files: Vec::new(), last_error: String::new() }
    }

    /// Like [`Self::new`], without this node's files.
    pub(crate) fn elsewhere(shared: &'a Shared, audio: AudioId) -> Self {
        let mut reader = Self::new(shared, audio);
        reader.unlisted.retain(|holder| *holder != Holder::Node(shared.files.me()));
        reader
    }

    /// Returns the index of a file that has the block.
    async fn find(&mut self, block: u32) -> Result<usize, LibraryError> {
        let (group, day) = (group_of(self.audio.track), day_of(self.audio.added_ms));
        loop {
            if let Some(at) = self.files.iter().position(|it| (it.file.first..=it.file.last).contains(&block)) {
                return Ok(at);
            }
            let holder = self.unlisted.pop_front().ok_or_else(|| LibraryError::Missing(self.last_error.clone()))?;
            match self.shared.files.list(holder, &group, day..=day).await {
                Ok(listed) => self.files.extend(listed.into_iter().filter(|it| it.file.audio == self.audio)),
                Err(error) => self.last_error = format!(" ({error})"),
            }
        }
    }

    /// Whether the reachable holders have all these blocks.
    pub(crate) async fn has_all(&mut self, blocks: Range<u32>) -> bool {
        for block in blocks {
            if self.find(block).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Reads the first of the blocks, and the following ones that come with it. Returns at least one block.
    async fn read(&mut self, blocks: Range<u32>) -> Result<Vec<Bytes>, LibraryError> {
        loop {
            let at = self.find(blocks.start).await?;
            let (stored, part) =
                (self.files[at], Part { first: blocks.start.into(), last: blocks.start.into(), from_ms: 0 });
            match self.shared.files.read(&group_of(self.audio.track), stored, part).await {
                Ok(data) => {
                    let found = stored.file.blocks(&data).skip_while(|(number, _)| *number < blocks.start);
                    let run = found.zip(blocks.clone()).take_while(|((number, _), wanted)| number == wanted);
                    let run: Vec<_> = run.map(|((_, data), _)| data).collect();
                    if !run.is_empty() {
                        return Ok(run);
                    }
                }
                Err(error) => self.last_error = format!(" ({error})"),
            }
            self.files.remove(at);
        }
    }
}

impl Shared {
    async fn cached(&self, name: String) -> Result<Option<fs::File>, LibraryError> {
        let cache = self.cache.clone();
        Ok(self.files.on_disk(move |_| cache.open(&name)).await?)
    }

    /// Opens the plain copy of some blocks, and makes it first if necessary.
    pub(crate) async fn copy(
        &self,
        audio: AudioId,
        name: String,
        blocks: Range<u32>,
    ) -> Result<fs::File, LibraryError> {
        if let Some(file) = self.cached(name.clone()).await? {
            return Ok(file);
        }
        let cache = self.cache.clone();
        let file = self.append(self.files.on_disk(move |_| cache.create()).await?, audio, blocks).await?;
        let cache = self.cache.clone();
        Ok(self.files.on_disk(move |_| cache.keep(file, &name)).await?)
    }

    /// Opens a plain copy that takes no room in the cache, and goes when it is closed.
    pub(crate) async fn temporary_copy(
        &self,
        permit: &WorkPermit,
        audio: AudioId,
        bytes: u64,
    ) -> Result<Arc<fs::File>, LibraryError> {
        permit.claim_room(bytes).await?;
        let folder = self.work_folder().await?;
        let create =
            move |_: &_| tempfile::tempfile_in(folder).and_then(|file| share_with_ffmpeg(&file).map(|()| file));
        let file = self.append(self.files.on_disk(create).await?, audio, 0..audio_blocks(bytes)).await?;
        permit.release_room();
        Ok(Arc::new(file))
    }

    async fn append<F: Write + Send + 'static>(
        &self,
        mut file: F,
        audio: AudioId,
        mut blocks: Range<u32>,
    ) -> Result<F, LibraryError> {
        let mut reader = Reader::new(self, audio);
        while !blocks.is_empty() {
            let run = reader.read(blocks.clone()).await?;
            blocks.nth(run.len() - 1);
            file = self.files.on_disk(move |_| run.iter().try_for_each(|it| file.write_all(it)).map(|()| file)).await?;
        }
        Ok(file)
    }

    /// Reads up to one block of a plain file.
    pub(crate) async fn read_at(&self, file: fs::File, offset: u64) -> Result<Bytes, LibraryError> {
        let read = move |_: &_| {
            let length = usize::try_from(file.metadata()?.len().saturating_sub(offset)).unwrap_or(usize::MAX);
            let mut data = vec![0; length.min(BLOCK_BYTES)];
            file.read_exact_at(&mut data, offset)?;
            Ok::<_, io::Error>(data.into())
        };
        Ok(self.files.on_disk(read).await?)
    }
}

impl Library {
    /// Opens the file as it was uploaded, for `Ffmpeg::start_on`. It is copied to this node's cache first.
    pub fn open(&self, audio: AudioId, bytes: u64) -> BoxFuture<'_, Result<fs::File, LibraryError>> {
        Box::pin(self.0.copy(audio, audio.to_string(), 0..audio_blocks(bytes)))
    }

    /// Reads up to 8 MiB of the stored file. The result is empty only at the end.
    pub fn read<'a>(
        &'a self,
        id: TrackId,
        track: &'a Track,
        offset: u64,
    ) -> BoxFuture<'a, Result<Bytes, LibraryError>> {
        Box::pin(async move {
            let (audio, first) = (track.audio(id), u32::try_from(offset / BLOCK_BYTES as u64).unwrap_or(u32::MAX));
            if offset >= track.bytes {
                return Ok(Bytes::new());
            } else if let Some(file) = self.0.cached(audio.to_string()).await? {
                return self.0.read_at(file, offset).await;
            }
            let data = Bytes::from(Reader::new(&self.0, audio).read(first..audio_blocks(track.bytes)).await?.concat());
            Ok(data.slice(usize::try_from(offset % BLOCK_BYTES as u64).unwrap_or(0).min(data.len())..))
        })
    }

    /// The tracks that this node can open without other nodes or the archive.
    pub fn cached_tracks(&self) -> BoxFuture<'_, Result<BTreeSet<TrackId>, LibraryError>> {
        let (cache, summary) = (self.0.cache.clone(), self.0.files.summary());
        let list = self.0.files.on_disk(move |folder| {
            let mut tracks = cache.tracks()?;
            for (group, days) in summary.iter() {
                for day in days.keys() {
                    tracks.extend(folder.finished(group, *day)?.iter().map(|file| file.audio.track));
                }
            }
            Ok::<_, io::Error>(tracks)
        });
        Box::pin(async move { Ok(list.await?) })
    }
}
