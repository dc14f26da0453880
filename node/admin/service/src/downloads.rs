//! The calls of the Downloads service.

pub(crate) mod edit;

use std::{sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_downloads::Scope;
use autoradio_machine::{Catalog, MountName, UniqueId, library::Download};
use autoradio_proto::{
    admin::{
        DownloadInfo, DownloadRequest, ListDownloadsReply, ListDownloadsRequest, PutDownloadReply, PutDownloadRequest,
        downloads_server::{Downloads, DownloadsServer},
    },
    failure,
};
use autoradio_settings::{ETag, Resource};
use autoradio_text::{Action, advise, duration, redact, unicode};
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use crate::{
    context::{Context, NodeHandle},
    error::{from_refusal, no_mount},
    if_match::IfMatch,
    library::{Visible, change},
    mounts,
    service::{AdminService, parse},
};

/// How long a call waits for a check. The HTTP server closes a connection after a minute without progress.
const CHECK_TIMEOUT: Duration = Duration::from_secs(40);

/// The Downloads service. Calls fail while the daemon has no running node.
pub(crate) fn service(node: NodeHandle) -> DownloadsServer<AdminService> {
    DownloadsServer::new(AdminService::new(node))
}

fn info(catalog: &Catalog, id: UniqueId, download: &Download, now_ms: u64) -> DownloadInfo {
    let (found, state) = (catalog.library.fetched_track(download), &download.state);
    let track = found.map(|(_, track)| track);
    let expires_ms = track.map(|track| download.expires_ms(track));
    DownloadInfo {
        id: id.to_string(),
        mount: download.mount.as_ref().map(ToString::to_string).unwrap_or_default(),
        settings: Some(download.read()),
        track: found.map(|(id, _)| id.to_string()).unwrap_or_default(),
        state: expires_ms.map_or("waiting", |ms| if ms <= now_ms { "stale" } else { "fresh" }).into(),
        published_ms: track.map(|track| download.published_ms(track)),
        fetched_ms: track.map(|track| if download.has_fetched(track) { state.fetched_ms } else { track.added_ms }),
        expires_ms,
        error: state.error.clone(),
        etag: ETag::of_download(download).to_string(),
    }
}

fn not_found(reference: &str) -> Status {
    failure::not_found(advise!(Action::ListDownloads, "there is no download {:?}", redact::urls_in(reference)))
}

fn stored(catalog: &Catalog, id: UniqueId) -> Result<&Download, Status> {
    catalog.library.downloads.get(&id).map(Arc::as_ref).ok_or_else(|| not_found(&id.to_string()))
}

/// One call, from somebody who may view the cluster.
struct Call {
    context: Context,
    asker: Requester,
}

impl Call {
    /// The downloads that are shared, or belong to a mount that the caller may change.
    async fn visible<'a>(&self, catalog: &'a Catalog) -> Result<Vec<(UniqueId, &'a Download)>, Status> {
        let visible = self.context.raft.read_as(&self.asker, |machine, who| {
            let all = catalog.library.downloads.iter().map(|(id, download)| (*id, &**download));
            Ok(all
                .filter(|(_, it)| it.mount.is_none() || machine.permit_library(who, it.mount.as_ref()).is_ok())
                .collect())
        });
        visible.await.map_err(|refusal| from_refusal(&refusal))
    }

    async fn permit(&self, mount: Option<&MountName>) -> Result<(), Status> {
        let permitted = self.context.raft.read_as(&self.asker, |machine, who| machine.permit_library(who, mount)).await;
        permitted.map_err(|refusal| match from_refusal(&refusal) {
            denied if mount.is_none() && denied.code() == tonic::Code::PermissionDenied => Status::permission_denied(
                "only an owner or an operator of all mounts may change shared downloads; choose one of your mounts",
            ),
            other => other,
        })
    }

    /// Finds a download that the caller may change, by its id or its path.
    async fn find(&self, reference: &str) -> Result<UniqueId, Status> {
        let catalog = mounts::current(&self.context.raft).await?;
        let mut found = self.visible(&catalog).await?;
        let by_id = found.iter().copied().find(|(id, _)| id.to_string() == reference);
        found.retain(|(_, download)| unicode::is_same(&download.path, reference));
        if by_id.is_none() && found.len() > 1 {
            let error = advise!(Action::ListDownloads, "several downloads have the path {reference:?}; give an id");
            return Err(failure::invalid(error));
        }
        let (id, download) = by_id.or(found.pop()).ok_or_else(|| not_found(reference))?;
        self.permit(download.mount.as_ref()).await.map(|()| id)
    }

    async fn put(&self, request: PutDownloadRequest, expected: IfMatch) -> Result<PutDownloadReply, Status> {
        let is_new = request.download.is_empty();
        let mount = (is_new && !request.mount.is_empty()).then(|| parse(&request.mount)).transpose()?;
        let id = if is_new {
            self.permit(mount.as_ref()).await?;
            UniqueId(getrandom::u64().map_err(|error| Status::internal(error.to_string()))?)
        } else {
            self.find(&request.download).await?
        };
        let build = move |Visible { catalog, .. }: &Visible| {
            let before = if is_new { None } else { Some(stored(catalog, id)?) };
            before.map_or(Ok(()), |before| expected.check(&ETag::of_download(before)))?;
            if mount.as_ref().is_some_and(|mount| !catalog.mounts.contains_key(mount)) {
                return Err(no_mount(&request.mount));
            }
            let settings = request.settings.clone().unwrap_or_default();
            let after = edit::wanted(catalog, before, mount.clone(), &settings, &request.clear)?;
            let replaces_track = is_new && after.state.track.is_some();
            Ok((edit::write(catalog, id, Some(&after)), replaces_track))
        };
        let replaces_track = change(&self.context, &self.asker, build).await?;
        let checked = self.check(id, Scope::Changes).await;
        let mut reply = checked.map_err(|status| failure::after("the download is saved", &status))?;
        if replaces_track {
            reply.warnings.push("the library already had a track at this path; fetched files replace its audio".into());
        }
        Ok(reply)
    }

    /// Checks the URL. A failure is a warning.
    async fn check(&self, id: UniqueId, scope: Scope) -> Result<PutDownloadReply, Status> {
        let Context { raft, downloads, clock, .. } = &self.context;
        let check = downloads.check(id, stored(&mounts::latest(raft).await, id)?, scope);
        let outcome = timeout(CHECK_TIMEOUT, check).await;
        let (catalog, now_ms) = (mounts::latest(raft).await, clock.now_ms());
        let mut download = info(&catalog, id, stored(&catalog, id)?, now_ms);
        let warning = match outcome {
            Err(_) => Some(format!("the check is taking long, and continues{}", Action::ListDownloads)),
            Ok(Err(error)) => {
                download.error = redact::urls_in(&error.to_string());
                Some(format!("the check failed, and will be repeated: {}", download.error))
            }
            Ok(Ok(())) => download.published_ms.filter(|_| download.state == "stale").map(|published_ms| {
                let age = duration::roughly(Duration::from_millis(now_ms.saturating_sub(published_ms)));
                let advice = Action::EditDownload.with(format!("{id} --max-age TIME"));
                format!("the newest file is {age} old, so it is stale and will be skipped; allow a higher age{advice}")
            }),
        };
        Ok(PutDownloadReply { download: Some(download), warnings: Vec::from_iter(warning) })
    }

    async fn delete(&self, reference: &str, expected: IfMatch) -> Result<DownloadInfo, Status> {
        let (id, now_ms) = (self.find(reference).await?, self.context.clock.now_ms());
        let build = move |Visible { catalog, .. }: &Visible| {
            let download = stored(catalog, id)?;
            expected.check(&ETag::of_download(download))?;
            Ok((edit::write(catalog, id, None), info(catalog, id, download, now_ms)))
        };
        change(&self.context, &self.asker, build).await
    }
}

impl AdminService {
    async fn downloads_call<T>(&self, request: Request<T>) -> Result<(Call, T), Status> {
        let asker = Requester::of(&request);
        Ok((Call { context: self.for_viewer(&asker).await?, asker }, request.into_inner()))
    }
}

#[tonic::async_trait]
impl Downloads for AdminService {
    async fn put_download(&self, request: Request<PutDownloadRequest>) -> Result<Response<PutDownloadReply>, Status> {
        let expected = IfMatch::of(&request);
        let (call, request) = self.downloads_call(request).await?;
        call.put(request, expected).await.map(Response::new)
    }

    async fn list_downloads(
        &self,
        request: Request<ListDownloadsRequest>,
    ) -> Result<Response<ListDownloadsReply>, Status> {
        let (call, _) = self.downloads_call(request).await?;
        let (catalog, now_ms) = (mounts::latest(&call.context.raft).await, call.context.clock.now_ms());
        let mut visible = call.visible(&catalog).await?;
        visible.sort_by_key(|(_, download)| (&download.path, &download.mount));
        let downloads = visible.into_iter().map(|(id, download)| info(&catalog, id, download, now_ms)).collect();
        Ok(Response::new(ListDownloadsReply { downloads }))
    }

    async fn run_download(&self, request: Request<DownloadRequest>) -> Result<Response<PutDownloadReply>, Status> {
        let (call, request) = self.downloads_call(request).await?;
        call.check(call.find(&request.download).await?, Scope::Everything).await.map(Response::new)
    }

    async fn delete_download(&self, request: Request<DownloadRequest>) -> Result<Response<DownloadInfo>, Status> {
        let expected = IfMatch::of(&request);
        let (call, request) = self.downloads_call(request).await?;
        call.delete(&request.download, expected).await.map(Response::new)
    }
}
