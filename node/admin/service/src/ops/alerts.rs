//! The calls of the Alerts service.

use std::collections::BTreeSet;

use autoradio_cluster::caller::Requester;
use autoradio_machine::{ALERTS_KEY, Alert, Catalog, Condition};
use autoradio_proto::{
    admin::{
        AddAlertRequest, AlertInfo, AlertRequest, IncidentInfo, ListAlertsReply, ListAlertsRequest,
        alerts_server::{Alerts, AlertsServer},
    },
    failure,
};
use autoradio_text::{Action, advise, redact};
use tonic::{Request, Response, Status};

use super::receivers::{delivery_info, edit_list, existing_mount, unused_id};
use crate::{
    context::{Context, NodeHandle},
    mounts::latest,
    service::{AdminService, view_now},
    settings::parse_variant,
};

/// The Alerts service. Calls fail while the daemon has no running node.
pub(crate) fn alerts_service(node: NodeHandle) -> AlertsServer<AdminService> {
    AlertsServer::new(AdminService::new(node))
}

/// Describes an alert without the secrets in its URL.
fn info(context: &Context, alert: &Alert) -> AlertInfo {
    let ledger = context.http.reporter.ledger.now();
    let incidents = ledger.open_incidents(alert.id).map(|(condition, _, incident)| IncidentInfo {
        condition: condition.name().into(),
        title: autoradio_alerts::headline(condition, &incident.name),
        since_ms: incident.since_ms,
    });
    AlertInfo {
        id: alert.id,
        channel: alert.channel.name().into(),
        url: redact::origin(&alert.url),
        to: alert.to.clone(),
        from: alert.from.clone(),
        conditions: alert.conditions.iter().map(|condition| condition.name().into()).collect(),
        mounts: alert.mounts.iter().map(ToString::to_string).collect(),
        delay_s: alert.delay_s,
        every_s: alert.every_s,
        last_delivery: ledger.alerts.get(&alert.id).map(|delivery| delivery_info(context, delivery)),
        incidents: incidents.collect(),
    }
}

fn new_alert(catalog: &Catalog, wanted: &AddAlertRequest) -> Result<Alert, Status> {
    let conditions: Result<BTreeSet<Condition>, _> = wanted.conditions.iter().map(|name| parse_variant(name)).collect();
    let mounts: Result<BTreeSet<_>, _> = wanted.mounts.iter().map(|name| existing_mount(catalog, name)).collect();
    let alert = Alert {
        id: unused_id(catalog, catalog.alerts.iter().map(|alert| alert.id)),
        channel: parse_variant(&wanted.channel).map_err(failure::invalid)?,
        url: wanted.url.clone(),
        to: wanted.to.iter().map(|address| address.trim().into()).collect(),
        from: wanted.from.clone(),
        conditions: Vec::from_iter(conditions.map_err(failure::invalid)?),
        mounts: Vec::from_iter(mounts?),
        delay_s: wanted.delay_s,
        every_s: wanted.every_s,
    };
    let alert = autoradio_alerts::prepare(alert).map_err(failure::invalid)?;
    match catalog.alerts.iter().find(|other| **other == Alert { id: other.id, ..alert.clone() }) {
        Some(same) => Err(failure::exists(format!("alert {} already has this address and these settings", same.id))),
        None => Ok(alert),
    }
}

fn find(catalog: &Catalog, id: u64) -> Result<Alert, Status> {
    let alert = catalog.alerts.iter().find(|alert| alert.id == id).cloned();
    alert.ok_or_else(|| failure::not_found(advise!(Action::ListAlerts, "no alert {id}")))
}

#[tonic::async_trait]
impl Alerts for AdminService {
    async fn add_alert(&self, request: Request<AddAlertRequest>) -> Result<Response<AlertInfo>, Status> {
        let asker = Requester::of(&request);
        let context = self.for_owner(&asker).await?;
        let add = |catalog: &Catalog| {
            let alert = new_alert(catalog, request.get_ref())?;
            Ok((Alert::list_to_json(&[&catalog.alerts, std::slice::from_ref(&alert)].concat()), alert))
        };
        Ok(Response::new(info(&context, &edit_list(&context.raft, &asker, ALERTS_KEY, add).await?)))
    }

    async fn list_alerts(&self, request: Request<ListAlertsRequest>) -> Result<Response<ListAlertsReply>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        let alerts = latest(&context.raft).await.alerts.iter().map(|alert| info(&context, alert)).collect();
        Ok(Response::new(ListAlertsReply { alerts }))
    }

    async fn test_alert(&self, request: Request<AlertRequest>) -> Result<Response<AlertInfo>, Status> {
        let context = self.for_owner(&Requester::of(&request)).await?;
        let alert = find(&latest(&context.raft).await, request.get_ref().id)?;
        autoradio_alerts::test(&context.raft, &view_now(&context), &context.http.reporter.ledger, &alert).await;
        Ok(Response::new(info(&context, &alert)))
    }

    async fn delete_alert(&self, request: Request<AlertRequest>) -> Result<Response<AlertInfo>, Status> {
        let (asker, id) = (Requester::of(&request), request.get_ref().id);
        let context = self.for_owner(&asker).await?;
        let delete = |catalog: &Catalog| {
            let others: Vec<_> = catalog.alerts.iter().filter(|alert| alert.id != id).cloned().collect();
            Ok((Alert::list_to_json(&others), find(catalog, id)?))
        };
        Ok(Response::new(info(&context, &edit_list(&context.raft, &asker, ALERTS_KEY, delete).await?)))
    }
}
