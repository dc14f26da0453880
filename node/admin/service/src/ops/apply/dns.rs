//! Plans the DNS records. A request replaces all records of each name and type that it lists.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::dns::{self, DEFAULT_TTL_S, Data, Kind, NAMES_MAX, Record};
use autoradio_placement::ClusterView;
use autoradio_proto::{
    admin::{MountChange, WantedDnsRecord},
    failure,
};
use autoradio_text::duration;
use tonic::Status;

use super::{
    report::{Subject, changed},
    writes::{Write, Writes},
};
use crate::dns::{check_change, check_new_name};

/// The records of one name, by their type.
type Sets = BTreeMap<String, Vec<Record>>;

fn subject(name: &str) -> Subject<'_> {
    Subject { mount: "", kind: "dns", name }
}

/// Changes the records in `view`.
pub(super) fn plan(
    view: &mut ClusterView,
    wanted: &[WantedDnsRecord],
    prune: bool,
    writes: &mut Writes,
) -> Result<(), Status> {
    let mut by_name = BTreeMap::<String, Sets>::new();
    for set in wanted {
        add_set(view, set, &mut by_name)
            .map_err(|status| subject(&format!("{} {}", set.name, set.r#type)).failed(&status))?;
    }
    // Deletions come first, so that they make room.
    let unlisted = view.catalog.dns_records.keys().filter(|name| prune && !by_name.contains_key(*name));
    let unlisted = Vec::from_iter(unlisted.map(|name| (name.clone(), Sets::new())));
    for (name, mut sets) in unlisted.into_iter().chain(by_name) {
        let mut stored = Sets::new();
        for record in view.catalog.dns_records.get(&name).into_iter().flat_map(|records| records.iter()) {
            stored.entry(record.data.kind().to_string()).or_default().push(record.clone());
        }
        let (listed, mut changes) = (sets.len(), Vec::new());
        for (kind, records) in &sets {
            changes.extend(difference(&format!("{name} {kind}"), stored.remove(kind), records, &view.settings.domain));
        }
        writes.unchanged += listed - changes.len();
        if prune {
            changes.extend(stored.keys().map(|kind| subject(&format!("{name} {kind}")).deleted()));
        } else {
            sets.append(&mut stored);
        }
        if changes.is_empty() {
            continue;
        }
        let records = Vec::from_iter(sets.into_values().flatten());
        check_change(view, &name, &records).map_err(|status| subject(&name).failed(&status))?;
        if records.is_empty() {
            view.catalog.dns_records.remove(&name);
        } else {
            view.catalog.dns_records.insert(name.clone(), records.clone().into());
        }
        if view.catalog.dns_records.len() > NAMES_MAX {
            return Err(subject(&name).rejected(format!("at most {NAMES_MAX} names may have records")));
        }
        writes.push(Write::Dns(name, records), changes);
    }
    Ok(())
}

fn add_set(view: &ClusterView, set: &WantedDnsRecord, by_name: &mut BTreeMap<String, Sets>) -> Result<(), Status> {
    let (domain, invalid) = (&view.settings.domain, |error: dns::Invalid| failure::invalid(error.to_string()));
    if !view.catalog.dns_records.contains_key(&set.name) {
        check_new_name(&set.name, domain)?;
    }
    let (name, kind) =
        (dns::parse_owner(&set.name, domain).map_err(invalid)?, set.r#type.parse::<Kind>().map_err(invalid)?);
    if set.values.is_empty() {
        return Err(failure::invalid("it has no value"));
    }
    let records = by_name.entry(name).or_default().entry(kind.to_string()).or_default();
    let ttl_s = set.ttl_s.unwrap_or(DEFAULT_TTL_S);
    if records.iter().any(|other| other.ttl_s != ttl_s) {
        return Err(failure::invalid("the records of one name and type must have the same ttl"));
    }
    for value in &set.values {
        let record = Record { ttl_s, data: Data::parse(kind, value, domain).map_err(invalid)? };
        if !records.contains(&record) {
            records.push(record);
        }
    }
    Ok(())
}

fn difference(label: &str, old: Option<Vec<Record>>, new: &[Record], domain: &str) -> Option<MountChange> {
    let values = |records: &[Record]| {
        Vec::from_iter(BTreeSet::from_iter(records.iter().map(|record| record.data.display(domain)))).join(", ")
    };
    let ttl = |records: &[Record]| {
        let ttl_s = records.first().map(|record| record.ttl_s).filter(|ttl_s| *ttl_s != DEFAULT_TTL_S);
        ttl_s.map(|ttl_s| duration::show(duration::SECOND * ttl_s)).unwrap_or_default()
    };
    let (exists, old) = (old.is_some(), old.unwrap_or_default());
    let settings = [changed("value", values(&old), values(new)), changed("ttl", ttl(&old), ttl(new))];
    let settings = Vec::from_iter(settings.into_iter().flatten());
    (!settings.is_empty()).then(|| subject(label).saved(exists, settings))
}
