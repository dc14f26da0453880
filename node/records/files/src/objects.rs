//! Files in the archive or in a backup. The objects have the same names and contents as the files on the nodes.

use std::{marker::PhantomData, ops::RangeInclusive};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::{
    DataError, File, Kind, ObjectStore,
    layout::{Day, Group, day_folder, group_folder, parse_day_folder, parse_group_folder},
};

const CONCURRENT_LISTS_MAX: usize = 8;

/// The folder of one kind of files in a store.
pub struct ObjectFiles<'a, K>(&'a dyn ObjectStore, PhantomData<K>);

impl<'a, K: Kind> ObjectFiles<'a, K> {
    /// Does no IO.
    pub fn new(store: &'a dyn ObjectStore) -> Self {
        Self(store, PhantomData)
    }

    fn day_key(group: &Group, day: Day) -> String {
        format!("{}/{}/{}", K::NAME, group_folder(group), day_folder(day))
    }

    pub(crate) fn key(group: &Group, file: &K::File) -> String {
        format!("{}/{file}", Self::day_key(group, file.day()))
    }

    async fn folders(&self, key: &str) -> Result<Vec<String>, DataError> {
        Ok(self.0.list(key).await?.into_iter().filter(|(_, bytes)| bytes.is_none()).map(|(name, _)| name).collect())
    }

    /// The groups that have a folder.
    pub async fn groups(&self) -> Result<Vec<Group>, DataError> {
        Ok(self.folders(K::NAME).await?.iter().filter_map(|name| parse_group_folder(name)).collect())
    }

    /// The days on which the group has files, oldest first.
    pub async fn days(&self, group: &Group) -> Result<Vec<Day>, DataError> {
        let folders = self.folders(&format!("{}/{}", K::NAME, group_folder(group))).await?;
        let mut days: Vec<_> = folders.iter().filter_map(|name| parse_day_folder(name)).collect();
        days.sort_unstable();
        Ok(days)
    }

    /// The files that start on a day, in ascending order, and whether each has the size that its name states.
    pub(crate) async fn all_of(&self, group: &Group, day: Day) -> Result<Vec<(K::File, bool)>, DataError> {
        let objects = self.0.list(&Self::day_key(group, day)).await?;
        let files = objects.iter().filter_map(|(name, bytes)| Some((K::File::parse(name)?, (*bytes)?)));
        let files = files.filter(|(file, _)| !file.is_open() && file.day() == day);
        let mut files: Vec<_> = files.map(|(file, bytes)| (file, file.bytes() == bytes)).collect();
        files.sort_unstable();
        Ok(files)
    }

    /// The files that start on a day. Objects of the wrong size are ignored.
    pub async fn files_of(&self, group: &Group, day: Day) -> Result<Vec<K::File>, DataError> {
        Ok(self.all_of(group, day).await?.into_iter().filter_map(|(file, is_whole)| is_whole.then_some(file)).collect())
    }

    pub(crate) async fn files(&self, group: &Group, days: RangeInclusive<Day>) -> Result<Vec<K::File>, DataError> {
        let is_short = days.end().saturating_sub(*days.start()) < 2;
        let mut listed: Vec<Day> = if is_short { days.clone().collect() } else { self.days(group).await? };
        listed.retain(|day| days.contains(day));
        let lists: Vec<_> = listed.into_iter().map(|day| self.files_of(group, day)).collect();
        stream::iter(lists).buffered(CONCURRENT_LISTS_MAX).try_concat().await
    }

    pub(crate) async fn get(&self, group: &Group, file: &K::File) -> Result<Bytes, DataError> {
        self.0.get(&Self::key(group, file)).await
    }

    pub(crate) async fn put(&self, group: &Group, file: &K::File, data: Bytes) -> Result<(), DataError> {
        self.0.put(&Self::key(group, file), data).await
    }

    /// Deletes a file, if it exists.
    pub async fn delete(&self, group: &Group, file: &K::File) -> Result<(), DataError> {
        self.0.delete(&Self::key(group, file)).await
    }
}
