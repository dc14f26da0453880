//! Reads and writes the objects below the archive's prefix.

use std::{fmt, ops::Range, sync::Arc, time::Duration};

use autoradio_placement::settings::ArchiveSettings;
use bytes::Bytes;
use object_store::{
    ObjectStore, ObjectStoreExt, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder},
    path::Path,
};
use tokio::time::timeout;

use crate::{ArchiveError, transport::Transport};

/// The timeout of a call that transfers no object.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout of a download whose size is not known.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(300);
/// The lowest transfer rate that does not time out: 0.5 Mbit/s.
const BYTES_PER_S_MIN: u64 = 62_500;
/// Retries within one call. They cover a closed connection or a busy store, not an outage.
const RETRIES: usize = 2;

/// A client for one bucket and prefix. Keys are relative to the prefix, with `/` between segments. Cheap to clone.
#[derive(Clone)]
pub struct Archive(Arc<Bucket>);

struct Bucket {
    settings: ArchiveSettings,
    prefix: String,
    store: AmazonS3,
}

/// The direct contents of a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    /// The objects in the folder.
    pub objects: Vec<Object>,
    /// The names of the subfolders.
    pub folders: Vec<String>,
}

/// An object in a [`Listing`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// The last segment of the key.
    pub name: String,
    /// The size.
    pub bytes: u64,
}

fn transfer_timeout(bytes: u64) -> Duration {
    CALL_TIMEOUT + Duration::from_secs(bytes / BYTES_PER_S_MIN)
}

impl Archive {
    pub(crate) async fn new(settings: ArchiveSettings) -> Result<Self, ArchiveError> {
        // Without credentials, `object_store` would query the cloud provider's metadata service.
        let key = settings.credentials.as_ref().ok_or(ArchiveError::NoCredentials)?;
        let location = settings.url.trim_start_matches("s3://");
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        let is_https = !settings.endpoint.to_ascii_lowercase().starts_with("http://");
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_region(&settings.region)
            .with_access_key_id(&key.id)
            .with_secret_access_key(&key.secret)
            .with_allow_http(!is_https)
            // Not every S3-compatible store has the bulk operation.
            .with_disable_bulk_delete(true)
            .with_retry(RetryConfig { max_retries: RETRIES, ..RetryConfig::default() })
            .with_http_connector(Transport::new(is_https).await.map_err(ArchiveError::Certificates)?);
        if !settings.endpoint.is_empty() {
            builder = builder.with_endpoint(&settings.endpoint);
        }
        let store = builder.build().map_err(|error| ArchiveError::from_store(&error, Some(key)))?;
        Ok(Self(Arc::new(Bucket { prefix: prefix.to_owned(), settings, store })))
    }

    pub(crate) fn settings(&self) -> &ArchiveSettings {
        &self.0.settings
    }

    fn path(&self, key: &str) -> Result<Path, ArchiveError> {
        Path::parse(format!("{}/{key}", self.0.prefix).trim_matches('/'))
            .map_err(|_| ArchiveError::InvalidKey(key.into()))
    }

    async fn call<T>(
        &self,
        limit: Duration,
        call: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, ArchiveError> {
        let result = timeout(limit, Box::pin(call)).await.map_err(|_| ArchiveError::TimedOut(limit))?;
        result.map_err(|error| ArchiveError::from_store(&error, self.0.settings.credentials.as_ref()))
    }

    /// Creates or replaces an object atomically. The request's signature covers the content, so the store rejects a
    /// damaged upload.
    ///
    /// # Errors
    /// The upload failed, or the store reports another size afterwards.
    pub async fn put(&self, key: &str, data: Bytes) -> Result<(), ArchiveError> {
        let (path, sent) = (self.path(key)?, data.len() as u64);
        self.call(transfer_timeout(sent), self.0.store.put(&path, data.into())).await?;
        match self.size(key).await? {
            Some(stored) if stored == sent => Ok(()),
            stored => Err(ArchiveError::Incomplete { sent, stored: stored.unwrap_or(0) }),
        }
    }

    /// Downloads an object.
    ///
    /// # Errors
    /// The object does not exist, or the download failed.
    pub async fn get(&self, key: &str) -> Result<Bytes, ArchiveError> {
        let path = self.path(key)?;
        self.call(DOWNLOAD_TIMEOUT, async { self.0.store.get(&path).await?.bytes().await }).await
    }

    /// Downloads a part of an object.
    ///
    /// # Errors
    /// The object does not exist, the range starts after its end, or the download failed.
    pub async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, ArchiveError> {
        let limit = transfer_timeout(range.end.saturating_sub(range.start));
        self.call(limit, self.0.store.get_range(&self.path(key)?, range)).await
    }

    /// Returns an object's size, or `None` if it does not exist.
    pub async fn size(&self, key: &str) -> Result<Option<u64>, ArchiveError> {
        match self.call(CALL_TIMEOUT, self.0.store.head(&self.path(key)?)).await {
            Err(ArchiveError::NotFound) => Ok(None),
            result => result.map(|object| Some(object.size)),
        }
    }

    /// Deletes an object, if it exists.
    pub async fn delete(&self, key: &str) -> Result<(), ArchiveError> {
        match self.call(CALL_TIMEOUT, self.0.store.delete(&self.path(key)?)).await {
            Err(ArchiveError::NotFound) => Ok(()),
            result => result,
        }
    }

    /// Lists one level of a folder. A folder that does not exist is empty.
    pub async fn list(&self, folder: &str) -> Result<Listing, ArchiveError> {
        let listed = self.call(CALL_TIMEOUT, self.0.store.list_with_delimiter(Some(&self.path(folder)?))).await?;
        let name = |path: &Path| path.filename().unwrap_or_default().to_owned();
        let objects = listed.objects.iter().map(|object| Object { name: name(&object.location), bytes: object.size });
        Ok(Listing { objects: objects.collect(), folders: listed.common_prefixes.iter().map(name).collect() })
    }
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Archive").field(self.settings()).finish()
    }
}
