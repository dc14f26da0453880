//! Where the sound comes from.

use std::sync::Arc;

use bytes::BytesMut;
use tokio::{fs::File, io::AsyncReadExt, net::TcpListener, sync::mpsc};

use crate::{
    Options, SendError, inlet,
    paced_input::{Event, Feed, Station},
};

/// Read at once at most: a second of the slowest streams is waited for after it.
pub(crate) const READ_BYTES: usize = 4 * 1024;

/// Where the sound comes from.
#[derive(Debug)]
pub enum Input {
    /// A file, or a pipe.
    File(std::fs::File),
    /// Encoders, one after the other, that send as to an Icecast.
    Listen(TcpListener),
}

/// What can be asked of an input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It waits while no node takes it.
    File,
    /// It goes on whatever happens.
    Pipe,
    /// So does this, and nobody watches it: it waits for its turn where the mount is in use.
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

    /// Reads it to its end.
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
