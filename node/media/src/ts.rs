//! Extracts the audio from HLS segments, which are packed audio or MPEG transport streams (ISO/IEC 13818-1). Only what
//! radio needs is parsed: one programme, and its first ADTS AAC or MPEG audio stream.

use bytes::{Bytes, BytesMut};

/// Size of a transport stream packet. Each packet starts with `SYNC`.
pub(crate) const PACKET_BYTES: usize = 188;
pub(crate) const SYNC: u8 = 0x47;
const PAT_PID: u16 = 0;
/// The stream types of MPEG-1 audio, MPEG-2 audio and ADTS AAC.
const AUDIO_STREAM_TYPES: [u8; 3] = [0x03, 0x04, 0x0f];
/// Size of a table section's header: table id, length, id extension, version and section numbers.
const SECTION_HEAD_BYTES: usize = 8;
const CRC_BYTES: usize = 4;
/// Size of the fixed part of a packetized elementary stream (PES) header. Its last byte gives the length of the rest of
/// the header.
const PES_HEAD_BYTES: usize = 9;

/// Extracts the audio from consecutive HLS segments.
#[derive(Debug, Default)]
pub struct SegmentReader {
    /// An incomplete transport stream packet. Unused for packed audio.
    buffer: BytesMut,
    /// Whether the segment is a transport stream; `None` before its first byte.
    is_ts: Option<bool>,
    /// The packet identifier (PID) of the programme map table.
    pmt_pid: Option<u16>,
    /// The packet identifier (PID) of the audio stream.
    audio_pid: Option<u16>,
}

fn pid(bytes: &[u8], at: usize) -> Option<u16> {
    let [high, low] = *bytes.get(at..)?.first_chunk::<2>()?;
    Some(u16::from_be_bytes([high & 0x1f, low]))
}

fn length(bytes: &[u8], at: usize) -> Option<usize> {
    let [high, low] = *bytes.get(at..)?.first_chunk::<2>()?;
    Some(usize::from(u16::from_be_bytes([high & 0x0f, low])))
}

/// Returns the body of the table section in `payload`. The section must start and end in this payload.
fn section(payload: &[u8]) -> Option<&[u8]> {
    let section = payload.get(1 + usize::from(*payload.first()?)..)?;
    let end = 3 + length(section, 1)?;
    section.get(SECTION_HEAD_BYTES..end.checked_sub(CRC_BYTES)?)
}

impl SegmentReader {
    /// Resets the reader for the start of a new segment.
    pub fn begin(&mut self) {
        self.buffer.clear();
        self.is_ts = None;
    }

    /// Parses the segment's next bytes and returns the audio in them.
    pub fn push(&mut self, bytes: &Bytes) -> Bytes {
        let Some(first) = bytes.first() else { return Bytes::new() };
        if !*self.is_ts.get_or_insert(*first == SYNC) {
            return bytes.clone();
        }
        self.buffer.extend_from_slice(bytes);
        let mut audio = BytesMut::new();
        while self.buffer.len() >= PACKET_BYTES {
            if self.buffer.first() == Some(&SYNC) {
                let packet = self.buffer.split_to(PACKET_BYTES);
                audio.extend_from_slice(self.packet(&packet).unwrap_or_default());
            } else {
                drop(self.buffer.split_to(1));
            }
        }
        audio.freeze()
    }

    /// Returns a packet's audio payload, or `None` if it has none.
    fn packet<'a>(&mut self, packet: &'a [u8]) -> Option<&'a [u8]> {
        let (begins, packet_pid, control) = (packet.get(1)? & 0x40 != 0, pid(packet, 1)?, *packet.get(3)?);
        let has_payload = control & 0x10 != 0;
        let adaptation = if control & 0x20 == 0 { 0 } else { 1 + usize::from(*packet.get(4)?) };
        let payload = packet.get(4 + adaptation..).filter(|_| has_payload)?;
        if begins && packet_pid == PAT_PID {
            // Programme number 0 refers to the network information table.
            let mut entries = section(payload)?.chunks_exact(4);
            self.pmt_pid = pid(entries.find(|entry| !entry.starts_with(&[0, 0]))?, 2);
        } else if begins && Some(packet_pid) == self.pmt_pid {
            self.audio_pid = find_audio_pid(section(payload)?);
        } else if Some(packet_pid) == self.audio_pid {
            if !begins {
                return Some(payload);
            }
            let is_pes = payload.starts_with(&[0, 0, 1]);
            let head = PES_HEAD_BYTES + usize::from(*payload.get(PES_HEAD_BYTES - 1)?);
            return payload.get(head..).filter(|_| is_pes);
        }
        None
    }
}

/// Returns the PID of the first supported audio stream in a programme map table.
fn find_audio_pid(listed: &[u8]) -> Option<u16> {
    let mut rest = listed.get(4 + length(listed, 2)?..)?;
    loop {
        let kind = *rest.first()?;
        if AUDIO_STREAM_TYPES.contains(&kind) {
            return pid(rest, 1);
        }
        rest = rest.get(5 + length(rest, 3)?..)?;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Builds a packet, padded with an adaptation field as the standard requires.
    fn packet(pid: u16, begins: bool, payload: &[u8]) -> Vec<u8> {
        let [high, low] = pid.to_be_bytes();
        let fill = PACKET_BYTES - 4 - payload.len();
        let mut out = vec![SYNC, high | if begins { 0x40 } else { 0 }, low, if fill == 0 { 0x10 } else { 0x30 }];
        if fill > 0 {
            out.push(fill as u8 - 1);
            out.extend(std::iter::repeat_n(0xff, fill - 1).enumerate().map(|(n, byte)| if n == 0 { 0 } else { byte }));
        }
        [out, payload.to_vec()].concat()
    }

    fn table(id: u8, listed: &[u8]) -> Vec<u8> {
        let len = (5 + listed.len() + CRC_BYTES) as u8;
        [&[0, id, 0xb0, len, 0, 1, 0xc1, 0, 0][..], listed, &[0; CRC_BYTES]].concat()
    }

    fn pes(data: &[u8]) -> Vec<u8> {
        [&[0, 0, 1, 0xc0, 0, 0, 0x80, 0x80, 5, 1, 2, 3, 4, 5][..], data].concat()
    }

    fn segment() -> Bytes {
        let streams = [0xe1, 0x01, 0xf0, 0, 0x1b, 0xe1, 0x00, 0xf0, 2, 9, 9, 0x0f, 0xe1, 0x01, 0xf0, 0];
        [
            packet(0, true, &table(0, &[0, 0, 0xe0, 0x10, 0, 1, 0xf0, 0x00])),
            packet(0x1000, true, &table(2, &streams)),
            packet(0x100, true, &pes(b"pictures")),
            packet(0x101, true, &pes(b"sou")),
            packet(0x101, false, b"nd "),
            packet(0x101, true, &pes(&[7; 170])),
        ]
        .concat()
        .into()
    }

    #[test]
    fn audio_is_extracted_from_a_transport_stream() {
        let expected = [&b"sound "[..], &[7; 170]].concat();
        for step in [1, 187, 5_000] {
            let mut reader = SegmentReader::default();
            for _ in 0..2 {
                reader.begin();
                let data = segment();
                let parts = (0..data.len()).step_by(step).map(|at| data.slice(at..(at + step).min(data.len())));
                let sound: Vec<u8> = parts.flat_map(|part| reader.push(&part).to_vec()).collect();
                assert_eq!(sound, expected, "in steps of {step}");
            }
        }
    }

    #[test]
    fn packed_audio_passes_unchanged() {
        let mut reader = SegmentReader::default();
        reader.begin();
        assert_eq!(reader.push(&Bytes::from_static(b"ID3")), "ID3");
        assert_eq!(reader.push(&Bytes::from_static(b"Gx")), "Gx");
    }

    proptest! {
        #[test]
        fn nothing_panics(data: Vec<u8>, at in 0..1_200usize, byte: u8) {
            let mut reader = SegmentReader::default();
            reader.push(&[&[SYNC][..], &data].concat().into());
            let mut damaged = segment().to_vec();
            if let Some(place) = damaged.get_mut(at) {
                *place = byte;
            }
            reader.begin();
            reader.push(&damaged.into());
        }
    }
}
