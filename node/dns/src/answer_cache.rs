//! Caches the encoded responses for one cluster view. Each is encoded on first use and copied afterwards.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use hickory_proto::{
    op::{Message, MessageType, OpCode, Query as Question, ResponseCode},
    rr::{Name, RecordType},
    serialize::binary::{BinDecodable, BinEncodable, BinEncoder, NameEncoding},
};

use crate::{
    handler::{Zone, response},
    query::{AFTER_NAME_BYTES, HEADER_BYTES, NAME_BYTES_MAX, Query, Template},
};

/// The record types that resolvers, browsers and CAs commonly query. Only these are cached.
const CACHED_TYPES: [RecordType; 9] = {
    use RecordType::{A, AAAA, CAA, CNAME, HTTPS, MX, NS, SOA, TXT};
    [A, AAAA, HTTPS, NS, SOA, TXT, MX, CAA, CNAME]
};
/// The number of address responses that are cached for the zone apex, each in a different random order. They are
/// regenerated with the next cluster view, at most 500 ms later.
const ADDRESS_ORDERS: usize = 16;

/// A response that is encoded on first use. Holds `None` if the response cannot be encoded.
type Slot = OnceLock<Option<Template>>;

/// A snapshot of a zone with its cached responses. Only names in the zone are cached, so queries cannot grow the cache
/// without limit.
pub(super) struct AnswerCache<Z> {
    pub(super) zone: Arc<Z>,
    /// The zone's apex name, in lower case and in wire format like the keys of `names`.
    apex: Vec<u8>,
    /// The cached responses for the zone apex: first for A queries, then for AAAA queries.
    addresses: [[Slot; ADDRESS_ORDERS]; 2],
    names: BTreeMap<Vec<u8>, [Slot; CACHED_TYPES.len()]>,
    no_such_name: Slot,
}

impl<Z: Zone> AnswerCache<Z> {
    pub(super) fn new(zone: Arc<Z>) -> Self {
        let names: Vec<Vec<u8>> = zone.names().iter().filter_map(|name| name.to_lowercase().to_bytes().ok()).collect();
        Self {
            zone,
            apex: names.first().cloned().unwrap_or_default(),
            addresses: Default::default(),
            names: names.into_iter().map(|name| (name, Default::default())).collect(),
            no_such_name: Slot::new(),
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
        let (slot, code) = match (self.addresses.get(column), self.names.get(&*name)) {
            (Some(orders), _) if *name == self.apex => {
                (&orders[usize::from(random) % ADDRESS_ORDERS], ResponseCode::NoError)
            }
            (_, Some(slots)) => (&slots[column], ResponseCode::NoError),
            _ if suffixes(name).any(|suffix| suffix == self.apex) => (&self.no_such_name, ResponseCode::NXDomain),
            _ => return None,
        };
        slot.get_or_init(|| self.encode(name, kind, code)).as_ref()
    }

    fn encode(&self, name: &[u8], kind: RecordType, expected: ResponseCode) -> Option<Template> {
        let mut request = Message::new(0, MessageType::Query, OpCode::Query);
        request.add_query(Question::query(Name::from_bytes(name).ok()?, kind));
        let response = Some(response(&*self.zone, &request)).filter(|it| it.metadata.response_code == expected)?;
        let mut bytes = Vec::new();
        let mut encoder = BinEncoder::new(&mut bytes);
        if expected == ResponseCode::NXDomain {
            // Disable name compression. This response is reused for questions of any length, so compression pointers
            // would be wrong.
            encoder.set_name_encoding(NameEncoding::Uncompressed);
        }
        response.emit(&mut encoder).ok()?;
        let word = |at: usize| u16::from_be_bytes([bytes[at], bytes[at + 1]]);
        let records = bytes.get(HEADER_BYTES + name.len() + AFTER_NAME_BYTES..)?.to_vec();
        Some(Template { flags: word(2), counts: [6, 8, 10].map(word), records })
    }
}

/// Iterates over a name and its ancestors.
fn suffixes(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::successors(Some(name), |name| {
        name.get(1 + usize::from(*name.first()?)..).filter(|rest| !rest.is_empty())
    })
}
