//! Finds the packets and the programme of a transport stream, and chooses how the stream is cut.

use autoradio_description::StreamDescription;
use bytes::{Buf, BytesMut};
use mpeg2ts_reader::packet::Packet;
use serde::{Deserialize, Serialize};

use super::{
    packet::{PACKET_BYTES, SYNC, packets},
    passthrough::{Passthrough, PcrClock},
    programme::{Checksums, Programme, TableReader},
    remux::Remuxer,
};
use crate::Cut;

/// The distances between packets: plain, with Blu-ray's time codes, and with DVB's error correction.
const STRIDES: [usize; 3] = [PACKET_BYTES, 192, 204];
/// How many sync bytes in a row identify the packets.
const SYNCS: usize = 3;
/// How much is buffered until the tables arrive. They repeat twice a second, and this is more at the highest bit rate.
const UNDECIDED_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Packets count as skipped once they have given no frame for this long, or for this many bytes. Until then, the
/// source may have started between two key frames.
const FRAMELESS_US_MAX: u64 = 30_000_000;
const FRAMELESS_BYTES_MAX: usize = 32 * 1024 * 1024;

#[derive(Debug, Serialize, Deserialize)]
enum Mode {
    Remux(Box<Remuxer>),
    Passthrough(Passthrough),
}

/// Splits MPEG-TS into frames.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct TsParser {
    held: BytesMut,
    /// The distance between packets. `None` while the parser searches for them.
    stride: Option<usize>,
    tables: TableReader,
    programme: Option<Programme>,
    /// The packets that arrived before the programme was known.
    undecided: Vec<u8>,
    mode: Option<Mode>,
    clock: PcrClock,
    frameless_us: u64,
    frameless_bytes: usize,
    skipped: u64,
}

impl TsParser {
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Vec<Cut> {
        let (mut held, mut cuts) = (std::mem::take(&mut self.held), Vec::new());
        held.extend_from_slice(bytes);
        while held.len() >= self.stride.unwrap_or((SYNCS - 1) * STRIDES[2] + 1) {
            let repeats = |stride: &usize| held.iter().step_by(*stride).take(SYNCS).all(|byte| *byte == SYNC);
            let packet = Packet::try_new(&held[..PACKET_BYTES]);
            self.stride = packet.as_ref().and_then(|_| self.stride.or_else(|| STRIDES.into_iter().find(repeats)));
            if let Some((packet, stride)) = packet.zip(self.stride) {
                self.read(&packet, &mut cuts);
                held.advance(stride);
            } else {
                let junk = memchr::memchr(SYNC, &held[1..]).map_or(held.len(), |at| at + 1);
                self.skipped += junk as u64;
                held.advance(junk);
            }
        }
        self.held = held;
        cuts
    }

    pub(crate) fn finish(&mut self) -> Vec<Cut> {
        let mut cuts = Vec::new();
        if self.mode.is_none() {
            self.choose_mode(&mut cuts);
        }
        let rest = std::mem::take(&mut self.held);
        self.skipped += rest.len() as u64;
        // Junk at the end may have replaced packets, whether or not it has been skipped yet.
        self.finish_mode(!rest.is_empty() || self.stride.is_none(), &mut cuts);
        cuts
    }

    pub(crate) fn describe(&self) -> StreamDescription {
        match &self.mode {
            Some(Mode::Remux(remuxer)) => remuxer.describe(),
            _ => self.programme.as_ref().map(Programme::describe).unwrap_or_default(),
        }
    }

    pub(crate) fn skipped_bytes(&self) -> u64 {
        self.skipped
    }

    fn read(&mut self, packet: &Packet<'_>, cuts: &mut Vec<Cut>) {
        let count = cuts.len();
        let programme = self.tables.push(packet, Checksums::Verify).map(Programme::with_main_streams_first);
        if let Some(programme) = programme.filter(|new| Some(new) != self.programme.as_ref()) {
            let keeps_video = programme.can_be_remuxed()
                && self.programme.as_ref().is_some_and(|old| old.video_pid() == programme.video_pid());
            self.programme = Some(programme.clone());
            match &mut self.mode {
                Some(Mode::Remux(remuxer)) if keeps_video => remuxer.set_programme(programme),
                _ => self.choose_mode(cuts),
            }
        } else if self.undecided.len() >= UNDECIDED_BYTES_MAX {
            self.choose_mode(cuts);
        }
        self.forward(packet, cuts);
        self.frameless_us += u64::from(self.clock.advance_us(packet.buffer()));
        self.frameless_bytes += PACKET_BYTES;
        if cuts.len() > count {
            (self.frameless_us, self.frameless_bytes) = (0, 0);
        } else if self.frameless_us > FRAMELESS_US_MAX || self.frameless_bytes > FRAMELESS_BYTES_MAX {
            self.skipped += PACKET_BYTES as u64;
        }
    }

    fn choose_mode(&mut self, cuts: &mut Vec<Cut>) {
        self.finish_mode(false, cuts);
        self.mode = Some(match &self.programme {
            Some(programme) if programme.can_be_remuxed() => Mode::Remux(Box::new(Remuxer::new(programme.clone()))),
            programme => Mode::Passthrough(Passthrough::new(programme.as_ref().and_then(Programme::video_pid))),
        });
        packets(&std::mem::take(&mut self.undecided)).for_each(|packet| self.forward(&packet, cuts));
    }

    fn forward(&mut self, packet: &Packet<'_>, cuts: &mut Vec<Cut>) {
        match &mut self.mode {
            Some(Mode::Remux(remuxer)) => remuxer.push(packet, cuts),
            Some(Mode::Passthrough(passthrough)) => passthrough.push(packet, cuts),
            None => self.undecided.extend_from_slice(packet.buffer()),
        }
    }

    fn finish_mode(&mut self, is_truncated: bool, cuts: &mut Vec<Cut>) {
        match &mut self.mode {
            Some(Mode::Remux(remuxer)) => remuxer.finish(is_truncated, cuts),
            Some(Mode::Passthrough(passthrough)) => cuts.extend(passthrough.finish()),
            None => {}
        }
    }
}
