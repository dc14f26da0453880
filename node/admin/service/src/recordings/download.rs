//! Reads recorded audio for a caller, for as long as the caller may get it.

use std::sync::Arc;

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Audio, AudioCaller, AudioRefusal, MountName, Recording, UniqueId};
use autoradio_proto::{admin::GetRecordingReply, failure};
use futures_util::{StreamExt, stream, stream::BoxStream};
use tonic::Status;

use crate::{
    context::{Context, NoNode},
    error::from_refusal,
};

/// The caller of a download.
#[derive(Clone)]
pub(crate) enum Downloader {
    Account(Requester),
    /// The fields of [`AudioCaller::Dj`].
    Dj {
        name: String,
        show: UniqueId,
    },
}

/// The audio of a time range.
pub struct RecordingDownload {
    /// The frames. The stream fails when the permission ends.
    pub replies: BoxStream<'static, Result<GetRecordingReply, Status>>,
    /// For a caller that stores the frames, and sends them later.
    pub permit: DownloadPermit,
}

/// A caller's permission for one download.
#[derive(Clone)]
pub struct DownloadPermit {
    raft: RaftHandle,
    caller: Downloader,
    mount: MountName,
    recordings: Arc<[Recording]>,
}

impl DownloadPermit {
    /// Checks that the permission still holds.
    ///
    /// # Errors
    /// The caller's login or role has ended, or the audio no longer belongs to them.
    pub fn check(&self) -> Result<(), Status> {
        self.check_recordings(&self.recordings)
    }

    /// The origins of the download's audio. Callers with equal origins get the same audio of a time range.
    #[must_use]
    pub fn recordings(&self) -> &[Recording] {
        &self.recordings
    }

    fn check_recordings(&self, recordings: &[Recording]) -> Result<(), Status> {
        self.raft.read(|machine| {
            let who;
            let caller = match &self.caller {
                Downloader::Account(requester) => {
                    who = machine.identify(&requester.credentials).map_err(|refusal| from_refusal(&refusal))?;
                    AudioCaller::Account(machine, &who)
                }
                Downloader::Dj { name, show } => AudioCaller::Dj { name, show: *show },
            };
            let permitted = machine.catalog().permit_audio(caller, Audio::Recorded(&self.mount, recordings));
            permitted.map_err(|refusal| match refusal {
                AudioRefusal::NoMount(_) => failure::not_found(refusal.to_string()),
                _ => from_refusal(&refusal.on(&self.mount)),
            })
        })
    }
}

/// Starts to read the part of a time range that the caller may get.
pub(crate) async fn open(
    context: &Context,
    caller: Downloader,
    mount: MountName,
    range_ms: (u64, u64),
) -> Result<RecordingDownload, Status> {
    let token = if let Downloader::Account(requester) = &caller { context.raft.hold_token(requester) } else { None };
    let mut permit = DownloadPermit { raft: context.raft.clone(), caller, mount: mount.clone(), recordings: [].into() };
    permit.check()?;
    let is_permitted = |recording| permit.check_recordings(&[recording]).is_ok();
    let download = context.recordings.download(mount, range_ms, &is_permitted).await?;
    permit.recordings = download.recordings().into();
    let state = (download, permit.clone(), context.stop.clone(), token);
    let replies = stream::try_unfold(state, |(mut download, permit, stop, token)| async move {
        // A stopping node sends an error, so that the client does not take a part of the file for all of it.
        let reply = stop.run_until_cancelled(download.next_reply()).await.ok_or(NoNode::Stopping)??;
        permit.check()?;
        Ok::<_, Status>(reply.map(|reply| (reply, (download, permit, stop, token))))
    });
    Ok(RecordingDownload { replies: replies.boxed(), permit })
}
