//! Cuts a transport stream into timed frames without changing its packets.

use mpeg2ts_reader::packet::Packet;
use serde::{Deserialize, Serialize};

use super::packet::{TICKS_PER_S, duration_us, elapsed, packets};
use crate::{Cut, FrameKind};

const FRAME_TICKS: i64 = TICKS_PER_S / 10;
/// A frame also ends at this size, because a stream may have no clock.
const FRAME_BYTES: usize = 64 * 1024;
/// The largest step between two program clock references (PCR) that counts as play time. References occur at least ten
/// times per second (§2.7.2), so a larger step is a jump.
const PCR_STEP_MAX: i64 = TICKS_PER_S;
/// If no key frame is marked for this long, any frame is a join point. Not every encoder marks its key frames.
const KEY_FRAME_WAIT_TICKS: i64 = 20 * TICKS_PER_S;

/// Measures play time by the first PID that carries a PCR. Holds that PID and its latest PCR.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct PcrClock(Option<(u16, i64)>);

impl PcrClock {
    /// Returns how far the clock advances in these packets, in microseconds.
    pub(crate) fn advance_us(&mut self, data: &[u8]) -> u32 {
        duration_us(packets(data).filter_map(|packet| self.step(&packet)).sum())
    }

    fn step(&mut self, packet: &Packet<'_>) -> Option<i64> {
        let (pid, now) = (u16::from(packet.pid()), packet.adaptation_field()?.pcr().ok()?.base() as i64);
        let (_, before) = Some(self.0.get_or_insert((pid, now))).filter(|(first, _)| *first == pid)?;
        Some(elapsed(std::mem::replace(before, now), now)).filter(|step| (0..=PCR_STEP_MAX).contains(step))
    }
}

/// Groups packets into frames. Join points are the key frames that the source marks.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Passthrough {
    video_pid: Option<u16>,
    clock: PcrClock,
    data: Vec<u8>,
    ticks: i64,
    starts_with_key: bool,
    /// How much longer to wait for the next marked key frame.
    key_wait_ticks: i64,
}

impl Passthrough {
    pub(super) fn new(video_pid: Option<u16>) -> Self {
        Self { video_pid, ..Self::default() }
    }

    pub(super) fn push(&mut self, packet: &Packet<'_>, cuts: &mut Vec<Cut>) {
        self.ticks += self.clock.step(packet).unwrap_or(0);
        let is_key = Some(packet.pid().into()) == self.video_pid
            && packet.adaptation_field().is_some_and(|field| field.random_access_indicator());
        if is_key || self.ticks >= FRAME_TICKS || self.data.len() >= FRAME_BYTES {
            cuts.extend(self.finish());
        }
        if is_key {
            (self.starts_with_key, self.key_wait_ticks) = (true, KEY_FRAME_WAIT_TICKS);
        }
        self.data.extend_from_slice(packet.buffer());
    }

    /// Ends the current frame.
    pub(super) fn finish(&mut self) -> Option<Cut> {
        let is_join = std::mem::take(&mut self.starts_with_key) || self.key_wait_ticks == 0;
        let (data, ticks) = (std::mem::take(&mut self.data), std::mem::take(&mut self.ticks));
        self.key_wait_ticks = (self.key_wait_ticks - ticks).max(0);
        let kind = if is_join { FrameKind::Join } else { FrameKind::Continue };
        (!data.is_empty()).then(|| Cut { kind, duration_us: duration_us(ticks), data: data.into() })
    }
}
