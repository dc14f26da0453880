//! Groups interleaved pictures and audio packets into timed frames.

use serde::{Deserialize, Serialize};

use super::{
    frame,
    header::{AudioFormat, Header},
    packet::{Counters, TICKS_PER_S, duration_us, elapsed},
    pes::Unit,
    programme::Programme,
};
use crate::{
    Cut, FrameKind,
    aac_config::Extension,
    h264::{self, ParameterSets},
};

/// A frame ends at the first unit after this time. Each frame has a PCR, and the standard requires one every 100 ms.
const FRAME_TICKS: i64 = TICKS_PER_S * 75 / 1_000;
/// A join point lasts up to this long until it has an audio packet, because a splice aligns the stream by that packet.
const AUDIO_WAIT_TICKS: i64 = TICKS_PER_S;
/// A frame also ends at the first unit after this size, which is 75 ms at 55 Mbit/s.
const FRAME_BYTES: usize = 512 * 1024;
/// A longer step in time is not counted as play time. It remains only if the aligner could not fill it.
const STEP_TICKS_MAX: i64 = 10 * TICKS_PER_S;
/// The tables are repeated after this many frames, for players that join at any byte, as they do at Icecast.
const TABLES_EVERY: u8 = 4;

#[derive(Debug, Serialize, Deserialize)]
struct OpenFrame {
    start: i64,
    kind: FrameKind,
    awaits_audio: bool,
    data: Vec<u8>,
}

/// Writes the frames of a remuxed stream. Everything before the first key frame is dropped.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Cutter {
    pub(super) programme: Programme,
    /// The audio format for the next header.
    pub(super) audio: Option<AudioFormat>,
    #[serde(default)]
    pub(super) extension: Option<Extension>,
    pub(super) header: Header,
    /// The frames that are complete.
    pub(super) cuts: Vec<Cut>,
    sets: ParameterSets,
    open: Option<OpenFrame>,
    counters: Counters,
    /// The number of frames since the tables were last written.
    since_tables: u8,
    /// The newest picture's decoding time, and the time since the picture before it.
    last_picture: Option<(i64, i64)>,
}

impl Cutter {
    pub(super) fn new(programme: Programme) -> Self {
        Self { programme, ..Self::default() }
    }

    /// Changes the streams other than the video. The header follows at the next key frame.
    pub(super) fn set_programme(&mut self, programme: Programme) {
        self.open.iter_mut().for_each(|open| programme.put_tables(&mut open.data));
        (self.programme, self.audio, self.extension) = (programme, None, None);
    }

    pub(super) fn push_picture(&mut self, dts: i64, pts: i64, data: &[u8]) {
        let units = h264::split_annex_b(data);
        self.sets.update(&units);
        let is_key = h264::is_key_frame(&units) && self.sets.is_complete();
        let picture =
            Unit::picture(dts, pts, is_key, h264::annex_b(&if is_key { self.sets.complete(units) } else { units }));
        let step = self.last_picture.map_or(0, |(last, _)| elapsed(last, dts));
        let offset = self.offset(dts);
        let is_jump = self.open.is_some() && offset.is_none();
        if is_key || is_jump || self.is_full(offset) {
            let start = self.close(offset).unwrap_or(dts);
            self.begin(start, is_key);
        }
        self.last_picture = Some((dts, if is_jump { 0 } else { step }));
        self.put(&picture);
    }

    /// Adds a packet of the main audio stream.
    pub(super) fn push_audio(&mut self, unit: &Unit) {
        if self.open.is_some() && self.offset(unit.dts).is_none() {
            self.close(None);
            self.begin(unit.dts, false);
        }
        self.push_at(self.offset(unit.dts).unwrap_or(0), unit);
        self.open.iter_mut().for_each(|open| open.awaits_audio = false);
    }

    /// Adds a unit of any other stream. Its time does not affect the frames.
    pub(super) fn push_other(&mut self, unit: &Unit) {
        self.push_at(0, unit);
    }

    pub(super) fn finish(&mut self) {
        self.close(None);
    }

    fn push_at(&mut self, offset: i64, unit: &Unit) {
        if self.is_full(Some(offset))
            && let Some(start) = self.close(Some(offset))
        {
            self.begin(start, false);
        }
        self.put(unit);
    }

    fn put(&mut self, unit: &Unit) {
        if let Some(open) = &mut self.open {
            unit.put(&mut open.data);
        }
    }

    /// The time since the open frame's start. `None` if there is no such frame, or if the source's clock has jumped.
    fn offset(&self, time: i64) -> Option<i64> {
        Some(elapsed(self.open.as_ref()?.start, time)).filter(|offset| offset.abs() <= STEP_TICKS_MAX)
    }

    fn is_full(&self, offset: Option<i64>) -> bool {
        self.open.as_ref().is_some_and(|open| match open.awaits_audio {
            true => offset >= Some(AUDIO_WAIT_TICKS) || open.data.len() >= 2 * FRAME_BYTES,
            false => offset >= Some(FRAME_TICKS) || open.data.len() >= FRAME_BYTES,
        })
    }

    /// Ends the open frame after `ticks` and returns its end. Without `ticks`, it lasts as long as its pictures.
    fn close(&mut self, ticks: Option<i64>) -> Option<i64> {
        let estimate = self.last_picture.and_then(|(dts, step)| self.offset(dts + step)).filter(|it| *it > 0);
        let OpenFrame { start, kind, mut data, .. } = self.open.take()?;
        // A duration of 0 would mean "unknown".
        let duration = ticks.or(estimate).unwrap_or(0).max(1);
        self.counters.number(&mut data);
        self.cuts.push(Cut { kind, duration_us: duration_us(duration), data: data.into_boxed_slice().into() });
        ticks.map(|_| start + duration)
    }

    fn begin(&mut self, start: i64, is_key: bool) {
        if is_key {
            let kinds = self.programme.streams.iter().map(|stream| stream.kind).collect();
            let size = self.sets.size().unwrap_or_default();
            let header = Header { size, audio: self.audio, kinds, extension: self.extension };
            self.cuts.extend((header != self.header).then(|| header.cut()));
            self.header = header;
        }
        let mut data = Vec::new();
        frame::put_start(&mut data, start);
        self.since_tables = if is_key { 0 } else { (self.since_tables + 1) % TABLES_EVERY };
        if self.since_tables == 0 {
            self.programme.put_tables(&mut data);
        }
        let kind = if is_key { FrameKind::Join } else { FrameKind::Continue };
        self.open = Some(OpenFrame { start, kind, awaits_audio: is_key && self.audio.is_some(), data });
    }
}
