//! Collects recorded frames in temporary files, and writes them as one audio file.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Seek, Write},
    ops::Range,
    path::PathBuf,
    time::Duration,
};

use autoradio_media::{
    AudioCodec, Container, Cut, FrameKind,
    file::{FileEnd, Output, Remuxer},
};
use autoradio_proto::admin::{RecordedFrames, recorded_frame::Kind};
use tempfile::TempDir;

use crate::{
    DownloadError,
    convert::{self, Part},
};

/// A recording that is being received.
pub struct Download {
    remuxer: Remuxer,
    spool: Spool,
}

/// A description of the written file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// The play time.
    pub duration: Duration,
    /// The usual file name extension.
    pub extension: &'static str,
    /// When the audio format first changed, in milliseconds since 1970. If it did, the file was re-encoded.
    pub format_changed_ms: Option<u64>,
}

/// The finished parts, and the body of the open part. Each part has one audio format.
struct Spool {
    folder: TempDir,
    parts: Vec<Part>,
    body: BufWriter<File>,
}

impl Spool {
    fn new() -> io::Result<Self> {
        Ok(Self { folder: tempfile::tempdir()?, parts: Vec::new(), body: BufWriter::new(tempfile::tempfile()?) })
    }

    /// Takes the open part's body, positioned at its start.
    fn take_body(&mut self) -> io::Result<File> {
        let mut body = std::mem::replace(&mut self.body, BufWriter::new(tempfile::tempfile()?)).into_inner()?;
        body.rewind()?;
        Ok(body)
    }

    fn path(&self, name: usize) -> PathBuf {
        self.folder.path().join(name.to_string())
    }

    fn end_part(&mut self, end: FileEnd) -> io::Result<()> {
        let path = self.path(self.parts.len());
        write_file(&end, self.take_body()?, &mut File::create(&path)?)?;
        self.parts.push(Part { bytes: fs::metadata(&path)?.len(), path, end });
        Ok(())
    }
}

fn write_file(end: &FileEnd, mut body: File, out: &mut impl Write) -> io::Result<()> {
    out.write_all(&end.head)?;
    io::copy(&mut body, out)?;
    out.write_all(&end.tail)?;
    out.flush()
}

fn extension(end: &FileEnd) -> &'static str {
    match (end.container, end.track.codec) {
        (Container::Mp3 | Container::Bytes, _) => "mp3",
        (Container::Adts, _) => "m4a",
        (Container::Ogg, AudioCodec::Opus) => "opus",
        (Container::Ogg, _) => "ogg",
        (Container::WebM, AudioCodec::Flac) => "mka",
        (Container::WebM, _) => "webm",
        (Container::Flac, _) => "flac",
    }
}

impl Download {
    /// The longest range. The length fields of MP3 and MP4 files hold little more than a day.
    pub const DURATION_MAX: Duration = Duration::from_secs(25 * 3_600);

    /// Starts a download of the audio that was on air in `range_ms`.
    ///
    /// # Errors
    /// The temporary files cannot be created.
    pub fn new(range_ms: Range<u64>) -> Result<Self, DownloadError> {
        Ok(Self { remuxer: Remuxer::new(range_ms), spool: Spool::new().map_err(DownloadError::Spool)? })
    }

    /// Announces frames that do not continue the previous ones.
    pub fn start(&mut self, content_type: &str) {
        self.remuxer.start(content_type);
    }

    /// Adds frames.
    ///
    /// # Errors
    /// The frames are not audio, or the temporary file cannot be written.
    pub fn push(&mut self, batch: RecordedFrames) -> Result<(), DownloadError> {
        let cuts = batch.frames.into_iter().map(|frame| {
            let kind = match frame.kind() {
                Kind::Header => FrameKind::Header,
                Kind::Join => FrameKind::Join,
                Kind::Continue => FrameKind::Continue,
                Kind::Title => FrameKind::Title,
            };
            Cut { kind, duration_us: frame.duration_us, data: frame.data }
        });
        for output in self.remuxer.push(batch.time_ms, &cuts.collect::<Vec<_>>())? {
            let spooled = match output {
                Output::Body(bytes) => self.spool.body.write_all(&bytes),
                Output::End(end) => self.spool.end_part(end),
            };
            spooled.map_err(DownloadError::Spool)?;
        }
        Ok(())
    }

    /// Writes the file. If the audio format changes, ffmpeg converts all parts to the format of the longest.
    ///
    /// # Errors
    /// The range held no audio, the conversion failed, or a file cannot be written.
    pub fn finish(self, out: &mut impl Write) -> Result<Written, DownloadError> {
        let Self { remuxer, mut spool } = self;
        let last = remuxer.finish().ok_or(DownloadError::Empty)?;
        if spool.parts.is_empty() {
            write_file(&last, spool.take_body().map_err(DownloadError::Spool)?, out).map_err(DownloadError::Output)?;
            return Ok(Written { duration: last.duration, extension: extension(&last), format_changed_ms: None });
        }
        spool.end_part(last).map_err(DownloadError::Spool)?;
        let (parts, joined) = (&spool.parts, spool.path(spool.parts.len()));
        let longest = parts.iter().max_by_key(|part| part.end.duration).ok_or(DownloadError::Empty)?;
        convert::join(parts, longest, &joined).map_err(DownloadError::Convert)?;
        let mut joined = File::open(joined).map_err(DownloadError::Spool)?;
        io::copy(&mut joined, out).and_then(|_| out.flush()).map_err(DownloadError::Output)?;
        Ok(Written {
            duration: parts.iter().map(|part| part.end.duration).sum(),
            extension: extension(&longest.end),
            format_changed_ms: parts.get(1).map(|part| part.end.start_ms),
        })
    }
}
