//! Writes video frames to a temporary file, as one stream without gaps in its time stamps.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_media::{Cut, Parser, Splicer};

use crate::part::{Media, Part, VideoFormat};

/// A video part that is being written.
pub(crate) struct VideoStream {
    pub(crate) video: VideoFormat,
    path: PathBuf,
    file: BufWriter<File>,
    splicer: Splicer,
    start_ms: u64,
    duration: Duration,
}

impl VideoStream {
    pub(crate) fn create(path: PathBuf, video: VideoFormat, start_ms: u64) -> io::Result<Self> {
        let (file, splicer) = (BufWriter::new(File::create(&path)?), Splicer::single_chain(&video.content_type));
        Ok(Self { video, path, file, splicer, start_ms, duration: Duration::ZERO })
    }

    /// Appends a frame. After a gap, the frames must start with their header and a key frame.
    pub(crate) fn push(&mut self, cut: Cut) -> io::Result<()> {
        self.splicer.push(cut).into_iter().try_for_each(|frame| {
            self.duration += Duration::from_micros(frame.duration_us.into());
            self.file.write_all(&frame.data)
        })
    }

    /// Appends a stream in the same format.
    pub(crate) fn push_file(&mut self, path: &Path) -> io::Result<()> {
        let (mut file, mut parser) = (BufReader::new(File::open(path)?), Parser::new(&self.video.content_type));
        loop {
            let bytes = file.fill_buf()?.to_vec();
            if bytes.is_empty() {
                return parser.finish().into_iter().try_for_each(|cut| self.push(cut));
            }
            file.consume(bytes.len());
            parser.push(&bytes.into()).into_iter().try_for_each(|cut| self.push(cut))?;
        }
    }

    pub(crate) fn finish(self) -> io::Result<Part> {
        let Self { video, path, file, start_ms, duration, .. } = self;
        Ok(Part { path, bytes: file.into_inner()?.metadata()?.len(), start_ms, duration, media: Media::Video(video) })
    }
}
