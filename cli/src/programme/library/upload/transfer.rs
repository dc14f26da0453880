//! Sends one file to a node, from the position that the node asks for.

use std::{
    io::{self, SeekFrom},
    path::Path,
    time::Duration,
};

use autoradio_proto::admin::{TRACK_CHUNK_BYTES, UploadTrackReply, UploadTrackRequest};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use tokio::{
    fs::File,
    io::{AsyncReadExt, AsyncSeekExt},
    time::{Instant, sleep},
};
use tonic::{Code, Response, Status};

use crate::{
    base::{
        error::{CliError, Effect},
        session::{RpcClient, Session},
    },
    programme::library::Library,
};

/// The minimum timeout of a call. It lets three chunks share an uplink of 0.5 Mbit/s.
pub(crate) const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);
/// The pauses before each retry of a file. Together they outlast an election or a node's restart.
const RETRY_PAUSES_S: [u64; 5] = [1, 2, 4, 8, 15];

#[derive(Debug)]
pub(crate) enum TransferError {
    /// Only this file is affected.
    File(String),
    /// The other files would fail too.
    Node(Box<CliError>),
}

impl From<io::Error> for TransferError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::File("the file has changed during the upload".into()),
            _ => Self::File(error.to_string()),
        }
    }
}

impl From<CliError> for TransferError {
    fn from(error: CliError) -> Self {
        match error {
            CliError::Rejected { status, .. } if status.code() == Code::InvalidArgument => {
                Self::File(status.message().into())
            }
            error => Self::Node(error.into()),
        }
    }
}

/// The fields that every call of an upload has.
#[derive(Clone)]
pub(crate) struct Chunk {
    pub(crate) bytes: u64,
    pub(crate) key: String,
    pub(crate) offset: u64,
    pub(crate) data: Bytes,
}

/// The other fields of an upload's request, and the call that sends it.
pub(crate) trait Destination {
    type Client: RpcClient;
    type Reply;

    /// The command, for error messages.
    fn command(&self) -> String;
    async fn send(&self, client: &mut Self::Client, chunk: Chunk) -> Result<Response<Self::Reply>, Status>;
    /// The reply's `state` and `offset`.
    fn progress(reply: &Self::Reply) -> (&str, u64);
}

impl Destination for UploadTrackRequest {
    type Client = Library;
    type Reply = UploadTrackReply;

    fn command(&self) -> String {
        "library add".into()
    }

    async fn send(&self, client: &mut Library, chunk: Chunk) -> Result<Response<Self::Reply>, Status> {
        let Chunk { bytes, key, offset, data } = chunk;
        client.upload_track(Self { bytes, key, offset, data, ..self.clone() }).await
    }

    fn progress(reply: &Self::Reply) -> (&str, u64) {
        (&reply.state, reply.offset)
    }
}

pub(crate) struct Transfer<'a, D: Destination> {
    pub(crate) session: &'a Session,
    /// Replaced by a new connection before each retry.
    pub(crate) client: &'a mut D::Client,
    pub(crate) destination: D,
    pub(crate) file: &'a Path,
    pub(crate) bytes: u64,
}

impl<D: Destination> Transfer<'_, D> {
    /// Returns the node's final reply. Calls `show_progress` with the number of bytes that the node has.
    pub(crate) async fn run(self, show_progress: &impl Fn(u64)) -> Result<D::Reply, TransferError> {
        let key = sha256(self.file, self.bytes).await?;
        self.run_with_hash(key, show_progress).await
    }

    /// Like [`Self::run`], for a file whose SHA-256 is known. The node rejects any other content.
    pub(crate) async fn run_with_hash(
        mut self,
        key: String,
        show_progress: &impl Fn(u64),
    ) -> Result<D::Reply, TransferError> {
        let (mut file, bytes) = (File::open(self.file).await?, self.bytes);
        let first = Chunk { bytes, key, offset: 0, data: Bytes::new() };
        let (mut chunk, mut pauses_s, mut is_retry) = (first.clone(), RETRY_PAUSES_S.into_iter(), false);
        loop {
            chunk = match self.send(chunk, std::mem::take(&mut is_retry)).await {
                Ok(reply) => {
                    let offset = match D::progress(&reply) {
                        ("added" | "duplicate", _) => return Ok(reply),
                        ("measuring", _) => bytes,
                        (_, offset) => offset.min(bytes),
                    };
                    show_progress(offset);
                    Chunk { offset, data: read_chunk(&mut file, offset, bytes).await?, ..first.clone() }
                }
                Err(error) => {
                    let pause_s = pauses_s.next().filter(|_| is_transient(&error)).ok_or(error)?;
                    sleep(Duration::from_secs(pause_s)).await;
                    is_retry = true;
                    first.clone()
                }
            };
        }
    }

    async fn send(&mut self, chunk: Chunk, reconnect: bool) -> Result<D::Reply, CliError> {
        let (deadline, what) = (Instant::now() + self.session.timeout, self.destination.command());
        if reconnect {
            *self.client = D::Client::on(self.session.connect(deadline).await?);
        }
        let (offset, is_opening) = (chunk.offset, chunk.offset == 0 && chunk.data.is_empty());
        // Repeating an upload is as safe as repeating a read.
        let reply = self.destination.send(self.client, chunk);
        let reply = self.session.await_response(&what, Effect::Reads, deadline, reply).await?;
        if D::progress(&reply) == ("receiving", offset) && !is_opening {
            return Err(CliError::Rejected {
                what,
                status: Status::aborted("the node does not accept the data; try again"),
            });
        }
        Ok(reply)
    }
}

fn is_transient(error: &CliError) -> bool {
    match error {
        CliError::Rejected { status, .. } => {
            matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Aborted)
        }
        CliError::ConnectionLost { .. }
        | CliError::TimedOut { .. }
        | CliError::Connect { .. }
        | CliError::NoServer { .. }
        | CliError::NoSocket(_)
        | CliError::StaleSocket(_) => true,
        _ => false,
    }
}

async fn read_chunk(file: &mut File, offset: u64, bytes: u64) -> io::Result<Bytes> {
    let mut data = vec![0; TRACK_CHUNK_BYTES.min((bytes - offset).try_into().unwrap_or(usize::MAX))];
    file.seek(SeekFrom::Start(offset)).await?;
    file.read_exact(&mut data).await?;
    Ok(data.into())
}

/// The hash of a file's first `bytes`, in hexadecimal.
pub(crate) async fn sha256(file: &Path, bytes: u64) -> io::Result<String> {
    let (mut file, mut hash) = (File::open(file).await?, Sha256::new());
    for offset in (0..bytes).step_by(TRACK_CHUNK_BYTES) {
        hash.update(read_chunk(&mut file, offset, bytes).await?);
    }
    Ok(HEXLOWER.encode(&hash.finalize()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn key_covers_all_chunks_and_a_shortened_file_fails() {
        let (file, data) = (tempfile::NamedTempFile::new().unwrap(), vec![0; TRACK_CHUNK_BYTES + 1]);
        std::fs::write(&file, &data).unwrap();
        let bytes = data.len() as u64;
        // From `head -c 1048577 /dev/zero | sha256sum`.
        let expected = "2cb74edba754a81d121c9db6833704a8e7d417e5b13d1a19f4a52f007d644264";
        assert_eq!(sha256(file.path(), bytes).await.unwrap(), expected);
        assert!(matches!(sha256(file.path(), bytes + 1).await.map_err(Into::into), Err(TransferError::File(_))));
    }

    #[test]
    fn only_an_invalid_file_lets_the_upload_continue() {
        for (code, is_retried, continues) in [
            (Code::InvalidArgument, false, true),
            (Code::Unavailable, true, false),
            (Code::PermissionDenied, false, false),
            (Code::ResourceExhausted, false, false),
        ] {
            let error = CliError::Rejected { what: String::new(), status: Status::new(code, "") };
            assert_eq!((is_transient(&error), matches!(error.into(), TransferError::File(_))), (is_retried, continues));
        }
    }
}
