//! Runs ffmpeg on an uploaded file to measure it, and to read its tags and its cover.

use std::{fs::File, io, time::Duration};

use autoradio_machine::library::{Levels, TrackTags};
use autoradio_runtime::child::Ffmpeg;
use autoradio_text::invalid;
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    task::spawn_blocking,
    time::timeout,
};

use crate::{LibraryError, file::BLOCK_BYTES, meter::Meter, tags};

/// The longest track. It bounds the time of the analysis, which decodes the whole track.
const LENGTH_MAX_S: u64 = 24 * 3_600;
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

pub(crate) async fn analyse(file: &File, name: &str) -> Result<Analysis, LibraryError> {
    let steps = async {
        // ffmpeg fails at a change of the format if it may not rebuild its filters.
        let (levels, damage) = match measure(file, "-reinit_filter 0").await {
            Err(LibraryError::Invalid(_)) => {
                measure(file, "").await.map(|(levels, damage)| (Levels { changes_format: true, ..levels }, damage))?
            }
            measured => measured?,
        };
        let tags = tags::parse(&optional_output(file, tags::OPTIONS, TAGS_BYTES_MAX).await?, name);
        Ok(Analysis { levels, tags, cover: optional_output(file, COVER, BLOCK_BYTES).await?, damage })
    };
    timeout(RUN_TIMEOUT, steps).await.map_err(|_| invalid!("measuring it took more than an hour"))?
}

async fn read_up_to(from: &mut (impl AsyncRead + Unpin), bytes: u64) -> io::Result<Vec<u8>> {
    let mut data = Vec::new();
    from.take(bytes).read_to_end(&mut data).await.map(|_| data)
}

/// Returns ffmpeg's output, or nothing if it rejects the file or writes more than `limit` bytes.
async fn optional_output(file: &File, options: &str, limit: usize) -> Result<Vec<u8>, LibraryError> {
    let (ffmpeg, mut output) = Ffmpeg::start_on(file.try_clone()?, "", &format!("{options} pipe:1")).await?;
    ffmpeg.lower_priority();
    let data = read_up_to(&mut output, limit as u64 + 1).await?;
    Ok(if data.len() <= limit && ffmpeg.wait_for_exit().await.is_ok() { data } else { Vec::new() })
}

async fn measure(file: &File, input_options: &str) -> Result<(Levels, String), LibraryError> {
    let options = format!("{SAMPLES} -t {} pipe:1", LENGTH_MAX_S + 1);
    let (ffmpeg, mut output) = Ffmpeg::start_on(file.try_clone()?, input_options, &options).await?;
    ffmpeg.lower_priority();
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
    if levels.length_us > LENGTH_MAX_S * 1_000_000 {
        return Err(invalid!("it is longer than {} hours; split it", LENGTH_MAX_S / 3_600).into());
    } else if levels.end_us - levels.start_us < LENGTH_MIN_US {
        return Err(invalid!("it has less than {} ms of audio", LENGTH_MIN_US / 1_000).into());
    }
    // ffmpeg logs only errors here, but its libraries print their own warnings at startup. libgcrypt does so in
    // containers that refuse `mlock`.
    Ok((levels, if damage.starts_with("Warning: ") { String::new() } else { damage }))
}
