//! Reads and writes the objects below the archive's prefix.

use std::{
    fmt,
    ops::Range,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use autoradio_placement::settings::ArchiveSettings;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use hyper::Method;
use md5::{Digest, Md5};
use object_store::{
    Attribute, Attributes, GetOptions, GetResult, ObjectStore, ObjectStoreExt, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder},
    path::Path,
};
use tokio::{task::spawn_blocking, time::timeout};

use crate::{
    ArchiveError,
    addressing::bucket_urls,
    signed::{Signer, encode},
    transport::Transport,
};

/// The timeout of a call that transfers no object.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout of a download whose size is not known.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(300);
/// The lowest transfer rate that does not time out: 0.5 Mbit/s.
const BYTES_PER_S_MIN: u64 = 62_500;
/// Retries within one call. They cover a closed connection or a busy store, not an outage.
pub(crate) const RETRIES: usize = 2;
/// How long a backup repeats a request while the store is busy.
const BACKUP_BUSY_TIMEOUT: Duration = Duration::from_secs(60);
/// The most versions of one object that are deleted. An object has several only if its upload was repeated.
const VERSIONS_MAX: usize = 20;
/// The metadata in which an upload states its MD5, so that any node can compare it with the store's own checksum.
const MD5_METADATA: Attribute = Attribute::Metadata(std::borrow::Cow::Borrowed("md5"));

/// A client for one bucket and prefix. Keys are relative to the prefix, with `/` between segments. Cheap to clone.
#[derive(Clone)]
pub struct Archive(Arc<Bucket>);

struct Bucket {
    settings: ArchiveSettings,
    prefix: String,
    /// The bucket's possible URLs, each with its client.
    routes: Vec<(String, AmazonS3)>,
    /// The index of the route at which the store has listed the bucket.
    proven: OnceLock<usize>,
    signer: Signer,
    keeps_versions: AtomicBool,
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

async fn md5(data: Bytes) -> Result<String, ArchiveError> {
    let digest = spawn_blocking(move || Md5::digest(data)).await;
    let digest = digest.map_err(|error| ArchiveError::Failed(error.to_string()))?;
    Ok(HEXLOWER.encode(&digest))
}

impl Archive {
    /// Returns a client for a backup, without contacting the store. It waits for a busy store, because one failed
    /// request ends a backup or a restore.
    ///
    /// # Errors
    /// The credentials are not set, or the machine has no CA certificates.
    pub async fn for_backup(settings: ArchiveSettings) -> Result<Self, ArchiveError> {
        Box::pin(Self::new(settings, BACKUP_BUSY_TIMEOUT)).await
    }

    /// The URL of the store's server, for messages.
    #[must_use]
    pub fn server(&self) -> String {
        self.0.settings.server()
    }

    pub(crate) async fn new(settings: ArchiveSettings, busy_timeout: Duration) -> Result<Self, ArchiveError> {
        // Without credentials, `object_store` would query the cloud provider's metadata service.
        let key = settings.credentials.as_ref().ok_or(ArchiveError::NoCredentials)?;
        let location = settings.url.trim_start_matches("s3://");
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        let is_https = !settings.endpoint.to_ascii_lowercase().starts_with("http://");
        let transport = Transport::new(is_https, busy_timeout).await.map_err(ArchiveError::Certificates)?;
        let signer = Signer::new(transport, key, &settings.region);
        let builder = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_region(&settings.region)
            .with_access_key_id(&key.id)
            .with_secret_access_key(&key.secret)
            .with_allow_http(!is_https)
            // With this option, the client adds nothing to the endpoint.
            .with_virtual_hosted_style_request(true)
            // Not every S3-compatible store has the bulk operation.
            .with_disable_bulk_delete(true)
            .with_retry(RetryConfig { max_retries: RETRIES, retry_timeout: CALL_TIMEOUT, ..RetryConfig::default() })
            .with_http_connector(signer.clone());
        let route = |url: String| builder.clone().with_endpoint(&url).build().map(|store| (url, store));
        let routes = bucket_urls(&settings, bucket).into_iter().map(route).collect::<Result<_, _>>();
        Ok(Self(Arc::new(Bucket {
            routes: routes.map_err(|error| ArchiveError::from_store(&error, Some(key)))?,
            proven: OnceLock::new(),
            signer,
            keeps_versions: AtomicBool::new(false),
            prefix: prefix.to_owned(),
            settings,
        })))
    }

    /// The first route at which the store lists the bucket. If there is none, the first route, at which a request then
    /// fails with the store's own reason.
    async fn route(&self) -> &(String, AmazonS3) {
        let Bucket { routes, proven, signer, prefix, .. } = &*self.0;
        for (index, (url, _)) in routes.iter().enumerate().filter(|_| routes.len() > 1) {
            if proven.get().is_some() {
                break;
            }
            let folder = if prefix.is_empty() { String::new() } else { encode(&format!("{prefix}/")) };
            let listing = format!("{url}?list-type=2&max-keys=1&prefix={folder}");
            // An outage says nothing about the route.
            let Ok(response) = signer.send(Method::GET, &listing).await else { break };
            if response.status().is_success() && String::from_utf8_lossy(response.body()).contains("ListBucketResult") {
                proven.get_or_init(|| index);
            }
        }
        &routes[proven.get().copied().unwrap_or(0)]
    }

    async fn store(&self) -> &AmazonS3 {
        &Box::pin(self.route()).await.1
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
        let limit = limit + self.0.signer.busy_timeout();
        let result = timeout(limit, Box::pin(call)).await.map_err(|_| ArchiveError::TimedOut(limit))?;
        result.map_err(|error| ArchiveError::from_store(&error, self.0.settings.credentials.as_ref()))
    }

    /// Creates or replaces an object atomically, and checks it: by its checksum if the store reports one, and otherwise
    /// by reading it back.
    ///
    /// # Errors
    /// The upload failed, or the store holds other data afterwards.
    pub async fn put(&self, key: &str, data: Bytes) -> Result<(), ArchiveError> {
        let (path, sent) = (self.path(key)?, md5(data.clone()).await?);
        let options = Attributes::from_iter([(MD5_METADATA, sent.clone())]).into();
        let limit = transfer_timeout(data.len() as u64);
        self.call(limit, self.store().await.put_opts(&path, data.into(), options)).await?;
        if self.confirmed_md5(key).await?.as_ref() == Some(&sent) || md5(self.get(key).await?).await? == sent {
            return Ok(());
        }
        self.delete(key).await?;
        Err(ArchiveError::Altered)
    }

    /// Whether the store's checksum shows that an object is as it was uploaded. False is no proof of damage: an earlier
    /// release or another program may have uploaded the object, and some kinds of encryption hide the checksum.
    pub async fn has_valid_checksum(&self, key: &str) -> Result<bool, ArchiveError> {
        Ok(self.confirmed_md5(key).await?.is_some())
    }

    async fn confirmed_md5(&self, key: &str) -> Result<Option<String>, ArchiveError> {
        Ok(self.head(key).await?.and_then(|GetResult { meta, attributes, .. }| {
            let computed = meta.e_tag?.trim_matches('"').to_ascii_lowercase();
            (**attributes.get(&MD5_METADATA)? == *computed).then_some(computed)
        }))
    }

    async fn head(&self, key: &str) -> Result<Option<GetResult>, ArchiveError> {
        let (path, options) = (self.path(key)?, GetOptions { head: true, ..GetOptions::default() });
        match self.call(CALL_TIMEOUT, self.store().await.get_opts(&path, options)).await {
            Err(ArchiveError::NotFound) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Downloads an object.
    ///
    /// # Errors
    /// The object does not exist, or the download failed.
    pub async fn get(&self, key: &str) -> Result<Bytes, ArchiveError> {
        let (path, store) = (self.path(key)?, self.store().await);
        self.call(DOWNLOAD_TIMEOUT, async { store.get(&path).await?.bytes().await }).await
    }

    /// Downloads a part of an object.
    ///
    /// # Errors
    /// The object does not exist, the range starts after its end, or the download failed.
    pub async fn get_range(&self, key: &str, range: Range<u64>) -> Result<Bytes, ArchiveError> {
        let limit = transfer_timeout(range.end.saturating_sub(range.start));
        self.call(limit, self.store().await.get_range(&self.path(key)?, range)).await
    }

    /// Returns an object's size, or `None` if it does not exist.
    pub async fn size(&self, key: &str) -> Result<Option<u64>, ArchiveError> {
        Ok(self.head(key).await?.map(|object| object.meta.size))
    }

    /// Deletes an object with all its versions, if it exists.
    pub async fn delete(&self, key: &str) -> Result<(), ArchiveError> {
        let (path, signer, mut previous) = (self.path(key)?, &self.0.signer, None);
        let segments: Vec<_> = path.as_ref().split('/').map(encode).collect();
        let url = format!("{}/{}", Box::pin(self.route()).await.0, segments.join("/"));
        // Each deleted version uncovers the one before it.
        for _ in 0..VERSIONS_MAX {
            let Some(object) = self.head(key).await? else { return Ok(()) };
            let Some(version) = object.meta.version.filter(|it| Some(it) != previous.as_ref()) else { break };
            let response = signer.send(Method::DELETE, &format!("{url}?versionId={}", encode(&version))).await?;
            if !response.status().is_success() {
                break;
            }
            self.0.keeps_versions.store(false, Ordering::Relaxed);
            previous = Some(version);
        }
        let response = signer.send(Method::DELETE, &url).await?;
        if response.status().is_success() {
            let has_marker = response.headers().get("x-amz-delete-marker").is_some_and(|value| value == "true");
            self.0.keeps_versions.store(has_marker, Ordering::Relaxed);
            return Ok(());
        }
        // The client repeats the request, and decodes the store's reason.
        match self.call(CALL_TIMEOUT, self.store().await.delete(&path)).await {
            Err(ArchiveError::NotFound) => Ok(()),
            result => result,
        }
    }

    /// Whether the last deleted object still takes space, because the bucket has versions and refused to delete them.
    #[must_use]
    pub fn keeps_versions(&self) -> bool {
        self.0.keeps_versions.load(Ordering::Relaxed)
    }

    /// Lists one level of a folder. A folder that does not exist is empty.
    pub async fn list(&self, folder: &str) -> Result<Listing, ArchiveError> {
        let (folder, store) = (self.path(folder)?, self.store().await);
        let listed = self.call(CALL_TIMEOUT, store.list_with_delimiter(Some(&folder))).await?;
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
