//! Encodes a segment. One ffmpeg decodes each clip, this process mixes them, and another ffmpeg encodes the mix.

use std::{io, ops::Range, time::Duration};

use autoradio_media::{Cut, FrameKind, Parser};
use autoradio_runtime::child::Ffmpeg;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    process::{ChildStdin, ChildStdout},
    time::timeout,
};

use crate::{
    error::PlayoutError,
    rules::{Clip, Mix, OutputFormat},
};

/// The samples per channel that are mixed at a time. In stereo, they fill a pipe.
const BLOCK_SAMPLES: u64 = 8_192;
/// A run may take this long, plus the length of its audio, plus a twentieth of the audio that it skips.
const RUN_TIMEOUT: Duration = Duration::from_secs(30);

/// The frames of a segment.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Encoded {
    /// Ogg's header pages.
    pub header: Option<Cut>,
    pub frames: Vec<Cut>,
}

enum Decoder {
    Waiting(std::fs::File),
    Running(Box<Ffmpeg>, ChildStdout),
    Finished,
}

/// `files` has the track of each clip.
pub(crate) async fn render(mix: &Mix, files: Vec<std::fs::File>) -> Result<Encoded, PlayoutError> {
    let (encoder, input, output) = Ffmpeg::start(&mix.encoder_options).await?;
    let samples = mix.samples + mix.clips.iter().map(|clip| clip.skipped / 20).sum::<u64>();
    let run = async { tokio::try_join!(write_mix(mix, files, input), read_frames(mix.format, output)) };
    let run = timeout(RUN_TIMEOUT + Duration::from_millis(mix.format.ms(samples)), run);
    let ((), cuts) = run.await.map_err(|_| PlayoutError::Timeout)??;
    encoder.wait_for_exit().await?;
    select_frames(mix, cuts).ok_or(PlayoutError::Frames)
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

async fn write_mix(mix: &Mix, files: Vec<std::fs::File>, mut input: ChildStdin) -> Result<(), PlayoutError> {
    let (channels, mut decoders) = (mix.format.channels(), Vec::from_iter(files.into_iter().map(Decoder::Waiting)));
    let values = |range: Range<u64>| usize::try_from(range.end - range.start).unwrap_or(0) * channels;
    let (mut mixed, mut bytes) = (Vec::new(), Vec::new());
    for start in (0..mix.samples).step_by(BLOCK_SAMPLES as usize) {
        let block = start..(start + BLOCK_SAMPLES).min(mix.samples);
        mixed.clear();
        mixed.resize(values(block.clone()), 0.0);
        for (clip, decoder) in mix.clips.iter().zip(&mut decoders).filter(|(clip, _)| !clip.within(&block).is_empty()) {
            let part = clip.within(&block);
            decoder.read((clip, channels), 4 * values(part.clone()), &mut bytes).await?;
            clip.add(&mut mixed[values(start..part.start)..], part.start, &bytes, channels);
            if part.end == clip.place.end {
                *decoder = Decoder::Finished;
            }
        }
        bytes.resize(4 * mixed.len(), 0);
        bytes.as_chunks_mut().0.iter_mut().zip(&mixed).for_each(|(bytes, sample)| *bytes = sample.to_le_bytes());
        // The encoder's exit status tells why it has closed its input.
        if input.write_all(&bytes).await.is_err() {
            break;
        }
    }
    Ok(())
}

impl Decoder {
    /// Replaces `bytes` by the next `count` bytes. There are fewer if the file ends early.
    async fn read(
        &mut self,
        (clip, channels): (&Clip, usize),
        count: usize,
        bytes: &mut Vec<u8>,
    ) -> Result<(), PlayoutError> {
        bytes.clear();
        let (ffmpeg, mut output) = match std::mem::replace(self, Self::Finished) {
            Self::Waiting(file) => {
                let (ffmpeg, mut output) = Ffmpeg::start_on(file, "", &clip.options).await?;
                tokio::io::copy(&mut (&mut output).take(4 * clip.surplus * channels as u64), &mut tokio::io::sink())
                    .await?;
                (Box::new(ffmpeg), output)
            }
            Self::Running(ffmpeg, output) => (ffmpeg, output),
            Self::Finished => return Ok(()),
        };
        let read: io::Result<usize> = (&mut output).take(count as u64).read_to_end(bytes).await;
        if read? == count {
            *self = Self::Running(ffmpeg, output);
            return Ok(());
        }
        ffmpeg.wait_for_exit().await.map_err(|error| PlayoutError::Track(clip.audio.track, error.to_string()))
    }
}
