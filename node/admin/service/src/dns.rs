//! The Dns service, which adds, lists and deletes a station's own DNS records.

use std::{fmt::Display, sync::Arc};

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    Compare, DeleteRequest, Op, PutRequest, Revision, TxnRequest,
    dns::{self, DEFAULT_TTL_S, Data, Kind, Record},
};
use autoradio_placement::{ClusterView, nodes::host::nameservers, routing::zone};
use autoradio_proto::{
    admin::{
        AddDnsRecordReply, AddDnsRecordRequest, DeleteDnsRecordsRequest, DnsRecord, DnsRecordList,
        ListDnsRecordsRequest,
        dns_server::{Dns, DnsServer},
    },
    failure,
};
use autoradio_text::{Action, advise};
use tonic::{Request, Response, Status};

use crate::{
    context::{Context, NodeHandle},
    mounts::{ATTEMPTS_MAX, current, transact},
    service::{AdminService, view_now},
};

/// The Dns service: a station's own DNS records. Calls fail while the daemon has no running node.
#[must_use]
pub(crate) fn dns_service(node: NodeHandle) -> DnsServer<AdminService> {
    DnsServer::new(AdminService::new(node))
}

#[tonic::async_trait]
impl Dns for AdminService {
    async fn add_dns_record(
        &self,
        request: Request<AddDnsRecordRequest>,
    ) -> Result<Response<AddDnsRecordReply>, Status> {
        let (caller, request) = (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&caller).await?;
        let edit = |domain: &str, records: &mut Vec<Record>| add(domain, records, &request);
        let (mut records, changed) = change(&context, &caller, &request.name, edit).await?;
        Ok(Response::new(AddDnsRecordReply { record: records.pop(), changed }))
    }

    async fn list_dns_records(
        &self,
        request: Request<ListDnsRecordsRequest>,
    ) -> Result<Response<DnsRecordList>, Status> {
        let context = self.for_viewer(&Requester::of(&request)).await?;
        if context.raft.has_majority() {
            // Wait for changes that were made through another node.
            current(&context.raft).await?;
        }
        let view = view_now(&context);
        let mut names: Vec<_> = view.catalog.dns_records.iter().collect();
        // Sort as in a zone file: the domain first, and each name before the names below it.
        names.sort_by_key(|&(name, _)| (name != dns::APEX, name.rsplit('.').collect::<Vec<_>>()));
        let mut records = Vec::new();
        for (name, stored) in names {
            records.extend(stored.iter().map(|record| describe(&view, name, record)));
        }
        Ok(Response::new(DnsRecordList { records }))
    }

    async fn delete_dns_records(
        &self,
        request: Request<DeleteDnsRecordsRequest>,
    ) -> Result<Response<DnsRecordList>, Status> {
        let (caller, request) = (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&caller).await?;
        let edit = |domain: &str, records: &mut Vec<Record>| delete(domain, records, &request);
        let (deleted, _) = change(&context, &caller, &request.name, edit).await?;
        let records = deleted.into_iter().map(|record| DnsRecord { served: false, problem: String::new(), ..record });
        Ok(Response::new(DnsRecordList { records: records.collect() }))
    }
}

/// Rejects a value of the setting `nameservers` with which the domain would stop resolving. `given` is the user's text,
/// and `value` is its canonical form.
pub(crate) fn check_nameservers(mut view: ClusterView, given: &str, value: &str) -> Result<(), Status> {
    for host in given.split(',').map(str::trim).filter(|host| host.contains('.')) {
        if let Some(name) = relative_to_parent(host, &view.settings.domain).filter(|name| !name.contains('.')) {
            return Err(invalid(format!(
                "{host} would be a host outside the domain; write {name} for {}, or add a dot at the end",
                dns::absolute(&name, &view.settings.domain)
            )));
        }
    }
    Arc::make_mut(&mut view.settings).nameservers = value.split(',').map(str::to_owned).collect();
    let hosts = if value.is_empty() { Vec::new() } else { nameservers(&view) };
    match hosts.first() {
        Some(first) if hosts.iter().all(|host| zone::lacks_address(&view, host)) => Err(failure::conflict(format!(
            "none of these name servers has an address in the zone, so the domain would stop resolving; use node names, \
             or first give each name a node's address: radioctl dns add {first} A ADDRESS"
        ))),
        _ => Ok(()),
    }
}

/// Recognizes a name that was copied from a parent zone, such as `ns1.radio` for the domain `radio.example.org`.
/// Mail providers also write names this way. Returns the name relative to the domain.
fn relative_to_parent(name: &str, domain: &str) -> Option<String> {
    let name = name.trim().to_ascii_lowercase();
    let mut parts = domain.match_indices('.').map(|(at, _)| &domain[..at]);
    let found = parts.find_map(|part| dns::relative(&name, part));
    found.filter(|_| dns::relative(&name, domain).is_none()).map(str::to_owned)
}

fn invalid(error: impl Display) -> Status {
    failure::invalid(error.to_string())
}

/// Checks that the cluster has a domain, and that a new record's name is not relative to the parent zone.
pub(crate) fn check_new_name(name: &str, domain: &str) -> Result<(), Status> {
    if domain.is_empty() {
        return Err(failure::conflict(advise!(
            Action::SetClusterSetting.with("domain radio.example.org"),
            "the cluster has no domain; set one first"
        )));
    }
    let Some(relative) = relative_to_parent(name, domain) else { return Ok(()) };
    let (meant, doubled) = (dns::absolute(&relative, domain), dns::absolute(name.trim(), domain));
    Err(invalid(format!(
        "names are relative to {domain}, so this name would be {doubled}; write {relative} for {meant}, or give the \
         full name"
    )))
}

/// Checks the new records of a name against the rest of the zone.
pub(crate) fn check_change(view: &ClusterView, name: &str, records: &[Record]) -> Result<(), Status> {
    let full = dns::absolute(name, &view.settings.domain);
    let checked = zone::own_zone(view).check_change(&view.catalog.dns_records, name, records);
    checked.map_err(|conflict| failure::conflict(format!("{full}: {conflict}")))?;
    dns::check_records(records).map_err(|error| invalid(format!("{full}: {error}")))
}

/// Replaces the records of a name, provided that they have not changed since `revision`.
pub(crate) fn replacement(name: &str, records: &[Record], revision: Revision) -> TxnRequest {
    let key = dns::key(name);
    let compare = vec![Compare::unchanged_since(key.clone(), revision)];
    let write = if records.is_empty() {
        Op::Delete(DeleteRequest { key, ..DeleteRequest::default() })
    } else {
        Op::Put(PutRequest { key, value: dns::to_json(records), ..PutRequest::default() })
    };
    TxnRequest { compare, success: vec![write], failure: Vec::new() }
}

/// Adds a record to those of its name, and returns it.
fn add(domain: &str, records: &mut Vec<Record>, request: &AddDnsRecordRequest) -> Result<Vec<Record>, Status> {
    check_new_name(&request.name, domain)?;
    let kind: Kind = request.r#type.parse().map_err(invalid)?;
    let data = Data::parse(kind, &request.value, domain).map_err(invalid)?;
    let current_ttl_s = records.iter().find(|record| record.data.kind() == kind).map(|record| record.ttl_s);
    let added = Record { ttl_s: request.ttl_s.or(current_ttl_s).unwrap_or(DEFAULT_TTL_S), data };
    records.iter_mut().filter(|record| record.data.kind() == kind).for_each(|record| record.ttl_s = added.ttl_s);
    if !records.contains(&added) {
        records.push(added.clone());
        records.sort_by_key(|record| record.data.kind().to_string());
    }
    Ok(vec![added])
}

/// Removes the matching records from those of their name, and returns them.
fn delete(domain: &str, records: &mut Vec<Record>, request: &DeleteDnsRecordsRequest) -> Result<Vec<Record>, Status> {
    let kind: Option<Kind> = request.r#type.as_deref().map(str::parse).transpose().map_err(invalid)?;
    let has_value = |data: &Data, value: &str| {
        data.display(domain) == value || Data::parse(data.kind(), value, domain).is_ok_and(|given| given == *data)
    };
    let (deleted, kept): (Vec<_>, Vec<_>) = std::mem::take(records).into_iter().partition(|record| {
        kind.is_none_or(|kind| kind == record.data.kind())
            && request.value.as_deref().is_none_or(|value| has_value(&record.data, value))
    });
    *records = kept;
    match deleted.len() {
        0 => Err(failure::not_found("no such DNS record; list records with: radioctl dns list")),
        count @ 2.. if !request.all => Err(failure::conflict(format!(
            "{count} records match; give the type and value of one, or delete them all with --all"
        ))),
        _ => Ok(deleted),
    }
}

/// Edits the records of one name with compare-and-swap. Returns the records that `edit` returns, and whether anything
/// changed.
async fn change(
    context: &Context,
    caller: &Requester,
    name: &str,
    edit: impl Fn(&str, &mut Vec<Record>) -> Result<Vec<Record>, Status>,
) -> Result<(Vec<DnsRecord>, bool), Status> {
    for _ in 0..ATTEMPTS_MAX {
        let catalog = current(&context.raft).await?;
        let view = ClusterView { catalog, ..view_now(context) };
        let (domain, all) = (&view.settings.domain, &view.catalog.dns_records);
        let name = dns::parse_owner(name, domain).map_err(invalid)?;
        let before = all.get(&name).map(|records| records.to_vec()).unwrap_or_default();
        let mut records = before.clone();
        let affected = edit(domain, &mut records)?;
        check_change(&view, &name, &records)?;
        let (txn, changed) = (replacement(&name, &records, view.catalog.revision), records != before);
        if !changed || transact(&context.raft, caller, txn).await? {
            let view = view_now(context);
            return Ok((affected.iter().map(|record| describe(&view, &name, record)).collect(), changed));
        }
    }
    Err(Status::aborted("another client changed these DNS records at the same time; try again"))
}

fn describe(view: &ClusterView, name: &str, record: &Record) -> DnsRecord {
    let domain = &view.settings.domain;
    let not_served = match view.settings.domain() {
        Some(_) => zone::own_zone(view).conflict(name, &record.data).map(|conflict| conflict.to_string()),
        None => Some("the cluster has no domain".to_owned()),
    };
    let warning = || zone::target_warning(view, &record.data).or_else(|| wildcard_loop(view, name, &record.data));
    DnsRecord {
        name: if domain.is_empty() { name.to_owned() } else { dns::absolute(name, domain) },
        r#type: record.data.kind().to_string(),
        value: record.data.display(domain),
        ttl_s: record.ttl_s,
        served: not_served.is_none(),
        problem: not_served.or_else(warning).unwrap_or_default(),
    }
}

/// Warns about a wildcard alias whose target does not exist, so that the wildcard matches its own target.
fn wildcard_loop(view: &ClusterView, name: &str, data: &Data) -> Option<String> {
    let (Some(suffix), Data::Cname(target)) = (name.strip_prefix('*'), data) else { return None };
    let host = dns::absolute(target, &view.settings.domain);
    let target = dns::relative(&host, &view.settings.domain).filter(|it| *it != dns::APEX && it.ends_with(suffix))?;
    let exists = view.catalog.dns_records.contains_key(target) || !zone::addresses(view, &host).is_empty();
    (!exists).then(|| format!("{host} does not exist; add it with: radioctl dns add {target} A ADDRESS"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_from_the_parent_zone_is_recognized() {
        let found = |name| relative_to_parent(name, "radio.example.org");
        for (name, meant) in [("NS1.Radio", "ns1"), ("radio", "@"), ("s1._domainkey.radio.example", "s1._domainkey")] {
            assert_eq!(found(name).as_deref(), Some(meant));
        }
        for name in ["@", "www", "webradio", "radio.www", "ns1.radio.", "radio.example.org", "radio.radio.example.org"]
        {
            assert_eq!(found(name), None, "{name}");
        }
        assert_eq!(relative_to_parent("www.radio.radio", "radio.radio"), None);
    }
}
