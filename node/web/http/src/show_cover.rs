//! Reads the uploaded cover of a show, and checks a feed with it.

use std::io;

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{COVER_BYTES_MAX, MountName, StoredFile, Value, show::Show};
use autoradio_placement::ClusterView;
use autoradio_podcast::{Artwork, Feed, Image};
use bytes::Bytes;
use tokio::task::spawn_blocking;

/// The uploaded file that is a feed's cover, with its chunks. The size is checked here, because an etcd client can name
/// any file.
pub(crate) fn find(raft: &RaftHandle, feed: &Feed<'_>) -> Option<(StoredFile, Vec<Value>)> {
    let Artwork::File(name) = feed.artwork()? else { return None };
    raft.read(|machine| {
        let file = machine.file(&name).filter(|file| file.bytes <= COVER_BYTES_MAX)?;
        Some((file, machine.file_chunks(file)?))
    })
}

pub(crate) async fn load(chunk: Value) -> io::Result<Bytes> {
    spawn_blocking(move || chunk.load()).await?
}

/// The content of the uploaded cover, and the media type that its first bytes show.
pub(crate) async fn identify(
    raft: &RaftHandle,
    feed: &Feed<'_>,
) -> Option<(autoradio_machine::ContentId, &'static str)> {
    let (file, chunks) = find(raft, feed)?;
    let start = load(chunks.into_iter().next()?)
        .await
        .inspect_err(|error| tracing::warn!(%error, "cannot read a show's cover"));
    Some((file.content, autoradio_media::sniff::image_type(&start.ok()?).unwrap_or_default()))
}

/// Reads only the chunks up to the image's size.
async fn measure(chunks: Vec<Value>) -> io::Result<Option<Image>> {
    let mut start = Vec::new();
    for chunk in chunks {
        start.extend_from_slice(&load(chunk).await?);
        if let Some(image) = Image::parse(&start) {
            return Ok(Some(image));
        }
    }
    Ok(None)
}

/// The reasons why podcast directories would reject a show's feed. Empty if its podcast is off.
pub async fn feed_problems(raft: &RaftHandle, view: &ClusterView, mount: &MountName, show: &Show) -> Vec<String> {
    if !show.publishing.podcast {
        return Vec::new();
    }
    let feed = Feed { catalog: &view.catalog, mount, show, now_ms: raft.clock().now_ms() };
    let cover = measure(find(raft, &feed).map(|(_, chunks)| chunks).unwrap_or_default()).await;
    feed.problems(cover.inspect_err(|error| tracing::warn!(%error, "cannot read a show's cover")).unwrap_or_default())
}
