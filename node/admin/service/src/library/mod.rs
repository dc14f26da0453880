//! The calls of the Library service.

pub(crate) mod clocks;
mod copies;
pub(crate) mod dj;
mod editing;
mod edits;
mod listing;
mod playlist_file;
pub(crate) mod playlist_warnings;
pub(crate) mod playlists;
mod programme;
mod queue;
mod references;
mod tracks;
mod unfinished;

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_library::{LibraryError, Person};
use autoradio_machine::{
    Catalog, Command, MountName,
    bin::Item,
    library::{self, LibraryWrite, Track, TrackId},
};
use autoradio_proto::{
    admin::{
        CheckCopiesReply, CheckCopiesRequest, DeletePlaylistReply, DeletePlaylistRequest, DeleteTracksReply,
        DeleteTracksRequest, DeleteUnfinishedRequest, EditQueueRequest, EditTrackRequest, EditTracksReply,
        EditTracksRequest, GetProgrammeRequest, GetQueueRequest, ListFoldersReply, ListFoldersRequest,
        ListMissingReply, ListMissingRequest, ListPlaylistsReply, ListPlaylistsRequest, ListTracksReply,
        ListTracksRequest, ListUnfinishedRequest, MoveFolderReply, MoveFolderRequest, ProgrammeReply, PutPlaylistReply,
        PutPlaylistRequest, QueueReply, SetCoverRequest, TrackInfo, UnfinishedList, UploadTrackReply,
        UploadTrackRequest,
        library_server::{Library, LibraryServer},
    },
    failure,
};
use bytes::Bytes;
use tonic::{Request, Response, Status};

pub use self::tracks::{ReadTrack, TrackPart};
use crate::{
    compute::compute,
    consequences,
    context::{Context, NodeHandle},
    error::{from_raft, from_refusal, no_mount},
    if_match::IfMatch,
    mounts::{self, ATTEMPTS_MAX},
    service::{AdminService, parse},
};

/// The Library service. Calls fail while the daemon has no running node.
pub(crate) fn service(node: NodeHandle) -> LibraryServer<AdminService> {
    LibraryServer::new(AdminService::new(node))
}

/// Parses the mount that something belongs to. The empty text stands for all mounts.
fn parse_owner(mount: &str) -> Result<Option<MountName>, Status> {
    (!mount.is_empty()).then(|| parse(mount)).transpose()
}

/// Like [`parse_owner`], for new music. A misspelt mount would make it unplayable.
pub(crate) fn existing_owner(catalog: &Catalog, mount: &str) -> Result<Option<MountName>, Status> {
    match parse_owner(mount)? {
        Some(name) if !catalog.mounts.contains_key(&name) => Err(no_mount(mount)),
        owner => Ok(owner),
    }
}

/// The mount that everything belongs to; `None` if anything is shared, or if there are several mounts.
fn common_owner<'a>(owners: impl Iterator<Item = Option<&'a MountName>>) -> Option<MountName> {
    owners.reduce(|a, b| a.filter(|_| a == b)).flatten().cloned()
}

fn owner_text(mount: Option<&MountName>) -> String {
    mount.map(ToString::to_string).unwrap_or_default()
}

/// Finds a track that a mount may play, by its id or its path. A path takes a search of the whole library.
pub(crate) fn find_track<'a>(
    library: &'a library::Library,
    mount: &MountName,
    reference: &str,
) -> Result<(TrackId, &'a Track), Status> {
    references::References::new(library, |track: &Track| track.is_usable_by(Some(mount))).find(reference)
}

pub(crate) fn from_library(error: &LibraryError) -> Status {
    match error {
        LibraryError::Invalid(_) => failure::invalid(error.to_string()),
        LibraryError::NoRoom | LibraryError::Limit(_) => Status::resource_exhausted(error.to_string()),
        LibraryError::Busy | LibraryError::Missing(_) => Status::unavailable(error.to_string()),
        LibraryError::Ffmpeg(_) | LibraryError::Data(_) | LibraryError::Stopped(_) => {
            failure::conflict(error.to_string())
        }
        LibraryError::Raft(error) => from_raft(error),
    }
}

/// Rejects a caller who may not change the music of a mount, or the shared music.
async fn permit(raft: &RaftHandle, asker: &Requester, owner: Option<&MountName>) -> Result<(), Status> {
    let permitted = raft.read_as(asker, |machine, who| machine.permit_library(who, owner)).await;
    permitted.map_err(|refusal| match from_refusal(&refusal) {
        denied if owner.is_none() && denied.code() == tonic::Code::PermissionDenied => Status::permission_denied(
            "only an owner or an operator of all mounts may change shared music; choose one of your mounts",
        ),
        other => other,
    })
}

/// The caller as the limits of uploads count them.
pub(crate) async fn person(raft: &RaftHandle, asker: &Requester) -> Result<Person, Status> {
    let name = raft.read_as(asker, |_, who| Ok(who.name().to_owned())).await;
    Ok(Person { name: name.map_err(|refusal| from_refusal(&refusal))?, dj: None })
}

/// The part of the library that a caller may see: what is shared, and what belongs to the mounts that they may change.
#[derive(Clone)]
pub(crate) struct Visible {
    pub(crate) catalog: Catalog,
    /// The mounts whose music is hidden.
    hidden: Vec<MountName>,
    file_names: references::FileNames,
}

impl Visible {
    /// The whole library, as an owner sees it.
    pub(crate) fn all(catalog: Catalog) -> Self {
        Self { file_names: references::FileNames::of(&catalog.library), catalog, hidden: Vec::new() }
    }

    async fn of(raft: &RaftHandle, asker: &Requester, catalog: Catalog) -> Result<Self, Status> {
        let mut hidden = Vec::new();
        if permit(raft, asker, None).await.is_err() {
            let library::Library { tracks, playlists, .. } = &catalog.library;
            let owners = tracks.values().map(|it| &it.mount).chain(playlists.values().map(|it| &it.mount));
            let owners: std::collections::BTreeSet<_> = owners.flatten().collect();
            let denied = raft.read_as(asker, |machine, who| {
                let denied = owners.iter().filter(|owner| machine.permit_library(who, Some(owner)).is_err());
                Ok(denied.map(|owner| (*owner).clone()).collect())
            });
            hidden = denied.await.map_err(|refusal| from_refusal(&refusal))?;
        }
        Ok(Self { hidden, ..Self::all(catalog) })
    }

    fn shows(&self, owner: Option<&MountName>) -> bool {
        owner.is_none_or(|owner| self.hidden.binary_search(owner).is_err())
    }

    /// Runs a search on another thread, because it visits every track.
    async fn search<T: Send + 'static>(
        self,
        work: impl FnOnce(&Self) -> Result<T, Status> + Send + 'static,
    ) -> Result<T, Status> {
        compute(move || work(&self)).await?
    }
}

/// Derives a write from the current library, and proposes it. It starts again if another write came between.
pub(crate) async fn change<T: Send + 'static>(
    context: &Context,
    asker: &Requester,
    build: impl Fn(&Visible) -> Result<(LibraryWrite, T), Status> + Clone + Send + 'static,
) -> Result<T, Status> {
    let raft = &context.raft;
    for _ in 0..ATTEMPTS_MAX {
        let (write, result) =
            Visible::of(raft, asker, mounts::current(raft).await?).await?.search(build.clone()).await?;
        permit(raft, asker, write.mount()).await?;
        if consequences::propose(context, asker, Command::Library(write)).await? {
            return Ok(result);
        }
    }
    Err(Status::aborted("another client changed the library at the same time; try again"))
}

impl AdminService {
    /// Splits a request, and rejects a caller who may not view the cluster.
    async fn library_call<T>(&self, request: Request<T>) -> Result<(Context, Requester, T), Status> {
        let asker = Requester::of(&request);
        Ok((self.for_viewer(&asker).await?, asker, request.into_inner()))
    }

    /// Reads a part of a track's file, as it was uploaded.
    ///
    /// # Errors
    /// The caller operates no mount that may play the track, or the audio cannot be read.
    pub async fn read_track(&self, request: Request<ReadTrack>) -> Result<TrackPart, Status> {
        let (context, asker, request) = self.library_call(request).await?;
        Box::pin(tracks::read(&context, &asker, request)).await
    }

    /// Parses an M3U or PLS file. The tracks that the caller may see help to guess its charset.
    ///
    /// # Errors
    /// The caller may not view the cluster, or the file is no such playlist.
    pub async fn read_playlist_file(&self, request: Request<Bytes>) -> Result<Vec<String>, Status> {
        let (Context { raft, .. }, asker, bytes) = self.library_call(request).await?;
        let visible = Visible::of(&raft, &asker, mounts::latest(&raft).await).await?;
        visible.search(move |visible| playlist_file::entries(visible, &bytes)).await
    }
}

#[tonic::async_trait]
impl Library for AdminService {
    async fn upload_track(&self, request: Request<UploadTrackRequest>) -> Result<Response<UploadTrackReply>, Status> {
        let (asker, mut request) = (Requester::of(&request), request.into_inner());
        let (context, mounts) = self.for_listing(&asker).await?;
        if request.mount.is_empty() {
            request.mount = owner_text(mounts.only_station(&context.raft.catalog()).as_ref());
        }
        tracks::upload(&context, &asker, request).await.map(Response::new)
    }

    async fn list_tracks(&self, request: Request<ListTracksRequest>) -> Result<Response<ListTracksReply>, Status> {
        let (Context { raft, clock, .. }, asker, request) = self.library_call(request).await?;
        let (visible, now_ms) = (Visible::of(&raft, &asker, mounts::latest(&raft).await).await?, clock.now_ms());
        visible.search(move |visible| listing::tracks(visible, &request, now_ms)).await.map(Response::new)
    }

    async fn edit_track(&self, request: Request<EditTrackRequest>) -> Result<Response<TrackInfo>, Status> {
        let (context, asker, request) = self.library_call(request).await?;
        let may_share_path = request.edit.as_ref().is_some_and(|edit| edit.path.is_some() && edit.mount.is_none());
        let mut reply =
            editing::edit_tracks(&context, &asker, vec![request.track], request.edit, may_share_path).await?;
        reply.tracks.pop().map(Response::new).ok_or_else(|| failure::not_found("the track was deleted meanwhile"))
    }

    async fn edit_tracks(&self, request: Request<EditTracksRequest>) -> Result<Response<EditTracksReply>, Status> {
        let (context, asker, request) = self.library_call(request).await?;
        editing::edit_tracks(&context, &asker, request.tracks, request.edit, false).await.map(Response::new)
    }

    async fn move_folder(&self, request: Request<MoveFolderRequest>) -> Result<Response<MoveFolderReply>, Status> {
        let (context, asker, request) = self.library_call(request).await?;
        editing::move_folder(&context, &asker, request).await.map(Response::new)
    }

    async fn set_cover(&self, request: Request<SetCoverRequest>) -> Result<Response<EditTracksReply>, Status> {
        let (context, asker, request) = self.library_call(request).await?;
        editing::set_cover(&context, &asker, request).await.map(Response::new)
    }

    async fn list_folders(&self, request: Request<ListFoldersRequest>) -> Result<Response<ListFoldersReply>, Status> {
        let (Context { raft, .. }, asker, request) = self.library_call(request).await?;
        let visible = Visible::of(&raft, &asker, mounts::latest(&raft).await).await?;
        visible.search(move |visible| listing::folders(visible, &request)).await.map(Response::new)
    }

    async fn delete_tracks(
        &self,
        request: Request<DeleteTracksRequest>,
    ) -> Result<Response<DeleteTracksReply>, Status> {
        let (context, asker, request) = self.library_call(request).await?;
        editing::delete_tracks(&context, &asker, request.tracks).await.map(Response::new)
    }

    async fn list_missing(&self, request: Request<ListMissingRequest>) -> Result<Response<ListMissingReply>, Status> {
        let (context, asker, _) = self.library_call(request).await?;
        Box::pin(copies::list_missing(&context, &asker)).await.map(Response::new)
    }

    async fn check_copies(&self, request: Request<CheckCopiesRequest>) -> Result<Response<CheckCopiesReply>, Status> {
        let (context, _, request) = self.library_call(request).await?;
        Box::pin(copies::check(&context, &request.tracks)).await.map(Response::new)
    }

    async fn list_unfinished(
        &self,
        request: Request<ListUnfinishedRequest>,
    ) -> Result<Response<UnfinishedList>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        Ok(Response::new(unfinished::list(&context).await))
    }

    async fn delete_unfinished(
        &self,
        request: Request<DeleteUnfinishedRequest>,
    ) -> Result<Response<UnfinishedList>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        unfinished::delete(&context, request.into_inner().ids).await.map(Response::new)
    }

    async fn put_playlist(&self, request: Request<PutPlaylistRequest>) -> Result<Response<PutPlaylistReply>, Status> {
        let expected = IfMatch::of(&request);
        let (context, asker, request) = self.library_call(request).await?;
        if request.create {
            permit(&context.raft, &asker, parse_owner(&request.mount)?.as_ref()).await?;
        }
        let seed = getrandom::u32().map_err(|error| Status::internal(error.to_string()))?;
        let clock = crate::shows::clock(&context).await?;
        change(&context, &asker, move |visible| playlists::put(visible, &request, &expected, seed, &clock))
            .await
            .map(Response::new)
    }

    async fn list_playlists(
        &self,
        request: Request<ListPlaylistsRequest>,
    ) -> Result<Response<ListPlaylistsReply>, Status> {
        let asker = Requester::of(&request);
        let (Context { raft, clock, .. }, players) = self.for_listing(&asker).await?;
        let (visible, now_ms) = (Visible::of(&raft, &asker, mounts::latest(&raft).await).await?, clock.now_ms());
        let mut reply = visible.search(move |visible| Ok(playlists::list(visible, request.get_ref(), now_ms))).await?;
        for playlist in &mut reply.playlists {
            playlist.mounts.retain(|mount| players.includes(mount));
        }
        Ok(Response::new(reply))
    }

    async fn delete_playlist(
        &self,
        request: Request<DeletePlaylistRequest>,
    ) -> Result<Response<DeletePlaylistReply>, Status> {
        let expected = IfMatch::of(&request);
        let (context, asker, request) = self.library_call(request).await?;
        let before = context.raft.catalog();
        let deleted =
            change(&context, &asker, move |visible| playlists::delete(visible, &request.name, &expected)).await?;
        let is_it = |item: &Item| matches!(item, Item::Playlist { name, .. } if *name == deleted);
        Ok(Response::new(DeletePlaylistReply { bin_ids: crate::bin::ids_since(&context.raft, &before, is_it) }))
    }

    async fn get_queue(&self, request: Request<GetQueueRequest>) -> Result<Response<QueueReply>, Status> {
        let mount = parse(&request.get_ref().mount)?;
        let context = self.for_viewer_of(&Requester::of(&request), &mount).await?;
        Ok(Response::new(queue::get(&context, &mount).await?.reply))
    }

    async fn edit_queue(&self, request: Request<EditQueueRequest>) -> Result<Response<QueueReply>, Status> {
        let (context, asker, request) = self.library_call(request).await?;
        queue::edit(&context, &asker, request).await.map(Response::new)
    }

    async fn get_programme(&self, request: Request<GetProgrammeRequest>) -> Result<Response<ProgrammeReply>, Status> {
        let context = self.for_viewer_of(&Requester::of(&request), &parse(&request.get_ref().mount)?).await?;
        programme::get(&context, request.get_ref()).await.map(Response::new)
    }
}
