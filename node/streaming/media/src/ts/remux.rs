//! Splits a programme with H.264 into pictures and audio packets, and passes them on to be written as frames.

use bytes::{Buf, Bytes, BytesMut};
use mpeg2ts_reader::packet::Packet;
use serde::{Deserialize, Serialize};

use super::{
    cutter::Cutter,
    frame::PCR_DELAY,
    header::AudioFormat,
    interleave::Interleaver,
    packet::TICKS_PER_S,
    pes::{Assembler, UNIT_BYTES_MAX, Unit},
    programme::{AUDIO, Programme, VIDEO},
};
use crate::{
    Container, Cut,
    adts::Adts,
    mp3::MpegAudio,
    sync::{Codec, HeaderMatch},
};

/// Added to all time stamps, so that the PCR of a stream that starts at time 0 does not start by wrapping.
const START_TICKS: i64 = 2 * PCR_DELAY;

/// Remuxes one programme.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Remuxer {
    assemblers: Vec<Assembler>,
    /// The newest picture, which the next PES packet may continue.
    picture: Option<Unit>,
    /// The start of an audio packet that the next PES packet continues.
    audio: BytesMut,
    /// The time of the next audio packet.
    audio_time: Option<i64>,
    interleaver: Interleaver,
    cutter: Cutter,
}

impl Remuxer {
    pub(super) fn new(programme: Programme) -> Self {
        Self {
            assemblers: programme.streams.iter().map(|_| Assembler::default()).collect(),
            picture: None,
            audio: BytesMut::new(),
            audio_time: None,
            interleaver: Interleaver::default(),
            cutter: Cutter::new(programme),
        }
    }

    pub(super) fn describe(&self) -> String {
        self.cutter.header.describe()
    }

    pub(super) fn push(&mut self, packet: &Packet<'_>, cuts: &mut Vec<Cut>) {
        let Some(stream) = self.cutter.programme.streams.iter().position(|it| it.pid == u16::from(packet.pid())) else {
            return;
        };
        let mut units = Vec::new();
        self.assemblers[stream].push(stream as u8, packet, &mut units);
        units.into_iter().for_each(|unit| self.route(unit));
        cuts.append(&mut self.cutter.cuts);
    }

    /// Writes out everything that is buffered. If `is_truncated`, the stream ended in the middle of a picture.
    pub(super) fn finish(&mut self, is_truncated: bool, cuts: &mut Vec<Cut>) {
        let units: Vec<_> = (0..).zip(&mut self.assemblers).filter_map(|(stream, it)| it.finish(stream)).collect();
        units.into_iter().filter(|_| !is_truncated).for_each(|unit| self.route(unit));
        self.picture.take().into_iter().for_each(|picture| self.interleaver.push(picture));
        self.write(false);
        self.cutter.finish();
        cuts.append(&mut self.cutter.cuts);
    }

    fn route(&mut self, unit: Unit) {
        let unit = Unit { pts: unit.pts + START_TICKS, dts: unit.dts + START_TICKS, ..unit };
        let audio = self.cutter.programme.audio_container();
        match (unit.stream, audio) {
            (VIDEO, _) => self.push_video(unit),
            (AUDIO, Some(container)) => self.push_audio(container, &unit),
            _ => self.cutter.push_other(&unit),
        }
        self.write(audio.is_some());
    }

    fn push_video(&mut self, unit: Unit) {
        if unit.is_timed {
            self.picture.replace(unit).into_iter().for_each(|picture| self.interleaver.push(picture));
        } else if let Some(picture) = self.picture.take().filter(|it| it.data.len() + unit.data.len() <= UNIT_BYTES_MAX)
        {
            let mut data = BytesMut::from(picture.data);
            data.extend_from_slice(&unit.data);
            self.picture = Some(Unit { data: data.freeze(), ..picture });
        }
    }

    fn push_audio(&mut self, container: Container, unit: &Unit) {
        let header = if container == Container::Adts { Adts::header } else { MpegAudio::header };
        let mut stated_time = unit.is_timed.then_some(unit.pts);
        self.audio.extend_from_slice(&unit.data);
        while !self.audio.is_empty() {
            // The PES packet's time belongs to the first audio packet that starts in it.
            if self.audio.len() <= unit.data.len() {
                self.audio_time = stated_time.take().or(self.audio_time);
            }
            match header(&self.audio) {
                HeaderMatch::Header(header) if header.len > self.audio.len() => break,
                HeaderMatch::NeedMore => break,
                HeaderMatch::Header(header) if header.len > 0 => {
                    let packet = Bytes::copy_from_slice(&self.audio.split_to(header.len));
                    let Some(time) = self.audio_time else { continue };
                    let rate_hz = i64::from(header.rate_hz);
                    self.audio_time = Some(time + (i64::from(header.samples) * TICKS_PER_S + rate_hz / 2) / rate_hz);
                    self.cutter.audio = AudioFormat::of(container, &packet);
                    self.interleaver.push(Unit::audio(time, packet));
                    self.write(true);
                }
                _ => self.audio.advance(1),
            }
        }
    }

    fn write(&mut self, may_wait: bool) {
        while let Some(unit) = self.interleaver.pop(may_wait) {
            if unit.stream == VIDEO { self.cutter.push_picture(unit) } else { self.cutter.push_audio(&unit) }
        }
    }
}
