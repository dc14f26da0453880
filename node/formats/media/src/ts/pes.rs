//! Reads and writes the packets of a packetized elementary stream (PES).

use bytes::Bytes;
use mpeg2ts_reader::{
    packet::Packet,
    pes::{PesContents, PesHeader, PesLength, PtsDts, Timestamp},
};
use serde::{Deserialize, Serialize};

use super::{
    packet,
    programme::{AUDIO, FIRST_PID, VIDEO},
};

/// The largest picture. It is enough for a 4K key frame, and leaves room in a sender's message for the packet headers.
pub(super) const UNIT_BYTES_MAX: usize = 3 * 1024 * 1024;
/// The start code, the stream id and the length.
const FIXED_BYTES: usize = 6;
const FLAGS_AT: usize = 7;
const TIMES_AT: usize = 9;
const TIME_BYTES: usize = 5;
const VIDEO_ID: u8 = 0xe0;
const AUDIO_ID: u8 = 0xc0;
/// The adaptation field of a key frame: only the random access indicator.
const RANDOM_ACCESS: &[u8] = &[0x40];

/// A picture, an audio packet, or a PES packet of another stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Unit {
    /// The stream's index in the remuxed programme.
    pub(crate) stream: u8,
    /// The PES stream id.
    pub(super) id: u8,
    /// The presentation time.
    pub(crate) pts: i64,
    /// The decoding time.
    pub(super) dts: i64,
    /// If false, `pts` and `dts` mean nothing, and the data continues the stream's previous unit.
    pub(super) is_timed: bool,
    pub(crate) is_key: bool,
    pub(crate) data: Bytes,
}

impl Unit {
    pub(super) fn picture(dts: i64, pts: i64, is_key: bool, data: Vec<u8>) -> Self {
        Self { stream: VIDEO, id: VIDEO_ID, pts, dts, is_timed: true, is_key, data: data.into() }
    }

    pub(super) fn audio(pts: i64, data: Bytes) -> Self {
        Self { stream: AUDIO, id: AUDIO_ID, pts, dts: pts, is_timed: true, is_key: false, data }
    }

    /// Writes the unit as one PES packet. The continuity counters are left at 0.
    pub(super) fn put(&self, out: &mut Vec<u8>) {
        let (flags, times) = match self.is_timed {
            false => (0, Vec::new()),
            true if self.pts == self.dts => (0x80, time_stamp(2, self.pts).to_vec()),
            true => (0xc0, [time_stamp(3, self.pts), time_stamp(1, self.dts)].concat()),
        };
        // A length of 0 means that the packet lasts until the next one starts.
        let [high, low] =
            u16::try_from(TIMES_AT - FIXED_BYTES + times.len() + self.data.len()).unwrap_or(0).to_be_bytes();
        let head = [0, 0, 1, self.id, high, low, 0x80, flags, times.len() as u8];
        let adaptation = if self.is_key { RANDOM_ACCESS } else { &[] };
        packet::put(out, FIRST_PID + u16::from(self.stream), adaptation, &[&head[..], &times, &self.data].concat());
    }
}

/// Encodes a time stamp, with a marker bit after each of its three parts (§2.4.3.7).
fn time_stamp(prefix: u8, time: i64) -> [u8; TIME_BYTES] {
    let byte = |shift: u32| (time >> shift) as u8;
    [prefix << 4 | byte(29) & 0x0e | 1, byte(22), byte(14) | 1, byte(7), byte(0) << 1 | 1]
}

/// Adds `ticks` to the time stamps of the PES packet that starts in `payload`. Other data is not changed.
pub(super) fn shift(payload: &mut [u8], ticks: i64) {
    if !payload.starts_with(&[0, 0, 1]) || payload.len() < TIMES_AT {
        return;
    }
    let count = (payload[FLAGS_AT] >> 6).count_ones() as usize;
    for field in payload[TIMES_AT..].as_chunks_mut::<TIME_BYTES>().0.iter_mut().take(count) {
        if let Ok(time) = Timestamp::from_bytes(field) {
            *field = time_stamp(field[0] >> 4, ticks.wrapping_add_unsigned(time.value()));
        }
    }
}

/// Collects the transport packets of one stream into PES packets.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Assembler {
    data: Vec<u8>,
    is_key: bool,
    counter: u8,
}

impl Assembler {
    /// Adds a transport packet, and appends the units that it completes to `units`.
    pub(super) fn push(&mut self, stream: u8, packet: &Packet<'_>, units: &mut Vec<Unit>) {
        let Some(payload) = packet.payload() else { return };
        let counter = packet.continuity_counter().count();
        // The standard allows sending a packet twice.
        let is_duplicate = std::mem::replace(&mut self.counter, counter) == counter && self.data.ends_with(payload);
        if is_duplicate {
            return;
        } else if packet.payload_unit_start_indicator() {
            units.extend(self.finish(stream));
            self.is_key = packet.adaptation_field().is_some_and(|field| field.random_access_indicator());
        } else if self.data.is_empty() || self.data.len() > UNIT_BYTES_MAX {
            self.data = Vec::new();
            return;
        }
        self.data.extend_from_slice(payload);
        if self.stated_len().is_some_and(|len| self.data.len() >= len) {
            units.extend(self.finish(stream));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.data.is_empty()
    }

    /// Whether an incomplete PES packet has a time stamp.
    pub(super) fn is_timed(&self) -> bool {
        self.data.get(FLAGS_AT).is_some_and(|flags| flags >> 7 == 1)
    }

    fn stated_len(&self) -> Option<usize> {
        match PesHeader::from_bytes(&self.data)?.pes_packet_length() {
            PesLength::Bounded(len) => Some(FIXED_BYTES + usize::from(len.get())),
            PesLength::Unbounded => None,
        }
    }

    /// Ends the current PES packet. Returns `None` if it is malformed or shorter than its header states.
    pub(super) fn finish(&mut self, stream: u8) -> Option<Unit> {
        let len = self.stated_len().unwrap_or(self.data.len());
        let data = Bytes::from(std::mem::take(&mut self.data));
        let PesContents::Parsed(Some(contents)) = PesHeader::from_bytes(data.get(..len)?)?.contents() else {
            return None;
        };
        let times = match contents.pts_dts() {
            Ok(PtsDts::PtsOnly(Ok(pts))) => Some((pts, pts)),
            Ok(PtsDts::Both { pts: Ok(pts), dts: Ok(dts) }) => Some((pts, dts)),
            _ => None,
        };
        let (pts, dts) = times.map_or((0, 0), |(pts, dts)| (pts.value() as i64, dts.value() as i64));
        let (id, is_timed, is_key) = (data[3], times.is_some(), self.is_key);
        Some(Unit { stream, id, pts, dts, is_timed, is_key, data: data.slice_ref(contents.payload()) })
    }
}
