//! Downloads HLS segments with their keys and initialization sections, and extracts their audio.

use std::time::Duration;

use bytes::Bytes;
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout_at},
};
use url::Url;

use crate::relay::{
    client::Client,
    error::FetchError,
    rules::hls::{Audio, Demuxer, KEY_BYTES, KeySource, Resource, Segment, SegmentError, decrypt, is_clear_init},
};

/// The maximum size of a segment or an initialization section. It allows ten seconds of video at 25 Mbit/s.
const SEGMENT_BYTES_MAX: usize = 32 * 1024 * 1024;

impl From<SegmentError> for FetchError {
    fn from(error: SegmentError) -> Self {
        if error.is_permanent() { Self::Unsupported(error.to_string()) } else { Self::Playlist(error.to_string()) }
    }
}

/// Loads the segments of one stream, in order.
pub(super) struct Loader {
    client: Client,
    demuxer: Demuxer,
    /// The initialization section that `demuxer` has read.
    init: Option<Resource>,
    /// The most recent key.
    key: Option<(Url, Bytes)>,
}

/// The bytes of a resource as the server sent them.
struct Download {
    data: Vec<u8>,
    is_complete: bool,
    /// The key and the initialization vector.
    cipher: Option<(Bytes, u128)>,
}

impl Download {
    fn into_plain(mut self) -> Result<Vec<u8>, SegmentError> {
        if let Some((key, iv)) = self.cipher {
            decrypt(&mut self.data, &key, iv, self.is_complete)?;
        }
        Ok(self.data)
    }
}

impl Loader {
    pub(super) fn new(client: Client) -> Self {
        Self { client, demuxer: Demuxer::default(), init: None, key: None }
    }

    /// Returns a segment's audio. Each body must arrive within `timeout`.
    pub(super) async fn load(&mut self, segment: &Segment, timeout: Duration) -> Result<Audio, FetchError> {
        // Report encryption that cannot be decrypted first, because the other errors would hide this reason.
        segment.media.encryption.clone()?;
        let is_known =
            |init: &&Resource| self.init.as_ref().is_some_and(|it| (&it.url, &it.range) == (&init.url, &init.range));
        if let Some(init) = segment.init.as_ref().filter(|init| !is_known(init)) {
            let download = self.download(init, timeout).await?;
            self.demux(move |demuxer| {
                let data = if is_clear_init(&download.data) { download.data } else { download.into_plain()? };
                demuxer.initialize(&data)
            })
            .await?;
            self.init = Some(init.clone());
        }
        let download = self.download(&segment.media, timeout).await?;
        let file_offset = segment.media.range.as_ref().map_or(0, |range| range.start);
        self.demux(move |demuxer| demuxer.read(&download.into_plain()?, file_offset)).await
    }

    /// Runs `work` on a blocking thread, because a segment with video takes many milliseconds.
    async fn demux<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Demuxer) -> Result<T, SegmentError> + Send + 'static,
    ) -> Result<T, FetchError> {
        let mut demuxer = std::mem::take(&mut self.demuxer);
        demuxer.charset = (self.client.charset)();
        let task = spawn_blocking(move || (work(&mut demuxer), demuxer));
        let (result, demuxer) =
            task.await.map_err(|error| FetchError::Unsupported(format!("cannot read an HLS segment: {error}")))?;
        self.demuxer = demuxer;
        if result.is_err() {
            // The station may have replaced the key without changing its URL.
            self.key = None;
        }
        Ok(result?)
    }

    async fn download(&mut self, resource: &Resource, timeout: Duration) -> Result<Download, FetchError> {
        let too_large = || FetchError::TooLarge { what: "an HLS segment", bytes_max: SEGMENT_BYTES_MAX };
        let cipher = match resource.encryption.clone()? {
            Some(encryption) => Some((self.key(encryption.key).await?, encryption.iv)),
            None => None,
        };
        let mut response = match resource.range.clone() {
            Some(range) if range.is_empty() => return Err(SegmentError::NotAudio("empty").into()),
            Some(range) if range.end - range.start > SEGMENT_BYTES_MAX as u64 => return Err(too_large()),
            Some(range) => self.client.get_range(&resource.url, range).await?,
            None => self.client.get(&resource.url).await?,
        };
        let (mut data, deadline) = (Vec::new(), Instant::now() + timeout);
        loop {
            let next = timeout_at(deadline, response.next()).await;
            match next.unwrap_or(Err(FetchError::TimedOut { what: "an HLS segment" })) {
                Ok(Some(bytes)) if data.len() + bytes.len() > SEGMENT_BYTES_MAX => return Err(too_large()),
                Ok(Some(bytes)) => data.extend_from_slice(&bytes),
                Ok(None) => return Ok(Download { data, is_complete: true, cipher }),
                Err(error) if data.is_empty() => return Err(error),
                // A truncated segment is used as it is, because there is no time to fetch it again.
                Err(_) => return Ok(Download { data, is_complete: false, cipher }),
            }
        }
    }

    async fn key(&mut self, source: KeySource) -> Result<Bytes, FetchError> {
        let url = match source {
            KeySource::Inline(key) => return Ok(key.into()),
            KeySource::Url(url) => url,
        };
        if let Some((_, key)) = self.key.as_ref().filter(|(known, _)| *known == url) {
            return Ok(key.clone());
        }
        let fetch = async { self.client.get(&url).await?.read_all(KEY_BYTES, "the HLS key").await };
        let key = fetch.await.map_err(|error| match error {
            FetchError::TooLarge { .. } => SegmentError::InvalidKey.into(),
            other => FetchError::Playlist(format!("cannot fetch the HLS key: {other}")),
        })?;
        self.key = Some((url, key.clone()));
        Ok(key)
    }
}
