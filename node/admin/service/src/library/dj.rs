//! The library as a DJ sees it. [`DjLibrary::open`] is the only check of a DJ's access to it.

use std::collections::BTreeSet;

use autoradio_machine::{
    MountName,
    library::{Track, TrackId},
};
use autoradio_proto::{
    admin::{ListTracksReply, ListTracksRequest, TrackInfo},
    failure,
};
use bytes::Bytes;
use tonic::Status;

use super::{Visible, from_library, listing, tracks};
use crate::context::Context;

/// The tracks of a DJ's mount and the shared ones, at the time of one request.
pub(crate) struct DjLibrary {
    visible: Visible,
}

impl DjLibrary {
    /// Fails unless the DJ may play from the library.
    pub(crate) fn open(context: &Context, mount: &MountName, dj: &str) -> Result<Self, Status> {
        let (catalog, now_ms) = (context.raft.catalog(), context.clock.now_ms());
        let account = catalog.mounts.get(mount).and_then(|mount| mount.djs.get(dj));
        if !account.is_some_and(|dj| dj.may_use_library(now_ms)) {
            return Err(Status::permission_denied("you may not play from the library; ask the station to allow it"));
        }
        let owners = BTreeSet::from_iter(catalog.library.tracks.values().filter_map(|track| track.mount.as_ref()));
        let hidden = owners.into_iter().filter(|owner| *owner != mount).cloned().collect();
        Ok(Self { visible: Visible { hidden, ..Visible::all(catalog) } })
    }

    pub(crate) async fn list(self, request: ListTracksRequest, now_ms: u64) -> Result<ListTracksReply, Status> {
        self.visible.search(move |visible| listing::tracks(visible, &request, now_ms)).await
    }

    fn find(&self, id: &str) -> Result<(TrackId, &Track), Status> {
        let id: TrackId = id.parse().map_err(failure::invalid)?;
        let track = self.visible.catalog.library.tracks.get(&id).filter(|it| self.visible.shows(it.mount.as_ref()));
        track.map(|track| (id, &**track)).ok_or_else(|| failure::not_found("the track is not in your library"))
    }

    pub(crate) fn describe(&self, id: &str) -> Result<TrackInfo, Status> {
        self.find(id).map(|(id, track)| tracks::info(id, track))
    }

    pub(crate) async fn read(&self, context: &Context, request: &tracks::ReadTrack) -> Result<Bytes, Status> {
        let (id, track) = self.find(&request.track)?;
        if track.added_ms != request.added_ms {
            return Err(failure::conflict("the track's audio was replaced meanwhile; download it again"));
        }
        context.playout.library().read(id, track, request.offset).await.map_err(|error| from_library(&error))
    }
}
