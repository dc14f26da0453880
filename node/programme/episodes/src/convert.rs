//! Makes a file that podcast apps can play and seek in.
//!
//! ffmpeg cannot seek in its output pipe, so it writes bare frames. [`Download`] adds the index.

use std::{
    fs::{File, Permissions},
    io::{self, BufWriter},
    ops::Range,
    os::unix::fs::{FileExt, PermissionsExt},
    path::Path,
    time::Duration,
};

use autoradio_files::DataError;
use autoradio_library::{LibraryError, WorkPermit};
use autoradio_machine::library::EpisodeFormat;
use autoradio_media::{Cut, Parser};
use autoradio_recording_file::{Download, DownloadError};
use autoradio_text::invalid;
use tokio::{io::AsyncReadExt, task::spawn_blocking, time::timeout};

/// Encoding a day of audio takes about half an hour.
const RUN_TIMEOUT: Duration = Duration::from_secs(3 * 3_600);
const READ_BYTES: u64 = 256 << 10;
/// Up to this length, the seek table of an MP3 file with a variable bit rate is exact to a second.
const VARIABLE_RATE_LENGTH_MAX: Duration = Duration::from_secs(8 * 60);
/// The outputs in the order in which they are tried. ffmpeg rejects a copy at once if the codec does not fit.
const OUTPUTS: [(EpisodeFormat, &str); 3] = [
    (EpisodeFormat::Mp3, "-c:a copy -f mp3 -write_xing 0 -id3v2_version 0"),
    (EpisodeFormat::M4a, "-c:a copy -f adts"),
    (EpisodeFormat::Mp3, "-c:a libmp3lame -b:a 160k -ar 44100 -ac 2 -f mp3 -write_xing 0 -id3v2_version 0"),
];

/// A file for an episode.
pub(crate) struct Converted {
    pub file: File,
    pub format: EpisodeFormat,
    pub length: Duration,
}

pub(crate) fn from_download(error: DownloadError) -> LibraryError {
    match error {
        DownloadError::Spool(error) | DownloadError::Output(error) => error.into(),
        DownloadError::Empty => invalid!("it has no audio").into(),
        DownloadError::NotAudio(error) => invalid!("{error}").into(),
        DownloadError::Convert(error) | DownloadError::Video(error) => {
            DataError::Blocked(format!("ffmpeg cannot join its formats: {error}")).into()
        }
    }
}

/// Runs a step of a [`Download`], which blocks.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DownloadError> + Send + 'static,
) -> Result<T, LibraryError> {
    spawn_blocking(work).await.map_err(io::Error::other)?.map_err(from_download)
}

/// Writes a download to a file without a name, which ffmpeg can read. Also returns its length.
pub(crate) async fn finish(download: Download, folder: &Path) -> Result<(File, Duration), LibraryError> {
    let folder = folder.to_owned();
    blocking(move || {
        let file = tempfile::tempfile_in(folder).map_err(DownloadError::Spool)?;
        file.set_permissions(Permissions::from_mode(0o644)).map_err(DownloadError::Spool)?;
        let written = download.finish(&mut BufWriter::new(&file))?;
        Ok((file, written.duration))
    })
    .await
}

/// Converts a range of a file's audio. AAC is copied, and so is MP3 if players can seek in it. Other audio is
/// encoded as MP3.
pub(crate) async fn convert(
    permit: &WorkPermit,
    input: &File,
    range_ms: Range<u64>,
) -> Result<Converted, LibraryError> {
    // `-ss` follows the input, so that it counts frames and does not estimate their position.
    let start = if range_ms.start == 0 { String::new() } else { format!("-ss {}ms", range_ms.start) };
    let select = format!("-map 0:a:0 -map_metadata -1 {start} -to {}ms", range_ms.end);
    let length = Duration::from_millis(range_ms.end);
    let attempts = async {
        let mut result = Err(from_download(DownloadError::Empty));
        for (format, options) in OUTPUTS {
            if matches!(result, Err(LibraryError::Invalid(_))) {
                result = run(permit, input, format, &format!("{select} {options} pipe:1"), length).await;
            }
        }
        result
    };
    timeout(RUN_TIMEOUT, attempts).await.map_err(|_| invalid!("converting it took more than three hours"))?
}

async fn run(
    permit: &WorkPermit,
    input: &File,
    format: EpisodeFormat,
    options: &str,
    length: Duration,
) -> Result<Converted, LibraryError> {
    let content_type = if format == EpisodeFormat::Mp3 { "audio/mpeg" } else { "audio/aac" };
    let (ffmpeg, mut output) = permit.start_ffmpeg(input, "", options, length).await?;
    let folder = permit.work_folder().await?;
    let (spool, mut spooled_bytes) = (folder.clone(), 0);
    let (mut download, mut parser) =
        (blocking(move || Download::in_folder(0..u64::MAX, &spool)).await?, Parser::new(content_type));
    download.start(content_type);
    loop {
        let mut data = Vec::new();
        let is_end = (&mut output).take(READ_BYTES).read_to_end(&mut data).await? == 0;
        // The finished file is a second copy of what is spooled.
        spooled_bytes += data.len() as u64;
        permit.claim_room(spooled_bytes + READ_BYTES).await?;
        let cuts: Vec<Cut> = if is_end { parser.finish() } else { parser.push(&data.into()) };
        download = blocking(move || download.push_cuts(0, &cuts).map(|()| download)).await?;
        if is_end {
            break;
        }
    }
    ffmpeg.wait_for_exit().await?;
    let (file, length) = finish(download, &folder).await?;
    let mut start = [0; 40];
    let is_variable = file.read_exact_at(&mut start, 0).is_ok() && start.windows(4).any(|name| name == b"Xing");
    if format == EpisodeFormat::Mp3 && is_variable && length > VARIABLE_RATE_LENGTH_MAX {
        return Err(invalid!("it has a variable bit rate").into());
    }
    Ok(Converted { file, format, length })
}
