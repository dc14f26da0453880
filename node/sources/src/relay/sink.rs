//! Carries a stream's audio and titles from the task that downloads it to the mount's log.

use autoradio_text::Title;
use bytes::Bytes;
use tokio::{
    io::{AsyncWriteExt, DuplexStream},
    sync::mpsc,
};

/// The sending side of an open stream. Dropping it ends the stream.
pub(super) struct FetchSink {
    pipe: DuplexStream,
    titles: mpsc::Sender<Title>,
    last_title: Option<Title>,
}

impl FetchSink {
    pub(super) fn new(pipe: DuplexStream, titles: mpsc::Sender<Title>) -> Self {
        Self { pipe, titles, last_title: None }
    }

    /// Writes audio, waiting while the pipe is full. Returns false once the reader is gone.
    pub(super) async fn write_audio(&mut self, bytes: &Bytes) -> bool {
        self.pipe.write_all(bytes).await.is_ok()
    }

    /// Sets the title, unless it repeats the previous one. If the queue is full, the title's next repetition is sent.
    pub(super) fn set_title(&mut self, title: Title) {
        if self.last_title.as_ref() != Some(&title) && self.titles.try_send(title.clone()).is_ok() {
            self.last_title = Some(title);
        }
    }
}
