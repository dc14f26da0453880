//! An ordinary query, read in place: one question of the class IN, and at most an OPT record of version 0 (RFC 1035 §4.1, RFC 6891).
//! Whatever else comes is hickory's to read.

use crate::handler::{MAX_UDP_PAYLOAD, MIN_UDP_PAYLOAD};

pub(super) const HEADER_BYTES: usize = 12;
pub(super) const NAME_BYTES_MAX: usize = 255;
/// Type and class, after a question's name.
pub(super) const AFTER_NAME_BYTES: usize = 4;
/// An OPT record without options.
const OPT_BYTES: usize = 11;
const OPT: u8 = 41;
/// Bits of the header's flags: response and opcode; recursion desired and checking disabled, which an answer repeats; of an answer that
/// says to ask over TCP.
const NO_QUERY: u16 = 0xf800;
const REPEATED: u16 = 0x0110;
const TRUNCATED: u16 = 0x8200;
/// Of OPT's flags, the first byte.
const DNSSEC_OK: u8 = 0x80;

/// An ordinary query.
#[derive(Debug)]
pub(super) struct Query<'a> {
    id: u16,
    flags: u16,
    /// The whole question, in the case that it was asked in.
    question: &'a [u8],
    /// Its name, as labels with their lengths.
    pub(super) name: &'a [u8],
    pub(super) kind: u16,
    /// The payload that both sides take, and the first byte of the flags.
    edns: Option<(u16, u8)>,
}

/// An answer without what each query has of its own: id, question and OPT.
#[derive(Clone, Debug)]
pub(super) struct Template {
    pub(super) flags: u16,
    /// Of answers, authorities and additionals.
    pub(super) counts: [u16; 3],
    pub(super) records: Vec<u8>,
}

impl Template {
    /// Ask again over TCP.
    pub(super) const TRUNCATED: Self = Self { flags: TRUNCATED, counts: [0; 3], records: Vec::new() };
}

impl<'a> Query<'a> {
    /// `None` for what is not ordinary.
    pub(super) fn read(bytes: &'a [u8]) -> Option<Self> {
        let [id_high, id_low, flags_high, flags_low, 0, 1, 0, 0, 0, 0, 0, additionals, ref body @ ..] = *bytes else {
            return None;
        };
        let (name, rest) = body.split_at_checked(name_length(body)?)?;
        let [kind_high, kind_low, 0, 1, ref rest @ ..] = *rest else { return None };
        let edns = match additionals {
            0 if rest.is_empty() => None,
            1 => Some(read_opt(rest)?),
            _ => return None,
        };
        let [id, flags, kind] =
            [[id_high, id_low], [flags_high, flags_low], [kind_high, kind_low]].map(u16::from_be_bytes);
        let question = body.get(..name.len() + AFTER_NAME_BYTES)?;
        (flags & NO_QUERY == 0).then_some(Self { id, flags, question, name, kind, edns })
    }

    /// Whether who asks takes this answer in a datagram.
    pub(super) fn fits_udp(&self, template: &Template) -> bool {
        let (most, opt) = self.edns.map_or((MIN_UDP_PAYLOAD, 0), |(payload, _)| (payload, OPT_BYTES));
        HEADER_BYTES + self.question.len() + template.records.len() + opt <= usize::from(most)
    }

    /// Appends the answer.
    pub(super) fn answer(&self, template: &Template, out: &mut Vec<u8>) {
        let [answers, authorities, additionals] = template.counts;
        let (flags, opt) = (template.flags | self.flags & REPEATED, u16::from(self.edns.is_some()));
        let header = [self.id, flags, 1, answers, authorities, additionals + opt].map(u16::to_be_bytes);
        out.extend_from_slice(header.as_flattened());
        out.extend_from_slice(self.question);
        out.extend_from_slice(&template.records);
        if let Some((payload, flags)) = self.edns {
            let [high, low] = payload.to_be_bytes();
            out.extend_from_slice(&[0, 0, OPT, high, low, 0, 0, flags & DNSSEC_OK, 0, 0, 0]);
        }
    }
}

/// That of the name which `bytes` begin with, if it has no pointer.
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

/// Its options (cookies, the client's subnet) are passed over: none is answered.
fn read_opt(record: &[u8]) -> Option<(u16, u8)> {
    let [0, 0, OPT, high, low, 0, 0, flags, _, length_high, length_low, ref options @ ..] = *record else {
        return None;
    };
    let payload = u16::from_be_bytes([high, low]).clamp(MIN_UDP_PAYLOAD, MAX_UDP_PAYLOAD);
    (options.len() == usize::from(u16::from_be_bytes([length_high, length_low]))).then_some((payload, flags))
}
