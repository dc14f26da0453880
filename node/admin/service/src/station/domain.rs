//! The records that delegate the domain to the cluster, and their lookup in public DNS.

use std::{net::IpAddr, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_dns::lookup;
use autoradio_placement::{
    ClusterView,
    nodes::host::nameservers,
    routing::zone::addresses,
    status::doctor::{Delegation, Finding, check_delegation},
};
use autoradio_proto::admin::FindingInfo;
use autoradio_runtime::input;
use tokio::{task::spawn_blocking, time::timeout};
use tonic::Status;

use crate::{AdminService, service::view_now, settings::word};

/// Timeout for the delegation lookup. It allows for unresponsive name servers.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);
const RESOLV_CONF: &str = "/etc/resolv.conf";

/// A record that the parent zone needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParentRecord {
    /// The full name, without the trailing dot.
    pub name: String,
    /// `NS`, `A` or `AAAA`.
    pub kind: &'static str,
    /// A host name or an address.
    pub value: String,
    /// Whether the parent zone serves the record; `None` if that was not looked up, or the lookup failed.
    pub is_found: Option<bool>,
}

/// The result of a lookup in public DNS.
#[derive(Debug)]
pub struct DomainCheck {
    /// The records that the parent zone needs.
    pub records: Vec<ParentRecord>,
    /// The findings of `radioctl doctor` about the delegation.
    pub findings: Vec<FindingInfo>,
}

impl AdminService {
    /// The records that the parent zone needs; none without a domain.
    ///
    /// # Errors
    /// The caller may not view the cluster.
    pub async fn parent_records(&self, caller: &Requester) -> Result<Vec<ParentRecord>, Status> {
        Ok(parent_records(&view_now(&self.for_viewer(caller).await?), None))
    }

    /// Looks the domain up through this node's resolvers.
    ///
    /// # Errors
    /// The caller is not an owner.
    pub async fn check_domain(&self, caller: &Requester) -> Result<DomainCheck, Status> {
        let view = view_now(&self.for_owner(caller).await?);
        let found = Box::pin(look_up(&view, None)).await;
        Ok(DomainCheck {
            records: parent_records(&view, found.as_ref().and_then(|found| found.as_ref().ok())),
            findings: check_delegation(&view, found.as_ref()).into_iter().map(finding_info).collect(),
        })
    }
}

fn parent_records(view: &ClusterView, found: Option<&Delegation>) -> Vec<ParentRecord> {
    let Some(domain) = view.settings.domain() else { return Vec::new() };
    let hosts = nameservers(view);
    let delegations = hosts.iter().map(|host| ParentRecord {
        name: domain.to_owned(),
        kind: "NS",
        value: host.clone(),
        is_found: found.map(|found| found.servers.contains_key(host)),
    });
    let glue = hosts.iter().flat_map(|host| {
        addresses(view, host).into_iter().map(move |ip| ParentRecord {
            name: host.clone(),
            kind: if ip.is_ipv4() { "A" } else { "AAAA" },
            value: ip.to_string(),
            is_found: found.map(|found| found.servers.get(host).is_some_and(|glue| glue.contains(&ip))),
        })
    });
    delegations.chain(glue).collect()
}

pub(crate) fn finding_info(Finding { topic, severity, text, fix }: Finding) -> FindingInfo {
    FindingInfo { topic: topic.into(), severity: word(&severity), text, cure: fix }
}

/// Looks the cluster's domain up through `resolver`, or else the system's resolvers. `None` without a domain.
pub(crate) async fn look_up(view: &ClusterView, resolver: Option<IpAddr>) -> Option<Result<Delegation, String>> {
    let found = timeout(LOOKUP_TIMEOUT, delegation(resolver, view.settings.domain()?)).await;
    Some(found.unwrap_or_else(|_| Err("timed out".into())))
}

async fn delegation(resolver: Option<IpAddr>, domain: &str) -> Result<Delegation, String> {
    let resolvers: Vec<IpAddr> = match resolver {
        Some(resolver) => vec![resolver],
        None => {
            let read = spawn_blocking(|| input::read_text(RESOLV_CONF, input::SYSTEM_FILE_BYTES_MAX)).await;
            let text =
                read.unwrap_or_else(|error| Err(error.into())).map_err(|error| format!("{RESOLV_CONF}: {error}"))?;
            let named = |line: &str| line.strip_prefix("nameserver")?.split_whitespace().next()?.parse().ok();
            text.lines().filter_map(named).collect()
        }
    };
    let mut why = format!("{RESOLV_CONF} lists no name server");
    for resolver in resolvers {
        match lookup::delegation(resolver, domain).await {
            Ok(found) => return Ok(found),
            Err(error) => why = error.to_string(),
        }
    }
    Err(why)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_placement::example::Example;

    use super::*;

    #[test]
    fn record_with_a_wrong_address_is_not_found() {
        let mut view = Example::nodes(2).view;
        Arc::make_mut(&mut view.settings).domain = "radio.test".into();
        let servers = [("host1.radio.test".to_owned(), [IpAddr::from([192, 0, 2, 99])].into())].into();
        let records = parent_records(&view, Some(&Delegation { servers, ..Delegation::default() }));
        let line = |it: &ParentRecord| format!("{} {} {} {:?}", it.name, it.kind, it.value, it.is_found);
        assert_eq!(
            records.iter().map(line).collect::<Vec<_>>(),
            [
                "radio.test NS host1.radio.test Some(true)",
                "radio.test NS host2.radio.test Some(false)",
                "host1.radio.test A 192.0.2.1 Some(false)",
                "host1.radio.test AAAA 2001:db8::1 Some(false)",
                "host2.radio.test A 192.0.2.2 Some(false)",
                "host2.radio.test AAAA 2001:db8::2 Some(false)",
            ]
        );
        assert!(parent_records(&view, None).iter().all(|record| record.is_found.is_none()));
    }
}
