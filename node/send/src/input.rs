//! The audio inputs: a file, a pipe or local encoders.

use std::sync::Arc;

use bytes::BytesMut;
use tokio::{fs::File, io::AsyncReadExt, net::TcpListener, sync::mpsc};

use crate::{
    Options, SendError, inlet,
    paced_input::{Event, Feed, Station},
};

/// Maximum size of one read. Pacing sleeps after each read, and this is one second of the slowest streams.
pub(crate) const READ_BYTES: usize = 4 * 1024;

/// The audio input.
#[derive(Debug)]
pub enum Input {
    /// A file, or a pipe.
    File(std::fs::File),
    /// A socket on which encoders connect as to an Icecast server, one at a time.
    Listen(TcpListener),
}

/// How an input behaves while the cluster is not accepting audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Reading can pause until a node accepts the stream.
    File,
    /// Live audio, which cannot pause.
    Pipe,
    /// Live and unattended. If the mount is in use, the sender waits instead of failing.
    Encoders,
}

impl Input {
    pub(crate) fn kind(&self) -> Kind {
        match self {
            Self::File(file) if file.metadata().is_ok_and(|it| it.is_file()) => Kind::File,
            Self::File(_) => Kind::Pipe,
            Self::Listen(_) => Kind::Encoders,
        }
    }

    /// Reads the input to its end.
    pub(crate) async fn read(self, options: Arc<Options>, events: mpsc::Sender<Event>) -> Result<(), SendError> {
        let kind = self.kind();
        let mut file = match self {
            Self::File(file) => File::from_std(file),
            Self::Listen(listener) => return inlet::serve(listener, &options, &events).await,
        };
        let mut feed = if kind == Kind::File { Feed::of_file(events) } else { Feed::new(Station::default(), events) };
        loop {
            let mut read = BytesMut::with_capacity(READ_BYTES);
            if file.read_buf(&mut read).await? == 0 {
                return Ok(feed.finish().await?);
            }
            feed.push(&read.freeze()).await?;
        }
    }
}

//~ Kind>InputKind
