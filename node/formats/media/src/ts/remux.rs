//! Splits a programme with H.264 into pictures and audio packets, and passes them on to be written as frames.

use autoradio_description::StreamDescription;
use bytes::{Buf, Bytes, BytesMut};
use mpeg2ts_reader::packet::Packet;
use serde::{Deserialize, Serialize};

use super::{
    cutter::Cutter,
    frame::PCR_DELAY,
    header::AudioFormat,
    packet::{TICKS_PER_S, elapsed},
    pes::{Assembler, UNIT_BYTES_MAX, Unit},
    programme::{AUDIO, Programme, VIDEO},
    sound::{ExtensionProbe, silence_like},
};
use crate::{
    Container, Cut, FLICKS_PER_S,
    adts::Adts,
    align::{Aligner, Item, Role},
    blank,
    demux::frame_header,
    h264::{self, Slice},
    mp3::MpegAudio,
    sync::Codec,
};

/// Added to all time stamps, so that the PCR of a stream that starts at time 0 does not start by wrapping.
const START_TICKS: i64 = 2 * PCR_DELAY;
/// Only the next picture shows where a picture ends. It also counts as complete once this much sound has followed it.
const PICTURE_END_TICKS: f64 = TICKS_PER_S as f64;
/// The most audio packets that wait for the end of a picture: more than a second of them.
const LATER_PACKETS_MAX: usize = 100;
/// No encoder shows a picture longer after decoding it.
const DELAY_TICKS_MAX: i64 = 10 * TICKS_PER_S;

/// Remuxes one programme.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Remuxer {
    assemblers: Vec<Assembler>,
    /// The newest picture, which the next PES packet may continue.
    picture: Option<Unit>,
    /// The sound that has arrived since that picture began. The aligner needs both in the order of their arrival.
    #[serde(default)]
    later_sound: Vec<Item>,
    /// The start of an audio packet that the next PES packet continues.
    audio: BytesMut,
    /// The time of the next audio packet.
    audio_time: Option<i64>,
    aligner: Aligner,
    cutter: Cutter,
    /// The newest time stamp, on a clock that does not wrap.
    #[serde(default)]
    time: Option<i64>,
    /// The length of the sound since the last transport packet with video.
    #[serde(default)]
    sound_ticks: f64,
    #[serde(default)]
    probe: Option<ExtensionProbe>,
}

fn new_aligner() -> Aligner {
    Aligner::new(TICKS_PER_S, false, Some(h264::annex_b(&blank::H264_UNITS).into()))
}

impl Remuxer {
    pub(super) fn new(programme: Programme) -> Self {
        Self {
            assemblers: programme.streams.iter().map(|_| Assembler::default()).collect(),
            picture: None,
            later_sound: Vec::new(),
            audio: BytesMut::new(),
            audio_time: None,
            aligner: new_aligner(),
            cutter: Cutter::new(programme),
            time: None,
            sound_ticks: 0.0,
            probe: None,
        }
    }

    pub(super) fn describe(&self) -> StreamDescription {
        self.cutter.header.describe()
    }

    /// Continues the video with other streams beside it.
    pub(super) fn set_programme(&mut self, programme: Programme) {
        self.write(true);
        self.assemblers.truncate(1);
        self.assemblers.resize_with(programme.streams.len(), Assembler::default);
        (self.audio, self.audio_time, self.probe) = (BytesMut::new(), None, None);
        self.aligner.set_silence(None);
        self.cutter.set_programme(programme);
    }

    pub(super) fn push(&mut self, packet: &Packet<'_>, cuts: &mut Vec<Cut>) {
        let Some(stream) = self.cutter.programme.streams.iter().position(|it| it.pid == u16::from(packet.pid())) else {
            return;
        };
        let mut units = Vec::new();
        self.assemblers[stream].push(stream as u8, packet, &mut units);
        let is_video = stream == usize::from(VIDEO) && packet.payload().is_some();
        self.sound_ticks = if is_video { 0.0 } else { self.sound_ticks };
        units.into_iter().for_each(|unit| self.route(unit));
        if is_video && packet.payload_unit_start_indicator() && self.assemblers[stream].is_timed() {
            self.end_picture();
        }
        cuts.append(&mut self.cutter.cuts);
    }

    /// Writes out everything that is buffered. If `is_truncated`, the stream ended in the middle of a picture.
    pub(super) fn finish(&mut self, is_truncated: bool, cuts: &mut Vec<Cut>) {
        let units: Vec<_> = (0..).zip(&mut self.assemblers).filter_map(|(stream, it)| it.finish(stream)).collect();
        units.into_iter().filter(|_| !is_truncated).for_each(|unit| self.route(unit));
        self.end_picture();
        self.write(true);
        self.cutter.finish();
        cuts.append(&mut self.cutter.cuts);
    }

    fn route(&mut self, unit: Unit) {
        let unit = Unit { pts: unit.pts + START_TICKS, dts: unit.dts + START_TICKS, ..unit };
        match (unit.stream, self.cutter.programme.audio_container()) {
            (VIDEO, _) => self.push_video(unit),
            (AUDIO, Some(container)) => self.push_audio(container, &unit),
            _ => {
                let offset = self.aligner.offset();
                self.cutter.push_other(&Unit { pts: unit.pts + offset, dts: unit.dts + offset, ..unit });
            }
        }
        if self.sound_ticks >= PICTURE_END_TICKS {
            self.sound_ticks = 0.0;
            self.assemblers[usize::from(VIDEO)].finish(VIDEO).into_iter().for_each(|unit| self.route(unit));
            self.end_picture();
        }
        let has_picture = self.picture.is_some() || !self.assemblers[usize::from(VIDEO)].is_empty();
        if !has_picture || self.later_sound.len() > LATER_PACKETS_MAX {
            self.queue_sound();
        }
        // The first header must wait until the audio's format is known.
        if self.probe.as_ref().is_none_or(ExtensionProbe::is_done) || self.aligner.is_overdue() {
            self.write(false);
        }
    }

    fn push_video(&mut self, unit: Unit) {
        if unit.is_timed {
            self.end_picture();
        }
        self.picture = match self.picture.take().filter(|it| it.data.len() + unit.data.len() <= UNIT_BYTES_MAX) {
            Some(start) => {
                let mut data = BytesMut::from(start.data);
                data.extend_from_slice(&unit.data);
                let (pts, dts) = if unit.is_timed { (unit.pts, unit.dts) } else { (start.pts, start.dts) };
                Some(Unit { data: data.freeze(), pts, dts, ..start })
            }
            None => unit.is_timed.then_some(unit),
        };
    }

    /// Passes the newest picture on. Parameter sets without a picture stay, and become the start of the next one.
    fn end_picture(&mut self) {
        let slice = self.picture.as_ref().and_then(|picture| Slice::of_annex_b(&picture.data));
        if let Some((slice, picture)) = slice.and_then(|slice| Some((slice, self.picture.take()?))) {
            self.queue_picture(picture, slice);
            self.queue_sound();
        }
    }

    fn queue_sound(&mut self) {
        self.later_sound.drain(..).for_each(|item| self.aligner.push(item));
    }

    fn queue_picture(&mut self, Unit { dts, pts, data, .. }: Unit, slice: Slice) {
        let role = match slice {
            Slice::Idr => Role::Refresh,
            Slice::Other if h264::is_key_frame(&h264::split_annex_b(&data)) => Role::Recovery,
            Slice::Other => Role::Picture,
        };
        let time = self.unwrapped(dts);
        self.aligner.push(Item { role, time, delay: elapsed(dts, pts).clamp(-DELAY_TICKS_MAX, DELAY_TICKS_MAX), data });
    }

    fn unwrapped(&mut self, stamp: i64) -> i64 {
        *self.time.insert(self.time.map_or(stamp, |time| time + elapsed(time, stamp)))
    }

    fn push_audio(&mut self, container: Container, unit: &Unit) {
        let is_partial =
            if container == Container::Adts { Adts::is_partial_header } else { MpegAudio::is_partial_header };
        let mut stated_time = unit.is_timed.then_some(unit.pts);
        self.audio.extend_from_slice(&unit.data);
        while !self.audio.is_empty() {
            // The PES packet's time belongs to the first audio packet that starts in it.
            if self.audio.len() <= unit.data.len() {
                self.audio_time = stated_time.take().or(self.audio_time);
            }
            match frame_header(container, &self.audio) {
                Some(header) if header.len > self.audio.len() => break,
                Some(header) => {
                    let packet = Bytes::copy_from_slice(&self.audio.split_to(header.len));
                    let Some(stamp) = self.audio_time else { continue };
                    let ticks = f64::from(header.samples) * TICKS_PER_S as f64 / f64::from(header.rate_hz);
                    (self.audio_time, self.sound_ticks) =
                        (Some(stamp + ticks.round() as i64), self.sound_ticks + ticks);
                    self.follow_format(container, &packet, header.rate_hz);
                    let time = self.unwrapped(stamp);
                    self.later_sound.push(Item::new(Role::Sound(ticks), time, packet));
                }
                None if is_partial(&self.audio) => break,
                None => self.audio.advance(1),
            }
        }
    }

    fn follow_format(&mut self, container: Container, packet: &Bytes, rate_hz: u32) {
        let format = AudioFormat::of(container, packet);
        if std::mem::replace(&mut self.cutter.audio, format) != format || self.probe.is_none() {
            let ticks = |flicks: i64| (flicks * TICKS_PER_S) as f64 / FLICKS_PER_S as f64;
            self.aligner.set_silence(silence_like(container, packet).map(|(data, flicks)| (data, ticks(flicks))));
            let stream = self.cutter.programme.streams.get(usize::from(AUDIO));
            self.probe = Some(ExtensionProbe::new(stream, container, rate_hz));
        }
        self.probe.iter_mut().for_each(|probe| probe.push(packet));
        self.cutter.extension = self.probe.as_ref().and_then(|probe| probe.extension);
    }

    fn write(&mut self, is_end: bool) {
        if is_end {
            self.queue_sound();
        }
        self.aligner.expects_sound = self.cutter.programme.audio_container().is_some();
        for item in self.aligner.take(is_end) {
            match item.role {
                Role::Sound(_) => self.cutter.push_audio(&Unit::audio(item.time, item.data)),
                _ => self.cutter.push_picture(item.time, item.shown(), &item.data),
            }
        }
    }
}
