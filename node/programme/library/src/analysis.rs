//! Runs ffmpeg on an uploaded file to measure it, and to read its tags and its cover.

use std::{fs::File, io, time::Duration};

use autoradio_machine::library::{Levels, TrackTags};
use autoradio_text::{duration, invalid};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    task::spawn_blocking,
    time::timeout,
};

use crate::{LibraryError, WorkPermit, file::BLOCK_BYTES, meter::Meter, tags};

/// The longest track. It bounds the time of the analysis, which decodes the whole track.
const LENGTH_MAX_S: u64 = 24 * 3_600;
/// A file of any size may last this long.
const FREE_LENGTH_S: u64 = 3_600;
/// Beyond that, a file must have this many bytes for each second. Speech in Opus needs half as much again.
const BYTES_PER_S_MIN: u64 = 500;
/// The decoders of covers. Their errors say nothing about the audio.
const PICTURE_DECODERS: [&str; 7] = ["IMGUTILS", "bmp", "gif", "mjpeg", "png", "tiff", "webp"];
/// The shortest track. This limits the number of decoders that one segment needs.
const LENGTH_MIN_US: u64 = 250_000;
/// Measuring the longest track takes about five minutes.
const RUN_TIMEOUT: Duration = Duration::from_secs(3_600);
/// Playout converts to stereo in the same way. The format AU has a fixed header that states the sample rate.
const SAMPLES: &str =
    "-map 0:a:0 -map_metadata -1 -af aformat=sample_fmts=flt:channel_layouts=stereo -c:a pcm_f32be -f au";
/// Encoding the cover again limits its size, and leaves nothing but the picture in it.
const COVER: &str = "-map 0:v:0 -map_metadata -1 -frames:v 1 -pix_fmt yuvj420p -q:v 4 -f mjpeg \
                     -vf scale=w=min(600\\,iw):h=min(600\\,ih):force_original_aspect_ratio=decrease";
/// The tags may include lyrics and other long fields.
const TAGS_BYTES_MAX: usize = 4 << 20;
const READ_BYTES: u64 = 256 << 10;

pub(crate) struct Analysis {
    pub levels: Levels,
    pub tags: TrackTags,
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
    let listed = timeout(RUN_TIMEOUT, optional_output(permit, file, &options, TAGS_BYTES_MAX)).await;
    let listed = listed.map_err(|_| invalid!("reading it took more than an hour"))??;
    let has_later_frame = String::from_utf8_lossy(&listed).lines().any(|line| line.starts_with("0,"));
    if has_later_frame { Err(too_long(limit)) } else { Ok(()) }
}

pub(crate) async fn analyse(permit: &WorkPermit, file: &File, name: &str) -> Result<Analysis, LibraryError> {
    let steps = async {
        // ffmpeg fails at a change of the format if it may not rebuild its filters.
        let (levels, damage) = match measure(permit, file, "-reinit_filter 0").await {
            Err(LibraryError::Invalid(_)) => measure(permit, file, "")
                .await
                .map(|(levels, damage)| (Levels { changes_format: true, ..levels }, damage))?,
            measured => measured?,
        };
        let tags = tags::parse(&optional_output(permit, file, tags::OPTIONS, TAGS_BYTES_MAX).await?, name);
        Ok(Analysis { levels, tags, cover: optional_output(permit, file, COVER, BLOCK_BYTES).await?, damage })
    };
    timeout(RUN_TIMEOUT, steps).await.map_err(|_| invalid!("measuring it took more than an hour"))?
}

async fn read_up_to(from: &mut (impl AsyncRead + Unpin), bytes: u64) -> io::Result<Vec<u8>> {
    let mut data = Vec::new();
    from.take(bytes).read_to_end(&mut data).await.map(|_| data)
}

/// Returns ffmpeg's output, or nothing if it rejects the file or writes more than `limit` bytes.
async fn optional_output(
    permit: &WorkPermit,
    file: &File,
    options: &str,
    limit: usize,
) -> Result<Vec<u8>, LibraryError> {
    let (ffmpeg, mut output) = permit.start_ffmpeg(file, "", &format!("{options} pipe:1"), Duration::ZERO).await?;
    let data = read_up_to(&mut output, limit as u64 + 1).await?;
    Ok(if data.len() <= limit && ffmpeg.wait_for_exit().await.is_ok() { data } else { Vec::new() })
}

async fn measure(permit: &WorkPermit, file: &File, input_options: &str) -> Result<(Levels, String), LibraryError> {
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
    let (damage, levels) = (ffmpeg.finish().await?, meter.finish());
    if levels.length_us > limit.as_secs() * 1_000_000 {
        return Err(too_long(limit));
    } else if levels.end_us - levels.start_us < LENGTH_MIN_US {
        return Err(invalid!("it has less than {} ms of audio", LENGTH_MIN_US / 1_000).into());
    }
    // ffmpeg logs only errors here, but its libraries print their own warnings at startup. libgcrypt does so in
    // containers that refuse `mlock`.
    let is_of_cover = PICTURE_DECODERS.iter().any(|decoder| damage.starts_with(&format!("[{decoder} @")));
    Ok((levels, if is_of_cover || damage.starts_with("Warning: ") { String::new() } else { damage }))
}
