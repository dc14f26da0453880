//! The audio inputs: a file, a pipe or local encoders.

use std::sync::Arc;

use bytes::BytesMut;
use tokio::{fs::File, io::AsyncReadExt, net::TcpListener, sync::mpsc};

use crate::{
    Options, SendError, inlet,
    paced_input::{Event, Feed, StreamInfo},
};

/// Maximum size of one read. The pacer sleeps after each read, so a read must hold little audio: this is one second at
/// the lowest bit rates.
pub(crate) const READ_BYTES: usize = 4 * 1024;

/// The audio input.
#[derive(Debug)]
pub enum Input {
    /// A file, or a pipe.
    File(std::fs::File),
    /// A socket on which encoders connect as to an Icecast or RTMP server, one at a time.
    Listen(TcpListener),
}

/// How an input behaves while the cluster is not accepting audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InputKind {
    /// The input is a file, so reading can pause until a node accepts the stream.
    File,
    /// Live audio, which cannot pause.
    Pipe,
    /// Live audio from encoders that connect to the sender, which runs unattended. If the mount is in use, the sender
    /// waits instead of failing.
    Encoders,
}

impl Input {
    pub(crate) fn kind(&self) -> InputKind {
        match self {
            Self::File(file) if file.metadata().is_ok_and(|it| it.is_file()) => InputKind::File,
            Self::File(_) => InputKind::Pipe,
            Self::Listen(_) => InputKind::Encoders,
        }
    }

    /// Reads the input to its end.
    pub(crate) async fn read(self, options: Arc<Options>, events: mpsc::Sender<Event>) -> Result<(), SendError> {
        let kind = self.kind();
        let mut file = match self {
            Self::File(file) => File::from_std(file),
            Self::Listen(listener) => return inlet::serve(listener, &options, &events).await,
        };
        let mut feed =
            if kind == InputKind::File { Feed::of_file(events) } else { Feed::new(StreamInfo::default(), events) };
        loop {
            let mut read = BytesMut::with_capacity(READ_BYTES);
            if file.read_buf(&mut read).await? == 0 {
                return Ok(feed.finish().await?);
            }
            feed.push(&read.freeze()).await?;
        }
    }
}
