//! Sends one file to a node, from the position that the node asks for.

use std::{
    io::{self, SeekFrom},
    time::Duration,
};

use autoradio_proto::admin::{TRACK_CHUNK_BYTES, UploadTrackReply, UploadTrackRequest};
use bytes::Bytes;
use ring::digest::{Context, SHA256};
use tokio::{
    fs::File,
    io::{AsyncReadExt, AsyncSeekExt},
    time::{Instant, sleep},
};
use tonic::{Code, Status};

use crate::{
    command::{RpcClient, Session},
    error::{CliError, Effect},
    library::{Library, walk::LocalFile},
};

const WHAT: &str = "library add";
/// The pauses before each retry of a file. Together they outlast an election or a node's restart.
const RETRY_PAUSES_S: [u64; 5] = [1, 2, 4, 8, 15];

#[derive(Debug)]
pub(super) enum TransferError {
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

pub(super) struct Transfer<'a> {
    pub(super) session: &'a Session,
    /// Replaced by a new connection before each retry.
    pub(super) library: &'a mut Library,
    pub(super) mount: &'a str,
    pub(super) file: &'a LocalFile,
}

impl Transfer<'_> {
    /// Returns the node's final reply. Calls `show_progress` with the number of bytes that the node has.
    pub(super) async fn run(mut self, show_progress: &impl Fn(u64)) -> Result<UploadTrackReply, TransferError> {
        let LocalFile { file, path, bytes } = self.file;
        let mut file = File::open(file).await?;
        let (mount, key) = (self.mount.into(), sha256(&mut file, *bytes).await?);
        let first = UploadTrackRequest { mount, path: path.clone(), bytes: *bytes, key, offset: 0, data: Bytes::new() };
        let (mut request, mut pauses_s, mut is_retry) = (first.clone(), RETRY_PAUSES_S.into_iter(), false);
        loop {
            request = match self.send(request, std::mem::take(&mut is_retry)).await {
                Ok(reply) if matches!(reply.state.as_str(), "added" | "duplicate") => return Ok(reply),
                Ok(UploadTrackReply { state, offset, .. }) => {
                    let offset = if state == "measuring" { *bytes } else { offset.min(*bytes) };
                    show_progress(offset);
                    UploadTrackRequest { offset, data: read_chunk(&mut file, offset, *bytes).await?, ..first.clone() }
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

    async fn send(&mut self, request: UploadTrackRequest, reconnect: bool) -> Result<UploadTrackReply, CliError> {
        let deadline = Instant::now() + self.session.timeout;
        if reconnect {
            *self.library = Library::on(self.session.connect(deadline).await?);
        }
        let (offset, is_opening) = (request.offset, request.offset == 0 && request.data.is_empty());
        // Repeating an upload is as safe as repeating a read.
        let reply = self.library.upload_track(request);
        let reply = self.session.await_response(WHAT, Effect::Reads, deadline, reply).await?;
        if reply.state == "receiving" && reply.offset == offset && !is_opening {
            let status = Status::aborted("the node does not accept the data; try again");
            return Err(CliError::Rejected { what: WHAT.into(), status });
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

async fn sha256(file: &mut File, bytes: u64) -> io::Result<String> {
    let mut hash = Context::new(&SHA256);
    for offset in (0..bytes).step_by(TRACK_CHUNK_BYTES) {
        hash.update(&read_chunk(file, offset, bytes).await?);
    }
    Ok(hash.finish().as_ref().iter().map(|byte| format!("{byte:02x}")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn key_covers_all_chunks_and_a_shortened_file_fails() {
        let (file, data) = (tempfile::NamedTempFile::new().unwrap(), vec![0; TRACK_CHUNK_BYTES + 1]);
        std::fs::write(&file, &data).unwrap();
        let (mut file, bytes) = (File::open(&file).await.unwrap(), data.len() as u64);
        // From `head -c 1048577 /dev/zero | sha256sum`.
        let expected = "2cb74edba754a81d121c9db6833704a8e7d417e5b13d1a19f4a52f007d644264";
        assert_eq!(sha256(&mut file, bytes).await.unwrap(), expected);
        assert!(matches!(sha256(&mut file, bytes + 1).await.map_err(Into::into), Err(TransferError::File(_))));
    }

    #[test]
    fn only_an_invalid_file_lets_the_upload_continue() {
        for (code, is_retried, continues) in [
            (Code::InvalidArgument, false, true),
            (Code::Unavailable, true, false),
            (Code::PermissionDenied, false, false),
            (Code::ResourceExhausted, false, false),
        ] {
            let error = CliError::Rejected { what: WHAT.into(), status: Status::new(code, "") };
            assert_eq!((is_transient(&error), matches!(error.into(), TransferError::File(_))), (is_retried, continues));
        }
    }
}
