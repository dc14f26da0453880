//! The places outside the cluster that hold objects: the archive, and backups.

use std::{io, time::Duration};

use autoradio_archive::{Archive, ArchiveError};
use autoradio_runtime::object_folder::{Entry, ObjectFolder};
use bytes::Bytes;
use tokio::{task::spawn_blocking, time::timeout};

use crate::DataError;

/// A backup's folder may be on a slow network share.
const FOLDER_TIMEOUT: Duration = Duration::from_secs(600);

/// A bucket or a folder. Keys have `/` between their segments. Every call has a timeout.
#[async_trait::async_trait]
pub trait ObjectStore: Send + Sync {
    /// Lists one level of a folder. A folder that does not exist is empty.
    async fn list(&self, folder: &str) -> Result<Vec<Entry>, DataError>;
    /// Reads an object.
    async fn get(&self, key: &str) -> Result<Bytes, DataError>;
    /// Creates or replaces an object atomically, and checks what was stored.
    async fn put(&self, key: &str, data: Bytes) -> Result<(), DataError>;
    /// Deletes an object, if it exists.
    async fn delete(&self, key: &str) -> Result<(), DataError>;
}

/// A prefix in an S3-compatible store.
#[derive(Clone, Debug)]
pub struct Bucket {
    /// The store's client.
    pub client: Archive,
    /// The cluster setting that describes the store, for error messages.
    pub setting: &'static str,
}

impl Bucket {
    pub(crate) fn explained<T>(&self, result: Result<T, ArchiveError>) -> Result<T, DataError> {
        result.map_err(|error| DataError::Store(format!("{}: {}", self.client.server(), error.explain(self.setting))))
    }
}

#[async_trait::async_trait]
impl ObjectStore for Bucket {
    async fn list(&self, folder: &str) -> Result<Vec<Entry>, DataError> {
        let listing = self.explained(self.client.list(folder).await)?;
        let objects = listing.objects.into_iter().map(|object| (object.name, Some(object.bytes)));
        Ok(objects.chain(listing.folders.into_iter().map(|name| (name, None))).collect())
    }

    async fn get(&self, key: &str) -> Result<Bytes, DataError> {
        self.explained(self.client.get(key).await)
    }

    async fn put(&self, key: &str, data: Bytes) -> Result<(), DataError> {
        self.explained(self.client.put(key, data).await)
    }

    async fn delete(&self, key: &str) -> Result<(), DataError> {
        self.explained(self.client.delete(key).await)
    }
}

/// A folder on this machine.
#[derive(Clone, Debug)]
pub struct LocalFolder(pub ObjectFolder);

impl LocalFolder {
    async fn run<T: Send + 'static>(
        &self,
        key: &str,
        work: impl FnOnce(&ObjectFolder, &str) -> io::Result<T> + Send + 'static,
    ) -> Result<T, DataError> {
        let (folder, key) = (self.0.clone(), key.to_owned());
        let result = timeout(FOLDER_TIMEOUT, spawn_blocking(move || work(&folder, &key))).await;
        let result = result.map_err(|_| DataError::Store(format!("{} does not respond", self.0.0.display())))?;
        result.map_err(io::Error::other).and_then(|result| result).map_err(|error| {
            let is_denied = matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem);
            let fix = "; give the folder to the daemon's user, and add it to the service's ReadWritePaths";
            DataError::Store(format!("{error}{}", if is_denied { fix } else { "" }))
        })
    }
}

#[async_trait::async_trait]
impl ObjectStore for LocalFolder {
    async fn list(&self, folder: &str) -> Result<Vec<Entry>, DataError> {
        self.run(folder, ObjectFolder::list).await
    }

    async fn get(&self, key: &str) -> Result<Bytes, DataError> {
        self.run(key, ObjectFolder::get).await.map(Bytes::from)
    }

    async fn put(&self, key: &str, data: Bytes) -> Result<(), DataError> {
        self.run(key, move |folder, key| folder.put(key, &data)).await
    }

    async fn delete(&self, key: &str) -> Result<(), DataError> {
        self.run(key, ObjectFolder::delete).await
    }
}
