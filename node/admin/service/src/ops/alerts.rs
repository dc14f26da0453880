//! The calls of the Alerts service.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{ALERTS_KEY, Alert, Catalog};
use autoradio_proto::{
    admin::{
        AddAlertRequest, AlertInfo, AlertRequest, AlertSettings, EditAlertRequest, IncidentInfo, ListAlertsReply,
        ListAlertsRequest,
        alerts_server::{Alerts, AlertsServer},
    },
    failure,
};
use autoradio_settings::{ETag, Resource};
use autoradio_text::{Action, advise, invalid, redact};
use tonic::{Request, Response, Status};

use super::receivers::{delivery_info, edit_list, existing_mount, unused_id};
use crate::{
    context::{Context, NodeHandle},
    if_match::IfMatch,
    mounts::latest,
    service::{AdminService, view_now},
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
        settings: Some(alert.read()),
        etag: ETag::of_alert(alert).to_string(),
    }
}

/// The alert with the given settings. A new alert has no URL yet.
pub(super) fn changed(
    catalog: &Catalog,
    before: &Alert,
    settings: &AlertSettings,
    clear: &[String],
) -> Result<Alert, Status> {
    if before.url.is_empty() && settings.channel.is_empty() {
        return Err(failure::invalid(invalid!("a new alert needs a channel").in_field("channel")));
    }
    // A mount that was deleted after the alert named it must not block other edits.
    for name in settings.mounts.iter().filter(|name| !before.mounts.iter().any(|it| it.as_str() == *name)) {
        existing_mount(catalog, name)?;
    }
    let mut alert = before.clone();
    autoradio_settings::change(&mut alert, settings, clear).map_err(failure::invalid)?;
    let alert = autoradio_alerts::prepare(alert).map_err(failure::invalid)?;
    let is_same = |other: &&Alert| other.id != alert.id && **other == Alert { id: other.id, ..alert.clone() };
    match catalog.alerts.iter().find(is_same) {
        Some(same) => Err(failure::exists(format!("alert {} already has this address and these settings", same.id))),
        None => Ok(alert),
    }
}

pub(super) fn blank(catalog: &Catalog) -> Alert {
    Alert { id: unused_id(catalog, catalog.alerts.iter().map(|alert| alert.id)), ..Alert::default() }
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
            let alert = changed(catalog, &blank(catalog), request.get_ref(), &[])?;
            Ok((Alert::list_to_json(&[&catalog.alerts, std::slice::from_ref(&alert)].concat()), alert))
        };
        Ok(Response::new(info(&context, &edit_list(&context.raft, &asker, ALERTS_KEY, add).await?)))
    }

    async fn edit_alert(&self, request: Request<EditAlertRequest>) -> Result<Response<AlertInfo>, Status> {
        let (asker, expected) = (Requester::of(&request), IfMatch::of(&request));
        let context = self.for_owner(&asker).await?;
        let EditAlertRequest { id, settings, clear } = request.into_inner();
        let settings = settings.unwrap_or_default();
        let edit = |catalog: &Catalog| {
            let before = find(catalog, id)?;
            expected.check(&ETag::of_alert(&before))?;
            let alert = changed(catalog, &before, &settings, &clear)?;
            let all: Vec<_> = catalog.alerts.iter().map(|it| if it.id == id { &alert } else { it }).cloned().collect();
            Ok((Alert::list_to_json(&all), alert))
        };
        Ok(Response::new(info(&context, &edit_list(&context.raft, &asker, ALERTS_KEY, edit).await?)))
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
        let (asker, expected, id) = (Requester::of(&request), IfMatch::of(&request), request.get_ref().id);
        let context = self.for_owner(&asker).await?;
        let delete = |catalog: &Catalog| {
            expected.check(&ETag::of_alert(&find(catalog, id)?))?;
            let others: Vec<_> = catalog.alerts.iter().filter(|alert| alert.id != id).cloned().collect();
            Ok((Alert::list_to_json(&others), find(catalog, id)?))
        };
        Ok(Response::new(info(&context, &edit_list(&context.raft, &asker, ALERTS_KEY, delete).await?)))
    }
}
