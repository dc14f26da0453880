//! Measures an uploaded file with ffmpeg, and reads its tags and its cover.

use std::{
    fs::File,
    io::{self, Seek, Write},
    time::Duration,
};

use autoradio_machine::library::{Levels, Silence, Track};
use autoradio_tags::{FileTags, TagError};
use autoradio_text::{duration, invalid};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    task::spawn_blocking,
    time::timeout,
};

use crate::{LibraryError, WorkPermit, cache::share_with_ffmpeg, file::BLOCK_BYTES, meter::Meter, tags};

/// The longest track. It bounds the time of the analysis, which decodes the whole track.
const LENGTH_MAX_S: u64 = 24 * 3_600;
/// A file of any size may last this long.
const FREE_LENGTH_S: u64 = 3_600;
/// Beyond that, a file must have this many bytes for each second. Speech in Opus needs half as much again.
const BYTES_PER_S_MIN: u64 = 500;
/// The decoders of covers. Their errors say nothing about the audio.
const PICTURE_DECODERS: [&str; 7] = ["IMGUTILS", "bmp", "gif", "mjpeg", "png", "tiff", "webp"];

/// Measuring the longest track takes about five minutes.
const RUN_TIMEOUT: Duration = Duration::from_secs(3_600);
/// Playout converts to stereo in the same way. The format AU has a fixed header that states the sample rate.
const SAMPLES: &str =
    "-map 0:a:0 -map_metadata -1 -af aformat=sample_fmts=flt:channel_layouts=stereo -c:a pcm_f32be -f au";
/// Encoding the cover again limits its size, and leaves nothing but the picture in it.
const COVER: &str = "-map 0:v:0 -map_metadata -1 -frames:v 1 -pix_fmt yuvj420p -q:v 4 -f mjpeg \
                     -vf scale=w=min(600\\,iw):h=min(600\\,ih):force_original_aspect_ratio=decrease";
/// The input options for a picture. Its content selects the format.
const PICTURE: &str = "-format_whitelist jpeg_pipe,png_pipe,gif,gif_pipe,webp_pipe,bmp_pipe,tiff_pipe";
/// The tags may include lyrics and other long fields.
const TAGS_BYTES_MAX: usize = 4 << 20;
const READ_BYTES: u64 = 256 << 10;

pub(crate) struct Analysis {
    /// The measurements and the tags.
    pub track: Track,
    /// A JPEG file; empty if there is no cover.
    pub cover: Vec<u8>,
    /// The decoder's last error; empty if it had none.
    pub damage: String,
}

/// The longest audio that a file of this size may have. The work on a file thus stays in proportion to its size.
#[must_use]
pub fn length_max(bytes: u64) -> Duration {
    Duration::from_secs((FREE_LENGTH_S + bytes / BYTES_PER_S_MIN).min(LENGTH_MAX_S))
}

fn too_long(limit: Duration) -> LibraryError {
    if limit.as_secs() == LENGTH_MAX_S {
        return invalid!("it is longer than {} hours; split it", LENGTH_MAX_S / 3_600).into();
    }
    let limit = duration::roughly(limit);
    invalid!("it lasts more than {limit}, which is too long for its size; check that it is not just silence").into()
}

/// Rejects a file that is too long. It decodes nothing, so it is quick.
pub(crate) async fn check_length(permit: &WorkPermit, file: &File, bytes: u64) -> Result<(), LibraryError> {
    let limit = length_max(bytes);
    let options = format!("-map 0:a:0 -c:a copy -ss {} -frames:a 1 -f framecrc", limit.as_secs() + 1);
    let listed = timeout(RUN_TIMEOUT, optional_output(permit, file, "", &options, TAGS_BYTES_MAX)).await;
    let listed = listed.map_err(|_| invalid!("reading it took more than an hour"))??;
    let has_later_frame = String::from_utf8_lossy(&listed).lines().any(|line| line.starts_with("0,"));
    if has_later_frame { Err(too_long(limit)) } else { Ok(()) }
}

/// `path` supplies the tags that the file lacks.
pub(crate) async fn analyse(permit: &WorkPermit, file: &File, path: &str) -> Result<Analysis, LibraryError> {
    let steps = async {
        // ffmpeg fails at a change of the format if it may not rebuild its filters.
        let (levels, silences, damage) = match measure(permit, file, "-reinit_filter 0").await {
            Err(LibraryError::Invalid(_)) => {
                let (levels, silences, damage) = measure(permit, file, "").await?;
                (Levels { changes_format: true, ..levels }, silences, damage)
            }
            measured => measured?,
        };
        let (tags, cover) = read_tags(permit, file).await?;
        let track = Track { levels, silences, tags: tags::of_file(tags, path), ..Track::default() };
        Ok(Analysis { track, cover, damage })
    };
    timeout(RUN_TIMEOUT, steps).await.map_err(|_| invalid!("measuring it took more than an hour"))?
}

/// The file's tags in ffmpeg's metadata format.
pub(crate) async fn ffmpeg_tags(permit: &WorkPermit, file: &File) -> Result<Vec<u8>, LibraryError> {
    let output = timeout(RUN_TIMEOUT, optional_output(permit, file, "", tags::OPTIONS, TAGS_BYTES_MAX)).await;
    output.map_err(|_| invalid!("reading it took more than an hour"))?
}

/// Also returns the cover as a JPEG file, or nothing.
async fn read_tags(permit: &WorkPermit, file: &File) -> Result<(FileTags, Vec<u8>), LibraryError> {
    let mut own = file.try_clone()?;
    let read = move || own.rewind().map_err(TagError::from).and_then(|()| autoradio_tags::read(own));
    match spawn_blocking(read).await.map_err(io::Error::other)? {
        Ok(mut tags) => match tags.cover.take() {
            Some(cover) => Ok((tags, convert_picture(permit, cover.data).await?)),
            None => Ok((tags, Vec::new())),
        },
        Err(TagError::Io(error)) => Err(error.into()),
        Err(TagError::Unsupported | TagError::Damaged) => {
            let tags = autoradio_tags::from_ffmetadata(&ffmpeg_tags(permit, file).await?);
            Ok((tags, optional_output(permit, file, "", COVER, BLOCK_BYTES).await?))
        }
    }
}

/// Converts a picture to a cover. The result is empty if the picture cannot be read.
pub(crate) async fn convert_picture(permit: &WorkPermit, picture: Vec<u8>) -> Result<Vec<u8>, LibraryError> {
    let folder = permit.work_folder().await?;
    let write = move || {
        let mut file = tempfile::tempfile_in(folder)?;
        file.write_all(&picture)?;
        share_with_ffmpeg(&file).map(|()| file)
    };
    let file = spawn_blocking(write).await.map_err(io::Error::other)??;
    let cover = timeout(RUN_TIMEOUT, optional_output(permit, &file, PICTURE, COVER, BLOCK_BYTES)).await;
    cover.map_err(|_| invalid!("reading its picture took more than an hour"))?
}

async fn read_up_to(from: &mut (impl AsyncRead + Unpin), bytes: u64) -> io::Result<Vec<u8>> {
    let mut data = Vec::new();
    from.take(bytes).read_to_end(&mut data).await.map(|_| data)
}

/// Returns ffmpeg's output, or nothing if it rejects the file or writes more than `limit` bytes.
async fn optional_output(
    permit: &WorkPermit,
    file: &File,
    input_options: &str,
    options: &str,
    limit: usize,
) -> Result<Vec<u8>, LibraryError> {
    let (ffmpeg, mut output) =
        permit.start_ffmpeg(file, input_options, &format!("{options} pipe:1"), Duration::ZERO).await?;
    let data = read_up_to(&mut output, limit as u64 + 1).await?;
    Ok(if data.len() <= limit && ffmpeg.wait_for_exit().await.is_ok() { data } else { Vec::new() })
}

async fn measure(
    permit: &WorkPermit,
    file: &File,
    input_options: &str,
) -> Result<(Levels, Vec<Silence>, String), LibraryError> {
    let limit = length_max(file.metadata()?.len());
    let options = format!("{SAMPLES} -t {} pipe:1", limit.as_secs() + 1);
    let (ffmpeg, mut output) = permit.start_ffmpeg(file, input_options, &options, limit).await?;
    let head = read_up_to(&mut output, 24).await?;
    let field = |at: usize| Some(u32::from_be_bytes(*head.get(at..)?.first_chunk()?));
    let Some((data_offset, rate_hz)) = field(4).zip(field(16)) else {
        ffmpeg.wait_for_exit().await?;
        return Err(invalid!("it has no audio").into());
    };
    read_up_to(&mut output, data_offset.saturating_sub(24).into()).await?;
    let mut meter = Box::new(Meter::new(rate_hz)?);
    loop {
        let data = read_up_to(&mut output, READ_BYTES).await?;
        if data.is_empty() {
            break;
        }
        let push = move || {
            let samples: Vec<_> = data.as_chunks().0.iter().copied().map(f32::from_be_bytes).collect();
            meter.push(&samples[..samples.len() / 2 * 2]).map(|()| meter)
        };
        meter = spawn_blocking(push).await.map_err(io::Error::other)??;
    }
    let (damage, (levels, silences)) = (ffmpeg.finish().await?, meter.finish());
    if levels.length_us > limit.as_secs() * 1_000_000 {
        return Err(too_long(limit));
    } else if levels.end_us - levels.start_us < Levels::LENGTH_MIN_US {
        return Err(invalid!("it has less than {} ms of audio", Levels::LENGTH_MIN_US / 1_000).into());
    }
    // ffmpeg logs only errors here, but its libraries print their own warnings at startup. libgcrypt does so in
    // containers that refuse `mlock`.
    let is_of_cover = PICTURE_DECODERS.iter().any(|decoder| damage.starts_with(&format!("[{decoder} @")));
    Ok((levels, silences, if is_of_cover || damage.starts_with("Warning: ") { String::new() } else { damage }))
}
