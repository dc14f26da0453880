//! The answers of one view, each encoded when it is first asked for, and copied from then on.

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

/// What resolvers, browsers and CAs ask for.
const KINDS: [RecordType; 9] = {
    use RecordType::{A, AAAA, CAA, CNAME, HTTPS, MX, NS, SOA, TXT};
    [A, AAAA, HTTPS, NS, SOA, TXT, MX, CAA, CNAME]
};
/// So many random responses are kept for the apex' addresses. The next view, half a second later at most, draws others.
const ORDERS: usize = 16;

/// `None` where the answer cannot be encoded.
type Slot = OnceLock<Option<Template>>;

/// A zone at one moment, with its answers. Nothing that is asked makes it larger than its names.
pub(super) struct Prepared<Z> {
    pub(super) zone: Arc<Z>,
    /// Names are in lower case, as on the wire.
    apex: Vec<u8>,
    /// For A, and for AAAA.
    addresses: [[Slot; ORDERS]; 2],
    names: BTreeMap<Vec<u8>, [Slot; KINDS.len()]>,
    no_such_name: Slot,
}

impl<Z: Zone> Prepared<Z> {
    pub(super) fn of(zone: Arc<Z>) -> Self {
        let names: Vec<Vec<u8>> = zone.names().iter().filter_map(|name| name.to_lowercase().to_bytes().ok()).collect();
        Self {
            zone,
            apex: names.first().cloned().unwrap_or_default(),
            addresses: Default::default(),
            names: names.into_iter().map(|name| (name, Default::default())).collect(),
            no_such_name: Slot::new(),
        }
    }

    /// The answer, unless it is a rare one. `dice` decides the order of addresses.
    pub(super) fn find(&self, query: &Query<'_>, dice: u8) -> Option<&Template> {
        let kind = RecordType::from(query.kind);
        let column = KINDS.iter().position(|known| *known == kind)?;
        let mut lower = [0; NAME_BYTES_MAX];
        let name = lower.get_mut(..query.name.len())?;
        name.copy_from_slice(query.name);
        name.make_ascii_lowercase();
        let (slot, code) = match (self.addresses.get(column), self.names.get(&*name)) {
            (Some(orders), _) if *name == self.apex => (&orders[usize::from(dice) % ORDERS], ResponseCode::NoError),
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
            // It follows questions of any length: a pointer would point astray.
            encoder.set_name_encoding(NameEncoding::Uncompressed);
        }
        response.emit(&mut encoder).ok()?;
        let word = |at: usize| u16::from_be_bytes([bytes[at], bytes[at + 1]]);
        let records = bytes.get(HEADER_BYTES + name.len() + AFTER_NAME_BYTES..)?.to_vec();
        Some(Template { flags: word(2), counts: [6, 8, 10].map(word), records })
    }
}

/// A name, and each that is above it.
fn suffixes(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::successors(Some(name), |name| {
        name.get(1 + usize::from(*name.first()?)..).filter(|rest| !rest.is_empty())
    })
}
