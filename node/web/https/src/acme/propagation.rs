//! Waits until all of the zone's name servers serve the ACME challenge. The CA may query any of the servers, and does
//! not retry.

use std::{net::SocketAddr, time::Duration};

use autoradio_placement::{ClusterView, nodes::host::nameservers, routing::zone};
use futures_util::future::try_join_all;
use hickory_proto::rr::RecordType;
use tokio::{
    net::lookup_host,
    time::{Instant, sleep, timeout},
};

use super::dns_query::{PORT, challenge_name, query, texts};
use crate::{context::Context, error::Error};

/// How long to wait for a name server that responds but does not serve the ACME challenge record yet.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(120);
/// A server that does not respond for this long is skipped, because the CA's resolver will skip it too. A dead node
/// must not block renewal.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a single DNS query.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waits until every address of every name server either serves all `values` or is unreachable.
pub(super) async fn wait(ctx: &Context, values: &[String]) -> Result<(), Error> {
    let view = &ctx.view.now();
    let name = challenge_name(&view.settings.domain);
    let mut waits = Vec::new();
    for host in nameservers(view) {
        for address in addresses(view, &host).await {
            waits.push(wait_for(format!("{host} ({})", address.ip()), address, &name, values));
        }
    }
    try_join_all(waits).await.map(drop)
}

async fn addresses(view: &ClusterView, host: &str) -> Vec<SocketAddr> {
    let in_zone = zone::addresses(view, host);
    if !in_zone.is_empty() {
        return in_zone.into_iter().map(|ip| SocketAddr::new(ip, PORT)).collect();
    }
    if let Ok(Ok(found)) = timeout(UNREACHABLE_TIMEOUT, lookup_host((host, PORT))).await {
        return found.collect();
    }
    tracing::warn!(
        host,
        "cannot resolve a name server's address; skipping the check that it serves the ACME challenge"
    );
    Vec::new()
}

async fn wait_for(server: String, address: SocketAddr, name: &str, values: &[String]) -> Result<(), Error> {
    let (began, mut last_response) = (Instant::now(), Instant::now());
    loop {
        match query_txt(address, name).await {
            Some(given) if values.iter().all(|value| given.contains(value)) => return Ok(()),
            Some(_) if began.elapsed() >= PROPAGATION_TIMEOUT => return Err(Error::NotPropagated(server)),
            Some(_) => last_response = Instant::now(),
            None if last_response.elapsed() >= UNREACHABLE_TIMEOUT => {
                tracing::warn!(
                    server,
                    "a name server does not answer queries for the zone; continuing without checking that server \
                     for the ACME challenge"
                );
                return Ok(());
            }
            None => {}
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Queries the name's TXT records. Returns `None` without an authoritative response.
async fn query_txt(server: SocketAddr, name: &str) -> Option<Vec<String>> {
    let response = query(server, name, RecordType::TXT, RESPONSE_TIMEOUT).await.ok()?;
    response.metadata.authoritative.then(|| texts(&response))
}

#[cfg(test)]
mod tests {
    use hickory_proto::{
        op::Message,
        rr::{RData, Record, rdata::TXT},
    };
    use tokio::net::UdpSocket;

    use super::*;

    #[tokio::test]
    async fn lagging_server_is_polled_until_it_has_all_values() {
        let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let (name, values) = ("_acme-challenge.radio.test.", ["apex".to_owned(), "wildcard".to_owned()]);
        let mut queries = 0;
        let answering = async {
            loop {
                let mut packet = [0; 512];
                let (length, from) = server.recv_from(&mut packet).await.unwrap();
                let mut answer = Message::from_vec(&packet[..length]).unwrap().into_response();
                answer.metadata.authoritative = true;
                for text in ["old", "apex", "wildcard"].into_iter().take(queries) {
                    answer.add_answer(Record::from_rdata(
                        name.parse().unwrap(),
                        1,
                        RData::TXT(TXT::try_new([text.as_bytes()].into_iter()).unwrap()),
                    ));
                }
                queries += 1;
                server.send_to(&answer.to_vec().unwrap(), from).await.unwrap();
            }
        };
        tokio::select! {
            () = answering => {}
            waited = wait_for("ns".into(), server.local_addr().unwrap(), name, &values) => waited.unwrap(),
        }
        assert!(queries >= 4, "{queries}");
    }
}
