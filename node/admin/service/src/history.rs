//! The calls of the History service.
//!
//! Every call needs the viewer role, like the live listener counts in `radioctl status`. An operator is also a viewer,
//! and a mount prefix limits only what the operator may change.

use autoradio_cluster::caller::Requester;
use autoradio_history::Replies;
use autoradio_proto::admin::{
    CalendarReply, CalendarRequest, PlaysReply, PlaysRequest, RoyaltyReportReply, RoyaltyReportRequest, StatsReply,
    StatsRequest,
    history_server::{History, HistoryServer},
};
use tonic::{Request, Response, Status};

use crate::{context::NodeHandle, service::AdminService};

/// The History service: listener statistics, the play log and royalty reports. Calls fail while the daemon has no
/// running node.
pub(crate) fn history(node: NodeHandle) -> HistoryServer<AdminService> {
    HistoryServer::new(AdminService::new(node))
}

#[tonic::async_trait]
impl History for AdminService {
    type StatsStream = Replies<StatsReply>;
    type PlaysStream = Replies<PlaysReply>;
    type ReportStream = Replies<RoyaltyReportReply>;

    async fn calendar(&self, request: Request<CalendarRequest>) -> Result<Response<CalendarReply>, Status> {
        Ok(Response::new(self.for_viewer(&Requester::of(&request)).await?.history.calendar()))
    }

    async fn stats(&self, request: Request<StatsRequest>) -> Result<Response<Self::StatsStream>, Status> {
        let context = self.for_viewer(&Requester::of(&request)).await?;
        context.history.stats(request.into_inner()).await.map(Response::new)
    }

    async fn plays(&self, request: Request<PlaysRequest>) -> Result<Response<Self::PlaysStream>, Status> {
        let context = self.for_viewer(&Requester::of(&request)).await?;
        context.history.plays(request.into_inner()).await.map(Response::new)
    }

    async fn report(&self, request: Request<RoyaltyReportRequest>) -> Result<Response<Self::ReportStream>, Status> {
        let context = self.for_viewer(&Requester::of(&request)).await?;
        context.history.report(request.into_inner()).await.map(Response::new)
    }
}
