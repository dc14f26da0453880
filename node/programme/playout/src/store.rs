//! The folder with one mount's programme, reserve and segments. It can be deleted at any time: the node then copies the
//! programme from another node, or starts a new one.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, ErrorKind, Read, Seek},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use autoradio_files::layout::group_folder;
use autoradio_machine::MountName;
use autoradio_runtime::atomic_file::{self, Options};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{task::spawn_blocking, time::timeout};

use crate::{
    deck::Progress,
    render::Encoded,
    rules::{Programme, Reserve},
};

/// The name of the folder in the data folder.
pub const FOLDER: &str = "playout";
const PROGRAMME: &str = "programme-1.json";
const PROGRESS: &str = "progress-1.json";
const RESERVE: &str = "reserve-1.json";
const SEGMENT: &str = "segment1";
const DISK_TIMEOUT: Duration = Duration::from_secs(30);
/// The size of one message between nodes.
const PART_BYTES: u64 = 512 << 10;

/// Serializes a segment's frames, followed by their CRC-32C.
pub(crate) fn encode_segment(encoded: &Encoded) -> io::Result<Vec<u8>> {
    let mut data = postcard::to_vec(encoded).map_err(io::Error::other)?;
    data.extend(crc32c::crc32c(&data).to_be_bytes());
    Ok(data)
}

/// Returns `None` if the data is damaged.
pub(crate) fn decode_segment(data: &[u8]) -> Option<Encoded> {
    let (body, _) = data.split_last_chunk().filter(|(body, sum)| crc32c::crc32c(body).to_be_bytes() == **sum)?;
    postcard::from_bytes(body).ok()
}

fn missing_is_none<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// A file is not synced, because a damaged one is detected and made again.
fn replace(path: &Path, data: &[u8]) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    atomic_file::replace(path, data, Options::UNSYNCED)
}

fn segment_name(id: u64) -> String {
    format!("{id:016x}.{SEGMENT}")
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    let done = timeout(DISK_TIMEOUT, spawn_blocking(work)).await;
    done.map_err(|_| io::Error::new(ErrorKind::TimedOut, "the disk does not respond"))?.map_err(io::Error::other)?
}

/// Deletes the folders of all other mounts.
pub(crate) async fn keep_only(data_dir: &Path, mounts: impl Iterator<Item = &MountName>) -> io::Result<()> {
    let (root, kept) = (data_dir.join(FOLDER), BTreeSet::from_iter(mounts.map(group_folder)));
    blocking(move || {
        for entry in missing_is_none(fs::read_dir(root))?.into_iter().flatten() {
            let entry = entry?;
            if !kept.contains(&*entry.file_name().to_string_lossy()) {
                fs::remove_dir_all(entry.path())?;
            }
        }
        Ok(())
    })
    .await
}

#[derive(Clone)]
pub(crate) struct Store(PathBuf);

impl Store {
    pub(crate) fn new(data_dir: &Path, mount: &MountName) -> Self {
        Self(data_dir.join(FOLDER).join(group_folder(mount)))
    }

    async fn read_json<T: DeserializeOwned + Send + 'static>(&self, name: &str) -> io::Result<Option<T>> {
        let path = self.0.join(name);
        blocking(move || Ok(missing_is_none(fs::read(path))?.and_then(|json| serde_json::from_slice(&json).ok()))).await
    }

    async fn write_json(&self, name: &str, value: impl Serialize + Send + 'static) -> io::Result<()> {
        let path = self.0.join(name);
        blocking(move || replace(&path, &serde_json::to_vec(&value)?)).await
    }

    /// `None` if there is no intact programme.
    pub(crate) async fn load(&self) -> io::Result<Option<(Programme, Progress)>> {
        let Some(programme) = self.read_json::<Programme>(PROGRAMME).await? else { return Ok(None) };
        let start = Progress {
            position: programme.segments.first().map_or(programme.cut, |it| it.start),
            ..Progress::default()
        };
        Ok(Some((programme, self.read_json(PROGRESS).await?.unwrap_or(start))))
    }

    pub(crate) async fn load_reserve(&self) -> io::Result<Option<Reserve>> {
        self.read_json(RESERVE).await
    }

    pub(crate) async fn save_reserve(&self, reserve: Reserve) -> io::Result<()> {
        self.write_json(RESERVE, reserve).await
    }

    pub(crate) async fn save_programme(&self, programme: Arc<Programme>) -> io::Result<()> {
        self.write_json(PROGRAMME, programme).await
    }

    pub(crate) async fn save_progress(&self, progress: Progress) -> io::Result<()> {
        self.write_json(PROGRESS, progress).await
    }

    pub(crate) async fn put_segment(&self, id: u64, data: Vec<u8>) -> io::Result<()> {
        let path = self.0.join(segment_name(id));
        blocking(move || replace(&path, &data)).await
    }

    /// `None` if the segment is missing or damaged. A damaged file is deleted.
    pub(crate) async fn segment(&self, id: u64) -> io::Result<Option<Encoded>> {
        let path = self.0.join(segment_name(id));
        blocking(move || match missing_is_none(fs::read(&path))?.map(|data| decode_segment(&data)) {
            Some(None) => fs::remove_file(path).map(|()| None),
            found => Ok(found.flatten()),
        })
        .await
    }

    /// A part of a segment's file, for another node.
    pub(crate) async fn segment_part(&self, id: u64, offset: u64) -> io::Result<Vec<u8>> {
        let path = self.0.join(segment_name(id));
        blocking(move || {
            let (mut file, mut data) = (fs::File::open(path)?, Vec::new());
            file.seek(io::SeekFrom::Start(offset))?;
            file.take(PART_BYTES).read_to_end(&mut data).map(|_| data)
        })
        .await
    }

    /// Deletes the segments that are not `wanted`, and returns the others.
    pub(crate) async fn keep_segments(&self, wanted: BTreeSet<u64>) -> io::Result<BTreeSet<u64>> {
        let folder = self.0.clone();
        blocking(move || {
            let mut found = BTreeSet::new();
            for entry in missing_is_none(fs::read_dir(folder))?.into_iter().flatten() {
                let path = entry?.path();
                let id = path.file_prefix().and_then(|stem| u64::from_str_radix(stem.to_str()?, 16).ok());
                match id.map(|id| (id, wanted.contains(&id) && path.extension().is_some_and(|it| it == SEGMENT))) {
                    Some((id, true)) => _ = found.insert(id),
                    Some((_, false)) => _ = missing_is_none(fs::remove_file(path))?,
                    None => {}
                }
            }
            Ok(found)
        })
        .await
    }
}
