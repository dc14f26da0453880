//! Decodes a source's audio with ffmpeg to measure how long it has been silent.
//!
//! The decoder never delays the stream. If it falls behind, it misses frames.

use std::{sync::Arc, time::Duration};

use autoradio_media::{Container, DeadAir, Format};
use autoradio_runtime::child::{Ffmpeg, FfmpegError};
use autoradio_runtime::watched::WatchExt;
use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch},
};
use tokio_util::task::AbortOnDropHandle;

/// The capacity of the decoder's queue, in frames. The queue holds more audio than a source may send ahead of real
/// time.
const FRAMES_MAX: usize = 1_024;
/// The capacity of the queue in bytes, which only video reaches. It holds 13 s at the highest bit rate.
const BYTES_MAX: usize = 32 << 20;

/// How long the audio has been silent, or why the measurement has stopped.
type Reading = Result<Duration, String>;

/// Measures silence in one chain of a stream. Dropping it stops the decoder.
pub(super) struct SilenceMeter {
    frames: mpsc::Sender<(Bytes, OwnedSemaphorePermit)>,
    free_bytes: Arc<Semaphore>,
    reading: watch::Receiver<Reading>,
    _task: AbortOnDropHandle<()>,
}

impl SilenceMeter {
    /// Starts a decoder for this content type and header. `silent` is the silence measured so far.
    pub(super) fn start(content_type: &str, header: Option<&Bytes>, silent: Duration) -> Self {
        let (frames, mut waiting) = mpsc::channel(FRAMES_MAX);
        let video = header.and_then(|header| Format::of_video_header(content_type, header));
        let refusal = video
            .filter(|video| video.describe().is_video_only())
            .map(|_| "the source sends video without audio; add an audio track, or clear --silence-after".to_owned());
        let (readings, reading) = watch::channel(refusal.clone().map_or(Ok(silent), Err));
        // Name the input format only where ffmpeg cannot recognize it at once by its magic bytes.
        let format = match Container::of_mime(content_type) {
            Container::Mp3 => "-f mp3",
            Container::Adts => "-f aac",
            Container::Flac => "-f flac",
            // The audio's parameters are in its first packet, which may follow a large key frame.
            Container::Ts => "-probesize 5000000 -analyzeduration 1000000 -f mpegts",
            _ => "",
        };
        let task = tokio::spawn(async move {
            let why = match refusal {
                None => decode(format, &mut waiting, DeadAir::after(silent), &readings)
                    .await
                    .err()
                    .map(|error| error.to_string()),
                refusal => refusal,
            };
            readings.send_modify(|reading| *reading = Err(why.unwrap_or_else(|| "ffmpeg ended".into())));
        });
        Self { frames, free_bytes: Arc::new(Semaphore::new(BYTES_MAX)), reading, _task: AbortOnDropHandle::new(task) }
    }

    /// Queues the next frame. Returns false if the decoder is far behind or has exited.
    pub(super) fn push(&self, frame: &Bytes) -> bool {
        let permit = self.free_bytes.clone().try_acquire_many_owned(frame.len().try_into().unwrap_or(u32::MAX));
        permit.is_ok_and(|permit| self.frames.try_send((frame.clone(), permit)).is_ok())
    }

    pub(super) fn reading(&self) -> Reading {
        self.reading.value()
    }
}

async fn decode(
    format: &str,
    frames: &mut mpsc::Receiver<(Bytes, OwnedSemaphorePermit)>,
    mut dead_air: DeadAir,
    readings: &watch::Sender<Reading>,
) -> Result<(), FfmpegError> {
    let rate_hz = DeadAir::RATE_HZ;
    let options = format!(
        "-probesize 2048 -analyzeduration 1 {format} -i pipe:0 -map 0:a:0 -ac 2 -ar {rate_hz} -f s16le -flush_packets 1 pipe:1"
    );
    let (ffmpeg, mut input, mut output) = Ffmpeg::start(&options).await?;
    let write = async {
        while let Some((frame, _permit)) = frames.recv().await
            && input.write_all(&frame).await.is_ok()
        {}
    };
    let read = async {
        let mut pcm = vec![0; 8_192];
        while let Ok(read @ 1..) = output.read(&mut pcm).await {
            let silent = dead_air.push(&pcm[..read]);
            readings.send_modify(|reading| *reading = Ok(silent));
        }
    };
    tokio::select! {
        () = write => {}
        () = read => {}
    }
    ffmpeg.wait_for_exit().await
}
