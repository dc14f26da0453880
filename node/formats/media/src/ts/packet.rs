//! Writes transport packets, and numbers them.

use std::collections::BTreeMap;

use mpeg2ts_reader::packet::Packet;
use serde::{Deserialize, Serialize};

/// Size of a transport stream packet. Each packet starts with `SYNC`.
pub const PACKET_BYTES: usize = Packet::SIZE;
pub(crate) const SYNC: u8 = Packet::SYNC_BYTE;
pub(crate) const TICKS_PER_S: i64 = 90_000;
pub(super) const HEAD_BYTES: usize = 4;
pub(super) const PAYLOAD_BYTES: usize = PACKET_BYTES - HEAD_BYTES;
/// Players ignore packets with this PID.
pub(super) const NULL_PID: u16 = 0x1fff;
/// Time stamps have 33 bits, and wrap after 26.5 hours.
const TIME_BITS: u32 = 33;

/// The ticks from one time stamp to another, by the shorter way around the wrapping clock.
pub(crate) fn elapsed(from: i64, to: i64) -> i64 {
    to.wrapping_sub(from) << (i64::BITS - TIME_BITS) >> (i64::BITS - TIME_BITS)
}

/// Converts a frame's duration to the nearest microsecond.
pub(super) fn duration_us(ticks: i64) -> u32 {
    u32::try_from((ticks.clamp(0, 3_600 * TICKS_PER_S) * 1_000_000 + TICKS_PER_S / 2) / TICKS_PER_S).unwrap_or(u32::MAX)
}

/// The packets of data that starts at a packet boundary.
pub(super) fn packets(data: &[u8]) -> impl Iterator<Item = Packet<'_>> {
    data.as_chunks::<PACKET_BYTES>().0.iter().filter_map(|bytes| Packet::try_new(bytes))
}

/// Writes `payload` in as many packets as it needs. `adaptation` is the first packet's adaptation field.
pub(super) fn put(out: &mut Vec<u8>, pid: u16, mut adaptation: &[u8], mut payload: &[u8]) {
    let mut starts_unit = !payload.is_empty() && pid != NULL_PID;
    while !payload.is_empty() || !adaptation.is_empty() {
        let room = PAYLOAD_BYTES - if adaptation.is_empty() { 0 } else { 1 + adaptation.len() };
        let (part, rest) = payload.split_at(room.min(payload.len()));
        let (field_bytes, [high, low]) = (PAYLOAD_BYTES - part.len(), pid.to_be_bytes());
        let control = u8::from(field_bytes > 0) << 5 | u8::from(!part.is_empty()) << 4;
        out.extend([SYNC, u8::from(starts_unit) << 6 | high, low, control]);
        if field_bytes > 0 {
            let end = out.len() + field_bytes;
            out.push(field_bytes as u8 - 1);
            out.extend_from_slice(if adaptation.is_empty() { &[0] } else { adaptation });
            out.resize(end, 0xff);
        }
        out.extend_from_slice(part);
        (starts_unit, adaptation, payload) = (false, &[], rest);
    }
}

/// The most recent continuity counter of each PID.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Counters(BTreeMap<u16, u8>);

impl Counters {
    /// Continues after these packets.
    pub(crate) fn follow(&mut self, data: &[u8]) {
        self.0.extend(packets(data).map(|packet| (u16::from(packet.pid()), packet.continuity_counter().count())));
    }

    /// Writes the next counters into these packets.
    pub(crate) fn number(&mut self, data: &mut [u8]) {
        for bytes in data.as_chunks_mut::<PACKET_BYTES>().0 {
            let Some(packet) = Packet::try_new(bytes) else { continue };
            let counter = self.0.entry(packet.pid().into()).or_insert(15);
            *counter = (*counter + u8::from(packet.adaptation_control().has_payload())) & 15;
            bytes[3] = bytes[3] & 0xf0 | *counter;
        }
    }
}
