//! Reads a mount's log as the input of ffmpeg, for as long as its container stays the same.

use autoradio_media::{Container, Cut, Frame, FrameKind, LogError, MountLog, Position};

/// The maximum size of one read. Even with the smallest frames, it fits into a converter's queue.
const READ_BYTES: usize = 32 * 1024;

/// A cursor in one stream of a log.
pub(super) struct InputReader {
    content_type: String,
    /// The headers that precede the first frame.
    header: Option<Frame>,
    /// The last frame that was read. `None` before the first read.
    last: Option<Position>,
    first: Position,
    next_stream: Option<Position>,
}

impl InputReader {
    /// Starts at the frame `first`. `None` if its epoch has left the log.
    pub(super) fn new(log: &MountLog, first: Position) -> Option<Self> {
        let content_type = log.epoch_start(first.epoch)?.content_type.clone();
        let header = log.header_for(first).filter(|header| header.position < first);
        Some(Self { content_type, header, last: None, first, next_stream: None })
    }

    pub(super) fn content_type(&self) -> &str {
        &self.content_type
    }

    /// The first frame in another container, once the reader has reached it.
    pub(super) fn next_stream(&self) -> Option<Position> {
        self.next_stream
    }

    /// Returns the next frames, without titles.
    ///
    /// # Errors
    /// The next frames have left the log.
    pub(super) fn read(&mut self, log: &MountLog) -> Result<Vec<Cut>, LogError> {
        let frames = match self.last {
            None => log.frames_from(self.first).take(1).collect(),
            last => log.after(last, READ_BYTES)?,
        };
        let mut cuts = Vec::from_iter(self.header.take().map(cut));
        for frame in frames {
            let start = log.epoch_start(frame.position.epoch);
            if start.is_some_and(|start| !Container::same_stream(&start.content_type, &self.content_type)) {
                self.next_stream = Some(frame.position);
                break;
            }
            self.last = Some(frame.position);
            if frame.kind != FrameKind::Title && !log.ends_foreign_chain(&frame) {
                cuts.push(cut(frame));
            }
        }
        Ok(cuts)
    }
}

fn cut(frame: Frame) -> Cut {
    Cut { kind: frame.kind, duration_us: frame.duration_us, data: frame.data }
}
