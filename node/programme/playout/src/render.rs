//! Encodes a segment. One ffmpeg decodes each clip, this process mixes them, and another ffmpeg encodes the mix.

use std::{fs::File, ops::Range, sync::Arc};

use autoradio_media::{Cut, FrameKind, Parser};
use autoradio_runtime::child::Ffmpeg;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncReadExt, AsyncWrite, AsyncWriteExt},
    process::ChildStdout,
};

use crate::{
    decoder::Decoder,
    error::PlayoutError,
    job::Activity,
    rules::{Limiter, Mix, OutputFormat},
};

/// The samples per channel that are mixed at a time. In stereo, they fill a pipe.
const BLOCK_SAMPLES: u64 = 8_192;

/// The frames of a segment.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Encoded {
    /// Ogg's header pages.
    pub header: Option<Cut>,
    pub frames: Vec<Cut>,
}

/// `files` has the track of each clip, and `earlier` the decoders that the previous segment has left. Returns the
/// frames, and the decoders for the next segment. The caller must end the run if `activity` shows no progress.
pub(crate) async fn render(
    mix: &Mix,
    files: &[Arc<File>],
    earlier: Vec<Decoder>,
    activity: &Activity,
) -> Result<(Encoded, Vec<Decoder>), PlayoutError> {
    let (encoder, input, output) = Ffmpeg::start(&mix.encoder_options).await?;
    let (decoders, cuts) =
        tokio::try_join!(write_mix(mix, files, earlier, input, activity), read_frames(mix.format, output))?;
    encoder.wait_for_exit().await?;
    Ok((select_frames(mix, cuts).ok_or(PlayoutError::Frames)?, decoders))
}

/// Drops the pre-roll and the post-roll. `None` if the frames are not on the programme's grid.
fn select_frames(mix: &Mix, mut cuts: Vec<Cut>) -> Option<Encoded> {
    let header = (cuts.first()?.kind == FrameKind::Header).then(|| cuts.remove(0));
    let first = usize::try_from(mix.format.pre_roll_frames()).ok()?;
    let frames = cuts.get(first..first + usize::try_from(mix.frames.end - mix.frames.start).ok()?)?.to_vec();
    let frame_us = mix.format.frame_samples() * 1_000_000 / u64::from(mix.format.rate_hz);
    frames.iter().all(|cut| frame_us.abs_diff(cut.duration_us.into()) <= 1).then_some(Encoded { header, frames })
}

async fn read_frames(format: OutputFormat, mut output: ChildStdout) -> Result<Vec<Cut>, PlayoutError> {
    let (mut parser, mut cuts) = (Parser::new(format.content_type()), Vec::new());
    loop {
        let mut data = Vec::new();
        if (&mut output).take(64 << 10).read_to_end(&mut data).await? == 0 {
            cuts.extend(parser.finish());
            return Ok(cuts);
        }
        cuts.extend(parser.push(&Bytes::from(data)));
    }
}

/// Writes the samples of the mix, and returns the decoders for the next segment.
pub(crate) async fn write_mix(
    mix: &Mix,
    files: &[Arc<File>],
    mut earlier: Vec<Decoder>,
    mut input: impl AsyncWrite + Unpin,
    activity: &Activity,
) -> Result<Vec<Decoder>, PlayoutError> {
    let mut decoders: Vec<_> =
        mix.clips.iter().map(|clip| earlier.extract_if(.., |it| it.continues(clip)).next()).collect();
    drop(earlier);
    let channels = mix.format.channels();
    let values = |range: Range<u64>| usize::try_from(range.end - range.start).unwrap_or(0) * channels;
    let (mut mixed, mut bytes, mut limiter) = (Vec::new(), Vec::new(), Limiter::new(mix));
    for start in (0..mix.samples).step_by(BLOCK_SAMPLES as usize) {
        let block = start..(start + BLOCK_SAMPLES).min(mix.samples);
        mixed.clear();
        mixed.resize(values(block.clone()), 0.0);
        for ((clip, file), slot) in mix.clips.iter().zip(files).zip(&mut decoders) {
            let (part, keep_from) = (clip.within(&block), clip.sample_at(mix.next_start()));
            if part.is_empty() {
                continue;
            }
            let decoder = match slot {
                Some(decoder) => decoder,
                None => slot.insert(Decoder::start(mix.format, clip, file, activity).await?),
            };
            let decoded =
                decoder.read(clip.sample_at(part.start)..clip.sample_at(part.end), keep_from, activity).await?;
            clip.add(&mut mixed[values(start..part.start)..values(start..part.end)], part.start, decoded, channels);
            if part.end == clip.place.end && part.end <= mix.next_start() {
                *slot = None;
            } else if part.end == clip.place.end {
                decoder.suspend(clip, keep_from, activity).await?;
            }
        }
        limiter.process(&mut mixed);
        bytes.resize(4 * mixed.len(), 0);
        bytes.as_chunks_mut().0.iter_mut().zip(&mixed).for_each(|(bytes, sample)| *bytes = sample.to_le_bytes());
        // The encoder's exit status tells why it has closed its input.
        if input.write_all(&bytes).await.is_err() {
            return Ok(Vec::new());
        }
        activity.note_encoded(block.end, mix.samples);
    }
    Ok(decoders.into_iter().flatten().collect())
}
