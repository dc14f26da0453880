//! Decodes one track with ffmpeg. A decoder outlives its segment, so that the next one neither starts another process
//! nor decodes the same audio again.

use std::{fs::File, io, ops::Range, os::unix::fs::FileExt, sync::Arc, time::Duration};

use autoradio_machine::library::AudioId;
use autoradio_runtime::child::{Ffmpeg, FfmpegError, FfmpegLimits};
use tokio::{io::AsyncReadExt, process::ChildStdout, task::spawn_blocking};

use crate::{
    error::PlayoutError,
    job::Activity,
    rules::{Clip, OutputFormat},
};

/// A clip that begins earlier in its file is found by counting samples, which is exact in every format.
const SEEK_MIN_S: u64 = 30;
/// A seek lands this far before the clip, so that the codec, the resampler and the limiter have settled.
const RUN_UP_S: u64 = 2;
/// If no more than this is left of a track, it is read into memory, and the process ends.
const TAIL_MAX: Duration = Duration::from_secs(15);
/// The capacity of a pipe.
const READ_BYTES: u64 = 64 << 10;
/// The size of the longest Ogg page (RFC 3533).
const OGG_PAGE_BYTES_MAX: u64 = 65_307;
const OGG_MAGIC: &[u8] = b"OggS";
/// The place of the stream's serial number in an Ogg page.
const OGG_SERIAL: Range<usize> = 14..18;

pub(crate) struct Decoder {
    audio: AudioId,
    options: String,
    format: OutputFormat,
    process: Option<(Ffmpeg, ChildStdout)>,
    has_reached_end: bool,
    /// The decoded samples, from the file's sample `first` on.
    buffer: Vec<u8>,
    first: u64,
}

impl Decoder {
    /// Starts ffmpeg, and advances to the clip's first sample.
    pub(crate) async fn start(
        format: OutputFormat,
        clip: &Clip,
        file: &Arc<File>,
        activity: &Activity,
    ) -> Result<Self, PlayoutError> {
        let (second, first_sample) = (clip.skipped / u64::from(format.rate_hz), clip.skipped..clip.skipped + 1);
        if second >= SEEK_MIN_S && !clip.changes_format && !is_chained(file.clone()).await? {
            let mut decoder = Self::start_at(format, clip, file, second - RUN_UP_S).await?;
            // Wrong timestamps can hide the rest of a file from a seek.
            match decoder.read(first_sample.clone(), clip.skipped, activity).await.map(<[u8]>::is_empty) {
                Ok(false) => return Ok(decoder),
                Ok(true) | Err(PlayoutError::Track(..)) => {}
                Err(error) => return Err(error),
            }
        }
        Self::start_at(format, clip, file, 0).await
    }

    async fn start_at(format: OutputFormat, clip: &Clip, file: &File, second: u64) -> Result<Self, PlayoutError> {
        let seek = if second > 0 { format!("-ss {second}") } else { String::new() };
        Ok(Self {
            audio: clip.audio,
            options: clip.options.clone(),
            format,
            process: Some(Ffmpeg::start_on(file.try_clone()?, &seek, &clip.options, FfmpegLimits::AUDIO).await?),
            has_reached_end: false,
            buffer: Vec::new(),
            first: second * u64::from(format.rate_hz),
        })
    }

    fn bytes(&self, samples: u64) -> u64 {
        samples * 4 * self.format.channels() as u64
    }

    /// The place of a sample in the buffer, or the buffer's end.
    fn index(&self, sample: u64) -> usize {
        usize::try_from(self.bytes(sample - self.first)).unwrap_or(usize::MAX).min(self.buffer.len())
    }

    /// The first sample that has not been decoded.
    fn end(&self) -> u64 {
        self.first + self.buffer.len() as u64 / self.bytes(1)
    }

    /// Whether this decoder can supply the whole clip.
    pub(crate) fn continues(&self, clip: &Clip) -> bool {
        self.audio == clip.audio
            && self.options == clip.options
            && (self.first..=self.end()).contains(&clip.skipped)
            && (self.process.is_some() || self.has_reached_end || clip.sample_at(clip.place.end) <= self.end())
    }

    /// Returns these samples, or fewer if the file ends early. Earlier samples are discarded, up to `keep_from`.
    pub(crate) async fn read(
        &mut self,
        samples: Range<u64>,
        keep_from: u64,
        activity: &Activity,
    ) -> Result<&[u8], PlayoutError> {
        loop {
            let first = samples.start.min(keep_from).clamp(self.first, self.end());
            self.buffer.drain(..self.index(first));
            self.first = first;
            let count = self.bytes(samples.end.saturating_sub(self.end())).min(READ_BYTES);
            let Some((_, output)) = self.process.as_mut().filter(|_| count > 0) else {
                return Ok(&self.buffer[self.index(samples.start)..self.index(samples.end)]);
            };
            let received = output.take(count).read_to_end(&mut self.buffer).await?;
            activity.note_progress();
            if (received as u64) < count {
                self.finish().await?;
            }
        }
    }

    async fn finish(&mut self) -> Result<(), PlayoutError> {
        self.has_reached_end = true;
        let Some((ffmpeg, _)) = self.process.take() else { return Ok(()) };
        ffmpeg.wait_for_exit().await.map_err(|error| match error {
            FfmpegError::Failed(..) => PlayoutError::Track(self.audio.track, error.to_string()),
            error => error.into(),
        })
    }

    /// Prepares the decoder to wait for the next segment, which needs the samples from `keep_from` on.
    pub(crate) async fn suspend(
        &mut self,
        clip: &Clip,
        keep_from: u64,
        activity: &Activity,
    ) -> Result<(), PlayoutError> {
        if clip.rest <= self.format.samples(TAIL_MAX) {
            self.read(keep_from..clip.sample_at(clip.place.end) + clip.rest, keep_from, activity).await?;
            self.process = None;
        }
        self.buffer.shrink_to_fit();
        Ok(())
    }
}

/// Whether the file consists of several Ogg streams in a row. Their timestamps start again, so a seek misses its target.
async fn is_chained(file: Arc<File>) -> io::Result<bool> {
    let compare = move || {
        let length = file.metadata()?.len();
        let read = |offset: u64, count: u64| {
            let mut data = vec![0; usize::try_from(count.min(length - offset)).map_err(io::Error::other)?];
            file.read_exact_at(&mut data, offset).map(|()| data)
        };
        let head = read(0, OGG_SERIAL.end as u64)?;
        if !head.starts_with(OGG_MAGIC) {
            return Ok(false);
        }
        let tail = read(length.saturating_sub(OGG_PAGE_BYTES_MAX), OGG_PAGE_BYTES_MAX)?;
        let last_page = tail.windows(OGG_SERIAL.end).rfind(|page| page.starts_with(OGG_MAGIC));
        Ok(last_page.map(|page| &page[OGG_SERIAL]) != head.get(OGG_SERIAL))
    };
    spawn_blocking(compare).await.map_err(io::Error::other)?
}

#[cfg(test)]
mod tests;
