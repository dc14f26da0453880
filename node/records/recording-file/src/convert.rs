//! Joins parts of different audio formats into one file, by re-encoding them with ffmpeg.

use std::{io, path::Path, thread};

use autoradio_media::{AudioCodec, Container, file::FileEnd};
use autoradio_runtime::child::{FfmpegLimits, FolderJob, JobInput, JobOutput};

use crate::part::Part;

/// ffmpeg's options for the format of `model`.
fn encoder_options(model: &FileEnd, bits_per_s: u64) -> String {
    let FileEnd { container, track, .. } = model;
    let bits_per_s = bits_per_s.clamp(32_000, 256_000);
    let codec = match track.codec {
        AudioCodec::Mp3 => "libmp3lame -q:a 2".into(),
        AudioCodec::Aac => format!("aac -b:a {}", bits_per_s.max(96_000)),
        AudioCodec::Opus => format!("libopus -b:a {bits_per_s}"),
        AudioCodec::Vorbis => "libvorbis -q:a 6".into(),
        AudioCodec::Flac => "flac".into(),
    };
    let format = match (container, track.codec) {
        (Container::Mp3 | Container::Ts | Container::Bytes, _) => "mp3",
        (Container::Adts, _) => "ipod",
        (Container::Ogg, _) => "ogg",
        (Container::WebM, AudioCodec::Flac) => "matroska",
        (Container::WebM, _) => "webm",
        (Container::Flac, _) => "flac",
    };
    format!("-c:a {codec} -f {format}")
}

/// The options for the uncompressed audio between the decoders and the encoder.
fn pcm_options(model: &FileEnd) -> String {
    let track = &model.track;
    // HE-AAC's headers state half the real sample rate, and one channel for parametric stereo.
    let (rate_hz, channels) = match track.codec {
        AudioCodec::Aac if track.rate_hz <= 24_000 => (track.rate_hz * 2, 2),
        _ => (track.rate_hz, if track.channels == 0 { 2 } else { track.channels }),
    };
    format!("-f s32le -ar {rate_hz} -ac {channels}")
}

/// Decodes the parts one after another, and encodes them to `output` in the format of `model`. The folder of `output`
/// also holds the parts.
pub(crate) fn join(parts: &[Part], model: &FileEnd, bits_per_s: u64, output: &Path) -> io::Result<()> {
    let folder = output.parent().ok_or(io::ErrorKind::InvalidInput)?;
    let run = |input: JobInput<'_>, options: &str, output: JobOutput<'_>, limits: FfmpegLimits| {
        FolderJob { folder, input, options, output, limits }.run().map_err(io::Error::other)
    };
    let pcm = pcm_options(model);
    let (reader, writer) = io::pipe()?;
    let encode = || {
        let input_options = format!("-format_whitelist s32le {pcm}");
        let input = JobInput::Pipe(reader, &input_options);
        // The index of an MP4 file stays in memory, and a day of AAC needs more than the limit for audio.
        run(input, &encoder_options(model, bits_per_s), JobOutput::File(output), FfmpegLimits::VIDEO)
    };
    thread::scope(|scope| {
        let encoder = thread::Builder::new().spawn_scoped(scope, encode)?;
        let mut with_audio = parts.iter().filter(|part| part.has_audio());
        let decoded = with_audio.try_for_each(|part| {
            run(JobInput::File(&part.path), &pcm, JobOutput::Pipe(writer.try_clone()?), FfmpegLimits::AUDIO)
        });
        // Closing the pipe ends the encoder.
        drop(writer);
        encoder.join().map_err(|_| io::Error::other("the encoder's thread has panicked"))?.and(decoded)
    })
}
