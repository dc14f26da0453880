//! Joins parts of different audio formats into one file, by re-encoding them with ffmpeg.

use std::{
    fs::File,
    io::{self, Read, Seek},
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
};

use autoradio_media::{AudioCodec, Container, file::FileEnd};
use autoradio_runtime::child::{ProgramMode, Sandbox, find};

use crate::part::Part;

/// How much of ffmpeg's error output is read.
const ERRORS_BYTES_MAX: u64 = 1_024;
/// The formats of the parts. A recording is untrusted input, and other formats can refer to files or URLs.
const DEMUXERS: &str = "mp3,mov,ogg,flac,matroska,mpegts";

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

pub(crate) fn ffmpeg(errors: &File) -> io::Result<Command> {
    let mut command = Command::new(find(&ProgramMode::Auto, &["ffmpeg"]).ok_or(io::ErrorKind::NotFound)?);
    command.args(["-nostdin", "-loglevel", "error"]).stderr(errors.try_clone()?);
    Ok(command)
}

/// Starts ffmpeg with access to only the folder of `output`, which also holds the parts.
pub(crate) fn start(command: &mut Command, output: &Path) -> io::Result<Child> {
    let folder = output.parent().ok_or(io::ErrorKind::InvalidInput)?;
    Sandbox::new(Path::new(command.get_program())).with_folder(folder).spawn(command)
}

pub(crate) fn input<'a>(command: &'a mut Command, part: &Part) -> &'a mut Command {
    command.args(["-format_whitelist", DEMUXERS, "-i"]).arg(&part.path)
}

pub(crate) fn check(status: ExitStatus, mut errors: &File) -> io::Result<()> {
    if status.success() {
        return Ok(());
    }
    let mut text = Vec::new();
    errors.rewind()?;
    errors.take(ERRORS_BYTES_MAX).read_to_end(&mut text)?;
    Err(io::Error::other(format!("{} ({status})", String::from_utf8_lossy(&text).trim())))
}

/// Decodes the parts one after another, and encodes them to `output` in the format of `model`.
pub(crate) fn join(parts: &[Part], model: &FileEnd, bits_per_s: u64, output: &Path) -> io::Result<()> {
    let (errors, pcm, (reader, writer)) = (tempfile::tempfile()?, pcm_options(model), io::pipe()?);
    let options = format!("{pcm} -i pipe:0 {}", encoder_options(model, bits_per_s));
    let mut encoder =
        start(ffmpeg(&errors)?.args(options.split(' ')).arg(output).stdin(reader).stdout(Stdio::null()), output)?;
    let decoded = parts.iter().filter(|part| part.has_audio()).try_for_each(|part| {
        let mut decoder = ffmpeg(&errors)?;
        input(&mut decoder, part).args(pcm.split(' ')).arg("pipe:1");
        check(start(decoder.stdin(Stdio::null()).stdout(writer.try_clone()?), output)?.wait()?, &errors)
    });
    // Closing the pipe ends the encoder.
    drop(writer);
    check(encoder.wait()?, &errors).and(decoded)
}
