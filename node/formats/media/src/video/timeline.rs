//! Continues a video stream's time stamps across changes of source and jumps in a source's clock.
//!
//! All tracks move by the same amount, which keeps sound and picture in sync. Browsers play audio packets back to back
//! whatever their time stamps are, so each gap in the audio would make the sound earlier for good. A splice therefore
//! leaves a gap of whole audio packets, and fills it with silence.

use std::{collections::VecDeque, time::Duration};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{
    AacConfig, Sample,
    layout::{Framing, Layout, flicks_of_us},
};
use crate::{
    AudioCodec, Container, Cut, FLICKS_PER_S, FrameKind, MountLog, silence,
    track::flicks_of,
    ts,
    webm::cluster::{self, Block, Cluster},
};

/// How many frames are searched for the end of each track. They hold more pictures than encoders reorder.
const RECENT_FRAMES: usize = 12;
/// RTMP and Matroska round times to milliseconds, so audio packets this close together are consecutive.
const ROUNDING_FLICKS: i64 = flicks_of_us(1_500);
/// The longest time for which a splice holds the last picture to keep the frame rate even.
const PICTURE_FLICKS_MAX: i64 = flicks_of_us(100_000);
/// The longest pause that a splice inserts. Tracks that end further apart have broken time stamps.
const PAUSE_FLICKS_MAX: i64 = flicks_of_us(1_500_000);
/// The most silent packets at one splice: the longest pause in AAC at 96 kHz.
const SILENT_PACKETS_MAX: i64 = 150;

/// Moves each frame of a video stream to the end of the frame before it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Timeline {
    container: Container,
    header: Bytes,
    /// Parsed from `header` when first needed.
    #[serde(skip)]
    layout: Option<Layout>,
    /// The newest frames, after they were moved.
    recent: VecDeque<Bytes>,
    /// The end of the newest frame, in the container's ticks.
    end: Option<i64>,
    /// The same end on the source's clock. `None` if the next frame may come from another source.
    source_end: Option<i64>,
}

/// A pause before a new source's first frame. Times count from the end of the previous frame.
#[derive(Default)]
struct Pause {
    flicks: i64,
    silence: Vec<(i64, Bytes)>,
}

impl Timeline {
    /// A timeline that starts at `start`, or at its first frame's own time. `None` if the header describes no video.
    pub(crate) fn new(container: Container, header: Bytes, start: Option<i64>) -> Option<Self> {
        let layout = Some(Layout::of(container, &header)?);
        Some(Self { container, header, layout, recent: VecDeque::new(), end: start, source_end: None })
    }

    /// A timeline that continues the log. `None` if the log does not end with video.
    pub(crate) fn after(log: &MountLog) -> Option<Self> {
        let newest = log.newest()?;
        let mut timeline = Self::new(log.container(newest.epoch)?, log.header_for(newest)?.data, None)?;
        let media = log.frames().rev().filter(|frame| frame.kind.is_media());
        let layout = timeline.layout.as_ref()?;
        for frame in media.take(RECENT_FRAMES) {
            let Some(start) = layout.start(&frame.data) else { break };
            timeline.end.get_or_insert(start.saturating_add(layout.ticks(flicks_of_us(frame.duration_us))));
            timeline.recent.push_front(frame.data);
        }
        Some(timeline)
    }

    /// The end of the newest frame, in the container's ticks.
    pub(crate) fn end(&self) -> Option<i64> {
        self.end
    }

    /// Leaves a gap of `time` before the next frame.
    pub(crate) fn skip(&mut self, time: Duration) {
        let ticks = self.layout.as_ref().map_or(0, |layout| layout.ticks(flicks_of(time).cast_signed()));
        self.end = self.end.map(|end| end.saturating_add(ticks));
        self.recent.clear();
    }

    /// Prepares for the frames that follow this header. Its tick length must be the same as before.
    pub(crate) fn begin(&mut self, header: Bytes) {
        (self.header, self.layout, self.source_end) = (header, None, None);
    }

    /// Returns the frame with its new time stamps. At a splice, a frame of silence may come first.
    pub(crate) fn push(&mut self, cut: Cut) -> Vec<Cut> {
        if self.layout.is_none() {
            self.layout = Layout::of(self.container, &self.header);
        }
        let Some((layout, source_start)) = self.layout.as_ref().and_then(|it| Some((it, it.start(&cut.data)?))) else {
            return vec![cut];
        };
        let end = self.end.unwrap_or(source_start);
        // A source that starts between key frames is a sender that resumes exactly where the log ends.
        let is_splice = cut.kind == FrameKind::Join
            && self.source_end.is_none_or(|source_end| layout.elapsed(source_end, source_start) != 0);
        let pause = is_splice.then(|| self.pause(layout, end, &cut.data)).flatten().unwrap_or_default();
        let start = end.saturating_add(layout.ticks(pause.flicks));
        let ticks = layout.ticks(flicks_of_us(cut.duration_us));
        (self.end, self.source_end) = (Some(start.saturating_add(ticks)), Some(source_start.saturating_add(ticks)));
        let data = match layout.framing {
            _ if start == source_start => cut.data,
            Framing::Ts => ts::frame::with_start(&cut.data, start),
            Framing::Matroska(_) => cluster::with_time(&cut.data, start),
        };
        let cuts: Vec<_> = pause.frame(layout, end).into_iter().chain([Cut { data, ..cut }]).collect();
        self.recent.extend(cuts.iter().map(|cut| cut.data.clone()));
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_FRAMES));
        cuts
    }

    /// The pause that puts `frame` after the end of both tracks, or `None` if it follows them exactly.
    fn pause(&self, layout: &Layout, end: i64, frame: &Bytes) -> Option<Pause> {
        let samples =
            |data: &Bytes| Some(layout.samples(data, layout.flicks(layout.elapsed(end, layout.start(data)?))));
        let (old, new): (Vec<_>, _) =
            (self.recent.iter().filter_map(samples).flatten().collect(), layout.samples(frame, 0));
        let mut pictures: Vec<_> = old.iter().filter(|it| it.is_video).map(|it| it.time_flicks).collect();
        pictures.sort_unstable();
        let key = new.first().filter(|_| !old.is_empty())?.time_flicks;
        let step = pictures.windows(2).map(|two| two[1] - two[0]).fold(PICTURE_FLICKS_MAX, i64::min);
        let needed = pictures.last().map_or(0, |last| last + step - key);
        let audio = audio_end(layout, &old, &new).zip(new.iter().find(|it| !it.is_video));
        if needed <= ROUNDING_FLICKS
            && audio.is_none_or(|(end, first)| (first.time_flicks - end).abs() <= ROUNDING_FLICKS)
        {
            return None;
        }
        // Any pause at all keeps the decoding times increasing.
        let flicks = needed.clamp(ROUNDING_FLICKS, PAUSE_FLICKS_MAX);
        let filled = audio.and_then(|(audio_end, first)| Pause::filled(layout, flicks, audio_end, first));
        Some(filled.unwrap_or(Pause { flicks, silence: Vec::new() }))
    }
}

/// The time that the first audio packet of `new` needs in order to follow the audio of `old` without a gap.
fn audio_end(layout: &Layout, old: &[Sample], new: &[Sample]) -> Option<i64> {
    let (mut old, mut new) = (old.iter().rev().filter(|it| !it.is_video), new.iter().filter(|it| !it.is_video));
    let end = old.next().map(|last| last.time_flicks + last.duration_flicks)?;
    Some(match (layout.audio.as_ref()?.codec, old.next(), new.next(), new.next()) {
        // Vorbis blocks overlap, so a packet's time stamp is early by half of the packet before it.
        (AudioCodec::Vorbis, Some(previous), Some(first), Some(second)) => {
            end + (previous.duration_flicks + first.duration_flicks) / 2 - (second.time_flicks - first.time_flicks)
        }
        _ => end,
    })
}

impl Pause {
    /// The shortest pause of at least `min_flicks` that leaves room for whole packets between `audio_end` and `first`.
    fn filled(layout: &Layout, min_flicks: i64, audio_end: i64, first: &Sample) -> Option<Self> {
        let (packet, packet_flicks) = silence::packet_like(layout.audio.as_ref()?, &first.data)?;
        let gap = (first.time_flicks + min_flicks - audio_end).max(0);
        let count =
            Some((gap + packet_flicks - 1).checked_div(packet_flicks)?).filter(|it| *it <= SILENT_PACKETS_MAX)?;
        let flicks = audio_end + count * packet_flicks - first.time_flicks;
        let silence = (0..count).map(|index| (audio_end + index * packet_flicks, packet.clone())).collect();
        (flicks <= PAUSE_FLICKS_MAX).then_some(Self { flicks, silence })
    }

    /// The frame that holds the silence, if there is any.
    fn frame(self, layout: &Layout, start: i64) -> Option<Cut> {
        let track = layout.audio.as_ref().filter(|_| !self.silence.is_empty())?;
        let packets = self.silence.into_iter().map(|(flicks, data)| (start.saturating_add(layout.ticks(flicks)), data));
        let data = match &layout.framing {
            Framing::Ts => {
                let adts = |data: Bytes| {
                    AacConfig::parse(&track.config).and_then(|it| it.adts(&data)).map_or(data, Bytes::from)
                };
                ts::frame::of_audio(start, packets.map(|(time, data)| (time, adts(data))))
            }
            Framing::Matroska(matroska) => {
                let mut cluster = Cluster::empty(start, false);
                for (time, data) in packets {
                    cluster.push(Block::simple(matroska.audio_number?, &data)?.at(time));
                }
                cluster.finish()
            }
        };
        let duration_us = u32::try_from(self.flicks * 1_000_000 / FLICKS_PER_S as i64).ok()?;
        Some(Cut { kind: FrameKind::Continue, duration_us, data })
    }
}
