//! The frames of a remuxed stream.
//!
//! A frame starts with a packet that holds only the program clock reference (PCR) and a signature. The PCR gives the
//! frame's start time. The programme's tables may follow, and then whole PES packets, one after another.

use bytes::Bytes;
use mpeg2ts_reader::packet::Packet;

use super::{
    packet::{self, PACKET_BYTES, TICKS_PER_S, elapsed, packets},
    pes::{self, Assembler, Unit},
    programme::{AUDIO, FIRST_PID, VIDEO},
};

/// How long before its decoding time a frame is delivered, by the PCR. ffmpeg's muxer uses the same delay.
pub(super) const PCR_DELAY: i64 = TICKS_PER_S * 7 / 10;
/// The private data that distinguishes these frames from packets that were passed through.
const SIGNATURE: &[u8] = b"autoradio";
/// The adaptation field's flags for a PCR and for private data.
const FLAGS: u8 = 0x12;

/// Writes the first packet of a frame.
pub(super) fn put_start(out: &mut Vec<u8>, start: i64) {
    // The base is followed by six reserved bits and an extension of 0.
    let pcr = (start.wrapping_sub(PCR_DELAY) << 15 | 0x7e00).to_be_bytes();
    packet::put(out, FIRST_PID, &[&[FLAGS], &pcr[2..], &[SIGNATURE.len() as u8], SIGNATURE].concat(), &[]);
}

/// The time at which a frame starts, or `None` for other data.
pub(crate) fn start(frame: &[u8]) -> Option<i64> {
    let field = Packet::try_new(frame.get(..PACKET_BYTES)?)?.adaptation_field()?;
    field.transport_private_data().ok().filter(|data| *data == SIGNATURE)?;
    Some(field.pcr().ok()?.base() as i64 + PCR_DELAY)
}

/// The same frame with all its times moved, so that it starts at `to`. It must be numbered again.
pub(crate) fn with_start(frame: &Bytes, to: i64) -> Bytes {
    let Some(from) = start(frame) else { return frame.clone() };
    let mut out = Vec::with_capacity(frame.len());
    put_start(&mut out, to);
    out.extend_from_slice(&frame[PACKET_BYTES..]);
    for bytes in out.as_chunks_mut::<PACKET_BYTES>().0 {
        let first = Packet::try_new(bytes).filter(Packet::payload_unit_start_indicator);
        if let Some(len) = first.and_then(|packet| packet.payload().map(<[u8]>::len)) {
            pes::shift(&mut bytes[PACKET_BYTES - len..], elapsed(from, to));
        }
    }
    out.into()
}

/// A frame that holds only these audio packets, each with its time. It is not numbered.
pub(crate) fn of_audio(start: i64, audio: impl Iterator<Item = (i64, Bytes)>) -> Bytes {
    let mut out = Vec::new();
    put_start(&mut out, start);
    audio.for_each(|(time, data)| Unit::audio(time, data).put(&mut out));
    out.into()
}

/// A frame's pictures, followed by the packets of its main audio stream.
pub(crate) fn units(frame: &[u8]) -> Vec<Unit> {
    let mut units = Vec::new();
    for stream in [VIDEO, AUDIO] {
        let mut assembler = Assembler::default();
        for packet in packets(frame).filter(|packet| u16::from(packet.pid()) == FIRST_PID + u16::from(stream)) {
            assembler.push(stream, &packet, &mut units);
        }
        units.extend(assembler.finish(stream));
    }
    units
}
