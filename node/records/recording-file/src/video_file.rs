//! Joins the parts of a video recording into one seekable file with ffmpeg. Only parts in another format are re-encoded.

use std::{fs, io, path::Path, time::Duration};

use autoradio_description::Codec;
use autoradio_media::{Container, FileStreams, Format, VideoTarget};
use autoradio_runtime::child::{FfmpegLimits, FolderJob, JobInput, JobOutput};

use crate::{
    part::{Media, Part, VideoFormat},
    video_stream::VideoStream,
};

/// The frame rate of re-encoded parts.
const PICTURES_PER_S: u64 = 30;
/// The length of the sample that shows which format an encoding produces.
const SAMPLE_LENGTH: Duration = Duration::from_secs(2);

/// The file name extension and ffmpeg's muxer options.
fn file_type(video: &VideoFormat) -> (&'static str, &'static str) {
    let description = video.format.describe();
    let has_only = |codecs: &[Codec]| description.tracks().iter().all(|track| codecs.contains(&track.codec()));
    if Container::of_mime(&video.content_type) == Container::Ogg {
        ("ogv", "-f ogg")
    } else if has_only(&[Codec::H264, Codec::Aac, Codec::Mp3]) {
        ("mp4", "-movflags +faststart -f mp4")
    } else if has_only(&[Codec::Vp8, Codec::Vp9, Codec::Av1, Codec::Opus, Codec::Vorbis]) {
        ("webm", "-f webm")
    } else {
        ("mkv", "-f matroska")
    }
}

/// Writes the parts to `output` in the format `video`, and returns the file name extension. Deletes the parts' files.
pub(crate) fn join(parts: &[Part], video: &VideoFormat, bits_per_s: u64, output: &Path) -> io::Result<&'static str> {
    let stream = match parts {
        [only] => only,
        _ => &unify(parts, video, bits_per_s, output)?,
    };
    let (extension, muxer) = file_type(video);
    run(stream, &format!("-map 0:v -map 0:a? -c copy {muxer}"), output)?;
    fs::remove_file(&stream.path)?;
    Ok(extension)
}

/// Joins the parts into one stream. Each re-encoded part passes through the file `scratch`.
fn unify(parts: &[Part], video: &VideoFormat, bits_per_s: u64, scratch: &Path) -> io::Result<Part> {
    let unsupported = || io::Error::other(format!("the format changes, and {} cannot be encoded", video.format.name()));
    let target = VideoTarget::of(&video.format, bits_per_s).ok_or_else(unsupported)?;
    let matching = matching_candidate(&target, &video.format, parts.first().ok_or_else(unsupported)?, scratch)?;
    let mut joined = VideoStream::create(scratch.with_extension("stream"), video.clone(), 0)?;
    for part in parts {
        let own = if let Media::Video(own) = &part.media { Some(&own.format) } else { None };
        // If ffmpeg cannot reproduce the format, all parts are re-encoded, so that they match each other.
        if matching.is_some() && own.is_some_and(|own| own.matches(&video.format)) {
            joined.push_file(&part.path)?;
        } else {
            let pictures_per_s = own.map(|_| PICTURES_PER_S);
            let candidates =
                target.candidates(FileStreams { pictures_per_s, has_audio: part.has_audio(), length: part.duration });
            run(part, &candidates.get(matching.unwrap_or(0)).ok_or_else(unsupported)?.options, scratch)?;
            joined.push_file(scratch)?;
        }
        fs::remove_file(&part.path)?;
    }
    joined.finish()
}

/// The index of the first of the target's encodings that reproduces `format`.
fn matching_candidate(target: &VideoTarget, format: &Format, any: &Part, scratch: &Path) -> io::Result<Option<usize>> {
    let blank = FileStreams { length: SAMPLE_LENGTH, ..FileStreams::default() };
    for (index, encoding) in target.candidates(blank).into_iter().enumerate() {
        // An encoder may reject a candidate. If it rejects all, encoding the first part reports the error.
        if run(any, &encoding.options, scratch).is_ok()
            && Format::of_file(encoding.content_type, &fs::read(scratch)?.into()).is_some_and(|it| it.matches(format))
        {
            return Ok(Some(index));
        }
    }
    Ok(None)
}

fn run(part: &Part, options: &str, output: &Path) -> io::Result<()> {
    let folder = output.parent().ok_or(io::ErrorKind::InvalidInput)?;
    let (input, output) = (JobInput::File(&part.path), JobOutput::File(output));
    FolderJob { folder, input, options, output, limits: FfmpegLimits::VIDEO }.run().map_err(io::Error::other)
}
