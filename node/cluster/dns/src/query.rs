//! Matches queries with cached responses, without copying. An ordinary query has one question of class IN, and at most
//! one OPT record of version 0 (RFC 1035 §4.1, RFC 6891). hickory parses all other messages.

use crate::handler::{MAX_UDP_PAYLOAD, MIN_UDP_PAYLOAD};

const HEADER_BYTES: usize = 12;
pub(super) const NAME_BYTES_MAX: usize = 255;
/// Length of the type and class that follow a question's name.
const AFTER_NAME_BYTES: usize = 4;
/// Length of an OPT record without options.
const OPT_BYTES: usize = 11;
const OPT: u8 = 41;
/// The header's QR and opcode bits, which are all zero in a standard query.
const NON_QUERY_BITS: u16 = 0xf800;
/// The RD and CD bits, which a response copies from the query.
const ECHOED_BITS: u16 = 0x0110;
/// The DO bit, in the first byte of the OPT record's flags.
const DNSSEC_OK: u8 = 0x80;

/// Whether a message has a header and is not a response. If responses were answered, two servers could loop forever.
pub(super) fn is_request(message: &[u8]) -> bool {
    message.len() >= HEADER_BYTES && message[2] & 0x80 == 0
}

/// An ordinary query.
#[derive(Debug)]
pub(super) struct Query<'a> {
    id: u16,
    flags: u16,
    /// The whole question section, in the client's letter case.
    question: &'a [u8],
    /// The queried name, as length-prefixed labels.
    pub(super) name: &'a [u8],
    pub(super) kind: u16,
    /// The negotiated UDP payload size, and the first byte of the EDNS flags.
    edns: Option<(u16, u8)>,
}

/// An encoded response without the parts that vary by query: id, question and OPT record.
#[derive(Clone, Debug)]
pub(super) struct Template {
    flags: u16,
    /// Record counts of the answer, authority and additional sections.
    counts: [u16; 3],
    records: Vec<u8>,
    /// The length of the question's name if `records` starts with that name, or else 0. The response repeats the name in
    /// the client's letter case.
    owner_bytes: usize,
}

impl Template {
    /// Extracts the template from a response that ends with an OPT record without options. `name` is the question's
    /// name.
    pub(super) fn of(response: &[u8], name: &[u8]) -> Option<Self> {
        let (header, body) = response.split_first_chunk::<HEADER_BYTES>()?;
        let word = |at: usize| u16::from_be_bytes([header[at], header[at + 1]]);
        let records = body.get(name.len() + AFTER_NAME_BYTES..body.len().checked_sub(OPT_BYTES)?)?.to_vec();
        let owner_bytes = if records.starts_with(name) { name.len() } else { 0 };
        Some(Self { owner_bytes, flags: word(2), counts: [word(6), word(8), word(10).checked_sub(1)?], records })
    }
}

impl<'a> Query<'a> {
    /// Returns `None` unless the message is an ordinary query.
    pub(super) fn parse(bytes: &'a [u8]) -> Option<Self> {
        let [id_high, id_low, flags_high, flags_low, 0, 1, 0, 0, 0, 0, 0, additionals, ref body @ ..] = *bytes else {
            return None;
        };
        let (name, rest) = body.split_at_checked(name_length(body)?)?;
        let [kind_high, kind_low, 0, 1, ref rest @ ..] = *rest else { return None };
        let edns = match additionals {
            0 if rest.is_empty() => None,
            1 => Some(parse_opt(rest)?),
            _ => return None,
        };
        let [id, flags, kind] =
            [[id_high, id_low], [flags_high, flags_low], [kind_high, kind_low]].map(u16::from_be_bytes);
        let question = body.get(..name.len() + AFTER_NAME_BYTES)?;
        (flags & NON_QUERY_BITS == 0).then_some(Self { id, flags, question, name, kind, edns })
    }

    /// Whether the response fits the client's UDP payload size.
    pub(super) fn fits_udp(&self, template: &Template) -> bool {
        let (max_bytes, opt) = self.edns.map_or((MIN_UDP_PAYLOAD, 0), |(payload, _)| (payload, OPT_BYTES));
        HEADER_BYTES + self.question.len() + template.records.len() + opt <= usize::from(max_bytes)
    }

    /// Appends the response to `out`.
    pub(super) fn write_response(&self, template: &Template, out: &mut Vec<u8>) {
        let [answers, authorities, additionals] = template.counts;
        let (flags, opt) = (template.flags | self.flags & ECHOED_BITS, u16::from(self.edns.is_some()));
        let header = [self.id, flags, 1, answers, authorities, additionals + opt].map(u16::to_be_bytes);
        out.extend_from_slice(header.as_flattened());
        out.extend_from_slice(self.question);
        let owner = self.name.get(..template.owner_bytes).unwrap_or_default();
        out.extend_from_slice(owner);
        out.extend_from_slice(&template.records[owner.len()..]);
        if let Some((payload, flags)) = self.edns {
            let [high, low] = payload.to_be_bytes();
            out.extend_from_slice(&[0, 0, OPT, high, low, 0, 0, flags & DNSSEC_OK, 0, 0, 0]);
        }
    }
}

/// Returns the length of the name at the start of `bytes`, unless it has a compression pointer.
fn name_length(bytes: &[u8]) -> Option<usize> {
    let mut at = 0;
    while at < NAME_BYTES_MAX {
        match *bytes.get(at)? {
            0 => return Some(at + 1),
            label @ ..64 => at += 1 + usize::from(label),
            _ => break,
        }
    }
    None
}

/// Parses an OPT record. Its options (cookies, client subnet) are ignored.
fn parse_opt(record: &[u8]) -> Option<(u16, u8)> {
    let [0, 0, OPT, high, low, 0, 0, flags, _, length_high, length_low, ref options @ ..] = *record else {
        return None;
    };
    let payload = u16::from_be_bytes([high, low]).clamp(MIN_UDP_PAYLOAD, MAX_UDP_PAYLOAD);
    (options.len() == usize::from(u16::from_be_bytes([length_high, length_low]))).then_some((payload, flags))
}
