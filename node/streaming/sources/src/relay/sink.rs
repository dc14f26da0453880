//! Carries a stream's audio and titles from the task that downloads it to the mount's log.

use autoradio_text::Title;
use bytes::Bytes;
use tokio::{
    io::{AsyncWriteExt, DuplexStream},
    sync::{mpsc, oneshot},
};

use super::{error::FetchError, response::CharsetSetting};

/// The sending side of an open stream. Dropping it ends the stream.
pub(super) struct FetchSink {
    pipe: DuplexStream,
    titles: mpsc::Sender<Title>,
    last_title: Option<Title>,
    failure: Option<oneshot::Sender<FetchError>>,
    charset: CharsetSetting,
}

impl FetchSink {
    pub(super) fn new(
        pipe: DuplexStream,
        titles: mpsc::Sender<Title>,
        failure: oneshot::Sender<FetchError>,
        charset: CharsetSetting,
    ) -> Self {
        Self { pipe, titles, last_title: None, failure: Some(failure), charset }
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

    /// The mount's `charset` setting.
    pub(super) fn charset(&self) -> Option<String> {
        (self.charset)()
    }

    /// Records why the stream is about to end, for `radioctl status`. The first reason counts.
    pub(super) fn fail(&mut self, error: FetchError) {
        if let Some(Err(error)) = self.failure.take().map(|failure| failure.send(error)) {
            tracing::debug!(%error, "an upstream stream failed after the relay had left it");
        }
    }
}
