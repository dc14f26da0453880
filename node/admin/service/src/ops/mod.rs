//! The calls of the Ops service.

mod alerts;
mod apply;

mod doctor;
mod early_check;
mod events;
mod export;
mod hooks;
mod receivers;

use autoradio_cluster::caller::Requester;
use autoradio_proto::admin::{
    ApplyMountsReply, ApplyMountsRequest, CheckDryRunReply, CheckDryRunRequest, DeleteHookRequest, DoctorReply,
    DoctorRequest, EventsRequest, ExportRequest, HookInfo, ListConnectedReply, ListConnectedRequest,
    ListDjDigestsReply, ListDjDigestsRequest, ListHooksReply, ListHooksRequest, ReadImportRecordReply,
    ReadImportRecordRequest, TestHookRequest, WriteImportRecordReply, WriteImportRecordRequest, ops_server::Ops,
};
use tonic::{Request, Response, Status};

pub(crate) use self::alerts::alerts_service;
pub use self::early_check::authorize_apply;
use super::{import_record, service::AdminService};
use crate::compute::compute_bulk;

#[tonic::async_trait]
impl Ops for AdminService {
    type EventsStream = events::EventStream;

    async fn doctor(&self, request: Request<DoctorRequest>) -> Result<Response<DoctorReply>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        doctor::run(&context, &request.get_ref().resolver).await.map(Response::new)
    }

    async fn events(&self, request: Request<EventsRequest>) -> Result<Response<events::EventStream>, Status> {
        let asker = Requester::of(&request);
        events::follow(self.for_viewer(&asker).await?, asker).map(Response::new)
    }

    async fn check_dry_run(&self, request: Request<CheckDryRunRequest>) -> Result<Response<CheckDryRunReply>, Status> {
        self.for_viewer(&Requester::of(&request)).await.map(|_| Response::new(CheckDryRunReply {}))
    }

    async fn add_hook(&self, request: Request<HookInfo>) -> Result<Response<HookInfo>, Status> {
        let asker = Requester::of(&request);
        hooks::add(&self.for_owner(&asker).await?, &asker, request.get_ref()).await.map(Response::new)
    }

    async fn list_hooks(&self, request: Request<ListHooksRequest>) -> Result<Response<ListHooksReply>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        let hooks = context.raft.catalog().hooks.iter().map(|hook| hooks::info(&context, hook)).collect();
        Ok(Response::new(ListHooksReply { hooks }))
    }

    async fn delete_hook(&self, request: Request<DeleteHookRequest>) -> Result<Response<HookInfo>, Status> {
        let asker = Requester::of(&request);
        hooks::delete(&self.for_owner(&asker).await?, &asker, request.get_ref().id).await.map(Response::new)
    }

    async fn test_hook(&self, request: Request<TestHookRequest>) -> Result<Response<HookInfo>, Status> {
        hooks::test(&self.for_owner(&Requester::of(&request)).await?, request.get_ref().id).await.map(Response::new)
    }

    async fn list_connected(
        &self,
        request: Request<ListConnectedRequest>,
    ) -> Result<Response<ListConnectedReply>, Status> {
        self.connected_listeners(&Requester::of(&request), &request.get_ref().mount).await.map(Response::new)
    }

    async fn export(&self, request: Request<ExportRequest>) -> Result<Response<ApplyMountsRequest>, Status> {
        let raft = self.for_owner(&Requester::of(&request)).await?.raft;
        let catalog = crate::mounts::latest(&raft).await;
        let (users, settings, now_ms) = (raft.read(apply::users_of), raft.settings(), raft.clock().now_ms());
        let export = move || export::whole_cluster(&catalog, &users, &settings.domain, now_ms);
        compute_bulk(export).await.map(Response::new)
    }

    async fn apply_mounts(&self, request: Request<ApplyMountsRequest>) -> Result<Response<ApplyMountsReply>, Status> {
        let asker = Requester::of(&request);
        apply::run(&self.for_owner(&asker).await?, &asker, request.into_inner()).await.map(Response::new)
    }

    async fn read_import_record(
        &self,
        request: Request<ReadImportRecordRequest>,
    ) -> Result<Response<ReadImportRecordReply>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        import_record::read(&context.raft, request.get_ref()).await.map(Response::new)
    }

    async fn write_import_record(
        &self,
        request: Request<WriteImportRecordRequest>,
    ) -> Result<Response<WriteImportRecordReply>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        import_record::write(&context.raft, request.into_inner()).await.map(Response::new)
    }

    async fn list_dj_digests(
        &self,
        request: Request<ListDjDigestsRequest>,
    ) -> Result<Response<ListDjDigestsReply>, Status> {
        let raft = self.for_owner(&Requester::of(&request)).await?.raft;
        raft.barrier().await.map_err(|error| crate::error::from_raft(&error))?;
        Ok(Response::new(raft.read(import_record::password_digests)))
    }
}
