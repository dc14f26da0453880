//! Collects recorded frames in temporary files, and writes them as one audio or video file.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Seek, Write},
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_media::{
    AudioCodec, Container, Cut, Format, FrameKind,
    file::{FileEnd, Output, Remuxer},
};
use autoradio_proto::admin::{RecordedFrames, recorded_frame::Kind};
use tempfile::TempDir;

use crate::{
    DownloadError, convert,
    part::{Media, Part, VideoFormat},
    video_file,
    video_stream::VideoStream,
};

/// A recording that is being received.
pub struct Download {
    range_ms: Range<u64>,
    content_type: String,
    /// Whether the newest header describes video.
    is_video: bool,
    /// A video header that waits for its first key frame.
    video_header: Option<(Format, Cut)>,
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
    /// Whether the file has a picture.
    pub is_video: bool,
    /// When the format first changed, in milliseconds since 1970. If it did, the file was re-encoded.
    pub format_changed_ms: Option<u64>,
}

/// The finished parts, and the body of the open part. Each part has one format.
struct Spool {
    folder: TempDir,
    parts: Vec<Part>,
    body: BufWriter<File>,
    /// The open part, if it is video.
    video: Option<VideoStream>,
}

impl Spool {
    fn new(parent: &Path) -> io::Result<Self> {
        Ok(Self {
            folder: tempfile::tempdir_in(parent)?,
            parts: Vec::new(),
            video: None,
            body: BufWriter::new(tempfile::tempfile_in(parent)?),
        })
    }

    /// Takes the open part's body, positioned at its start.
    fn take_body(&mut self) -> io::Result<File> {
        let mut body =
            std::mem::replace(&mut self.body, BufWriter::new(tempfile::tempfile_in(&self.folder)?)).into_inner()?;
        body.rewind()?;
        Ok(body)
    }

    fn path(&self, name: usize) -> PathBuf {
        self.folder.path().join(name.to_string())
    }

    fn end_part(&mut self, end: FileEnd) -> io::Result<()> {
        let path = self.path(self.parts.len());
        write_file(&end, self.take_body()?, &mut File::create(&path)?)?;
        let (bytes, start_ms, duration) = (fs::metadata(&path)?.len(), end.start_ms, end.duration);
        self.parts.push(Part { path, bytes, start_ms, duration, media: Media::Audio(end) });
        Ok(())
    }

    fn end_video(&mut self) -> io::Result<()> {
        self.parts.extend(self.video.take().map(VideoStream::finish).transpose()?);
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
        (Container::Mp3 | Container::Ts | Container::Bytes, _) => "mp3",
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

    /// Starts a download of what was on air in `range_ms`. Video starts at the first key frame that is pushed.
    ///
    /// # Errors
    /// The temporary files cannot be created.
    pub fn new(range_ms: Range<u64>) -> Result<Self, DownloadError> {
        Self::in_folder(range_ms, &std::env::temp_dir())
    }

    /// Like [`Self::new`], with the temporary files in `folder`.
    ///
    /// # Errors
    /// The temporary files cannot be created.
    pub fn in_folder(range_ms: Range<u64>, folder: &Path) -> Result<Self, DownloadError> {
        let (remuxer, spool) = (Remuxer::new(range_ms.clone()), Spool::new(folder).map_err(DownloadError::Spool)?);
        Ok(Self { range_ms, content_type: String::new(), is_video: false, video_header: None, remuxer, spool })
    }

    /// Announces frames that do not continue the previous ones.
    pub fn start(&mut self, content_type: &str) {
        (self.content_type, self.is_video) = (content_type.to_owned(), false);
        self.remuxer.start(content_type);
    }

    /// Adds frames.
    ///
    /// # Errors
    /// The format is not supported, or the temporary file cannot be written.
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
        self.push_cuts(batch.time_ms, &cuts.collect::<Vec<_>>())
    }

    /// Like [`Self::push`], for a parser's frames. The first is at `time_ms`.
    ///
    /// # Errors
    /// The format is not supported, or the temporary file cannot be written.
    pub fn push_cuts(&mut self, mut time_ms: u64, cuts: &[Cut]) -> Result<(), DownloadError> {
        for chain in cuts.chunk_by(|_, next| next.kind != FrameKind::Header) {
            if let Some(header) = chain.first().filter(|first| first.kind == FrameKind::Header) {
                let format = Format::of_video_header(&self.content_type, &header.data);
                (self.is_video, self.video_header) = (format.is_some(), format.map(|it| (it, header.clone())));
            }
            if self.is_video {
                self.push_video(time_ms, chain).map_err(DownloadError::Spool)?;
            } else {
                self.push_audio(time_ms, chain)?;
            }
            time_ms = time_ms.saturating_add(chain.iter().map(|cut| u64::from(cut.duration_us)).sum::<u64>() / 1_000);
        }
        Ok(())
    }

    fn push_video(&mut self, mut time_ms: u64, cuts: &[Cut]) -> io::Result<()> {
        for cut in cuts.iter().filter(|cut| cut.kind.is_media()) {
            if time_ms >= self.range_ms.end {
                break;
            }
            if let Some((format, header)) = self.video_header.take_if(|_| cut.kind == FrameKind::Join) {
                self.video_part(format, time_ms)?.push(header)?;
            }
            if let (None, Some(video)) = (&self.video_header, &mut self.spool.video) {
                video.push(cut.clone())?;
            }
            time_ms = time_ms.saturating_add(u64::from(cut.duration_us) / 1_000);
        }
        Ok(())
    }

    /// Returns the open part if it has this format. Otherwise ends that part, and begins a new one.
    fn video_part(&mut self, format: Format, time_ms: u64) -> io::Result<&mut VideoStream> {
        if let Some(open) = self.spool.video.take_if(|open| open.video.format.matches(&format)) {
            return Ok(self.spool.video.insert(open));
        }
        self.spool.end_video()?;
        if let Some(audio) = std::mem::replace(&mut self.remuxer, Remuxer::new(self.range_ms.clone())).finish() {
            self.spool.end_part(audio)?;
        }
        self.remuxer.start(&self.content_type);
        let video = VideoFormat { content_type: self.content_type.clone(), format };
        let stream = VideoStream::create(self.spool.path(self.spool.parts.len()), video, time_ms)?;
        Ok(self.spool.video.insert(stream))
    }

    fn push_audio(&mut self, time_ms: u64, cuts: &[Cut]) -> Result<(), DownloadError> {
        self.spool.end_video().map_err(DownloadError::Spool)?;
        for output in self.remuxer.push(time_ms, cuts)? {
            let spooled = match output {
                Output::Body(bytes) => self.spool.body.write_all(&bytes),
                Output::End(end) => self.spool.end_part(end),
            };
            spooled.map_err(DownloadError::Spool)?;
        }
        Ok(())
    }

    /// Writes the file. If the format changes, ffmpeg converts all parts to the format of the longest.
    ///
    /// # Errors
    /// The range held no audio, the conversion failed, or a file cannot be written.
    pub fn finish(self, out: &mut impl Write) -> Result<Written, DownloadError> {
        let Self { remuxer, mut spool, .. } = self;
        spool.end_video().map_err(DownloadError::Spool)?;
        if let Some(last) = remuxer.finish() {
            if spool.parts.is_empty() {
                write_file(&last, spool.take_body().map_err(DownloadError::Spool)?, out)
                    .map_err(DownloadError::Output)?;
                let (duration, extension) = (last.duration, extension(&last));
                return Ok(Written { duration, extension, is_video: false, format_changed_ms: None });
            }
            spool.end_part(last).map_err(DownloadError::Spool)?;
        }
        let (parts, joined) = (&spool.parts, spool.path(spool.parts.len()));
        let longest = parts.iter().max_by_key(|part| part.duration).ok_or(DownloadError::Empty)?;
        let (extension, is_video) = match &longest.media {
            Media::Audio(model) => {
                convert::join(parts, model, longest.bits_per_s(), &joined).map_err(DownloadError::Convert)?;
                (extension(model), false)
            }
            Media::Video(model) => {
                (video_file::join(parts, model, longest.bits_per_s(), &joined).map_err(DownloadError::Video)?, true)
            }
        };
        let mut joined = File::open(joined).map_err(DownloadError::Spool)?;
        io::copy(&mut joined, out).and_then(|_| out.flush()).map_err(DownloadError::Output)?;
        Ok(Written {
            duration: parts.iter().filter(|part| is_video || part.has_audio()).map(|part| part.duration).sum(),
            extension,
            is_video,
            format_changed_ms: parts.get(1).map(|part| part.start_ms),
        })
    }
}
