//! Caches the request handler's UDP responses for one cluster view. The cache decides nothing: it passes the first
//! query of each kind to the handler, and copies that response for later queries.

use std::{
    collections::BTreeMap,
    iter::successors,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, OnceLock},
};

use autoradio_machine::dns;
use autoradio_placement::ClusterView;
use hickory_proto::{
    op::{Edns, Message, MessageType, OpCode, Query as Question},
    rr::{Name, RecordType},
    serialize::binary::{BinDecodable, BinEncodable, NameEncoding},
};
use hickory_server::{net::xfer::Protocol, server::RequestHandler};

use crate::{
    exchange::exchange,
    handler::{Handler, MAX_UDP_PAYLOAD, RetryOverTcp},
    query::{NAME_BYTES_MAX, Query, Template},
    rules,
};

/// The record types that resolvers, browsers, mail servers and CAs commonly query. Only these are cached.
const CACHED_TYPES: [RecordType; 10] = {
    use RecordType::{A, AAAA, CAA, CNAME, HTTPS, MX, NS, SOA, SRV, TXT};
    [A, AAAA, HTTPS, NS, SOA, TXT, MX, CAA, CNAME, SRV]
};
/// The number of address responses that are cached for the zone apex, each in a different random order. They are
/// regenerated with the next cluster view, at most 500 ms later.
const ADDRESS_ORDERS: usize = 16;
/// The wildcard label in wire format.
const WILDCARD_LABEL: &[u8] = b"\x01*";

/// A response that is requested on first use. Holds `None` if the response cannot be reused.
type Slot = OnceLock<Option<Template>>;

/// The cached responses of a name that exists.
#[derive(Default)]
struct Entry {
    by_type: [Slot; CACHED_TYPES.len()],
    /// Whether the name has a wildcard below it, so that responses for unknown names below it differ by name.
    has_wildcard: bool,
}

/// A request handler with its cached responses. Only names in the zone have entries, so queries cannot grow the cache
/// without limit.
pub(super) struct AnswerCache {
    pub(super) view: Arc<ClusterView>,
    pub(super) handler: Handler,
    /// The zone's apex name, in lower case and in wire format like the keys of `names`.
    apex: Vec<u8>,
    /// The cached responses for the zone apex: first for A queries, then for AAAA queries.
    addresses: [[Slot; ADDRESS_ORDERS]; 2],
    names: BTreeMap<Vec<u8>, Entry>,
    no_such_name: Slot,
    retry_over_tcp: Slot,
}

impl AnswerCache {
    pub(super) fn new(view: Arc<ClusterView>) -> Self {
        let wire = |name: &str| rules::full_name(&dns::absolute(name, view.settings.domain()?))?.to_bytes().ok();
        let all: Vec<Vec<u8>> = rules::names(&view).iter().filter_map(|name| wire(name)).collect();
        let mut names: BTreeMap<_, _> = all.iter().map(|name| (name.clone(), Entry::default())).collect();
        for parent in all.iter().filter_map(|name| name.strip_prefix(WILDCARD_LABEL)) {
            names.entry(parent.to_vec()).or_default().has_wildcard = true;
        }
        Self {
            apex: wire(dns::APEX).unwrap_or_default(),
            handler: Handler::new(view.clone()),
            view,
            addresses: Default::default(),
            names,
            no_such_name: Slot::new(),
            retry_over_tcp: Slot::new(),
        }
    }

    /// Returns the cached response, or `None` for an uncommon query. `random` selects the order of addresses.
    pub(super) fn find(&self, query: &Query<'_>, random: u8) -> Option<&Template> {
        let kind = RecordType::from(query.kind);
        let column = CACHED_TYPES.iter().position(|known| *known == kind)?;
        let mut lower = [0; NAME_BYTES_MAX];
        let name = lower.get_mut(..query.name.len())?;
        name.copy_from_slice(query.name);
        name.make_ascii_lowercase();
        let name = &*name;
        let (slot, encoding) = if let Some(orders) = self.addresses.get(column).filter(|_| name == self.apex) {
            (&orders[usize::from(random) % ADDRESS_ORDERS], NameEncoding::Compressed)
        } else if let Some(entry) = self.names.get(name) {
            (&entry.by_type[column], NameEncoding::Compressed)
        } else if suffixes(name).skip(1).find_map(|ancestor| self.names.get(ancestor))?.has_wildcard {
            return None;
        } else {
            // This response is reused for questions of any length, so compression pointers would be wrong.
            (&self.no_such_name, NameEncoding::Uncompressed)
        };
        slot.get_or_init(|| fill(&self.handler, name, kind, encoding)).as_ref()
    }

    /// Returns the cached response of [`RetryOverTcp`], which is the same for every query.
    pub(super) fn retry_over_tcp(&self) -> Option<&Template> {
        self.retry_over_tcp.get_or_init(|| fill(&RetryOverTcp, &[0], RecordType::A, NameEncoding::Compressed)).as_ref()
    }
}

/// Requests a response from a handler, at the largest UDP payload size.
fn fill(handler: &impl RequestHandler, name: &[u8], kind: RecordType, encoding: NameEncoding) -> Option<Template> {
    let (mut request, mut edns) = (Message::new(0, MessageType::Query, OpCode::Query), Edns::new());
    edns.set_max_payload(MAX_UDP_PAYLOAD);
    request.add_query(Question::query(Name::from_bytes(name).ok()?, kind)).set_edns(edns);
    let client = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    Template::of(&exchange(handler, &request.to_vec().ok()?, client, Protocol::Udp, encoding)?, name)
}

/// Iterates over a name and its ancestors.
fn suffixes(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    successors(Some(name), |name| name.get(1 + usize::from(*name.first()?)..).filter(|rest| !rest.is_empty()))
}
