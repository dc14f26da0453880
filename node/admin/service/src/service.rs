//! The calls of the Admin service.

use autoradio_cluster::caller::Requester;
use autoradio_files::data::{LastBackup, operations};
use autoradio_machine::{Command, MemberUpdate, Mount, MountName, NodeId, Takeover, bin::Item, hex_id};
use autoradio_placement::{
    ClusterView,
    failover::{fallback, transcode},
    mounts::{aac_sibling, alias},
    replication::log_holders::LogHolders,
    routing::{extra_ports, relay_address},
};
use autoradio_proto::{
    admin::{
        AddBansReply, AddBansRequest, AddListenersReply, AddListenersRequest, BackupInfo, CreateDjRequest,
        CreateLinkReply, CreateLinkRequest, CreateMountReply, CreateMountRequest, DeleteBansReply, DeleteBansRequest,
        DeleteDjReply, DeleteDjRequest, DeleteFileReply, DeleteFileRequest, DeleteListenerReply, DeleteListenerRequest,
        DeleteMountReply, DeleteMountRequest, DjReply, EditDjRequest, EditMountRequest, ExplainRouteReply,
        ExplainRouteRequest, GetMountRequest, KickSourceReply, KickSourceRequest, LinkSecretReply, LinkSecretRequest,
        ListBansReply, ListBansRequest, ListDjsReply, ListDjsRequest, ListFilesReply, ListFilesRequest,
        ListListenersReply, ListListenersRequest, ListMountsReply, ListMountsRequest, ListSettingsReply,
        ListSettingsRequest, MountInfo, PutFileReply, PutFileRequest, ResetPasswordRequest, SetDrainedReply,
        SetDrainedRequest, SetSettingRequest, SettingInfo, StatusReply, StatusRequest, TakeOverReply, TakeOverRequest,
        admin_server::Admin,
    },
    failure,
};
use autoradio_settings::ETag;
use autoradio_text::{Action, InvalidValue, advise};
use tonic::{Request, Response, Status};

use super::{
    bin, cluster_settings,
    context::NodeHandle,
    djs,
    error::{from_raft, from_refusal},
    files,
    if_match::IfMatch,
    list_edits,
    listening::{accounts, bans, links},
    logins::{Holder, new_password},
    mounts, replies, roles, settings,
    users::permit_owner,
};
use crate::context::Context;

/// The service that handles the requests of radioctl and of the HTTP API.
pub struct AdminService {
    node: NodeHandle,
}

impl AdminService {
    /// Creates the service. Its calls fail while the daemon has no running node.
    #[must_use]
    pub fn new(node: NodeHandle) -> Self {
        Self { node }
    }

    pub(super) fn context(&self) -> Result<Context, Status> {
        self.node.context()
    }

    /// Returns the node's context if the caller may view the cluster. Uses local state, so it also works without a
    /// majority.
    pub(super) async fn for_viewer(&self, asker: &Requester) -> Result<Context, Status> {
        let context = self.context()?;
        context.raft.read_as(asker, roles::permit_view).await.map_err(|refusal| from_refusal(&refusal))?;
        Ok(context)
    }

    /// Returns the node's context if the caller may change this mount. This rejects other callers before any work is
    /// done.
    pub(super) async fn for_mount(&self, asker: &Requester, name: &MountName) -> Result<Context, Status> {
        let context = self.context()?;
        let permitted = context.raft.read_as(asker, |machine, who| mounts::permit_change(machine, who, name)).await;
        permitted.map_err(|refusal| from_refusal(&refusal))?;
        Ok(context)
    }

    /// Returns the node's context if the caller is an owner.
    pub(super) async fn for_owner(&self, asker: &Requester) -> Result<Context, Status> {
        permit_owner(self.context()?, asker).await
    }
}

/// The cluster view with the latest locally applied catalog. The published view can lag briefly behind a change.
pub(super) fn view_now(context: &Context) -> ClusterView {
    let catalog = context.raft.catalog();
    ClusterView { catalog, settings: context.raft.settings(), ..(*context.view.now()).clone() }
}

pub(super) fn parse(name: &str) -> Result<MountName, Status> {
    MountName::parse(name).map_err(|reason| failure::invalid(format!("{name:?} is not a valid mount name: {reason}")))
}

pub(super) fn info(context: &Context, name: &MountName, mount: &Mount) -> MountInfo {
    let view = view_now(context);
    replies::mount(&view, &LogHolders::of(&view), name, mount)
}

/// Finds a node by name or id.
fn find_node(view: &ClusterView, node: &str) -> Result<NodeId, Status> {
    let by_name = view.catalog.members.values().find(|member| member.name == node).map(|member| member.id);
    let by_id = || view.catalog.members.keys().copied().find(|id| hex_id(*id) == node);
    by_name.or_else(by_id).ok_or_else(|| failure::not_found(advise!(Action::ListNodes, "no node {node}")))
}

#[tonic::async_trait]
impl Admin for AdminService {
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusReply>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let view = view_now(&context);
        let now_ms = context.clock.now_ms();
        let last_backup = LastBackup::read(&context.raft, false).map(|LastBackup { time_ms, place, node }| {
            BackupInfo { time_ms, age_s: now_ms.saturating_sub(time_ms) / 1_000, place, node }
        });
        let mut status = StatusReply { last_backup, ..replies::status(&view, context.raft.cluster_id()) };
        visible.filter_status(&view.catalog, &mut status);
        Ok(Response::new(status))
    }

    async fn list_mounts(&self, request: Request<ListMountsRequest>) -> Result<Response<ListMountsReply>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let mut mounts = replies::mounts(&view_now(&context));
        mounts.retain(|mount| visible.includes(&mount.name));
        Ok(Response::new(ListMountsReply { mounts }))
    }

    async fn get_mount(&self, request: Request<GetMountRequest>) -> Result<Response<MountInfo>, Status> {
        let name = parse(&request.get_ref().name)?;
        let context = self.for_viewer_of(&Requester::of(&request), &name).await?;
        let mount = mounts::find(&context.raft, &name).await?;
        Ok(Response::new(info(&context, &name, &mount)))
    }

    async fn create_mount(&self, request: Request<CreateMountRequest>) -> Result<Response<CreateMountReply>, Status> {
        let (asker, request) = (Requester::of(&request), request.into_inner());
        let name = parse(&request.name)?;
        let context = self.for_mount(&asker, &name).await?;
        let username = if request.username.is_empty() { settings::DEFAULT_USERNAME.into() } else { request.username };
        settings::check_username(&username).map_err(failure::invalid)?;
        let mut mount = settings::new_mount(username, String::new());
        settings::apply(&mut mount, request.settings.unwrap_or_default()).map_err(failure::invalid)?;
        files::check(&context.raft, &mount).map_err(failure::invalid)?;
        fallback::check(&view_now(&context), &name, &mount).map_err(failure::invalid)?;
        autoradio_playout::check_mount(&context.raft.catalog(), &name, &mount).map_err(failure::invalid)?;
        relay_address::check_relay(&view_now(&context).catalog, &mount)
            .map_err(|error| failure::invalid(error.to_string()))?;
        transcode::check(&context.raft.catalog(), &name, &mount).map_err(failure::invalid)?;
        alias::check_sid(&context.raft.catalog(), &name, &mount).map_err(failure::invalid)?;
        aac_sibling::check(&context.raft.catalog(), &name, &mount).map_err(failure::invalid)?;
        extra_ports::check_source_port(&view_now(&context), &name, &mount).map_err(failure::invalid)?;
        let (password, password_hash) = new_password(Holder::Program, request.password).await?;
        mount.password_hash = password_hash;
        let had_music = context.raft.catalog().library.tracks.values().any(|it| it.mount.as_ref() == Some(&name));
        mounts::create(&context, &asker, &name, &mount).await?;
        let mut info = info(&context, &name, &mount);
        info.warnings.extend(had_music.then(|| {
            format!("The music of the deleted {name} now belongs to /admin/deleted{name}. An owner can give it to this mount.")
        }));
        Ok(Response::new(CreateMountReply { mount: Some(info), password }))
    }

    async fn edit_mount(&self, request: Request<EditMountRequest>) -> Result<Response<MountInfo>, Status> {
        let (asker, expected) = (Requester::of(&request), IfMatch::of(&request));
        let EditMountRequest { name, settings, username, clear, dry_run, playlist, fallback } = request.into_inner();
        let name = parse(&name)?;
        let context = self.for_mount(&asker, &name).await?;
        let settings = settings.unwrap_or_default();
        let edit = |mount: &mut Mount| -> Result<(), InvalidValue> {
            let (mut settings, mut clear) = (settings.clone(), clear.clone());
            list_edits::resolve(mount, [playlist.as_ref(), fallback.as_ref()], &mut settings, &mut clear)?;
            for setting in &clear {
                settings::clear(mount, setting)?;
            }
            if let Some(username) = &username {
                settings::check_username(username)?;
                mount.username.clone_from(username);
                mount.check_settings()?;
            }
            settings::apply(mount, settings.clone())?;
            alias::check_sid(&context.raft.catalog(), &name, mount)?;
            aac_sibling::check(&context.raft.catalog(), &name, mount)?;
            extra_ports::check_source_port(&view_now(&context), &name, mount)?;
            if settings.relay.is_some() {
                relay_address::check_relay(&view_now(&context).catalog, mount).map_err(|error| error.to_string())?;
            }
            if settings.transcode.is_some() {
                transcode::check(&context.raft.catalog(), &name, mount)?;
            }
            let has_picture = settings.cover.is_some() || settings.station_logo.is_some();
            if !settings.fallback.is_empty() || settings.intro.is_some() || has_picture {
                files::check(&context.raft, mount)?;
            }
            if !settings.playlist.is_empty() || settings.transcode.is_some() {
                autoradio_playout::check_mount(&context.raft.catalog(), &name, mount)?;
            }
            if !settings.fallback.is_empty() {
                fallback::check(&view_now(&context), &name, mount)?;
            }
            Ok(())
        };
        if dry_run {
            let mut mount = mounts::get(&context.raft, &name).await?.0;
            expected.check(&mounts::etag(&mount))?;
            edit(&mut mount).map_err(failure::invalid)?;
            return Ok(Response::new(info(&context, &name, &mount)));
        }
        let before = context.raft.catalog();
        let mount = mounts::try_change(&context, &asker, &name, |mount| {
            expected.check(&mounts::etag(mount))?;
            edit(mount).map_err(failure::invalid)
        });
        let mount = mount.await?;
        // Only a request that sets the same fallbacks again, and changes nothing else, asks for the withheld ones.
        let named = fallback.map_or(settings.fallback, |edit| edit.add);
        if !named.is_empty() && before.mounts.get(&name).is_some_and(|old| **old == mount) {
            Box::pin(crate::fallback_grants::renew(&context, &asker, &name, &mount, &named)).await?;
        }
        let mut info = info(&context, &name, &mount);
        info.warnings.extend(Box::pin(crate::expiry::after_mounts(&context, vec![name], &before)).await);
        Ok(Response::new(info))
    }

    async fn delete_mount(&self, request: Request<DeleteMountRequest>) -> Result<Response<DeleteMountReply>, Status> {
        let (asker, name) = (Requester::of(&request), parse(&request.get_ref().name)?);
        let context = self.for_mount(&asker, &name).await?;
        let before = context.raft.catalog();
        mounts::delete(&context, &asker, &name, &IfMatch::of(&request)).await?;
        let bin_ids = bin::ids_since(&context.raft, &before, |item| matches!(item, Item::Mount(it) if it.name == name));
        Ok(Response::new(DeleteMountReply { bin_ids }))
    }

    async fn reset_password(
        &self,
        request: Request<ResetPasswordRequest>,
    ) -> Result<Response<CreateMountReply>, Status> {
        let (asker, ResetPasswordRequest { name, password }) = (Requester::of(&request), request.into_inner());
        let name = parse(&name)?;
        let context = self.for_mount(&asker, &name).await?;
        let (password, hash) = new_password(Holder::Program, password).await?;
        let mount = mounts::change(&context, &asker, &name, |mount| {
            settings::replace_password(mount, &hash, context.raft.catalog().revision);
            Ok(())
        });
        let mount = mount.await?;
        Ok(Response::new(CreateMountReply { mount: Some(info(&context, &name, &mount)), password }))
    }

    async fn set_drained(&self, request: Request<SetDrainedRequest>) -> Result<Response<SetDrainedReply>, Status> {
        let (asker, expected, request) = (Requester::of(&request), IfMatch::of(&request), request.into_inner());
        let context = self.for_viewer(&asker).await?;
        let id = find_node(&view_now(&context), &request.node)?;
        // Membership changes have no comparison. None is needed for a single flag: two requests that expect the same
        // value and change it also write the same value.
        if !expected.is_any() {
            let is_drained = mounts::current(&context.raft).await?.members.get(&id).is_some_and(|it| it.drained);
            expected.check(&ETag::of_node(&hex_id(id), is_drained))?;
        }
        let update = MemberUpdate { id, drained: Some(request.drained), ..MemberUpdate::default() };
        context.raft.propose_as(&asker, Command::MemberUpdate(update)).await.map_err(|error| from_raft(&error))?;
        if !request.drained {
            let cancelled = operations::cancel_removal(&context.raft, id).await;
            cancelled.map_err(|error| failure::after("the node is back in service", &from_raft(&error)))?;
        }
        Ok(Response::new(SetDrainedReply {}))
    }

    async fn create_dj(&self, request: Request<CreateDjRequest>) -> Result<Response<DjReply>, Status> {
        let (asker, CreateDjRequest { mount: name, dj, password }) = (Requester::of(&request), request.into_inner());
        let name = parse(&name)?;
        let context = self.for_mount(&asker, &name).await?;
        let (dj, mount, password) = djs::create(&context, &asker, &name, dj.unwrap_or_default(), password).await?;
        Ok(Response::new(DjReply { dj: Some(dj), password, mount: Some(info(&context, &name, &mount)) }))
    }

    async fn list_djs(&self, request: Request<ListDjsRequest>) -> Result<Response<ListDjsReply>, Status> {
        let name = parse(&request.get_ref().mount)?;
        let context = self.for_viewer_of(&Requester::of(&request), &name).await?;
        let mount = mounts::find(&context.raft, &name).await?;
        Ok(Response::new(ListDjsReply { djs: djs::list(&context, &name, &mount).await }))
    }

    async fn edit_dj(&self, request: Request<EditDjRequest>) -> Result<Response<DjReply>, Status> {
        let (asker, expected, edit) = (Requester::of(&request), IfMatch::of(&request), request.into_inner());
        let name = parse(&edit.mount)?;
        let context = self.for_mount(&asker, &name).await?;
        let (dj, mount) = djs::edit(&context, &asker, &name, &edit, &expected).await?;
        Ok(Response::new(DjReply { dj: Some(dj), password: String::new(), mount: Some(info(&context, &name, &mount)) }))
    }

    async fn delete_dj(&self, request: Request<DeleteDjRequest>) -> Result<Response<DeleteDjReply>, Status> {
        let expected = IfMatch::of(&request);
        let (asker, DeleteDjRequest { mount, name: dj }) = (Requester::of(&request), request.into_inner());
        let name = parse(&mount)?;
        let context = self.for_mount(&asker, &name).await?;
        let before = context.raft.catalog();
        djs::delete(&context, &asker, &name, &dj, &expected).await?;
        let is_it = |item: &Item| matches!(item, Item::Dj(it) if it.mount == name && it.name == dj);
        Ok(Response::new(DeleteDjReply { bin_ids: bin::ids_since(&context.raft, &before, is_it) }))
    }

    async fn kick_source(&self, request: Request<KickSourceRequest>) -> Result<Response<KickSourceReply>, Status> {
        let (asker, name) = (Requester::of(&request), parse(&request.into_inner().mount)?);
        let context = self.for_mount(&asker, &name).await?;
        let source = djs::kick(&context, &asker, &name).await?;
        Ok(Response::new(KickSourceReply { source }))
    }

    async fn take_over(&self, request: Request<TakeOverRequest>) -> Result<Response<TakeOverReply>, Status> {
        let (asker, TakeOverRequest { mount, user }) = (Requester::of(&request), request.into_inner());
        let name = parse(&mount)?;
        djs::take_over(&self.for_mount(&asker, &name).await?, &asker, &name, &user).await?;
        Ok(Response::new(TakeOverReply { open_ms: Takeover::OPEN_MS }))
    }

    async fn put_file(&self, request: Request<PutFileRequest>) -> Result<Response<PutFileReply>, Status> {
        let asker = Requester::of(&request);
        let upload = files::put(&self.for_owner(&asker).await?.raft, &asker, request.into_inner()).await?;
        Ok(Response::new(PutFileReply { upload }))
    }

    async fn list_files(&self, request: Request<ListFilesRequest>) -> Result<Response<ListFilesReply>, Status> {
        let (context, visible) = self.for_listing(&Requester::of(&request)).await?;
        let mut files = context.raft.read(files::list);
        visible.filter_files(&mut files);
        Ok(Response::new(ListFilesReply { files }))
    }

    async fn delete_file(&self, request: Request<DeleteFileRequest>) -> Result<Response<DeleteFileReply>, Status> {
        let asker = Requester::of(&request);
        files::delete(&self.for_owner(&asker).await?.raft, &asker, &request.into_inner().name).await?;
        Ok(Response::new(DeleteFileReply {}))
    }

    async fn explain_route(
        &self,
        request: Request<ExplainRouteRequest>,
    ) -> Result<Response<ExplainRouteReply>, Status> {
        let (asker, ExplainRouteRequest { ip, mount }) = (Requester::of(&request), request.into_inner());
        let name = parse(&mount)?;
        let context = self.for_viewer_of(&asker, &name).await?;
        let ip =
            ip.parse().map_err(|_| failure::invalid(format!("{ip:?} is not an IP address, such as 203.0.113.9")))?;
        mounts::get(&context.raft, &name).await?;
        Ok(Response::new(replies::route(&view_now(&context), ip, &name)))
    }

    async fn list_settings(
        &self,
        request: Request<ListSettingsRequest>,
    ) -> Result<Response<ListSettingsReply>, Status> {
        let context = self.for_viewer(&Requester::of(&request)).await?;
        Ok(Response::new(cluster_settings::list(&context.raft)))
    }

    async fn set_setting(&self, request: Request<SetSettingRequest>) -> Result<Response<SettingInfo>, Status> {
        let (asker, SetSettingRequest { name, value }) = (Requester::of(&request), request.get_ref());
        let context = self.for_viewer(&asker).await?;
        Ok(Response::new(cluster_settings::set(&context, &asker, name, value, &IfMatch::of(&request)).await?))
    }

    async fn add_listeners(
        &self,
        request: Request<AddListenersRequest>,
    ) -> Result<Response<AddListenersReply>, Status> {
        let (asker, AddListenersRequest { mount, listeners, replace }) =
            (Requester::of(&request), request.into_inner());
        let name = parse(&mount)?;
        let context = self.for_mount(&asker, &name).await?;
        accounts::add(&context, &asker, &name, listeners, replace).await.map(Response::new)
    }

    async fn list_listeners(
        &self,
        request: Request<ListListenersRequest>,
    ) -> Result<Response<ListListenersReply>, Status> {
        let (asker, name) = (Requester::of(&request), parse(&request.into_inner().mount)?);
        accounts::list(&self.for_mount(&asker, &name).await?.raft, &name).await.map(Response::new)
    }

    async fn delete_listener(
        &self,
        request: Request<DeleteListenerRequest>,
    ) -> Result<Response<DeleteListenerReply>, Status> {
        let (asker, DeleteListenerRequest { mount, name: account }) = (Requester::of(&request), request.into_inner());
        let name = parse(&mount)?;
        accounts::delete(&self.for_mount(&asker, &name).await?.raft, &asker, &name, &account).await?;
        Ok(Response::new(DeleteListenerReply {}))
    }

    async fn add_bans(&self, request: Request<AddBansRequest>) -> Result<Response<AddBansReply>, Status> {
        let asker = Requester::of(&request);
        bans::add(&self.for_owner(&asker).await?.raft, &asker, request.into_inner()).await.map(Response::new)
    }

    async fn list_bans(&self, request: Request<ListBansRequest>) -> Result<Response<ListBansReply>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        Ok(Response::new(ListBansReply { bans: bans::list(&context.raft).await }))
    }

    async fn delete_bans(&self, request: Request<DeleteBansRequest>) -> Result<Response<DeleteBansReply>, Status> {
        let (asker, request) = (Requester::of(&request), request.into_inner());
        let deleted = bans::delete(&self.for_owner(&asker).await?.raft, &asker, &request.bans).await?;
        Ok(Response::new(DeleteBansReply { deleted }))
    }

    async fn create_link(&self, request: Request<CreateLinkRequest>) -> Result<Response<CreateLinkReply>, Status> {
        let (asker, CreateLinkRequest { mount, valid_s }) = (Requester::of(&request), request.into_inner());
        let name = parse(&mount)?;
        links::create(&self.for_mount(&asker, &name).await?, &asker, &name, valid_s).await.map(Response::new)
    }

    async fn link_secret(&self, request: Request<LinkSecretRequest>) -> Result<Response<LinkSecretReply>, Status> {
        let asker = Requester::of(&request);
        let key = links::secret(&self.for_owner(&asker).await?.raft, &asker, request.into_inner()).await?;
        Ok(Response::new(LinkSecretReply { secret: key.as_str().into() }))
    }
}
