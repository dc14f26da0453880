//! Recordings in the archive. The objects have the same names and contents as the local files.

use std::{ops::RangeInclusive, time::Duration};

use autoradio_archive::{Archive, Listing};
use autoradio_machine::MountName;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::time::timeout;

use crate::{
    error::RecordingError,
    file_name::{Day, FileInfo, day_folder, mount_folder, parse_day_folder, parse_mount_folder},
    shared::Shared,
};

const FOLDER: &str = "recordings";
/// Users wait for listings, so these time out sooner than transfers.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);
const CONCURRENT_LISTS_MAX: usize = 8;

/// The folder `recordings` in the archive.
pub(crate) struct ArchivedRecordings(Archive);

fn failed(error: impl std::fmt::Display) -> RecordingError {
    RecordingError::Archive(error.to_string())
}

fn mount_key(mount: &MountName) -> String {
    format!("{FOLDER}/{}", mount_folder(mount))
}

fn day_key(mount: &MountName, day: Day) -> String {
    format!("{}/{}", mount_key(mount), day_folder(day))
}

fn file_key(mount: &MountName, file: &FileInfo) -> String {
    format!("{}/{file}", day_key(mount, file.day()))
}

impl ArchivedRecordings {
    /// Returns `None` if the cluster has no archive.
    pub(crate) async fn open(shared: &Shared) -> Result<Option<Self>, RecordingError> {
        let settings = shared.ctx.raft.settings();
        let Some(archive) = &settings.archive else { return Ok(None) };
        Ok(Some(Self(shared.archives.get(archive).await.map_err(failed)?)))
    }

    async fn list(&self, folder: &str) -> Result<Listing, RecordingError> {
        let listing = timeout(LIST_TIMEOUT, Box::pin(self.0.list(folder))).await;
        listing.map_err(|_| failed("the archive does not respond; check the setting archive-endpoint"))?.map_err(failed)
    }

    pub(crate) async fn mounts(&self) -> Result<Vec<MountName>, RecordingError> {
        Ok(self.list(FOLDER).await?.folders.iter().filter_map(|name| parse_mount_folder(name)).collect())
    }

    /// The days on which the mount has files, oldest first.
    pub(crate) async fn days(&self, mount: &MountName) -> Result<Vec<Day>, RecordingError> {
        let folders = self.list(&mount_key(mount)).await?.folders;
        let mut days: Vec<_> = folders.iter().filter_map(|name| parse_day_folder(name)).collect();
        days.sort_unstable();
        Ok(days)
    }

    /// The files that start on a day. Objects of the wrong size are ignored.
    pub(crate) async fn files_of(&self, mount: &MountName, day: Day) -> Result<Vec<FileInfo>, RecordingError> {
        let objects = self.list(&day_key(mount, day)).await?.objects;
        let files = objects.iter().filter_map(|it| FileInfo::parse(&it.name).filter(|file| file.bytes == it.bytes));
        Ok(files.filter(|file| !file.is_open && file.day() == day).collect())
    }

    pub(crate) async fn files(
        &self,
        mount: &MountName,
        days: RangeInclusive<Day>,
    ) -> Result<Vec<FileInfo>, RecordingError> {
        let is_short = days.end().saturating_sub(*days.start()) < 2;
        let mut listed: Vec<Day> = if is_short { days.clone().collect() } else { self.days(mount).await? };
        listed.retain(|day| days.contains(day));
        let lists: Vec<_> = listed.into_iter().map(|day| self.files_of(mount, day)).collect();
        stream::iter(lists).buffered(CONCURRENT_LISTS_MAX).try_concat().await
    }

    pub(crate) async fn get(&self, mount: &MountName, file: &FileInfo) -> Result<Bytes, RecordingError> {
        Box::pin(self.0.get(&file_key(mount, file))).await.map_err(failed)
    }

    pub(crate) async fn put(&self, mount: &MountName, file: &FileInfo, data: Bytes) -> Result<(), RecordingError> {
        Box::pin(self.0.put(&file_key(mount, file), data)).await.map_err(failed)
    }

    pub(crate) async fn delete(&self, mount: &MountName, file: &FileInfo) -> Result<(), RecordingError> {
        Box::pin(self.0.delete(&file_key(mount, file))).await.map_err(failed)
    }
}
