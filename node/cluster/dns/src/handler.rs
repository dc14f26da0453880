//! hickory-server's request handler, which produces every response over UDP and TCP.
//!
//! hickory's [`Catalog`] answers the queries. The handler in front of it negotiates EDNS and rejects other requests,
//! because the catalog's own request handler accepts any UDP payload size, ignores the query's class, and logs a warning
//! for each unknown opcode.

use std::sync::Arc;

use async_trait::async_trait;
use autoradio_placement::ClusterView;
use hickory_proto::{
    op::{Edns, Header, HeaderCounts, Metadata, OpCode, ResponseCode},
    rr::{DNSClass, RecordType},
};
use hickory_server::{
    net::runtime::Time,
    server::{Request, RequestHandler, ResponseHandler, ResponseInfo},
    zone_handler::{Catalog, MessageResponseBuilder, ZoneHandler},
};

use crate::zone::ClusterZone;

/// The UDP payload size that every client accepts.
pub(super) const MIN_UDP_PAYLOAD: u16 = 512;
/// The largest UDP response. It avoids IP fragmentation on common paths (DNS flag day 2020).
pub(super) const MAX_UDP_PAYLOAD: u16 = 1_232;

/// Answers requests from one view of the cluster.
pub(super) struct Handler {
    catalog: Catalog,
}

impl Handler {
    pub(super) fn new(view: Arc<ClusterView>) -> Self {
        let mut catalog = Catalog::new();
        if let Some(zone) = ClusterZone::new(view) {
            catalog.upsert(zone.origin().clone(), vec![Arc::new(zone)]);
        }
        Self { catalog }
    }
}

#[async_trait]
impl RequestHandler for Handler {
    async fn handle_request<R: ResponseHandler, T: Time>(&self, request: &Request, response: R) -> ResponseInfo {
        let Some(code) = rejection(request) else {
            return self.catalog.lookup(request, edns_for(request).as_ref(), T::current_time(), response).await;
        };
        let mut metadata = Metadata::response_from_request(&request.metadata);
        metadata.response_code = code;
        send_without_records(request, metadata, response).await
    }
}

/// Answers a client that is over the rate limit. The empty response with TC=1 makes a real client retry over TCP.
pub(super) struct RetryOverTcp;

#[async_trait]
impl RequestHandler for RetryOverTcp {
    async fn handle_request<R: ResponseHandler, T: Time>(&self, request: &Request, response: R) -> ResponseInfo {
        let mut metadata = Metadata::response_from_request(&request.metadata);
        metadata.truncation = true;
        send_without_records(request, metadata, response).await
    }
}

/// The error for a request that is not a plain query (RFC 8906).
fn rejection(request: &Request) -> Option<ResponseCode> {
    if request.version() > 0 {
        return Some(ResponseCode::BADVERS);
    }
    if request.metadata.op_code != OpCode::Query {
        return Some(ResponseCode::NotImp);
    }
    let [query] = request.queries.queries() else { return Some(ResponseCode::FormErr) };
    let is_transfer = matches!(query.query_type(), RecordType::AXFR | RecordType::IXFR);
    (is_transfer || query.query_class() != DNSClass::IN).then_some(ResponseCode::Refused)
}

fn edns_for(request: &Request) -> Option<Edns> {
    let (theirs, mut ours) = (request.edns.as_ref()?, Edns::new());
    ours.set_max_payload(theirs.max_payload().clamp(MIN_UDP_PAYLOAD, MAX_UDP_PAYLOAD));
    ours.set_dnssec_ok(theirs.flags().dnssec_ok);
    Some(ours)
}

async fn send_without_records(
    request: &Request,
    metadata: Metadata,
    mut response: impl ResponseHandler,
) -> ResponseInfo {
    let edns = edns_for(request);
    let message = MessageResponseBuilder::new(&request.queries, edns.as_ref()).build_no_records(metadata);
    response.send_response(message).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot send a DNS response");
        Header { metadata, counts: HeaderCounts::default() }.into()
    })
}
