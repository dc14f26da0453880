//! Checks that a DNS-01 validation can succeed, without involving the CA.
//!
//! The cluster publishes a test record under the challenge's name, and looks it up through the system's resolvers, as
//! the CA will look up the challenge. Comparing addresses would not be enough: a domain can point to the nodes without
//! being delegated to them.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use autoradio_machine::{ACME_CHALLENGE_KEY, dns::APEX};
use autoradio_placement::{ClusterView, routing::zone::own_zone};
use autoradio_runtime::input::{SYSTEM_FILE_BYTES_MAX, read_text};
use futures_util::future::join_all;
use hickory_proto::{
    op::ResponseCode,
    rr::{RData, RecordType},
};
use tokio::{task::spawn_blocking, time::sleep};

use super::dns_query::{PORT, challenge_name, query, texts};
use crate::{context::Context, error::Error, rules::DelegationCheck, store};

const RESOLV_CONF: &str = "/etc/resolv.conf";
/// The number of resolvers that are queried. The C library uses no more either.
const RESOLVERS_MAX: usize = 3;
/// Timeout for one query. It allows a resolver to skip a dead name server.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);
/// The time for a new test record to reach the other nodes. An earlier query could put a negative response into the
/// resolver's cache.
const REPLICATION_DELAY: Duration = Duration::from_millis(700);

/// Why the zone's own CAA records forbid the CA, if they do.
pub(super) fn caa_conflict(view: &ClusterView) -> Option<String> {
    Some(own_zone(view).caa_conflict(view.catalog.dns_records.get(APEX)?)?.to_string())
}

/// A name's addresses, from the first resolver that knows any. It does not use `/etc/hosts`, which the CA cannot see.
pub(super) async fn addresses_of(name: &str) -> Vec<IpAddr> {
    let text = spawn_blocking(|| read_text(RESOLV_CONF, SYSTEM_FILE_BYTES_MAX)).await.ok().and_then(Result::ok);
    let name = format!("{name}.");
    for resolver in resolvers(&text.unwrap_or_default()) {
        let responses =
            join_all([RecordType::A, RecordType::AAAA].map(|kind| query(resolver, &name, kind, QUERY_TIMEOUT)));
        let records = responses.await.into_iter().flatten().flat_map(|response| response.answers);
        let found = Vec::from_iter(records.filter_map(|record| match record.data {
            RData::A(address) => Some(IpAddr::V4(address.0)),
            RData::AAAA(address) => Some(IpAddr::V6(address.0)),
            _ => None,
        }));
        if !found.is_empty() {
            return found;
        }
    }
    Vec::new()
}

/// Publishes the test record and looks it up. The check passes if any resolver returns the record.
pub(super) async fn check(ctx: &Context, domain: &str) -> Result<DelegationCheck, Error> {
    let value = format!("autoradio-check-{:016x}", ctx.raft.cluster_id());
    if store::get(&ctx.raft, ACME_CHALLENGE_KEY).is_none_or(|published| published != value.as_bytes()) {
        store::put(&ctx.raft, ACME_CHALLENGE_KEY, value.clone()).await?;
        sleep(REPLICATION_DELAY).await;
    }
    let resolvers = match spawn_blocking(|| read_text(RESOLV_CONF, SYSTEM_FILE_BYTES_MAX)).await? {
        Ok(text) => resolvers(&text),
        Err(error) => return Ok(DelegationCheck::Inconclusive(format!("cannot read {RESOLV_CONF}: {error}"))),
    };
    let name = challenge_name(domain);
    let results = join_all(resolvers.into_iter().map(|resolver| look_up(resolver, &name, &value))).await;
    let best = results.into_iter().min_by_key(|result| match result {
        DelegationCheck::Passed => 0,
        DelegationCheck::Failed(_) => 1,
        DelegationCheck::Inconclusive(_) => 2,
    });
    Ok(best.unwrap_or_else(|| DelegationCheck::Inconclusive(format!("{RESOLV_CONF} lists no resolver"))))
}

fn resolvers(resolv_conf: &str) -> Vec<SocketAddr> {
    let address = |line: &str| line.strip_prefix("nameserver")?.split_whitespace().next()?.parse::<IpAddr>().ok();
    resolv_conf.lines().filter_map(address).take(RESOLVERS_MAX).map(|ip| SocketAddr::new(ip, PORT)).collect()
}

async fn look_up(resolver: SocketAddr, name: &str, value: &str) -> DelegationCheck {
    let (ip, shown_name) = (resolver.ip(), name.trim_end_matches('.'));
    let failed = |what: &str| {
        DelegationCheck::Failed(format!(
            "the domain is not delegated to this cluster (resolver {ip} {what} for {shown_name}); create the records that the domain's check lists"
        ))
    };
    let response = match query(resolver, name, RecordType::TXT, QUERY_TIMEOUT).await {
        Ok(response) => response,
        // A resolver also times out while it waits for unreachable name servers. It then still knows the root zone.
        Err(_) if query(resolver, ".", RecordType::SOA, QUERY_TIMEOUT).await.is_ok() => return failed("timed out"),
        Err(error) => return DelegationCheck::Inconclusive(format!("resolver {ip} does not respond: {error}")),
    };
    match response.metadata.response_code {
        ResponseCode::NoError if texts(&response).iter().any(|text| text == value) => DelegationCheck::Passed,
        ResponseCode::NoError => failed("did not return the cluster's test record"),
        ResponseCode::NXDomain => failed("returned NXDOMAIN"),
        ResponseCode::ServFail => failed("returned SERVFAIL"),
        code => DelegationCheck::Inconclusive(format!("resolver {ip} rejected the query: {code}")),
    }
}

#[cfg(test)]
mod tests {
    use hickory_proto::{
        op::Message,
        rr::{RData, Record, rdata::TXT},
    };
    use tokio::net::UdpSocket;

    use super::*;

    async fn check_against(code: ResponseCode, text: &str) -> DelegationCheck {
        let (server, name) = (UdpSocket::bind("127.0.0.1:0").await.unwrap(), challenge_name("radio.test"));
        let respond = async {
            let mut packet = [0; 512];
            let (length, from) = server.recv_from(&mut packet).await.unwrap();
            let mut response = Message::from_vec(&packet[..length]).unwrap().into_response();
            response.metadata.response_code = code;
            response.add_answer(Record::from_rdata(
                name.parse().unwrap(),
                1,
                RData::TXT(TXT::try_new([text.as_bytes()].into_iter()).unwrap()),
            ));
            server.send_to(&response.to_vec().unwrap(), from).await.unwrap();
        };
        tokio::join!(look_up(server.local_addr().unwrap(), &name, "ours"), respond).0
    }

    #[tokio::test]
    async fn only_the_clusters_own_record_passes() {
        assert_eq!(check_against(ResponseCode::NoError, "ours").await, DelegationCheck::Passed);
        for code in [ResponseCode::NoError, ResponseCode::NXDomain, ResponseCode::ServFail] {
            assert!(matches!(check_against(code, "theirs").await, DelegationCheck::Failed(_)), "{code}");
        }
        assert!(matches!(check_against(ResponseCode::Refused, "theirs").await, DelegationCheck::Inconclusive(_)));
    }

    #[test]
    fn resolvers_are_read_from_resolv_conf() {
        let text = "# nameserver 192.0.2.9\nsearch a\nnameserver\t192.0.2.1 # first\r\nnameserver ::1\nnameserver x\n";
        assert_eq!(resolvers(text), ["192.0.2.1:53".parse().unwrap(), "[::1]:53".parse().unwrap()]);
    }
}
