//! Joins parts of different audio formats into one file, by re-encoding them with ffmpeg.

use std::{
    fs::File,
    io::{self, Read, Seek},
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
};

use autoradio_media::{AudioCodec, Container, file::FileEnd};

/// How much of ffmpeg's error output is read.
const ERRORS_BYTES_MAX: u64 = 1_024;

/// A complete file with one audio format.
pub(crate) struct Part {
    pub(crate) path: PathBuf,
    pub(crate) bytes: u64,
    pub(crate) end: FileEnd,
}

/// ffmpeg's options for the format of `model`.
fn encoder_options(model: &Part) -> String {
    let FileEnd { container, track, duration, .. } = &model.end;
    let bits_per_s = (u128::from(model.bytes) * 8_000 / duration.as_millis().max(1)).clamp(32_000, 256_000);
    let codec = match track.codec {
        AudioCodec::Mp3 => "libmp3lame -q:a 2".into(),
        AudioCodec::Aac => format!("aac -b:a {}", bits_per_s.max(96_000)),
        AudioCodec::Opus => format!("libopus -b:a {bits_per_s}"),
        AudioCodec::Vorbis => "libvorbis -q:a 6".into(),
        AudioCodec::Flac => "flac".into(),
    };
    let format = match (container, track.codec) {
        (Container::Mp3 | Container::Bytes, _) => "mp3",
        (Container::Adts, _) => "ipod",
        (Container::Ogg, _) => "ogg",
        (Container::WebM, AudioCodec::Flac) => "matroska",
        (Container::WebM, _) => "webm",
        (Container::Flac, _) => "flac",
    };
    format!("-c:a {codec} -f {format}")
}

/// The options for the uncompressed audio between the decoders and the encoder.
fn pcm_options(model: &Part) -> String {
    let track = &model.end.track;
    // HE-AAC's headers state half the real sample rate, and one channel for parametric stereo.
    let (rate_hz, channels) = match track.codec {
        AudioCodec::Aac if track.rate_hz <= 24_000 => (track.rate_hz * 2, 2),
        _ => (track.rate_hz, if track.channels == 0 { 2 } else { track.channels }),
    };
    format!("-f s32le -ar {rate_hz} -ac {channels}")
}

fn ffmpeg(errors: &File) -> io::Result<Command> {
    let mut command = Command::new("ffmpeg");
    command.args(["-nostdin", "-loglevel", "error"]).stderr(errors.try_clone()?);
    Ok(command)
}

fn check(status: ExitStatus, mut errors: &File) -> io::Result<()> {
    if status.success() {
        return Ok(());
    }
    let mut text = Vec::new();
    errors.rewind()?;
    errors.take(ERRORS_BYTES_MAX).read_to_end(&mut text)?;
    Err(io::Error::other(format!("{} ({status})", String::from_utf8_lossy(&text).trim())))
}

/// Decodes the parts one after another, and encodes them to `output` in the format of `model`.
pub(crate) fn join(parts: &[Part], model: &Part, output: &Path) -> io::Result<()> {
    let (errors, pcm, (reader, writer)) = (tempfile::tempfile()?, pcm_options(model), io::pipe()?);
    let options = format!("{pcm} -i pipe:0 {}", encoder_options(model));
    let mut encoder =
        ffmpeg(&errors)?.args(options.split(' ')).arg(output).stdin(reader).stdout(Stdio::null()).spawn()?;
    let decoded = parts.iter().try_for_each(|part| {
        let mut decoder = ffmpeg(&errors)?;
        decoder.arg("-i").arg(&part.path).args(pcm.split(' ')).arg("pipe:1");
        check(decoder.stdin(Stdio::null()).stdout(writer.try_clone()?).status()?, &errors)
    });
    // Closing the pipe ends the encoder.
    drop(writer);
    check(encoder.wait()?, &errors).and(decoded)
}
