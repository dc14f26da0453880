//! The contents of the cluster's DNS zone that the DNS server, `radioctl status` and `radioctl doctor` all need: which
//! of the station's records are served, which addresses a host name has, and what is wrong with the zone.

use std::{collections::BTreeSet, net::IpAddr};

use autoradio_machine::dns::{self, APEX, Data, OwnZone, Record};

use crate::{
    ClusterView,
    nodes::host::{nameservers, node_host},
};

/// The configuration that the station's records can conflict with.
#[must_use]
pub fn own_zone(view: &ClusterView) -> OwnZone<'_> {
    let settings = &view.settings;
    OwnZone {
        domain: &settings.domain,
        members: &view.catalog.members,
        nameservers: settings.nameservers.iter().map(String::as_str).collect(),
        acme_directory: (!settings.acme_email.is_empty()).then_some(settings.acme_directory.as_str()),
    }
}

/// The station's records of a relative name, without those that conflict with the cluster's own.
pub fn served<'a>(view: &'a ClusterView, name: &'a str) -> impl Iterator<Item = &'a Record> {
    let stored = view.catalog.dns_records.get(name).into_iter().flat_map(|records| records.iter());
    stored.filter(move |record| own_zone(view).conflict(name, &record.data).is_none())
}

/// The addresses of a full host name in the zone: a node's public addresses, or the station's A and AAAA records. The
/// domain itself has the addresses of all nodes. Aliases and wildcards do not count.
#[must_use]
pub fn addresses(view: &ClusterView, host: &str) -> BTreeSet<IpAddr> {
    let domain = &view.settings.domain;
    let Some(name) = dns::relative(host, domain) else { return BTreeSet::new() };
    let nodes =
        view.catalog.members.values().filter(|it| name == APEX || node_host(it, domain).as_deref() == Some(host));
    let of_nodes = nodes.flat_map(|member| member.public.ips.iter().copied());
    of_nodes.chain(served(view, name).filter_map(|record| record.data.address())).collect()
}

/// Whether a name server is inside the zone and has no address there. Resolvers cannot use such a server, even if the
/// parent zone has glue records for it.
#[must_use]
pub fn lacks_address(view: &ClusterView, host: &str) -> bool {
    dns::relative(host, &view.settings.domain).is_some() && addresses(view, host).is_empty()
}

/// Why a served record will not work as intended: its target is inside the zone, but cannot be resolved.
#[must_use]
pub fn target_warning(view: &ClusterView, data: &Data) -> Option<String> {
    let domain = &view.settings.domain;
    let host = dns::absolute(data.target()?, domain);
    let name = dns::relative(&host, domain)?;
    let is_alias = matches!(data, Data::Cname(_));
    if !is_alias && served(view, name).any(|record| matches!(record.data, Data::Cname(_))) {
        return Some(format!(
            "{host} is an alias, but the target of an {} record must have its own address",
            data.kind()
        ));
    }
    let records = &view.catalog.dns_records;
    let mut parents = name.match_indices('.').map(|(at, _)| &name[at..]).chain([""]);
    let may_match_wildcard = parents.any(|parent| records.contains_key(&format!("*{parent}")));
    let resolves = may_match_wildcard || (is_alias && records.contains_key(name)) || !addresses(view, &host).is_empty();
    (!resolves).then(|| format!("{host} has no address; add one with: radioctl dns add {name} A ADDRESS"))
}

/// The problems of the zone, each with its fix. They arise when a node or a setting is changed after the records.
#[must_use]
pub fn problems(view: &ClusterView) -> Vec<String> {
    let Some(domain) = view.settings.domain() else { return Vec::new() };
    let own = own_zone(view);
    let mut problems = Vec::new();
    // The default name servers are nodes, and a node without an address is reported with the node's problems.
    let configured = if view.settings.nameservers.is_empty() { Vec::new() } else { nameservers(view) };
    for host in configured.iter().filter(|host| lacks_address(view, host)) {
        problems.push(format!(
            "The name server {host} has no address in the zone, so resolvers cannot use it. Give it a server's address: \
             radioctl dns add {host} A ADDRESS."
        ));
    }
    for (name, records) in &view.catalog.dns_records {
        let mut reported = BTreeSet::new();
        for record in records.iter() {
            let Some(conflict) = own.conflict(name, &record.data) else { continue };
            let (full, kind) = (dns::absolute(name, domain), record.data.kind());
            if reported.insert(kind.to_string()) {
                problems.push(format!(
                    "The {kind} record of {full} is not served: {conflict}. Delete it with: radioctl dns delete '{name}' {kind}."
                ));
            }
        }
    }
    let caa = view.catalog.dns_records.get(APEX).and_then(|records| own.caa_conflict(records));
    problems.extend(caa.map(|conflict| format!("HTTPS certificates cannot be issued: {conflict}.")));
    problems
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::example::Example;

    fn view(records: &[(&str, &str, &str)]) -> ClusterView {
        let mut view = Example::nodes(2).view;
        Arc::make_mut(&mut view.settings).domain = "radio.test".into();
        for (name, kind, value) in records {
            let data = Data::parse(kind.parse().unwrap(), value, "radio.test").unwrap();
            view.catalog.dns_records.insert((*name).into(), [Record { ttl_s: 60, data }].into());
        }
        view
    }

    #[test]
    fn node_that_joins_later_overrides_a_record() {
        let view = view(&[("host2", "A", "198.51.100.7"), ("host3", "A", "198.51.100.8")]);
        assert!(!addresses(&view, "host2.radio.test").contains(&[198, 51, 100, 7].into()));
        assert_eq!(addresses(&view, "host3.radio.test"), [[198, 51, 100, 8].into()].into());
        let found = problems(&view);
        assert!(matches!(&found[..], [one] if one.contains("radioctl dns delete 'host2' A")), "{found:?}");
    }

    #[test]
    fn name_server_in_the_zone_needs_an_address() {
        let mut view = view(&[("ns1", "A", "192.0.2.1"), ("*", "A", "192.0.2.2")]);
        Arc::make_mut(&mut view.settings).nameservers =
            ["ns1", "ns2.radio.test", "host1", "ns.example.org"].map(String::from).into();
        let found = problems(&view);
        assert!(matches!(&found[..], [one] if one.contains("ns2.radio.test has no address")), "{found:?}");
    }

    #[test]
    fn caa_record_is_a_problem_once_certificates_are_ordered() {
        let mut view = view(&[("@", "CAA", "0 issue digicert.com")]);
        assert_eq!(problems(&view), [""; 0]);
        Arc::make_mut(&mut view.settings).acme_email = "dj@example.org".into();
        assert!(problems(&view)[0].contains("radioctl dns add @ CAA 0 issue letsencrypt.org"));
    }

    #[test]
    fn unresolvable_target_gets_a_warning() {
        let view = view(&[("www", "CNAME", "@"), ("*.dyn", "A", "198.51.100.7")]);
        let warning = |host: &str| target_warning(&view, &Data::Mx(10, host.into()));
        assert!(warning("www").unwrap().contains("is an alias"));
        assert!(warning("mail").unwrap().contains("radioctl dns add mail A"));
        for fine in ["@", "host1", "a.dyn", "mail.example.org.", "."] {
            assert_eq!(warning(fine), None, "{fine}");
        }
    }
}
