//! Makes the live stream continue where one listener's intro ended.
//!
//! A [`crate::Splicer`] copies each frame, which is affordable once per mount. A retimer runs once per listener, so it
//! writes only new frame headers, and returns the audio as slices of the shared chunk.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{checksum::Polynomial, fade, ogg_shift::OggShift, reservoir};
use crate::{
    Container,
    flac::{CRC_16, FrameHeader},
    ogg::only_stream,
    webm::cluster::{self, CLUSTER_HEAD},
};

/// The timestamp and sequence counters at the end of the audio that a listener has received.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct StreamEnd {
    /// Ogg's granule position, WebM's time code, or the number of the next FLAC frame.
    pub(super) time: i64,
    /// The sequence number of the last Ogg page.
    pub(super) sequence: u32,
    /// The block size of the last Vorbis packet.
    pub(super) block: Option<u32>,
}

/// Rewrites the live stream for one listener who has heard an intro.
#[derive(Debug, Serialize, Deserialize)]
pub struct Retimer(State);

#[derive(Debug, Serialize, Deserialize)]
enum State {
    /// No live audio has been sent yet.
    Joint {
        container: Container,
        header: Bytes,
        end: StreamEnd,
    },
    Ogg(OggShift),
    Webm {
        offset_ticks: i64,
    },
    Flac {
        next_number: u64,
    },
    Finished,
}

impl Retimer {
    pub(super) fn after(container: Container, header: Bytes, end: StreamEnd) -> Self {
        Self(State::Joint { container, header, end })
    }

    /// Whether the rest of the stream needs no rewriting. MP3 and AAC have no timestamps, and a new Ogg chain starts
    /// its own timestamps.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        matches!(self.0, State::Finished)
    }

    /// Rewrites whole frames of the live stream. Data that is not in the expected format is passed on unchanged.
    pub fn rewrite(&mut self, audio: &Bytes) -> Vec<Bytes> {
        match &mut self.0 {
            State::Joint { .. } if audio.is_empty() => Vec::new(),
            State::Joint { container, header, end } => {
                let (state, parts) =
                    join(*container, header, *end, audio).unwrap_or_else(|| (State::Finished, vec![audio.clone()]));
                self.0 = state;
                parts.iter().flat_map(|part| self.rewrite(part)).collect()
            }
            State::Ogg(shift) => {
                let (slices, has_new_chain) = shift.apply(audio);
                if has_new_chain {
                    self.0 = State::Finished;
                }
                slices
            }
            State::Webm { offset_ticks } => shift_clusters(audio.clone(), *offset_ticks),
            State::Flac { next_number } => renumber_frames(audio.clone(), next_number),
            State::Finished => vec![audio.clone()],
        }
    }
}

/// Joins the first live audio to an intro that ended at `end`. Returns the retimer's next state, and the audio,
/// adjusted so that it starts without a click.
///
/// Lossy codecs overlap each packet with the previous one, so they fade in by themselves after the intro's silence.
fn join(container: Container, header: &Bytes, end: StreamEnd, audio: &Bytes) -> Option<(State, Vec<Bytes>)> {
    let unchanged = || vec![audio.clone()];
    match container {
        Container::Mp3 => Some((State::Finished, reservoir::mute_incomplete_frames(audio))),
        Container::Ogg => {
            let stream = only_stream(header)?;
            let parts = fade::ogg_flac(&stream, audio).unwrap_or_else(unchanged);
            Some((State::Ogg(OggShift::continuing(&stream, end, parts.first()?)?), parts))
        }
        Container::WebM => {
            let first = audio.get(..cluster::len(audio)?)?;
            let start = cluster::time(first)?.saturating_add(cluster::time_range(first).0);
            Some((State::Webm { offset_ticks: end.time.saturating_sub(start) }, unchanged()))
        }
        Container::Flac => {
            let len = flac_frame_len(audio, FrameHeader::parse(audio)?);
            let faded = fade::flac_frame(audio.get(..len)?).map(|first| vec![first, audio.slice(len..)]);
            Some((State::Flac { next_number: end.time.try_into().ok()? }, faded.unwrap_or_else(unchanged)))
        }
        Container::Adts | Container::Ts | Container::Bytes => None,
    }
}

fn shift_clusters(mut rest: Bytes, offset_ticks: i64) -> Vec<Bytes> {
    let mut slices = Vec::new();
    while let Some((len, time)) = cluster::len(&rest).zip(cluster::time(&rest)) {
        let head = rest.split_to(CLUSTER_HEAD);
        slices
            .extend([cluster::with_time(&head, time.saturating_add(offset_ticks)), rest.split_to(len - CLUSTER_HEAD)]);
    }
    slices.push(rest);
    slices
}

fn renumber_frames(mut rest: Bytes, next_number: &mut u64) -> Vec<Bytes> {
    let mut slices = Vec::new();
    while let Some(header) = FrameHeader::parse(&rest) {
        let frame = rest.split_to(flac_frame_len(&rest, header));
        match renumber(&frame, header, *next_number) {
            Some(renumbered) => slices.extend(renumbered),
            None => slices.push(frame),
        }
        *next_number += header.step();
    }
    slices.push(rest);
    slices
}

/// Renumbers a FLAC frame. Returns its three parts: a new header, the unchanged audio data (not copied) and a new
/// checksum.
fn renumber(frame: &Bytes, header: FrameHeader, number: u64) -> Option<[Bytes; 3]> {
    let (old, rest) = frame.split_at_checked(header.len)?;
    let (body, checksum) = rest.split_last_chunk()?;
    let new = header.with_number(frame, number)?;
    let change = Polynomial::FLAC.carry((CRC_16.checksum(old) ^ CRC_16.checksum(&new)).into(), body.len());
    let checksum = u16::from_be_bytes(*checksum) ^ u16::try_from(change).ok()?;
    Some([new.into(), frame.slice_ref(body), Bytes::copy_from_slice(&checksum.to_be_bytes())])
}

/// The length of the first FLAC frame in `frames`, which must hold only whole frames. The frame ends where a header
/// with the next frame number starts. A mount log numbers its frames consecutively, so the checksum needs to be
/// computed only if a header has an unexpected number.
fn flac_frame_len(frames: &[u8], first: FrameHeader) -> usize {
    let is_next = |at: &usize| {
        let (frame, rest) = frames.split_at(*at);
        FrameHeader::parse(rest)
            .is_some_and(|next| next.number == first.number + first.step() || CRC_16.checksum(frame) == 0)
    };
    memchr::memchr_iter(0xff, frames).filter(|at| *at > first.len).find(is_next).unwrap_or(frames.len())
}
