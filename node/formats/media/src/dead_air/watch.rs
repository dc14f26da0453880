//! Watches a stream for silence, and decodes little of it.
//!
//! While there is sound, only the last packets of every few seconds are decoded. After two silent samples in a row,
//! every packet since the last sound is decoded, until there is sound again. A pause in speech is thus never taken for
//! a longer silence. Once the silence has reached its limit, samples suffice again, unless other audio waits for the sound.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;

use super::decoder::Decoder;
use crate::{AudioCodec, Container, Cut, Frame, FrameKind, Position, Track, demux::Demuxer, video};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(6);
/// The delay of a sample that follows a silent one.
const RESAMPLE_DELAY: Duration = Duration::from_millis(400);
/// A packet is right once the decoder has had this many before it.
const WARM_UP_PACKETS: usize = 2;
/// An MP3 frame's data begins up to this far before the frame.
const RESERVOIR_BYTES: usize = 511;
/// It limits the memory for frames that have no duration.
const SKIPPED_MAX: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The field is the length of the silence so far.
    Silent(Duration),
    Audible,
    /// The last sample was silent.
    Doubtful,
}

/// Measures how long a source has been silent.
pub struct SilenceWatch {
    audio: Demuxer,
    video: video::Demuxer,
    /// The current track, and its decoder if there is one.
    decoder: Option<(Arc<Track>, Option<Decoder>)>,
    state: State,
    /// The packets since the last audible sample.
    skipped: Vec<Bytes>,
    since_sample: Duration,
    has_frames: bool,
    /// Whether a silence is decoded beyond its limit, so that the first sound ends it.
    pub is_awaited: bool,
}

impl Default for SilenceWatch {
    fn default() -> Self {
        let (audio, video, decoder, skipped, since_sample, has_frames, is_awaited) = Default::default();
        Self {
            audio,
            video,
            decoder,
            state: State::Silent(Duration::ZERO),
            skipped,
            since_sample,
            has_frames,
            is_awaited,
        }
    }
}

impl SilenceWatch {
    /// Takes the next frame. A silence is known at the latest when it has lasted for `limit`.
    pub fn push(&mut self, container: Container, cut: &Cut, limit: Duration) {
        let Cut { kind, duration_us, data } = cut.clone();
        let frame = Frame { position: Position::default(), kind, duration_us, data };
        let samples = if matches!(container, Container::Ts | Container::WebM) {
            self.video.push(container, &frame)
        } else {
            Vec::new()
        };
        self.has_frames |= kind == FrameKind::Join;
        self.since_sample += Duration::from_micros(duration_us.into());
        if let Some(track) = self.video.tracks().and_then(|tracks| tracks.audio.clone()) {
            for sample in samples.into_iter().filter(|sample| !sample.is_video) {
                self.push_packet(&track, sample.data, limit);
            }
        } else if let Some((track, packets)) = self.audio.push(container, &frame) {
            for packet in packets {
                self.push_packet(&track, packet.data, limit);
            }
        } else if kind == FrameKind::Header && !self.audio.has_track() {
            self.decoder = None;
        }
        let interval = if self.state == State::Audible { SAMPLE_INTERVAL.min(limit / 2) } else { RESAMPLE_DELAY };
        if !self.skipped.is_empty() && (self.since_sample >= interval || self.skipped.len() >= SKIPPED_MAX) {
            self.sample();
        }
    }

    /// Forgets the silence, because frames are being left out.
    pub fn pause(&mut self) {
        self.state = State::Audible;
        self.skipped.clear();
    }

    /// How long the stream has been silent. `None` while it has sound, or if it cannot be decoded.
    #[must_use]
    pub fn silence(&self) -> Option<Duration> {
        match self.state {
            State::Silent(length) if !self.is_blind() => Some(length),
            _ => None,
        }
    }

    /// Whether the stream's format has no decoder here.
    #[must_use]
    pub fn is_blind(&self) -> bool {
        self.decoder.as_ref().map_or(self.has_frames, |(_, decoder)| decoder.is_none())
    }

    fn push_packet(&mut self, track: &Arc<Track>, packet: Bytes, limit: Duration) {
        if self.decoder.as_ref().is_none_or(|(known, _)| known != track) {
            self.decoder = Some((track.clone(), Decoder::new(track, &packet)));
            self.skipped.clear();
        }
        let Some((_, Some(decoder))) = &mut self.decoder else { return };
        match self.state {
            State::Silent(before) if before < limit || self.is_awaited => {
                let length = decoder.silence(&packet);
                self.state = length.map_or(State::Audible, |length| State::Silent(before + length));
                // The rest of an Ogg page belongs to the next sample.
                self.since_sample = length.map_or(Duration::ZERO, |length| self.since_sample.saturating_sub(length));
            }
            _ => self.skipped.push(packet),
        }
    }

    fn sample(&mut self) {
        let Some((track, Some(decoder))) = &mut self.decoder else { return };
        let elapsed = std::mem::take(&mut self.since_sample);
        let mut first = self.skipped.len().saturating_sub(WARM_UP_PACKETS + 1);
        let mut lacking_bytes = if track.codec == AudioCodec::Mp3 { RESERVOIR_BYTES } else { 0 };
        while first > 0 && self.skipped[first].len() < lacking_bytes {
            lacking_bytes -= self.skipped[first].len();
            first -= 1;
        }
        let mut final_silence = |packets: &[Bytes]| {
            decoder.skip();
            packets
                .iter()
                .fold(None, |sum: Option<Duration>, packet| Some(decoder.silence(packet)? + sum.unwrap_or_default()))
        };
        self.state = match (final_silence(&self.skipped[first..]), self.state) {
            (None, _) => State::Audible,
            (Some(_), State::Audible) => State::Doubtful,
            (Some(_), State::Silent(before)) => State::Silent(before + elapsed),
            (Some(_), State::Doubtful) => final_silence(&self.skipped).map_or(State::Audible, State::Silent),
        };
        if self.state != State::Doubtful {
            self.skipped.clear();
        }
    }
}
