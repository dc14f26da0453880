//! Writes video as fragmented MP4, for HLS and for browsers' Media Source Extensions.

use super::{Sample, Tracks, layout::flicks_of_us};
use crate::{
    mp4::{
        boxes::{self, Description, Run, VERSION_1, be32},
        description,
    },
    track::rescale,
};

/// The time scale of the video track.
pub(crate) const VIDEO_TICKS_PER_S: u32 = 90_000;
/// Sample flags (ISO 14496-12 §8.8.3.1) for a sample that depends on no other, and for one that does.
const KEY_FLAGS: u32 = 0x0200_0000;
const DEPENDENT_FLAGS: u32 = 0x0101_0000;
/// How far decoding runs ahead of presentation. It covers two reordered pictures at 10 per second. Without it, the
/// composition offsets would be negative, and ffmpeg would then show the picture late.
const DECODE_AHEAD_FLICKS: i64 = flicks_of_us(200_000);
/// An audio packet's duration is adjusted only if the next packet's time is off by more than this.
const AUDIO_JITTER_FLICKS: i64 = flicks_of_us(10_000);

/// Builds the initialization segment. Returns `None` unless [`Tracks::fit_mp4`] is true.
#[must_use]
pub fn init(tracks: &Tracks) -> Option<Vec<u8>> {
    let sample_entry = tracks.video.sample_entry().filter(|_| tracks.fit_mp4())?;
    let picture = Some((tracks.video.width, tracks.video.height));
    let mut all = vec![Description { ticks_per_s: VIDEO_TICKS_PER_S, picture, sample_entry }];
    if let Some(audio) = &tracks.audio {
        all.push(description(audio)?);
    }
    Some(boxes::init(&all))
}

/// Builds a fragment. `number` must increase with each fragment.
///
/// The first sample, a key frame, is shown at `start_flicks`. That must be at least a second, because decoding and the
/// audio start a little earlier. The next fragment's key frame is shown `duration_flicks` later. If the fragment starts
/// or ends between key frames, `origin` is its start in the samples' time.
pub(crate) fn fragment(
    tracks: &Tracks,
    number: u64,
    (start_flicks, duration_flicks): (u64, u64),
    origin: Option<i64>,
    samples: &[Sample],
) -> Option<Vec<u8>> {
    let first = origin.or(samples.first().map(|sample| sample.time_flicks))?;
    // Round to the nearest tick, so that a duration of whole audio samples stays whole.
    let ticks = |flicks: i64, per_s: u32| {
        rescale(start_flicks.saturating_add_signed(flicks.saturating_sub(first)), per_s.saturating_mul(2)).div_ceil(2)
    };
    let (pictures, packets): (Vec<_>, Vec<_>) = samples.iter().partition(|sample| sample.is_video);
    let end = first.saturating_add_unsigned(duration_flicks);
    let mut runs = vec![video_run(&pictures, origin, end, |flicks| ticks(flicks, VIDEO_TICKS_PER_S))?];
    runs.extend(tracks.audio.as_ref().and_then(|audio| audio_run(&packets, |flicks| ticks(flicks, audio.rate_hz))));
    Some(boxes::fragment(number, &runs))
}

/// Matroska has no decoding times, so they are derived: the nth picture is decoded shortly before the nth is shown.
fn video_run<'a>(
    pictures: &[&'a Sample],
    origin: Option<i64>,
    end: i64,
    ticks: impl Fn(i64) -> u64,
) -> Option<Run<'a>> {
    let decoding = |time: i64| ticks(time.saturating_sub(DECODE_AHEAD_FLICKS));
    let mut decoded: Vec<_> = pictures
        .iter()
        .map(|picture| picture.time_flicks)
        .chain(origin.is_none().then_some(end))
        .map(decoding)
        .collect();
    decoded.sort_unstable();
    if let Some(origin) = origin {
        // Reordered pictures cross such a fragment's ends. Their decoding times must still run on without a gap.
        let (first, last) = (decoding(origin), decoding(end));
        for (index, time) in (0..).zip(&mut decoded) {
            let latest = if index == 0 { first } else { last.saturating_sub(pictures.len() as u64 - index) };
            *time = (*time).min(latest).max(first + index);
        }
        decoded.push(decoded.last().map_or(first, |time| last.max(time + 1)));
    }
    let mut rows = Vec::with_capacity(4 * pictures.len());
    for (picture, times) in pictures.iter().zip(decoded.windows(2)) {
        let duration = u32::try_from(times[1] - times[0]).ok()?;
        let flags = if picture.is_key { KEY_FLAGS } else { DEPENDENT_FLAGS };
        let offset = i32::try_from(i128::from(ticks(picture.time_flicks)) - i128::from(times[0])).ok()?;
        rows.extend([duration.to_be_bytes(), be32(picture.data.len()), flags.to_be_bytes(), offset.to_be_bytes()]);
    }
    let mut fields = Run::FLAGS_AND_OFFSET;
    if pictures.len() == 1 {
        // Recordings store the checksums of segments that have the flags of a single picture before its row.
        rows[..3].rotate_right(1);
        fields = Run::FIRST_FLAGS_AND_OFFSET;
    }
    Some(run(*decoded.first()?, Run::DURATION_AND_SIZE | fields, rows, pictures))
}

fn audio_run<'a>(packets: &[&'a Sample], ticks: impl Fn(i64) -> u64) -> Option<Run<'a>> {
    let start = packets.first()?.time_flicks;
    let (mut time, mut rows) = (start, Vec::with_capacity(2 * packets.len()));
    for (index, packet) in packets.iter().enumerate() {
        let end = time.saturating_add(packet.duration_flicks);
        let next = packets.get(index + 1).map(|next| next.time_flicks);
        let end = next.filter(|next| next.abs_diff(end) > AUDIO_JITTER_FLICKS as u64 && *next > time).unwrap_or(end);
        rows.extend([u32::try_from(ticks(end) - ticks(time)).ok()?.to_be_bytes(), be32(packet.data.len())]);
        time = end;
    }
    Some(run(ticks(start), Run::DURATION_AND_SIZE, rows, packets))
}

fn run<'a>(start_ticks: u64, fields: u32, rows: Vec<[u8; 4]>, samples: &[&'a Sample]) -> Run<'a> {
    let samples = samples.iter().map(|sample| &sample.data[..]).collect();
    // Version 1 allows negative composition offsets.
    Run { start_ticks, default_flags: Some(KEY_FLAGS), layout: VERSION_1 | fields, rows, samples }
}
