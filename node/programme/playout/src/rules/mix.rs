//! Describes the input of one segment's encoder, and mixes it.

use std::{fmt::Write, ops::Range, time::Duration};

use autoradio_machine::library::{AudioId, TrackId};
use autoradio_placement::seeded_hash::hash;

use super::{Entry, OutputFormat, Programme, format::PIPE_OUTPUT};

/// Resampling can raise a peak by about this much.
const PEAK_MARGIN_CDB: i32 = 100;
/// A cut in the middle of a sound fades for at least this long, so that it does not click.
const FADE_MIN: Duration = Duration::from_millis(20);

/// The part of one entry that a segment's encoder gets. An entry has another clip after each gap.
#[derive(Clone, Debug)]
pub(crate) struct Clip {
    pub audio: AudioId,
    pub bytes: u64,
    /// The ffmpeg options that decode the file.
    pub options: String,
    /// The clip's place in the mix, in samples.
    pub place: Range<u64>,
    /// The samples of the entry before the clip, and those of the file.
    elapsed: u64,
    pub skipped: u64,
    /// The samples after the clip, up to the next gap or the end of the entry.
    pub rest: u64,
    pub changes_format: bool,
    fade_in: u64,
    /// The start and the length of the fade-out within the entry, if the mix reaches it.
    fade_out: Option<(u64, u64)>,
}

/// The input of one segment's encoder: the pre-roll, the segment, and the post-roll.
#[derive(Clone, Debug)]
pub(crate) struct Mix {
    pub format: OutputFormat,
    pub encoder_options: String,
    pub frames: Range<u64>,
    pub samples: u64,
    pub clips: Vec<Clip>,
    /// The places at which an entry starts at full level over the one before it. They need the [`super::Limiter`].
    pub overlaps: Vec<Range<u64>>,
}

impl Mix {
    /// Entries that cannot play are left out.
    pub(crate) fn new(
        programme: &Programme,
        frames: Range<u64>,
        kbit_per_s: u32,
        can_play: &dyn Fn(TrackId) -> bool,
    ) -> Self {
        let (format, size) = (programme.format, programme.format.frame_samples());
        // The pre-roll of the first segment lies before the start of the timeline.
        let pre_roll = format.pre_roll_frames() * size;
        let (first, end) =
            ((frames.start * size).saturating_sub(pre_roll), frames.end * size + format.post_roll_samples());
        let place = |sample: u64| sample + pre_roll - frames.start * size;
        let clip = |entry: &Entry, part: Range<u64>, in_file: u64| {
            let (from, until) = (part.start.max(first), part.end.min(end));
            let fade_min = |is_cut: bool| if is_cut { format.samples(FADE_MIN).min(entry.length / 2) } else { 0 };
            let fade_in = if entry.starts_at_full_level { 0 } else { entry.fade_in };
            let fade_out = entry.fade_out.max(fade_min(entry.cuts.at_end));
            let (elapsed, fade_start) = (from - entry.start, entry.length - fade_out);
            Clip {
                audio: entry.audio(),
                bytes: entry.bytes,
                options: decoder_options(format, entry, format.loss_cdb(kbit_per_s)),
                place: place(from)..place(until),
                elapsed,
                skipped: in_file + from - part.start,
                rest: part.end - until,
                changes_format: entry.changes_format,
                fade_in: fade_in.max(fade_min(entry.cuts.at_start)),
                fade_out: (entry.start + fade_start < until).then_some((fade_start, fade_out)),
            }
        };
        let is_audible = |samples: &Range<u64>| samples.start < end && samples.end > first;
        let (mut clips, mut overlaps) = (Vec::new(), Vec::new());
        for entry in programme.entries.iter().filter(|entry| can_play(entry.track)) {
            let parts = entry.parts().into_iter().filter(|(part, _)| is_audible(part));
            clips.extend(parts.map(|(part, in_file)| clip(entry, part, in_file)));
            let overlap = entry.start..entry.start + entry.fade_in;
            if entry.starts_at_full_level && is_audible(&overlap) {
                overlaps.push(place(overlap.start.max(first))..place(overlap.end.min(end)));
            }
        }
        let samples = place(end);
        Self { format, encoder_options: format.encoder_options(kbit_per_s), frames, samples, clips, overlaps }
    }

    /// One frame of silence, with which the encoder can be tested.
    pub(crate) fn silence(format: OutputFormat) -> Self {
        let samples = (format.pre_roll_frames() + 1) * format.frame_samples() + format.post_roll_samples();
        Self {
            format,
            encoder_options: format.encoder_options(64),
            frames: 0..1,
            samples,
            clips: Vec::new(),
            overlaps: Vec::new(),
        }
    }

    /// The place at which the next segment's mix begins.
    pub(crate) fn next_start(&self) -> u64 {
        (self.frames.end - self.frames.start) * self.format.frame_samples()
    }

    /// Equal mixes give equal audio, so a segment with this id need not be encoded again.
    pub(crate) fn id(&self) -> u64 {
        let mut text =
            format!("{} {} {} {:?}", self.encoder_options, self.frames.start, self.frames.end, self.overlaps);
        for Clip { audio, options, place, elapsed, skipped, fade_in, fade_out, .. } in &self.clips {
            let (fade_start, fade_out) = fade_out.unwrap_or_default();
            write!(
                text,
                " {audio} {options} {} {} {elapsed} {skipped} {fade_in} {fade_start} {fade_out}",
                place.start, place.end
            )
            .expect("writing to a String cannot fail");
        }
        hash(&text)
    }
}

/// The options are the same for every clip of an entry, so that one decoder can serve them all.
fn decoder_options(format: OutputFormat, entry: &Entry, loss_cdb: i32) -> String {
    let (rate_hz, layout, ceiling_cdb) = (format.rate_hz, format.layout(), format.ceiling_cdb());
    // Mixing two channels into one raises the peaks by up to 3 dB.
    let peak_cdb = entry.peak_cdb + PEAK_MARGIN_CDB + if format.channels() == 1 { 300 } else { 0 };
    let filters = match entry.gain_cdb.map(|gain_cdb| gain_cdb + loss_cdb) {
        None => String::new(),
        Some(gain_cdb) if gain_cdb + peak_cdb <= ceiling_cdb => format!(",volume={}dB", f64::from(gain_cdb) / 100.0),
        Some(gain_cdb) => format!(
            ",volume={}dB,alimiter=limit={}dB:level=0:latency=1",
            f64::from(gain_cdb) / 100.0,
            f64::from(ceiling_cdb) / 100.0
        ),
    };
    // Without the first filter, ffmpeg resamples before it cuts at a seek's target, which shifts the samples.
    format!(
        "-map 0:a:0 -af aresample,aformat=sample_fmts=flt:channel_layouts=stereo,\
         aformat=sample_fmts=flt:sample_rates={rate_hz}:channel_layouts={layout}{filters},asetpts=N -f f32le {PIPE_OUTPUT}"
    )
}

impl Clip {
    /// The part of `range` that the clip covers.
    pub(crate) fn within(&self, range: &Range<u64>) -> Range<u64> {
        self.place.start.max(range.start)..self.place.end.min(range.end)
    }

    /// The sample of the file that is at a place of the mix.
    pub(crate) fn sample_at(&self, place: u64) -> u64 {
        self.skipped + place.saturating_sub(self.place.start)
    }

    /// The fades are linear, so the sum of two clips in a crossfade never exceeds the louder one's peak.
    #[allow(clippy::cast_precision_loss, reason = "fades are far shorter than 2^24 samples")]
    fn gain(&self, place: u64) -> f32 {
        let at = place - self.place.start + self.elapsed;
        let rising = if at < self.fade_in { at as f32 / self.fade_in as f32 } else { 1.0 };
        match self.fade_out {
            Some((start, length)) if at >= start => rising.min(1.0 - (at - start) as f32 / length as f32),
            _ => rising,
        }
    }

    /// Adds decoded samples to `mixed`, which begins at `place`.
    pub(crate) fn add(&self, mixed: &mut [f32], place: u64, decoded: &[u8], channels: usize) {
        let last = place + (mixed.len() / channels) as u64;
        // Most blocks have no fade, and this loop can be vectorized.
        if self.gain(place) >= 1.0 && self.gain(last) >= 1.0 {
            return mixed.iter_mut().zip(decoded.as_chunks().0).for_each(|(sum, it)| *sum += f32::from_le_bytes(*it));
        }
        let frames = mixed.chunks_exact_mut(channels).zip(decoded.as_chunks().0.chunks_exact(channels));
        for (place, (sums, samples)) in (place..).zip(frames) {
            let gain = self.gain(place);
            sums.iter_mut().zip(samples).for_each(|(sum, sample)| *sum += gain * f32::from_le_bytes(*sample));
        }
    }
}
