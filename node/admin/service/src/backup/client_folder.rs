//! A backup's folder that radioctl reads and writes on the daemon's behalf. The daemon's user and sandbox usually have no
//! access to it.

use std::time::Duration;

use autoradio_files::{DataError, ObjectStore};
use autoradio_proto::keep::{
    FolderResponse, ObjectChunk, TransferInput, TransferOutput, transfer_input, transfer_output::Message,
};
use autoradio_runtime::object_folder::{CHUNK_BYTES, Entry, OBJECT_BYTES_MAX};
use bytes::Bytes;
use tokio::{
    sync::{Mutex, mpsc},
    time::timeout,
};
use tonic::Streaming;

/// The folder may be on a slow network share.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) struct ClientFolder {
    requests: mpsc::Sender<TransferOutput>,
    /// The lock lets one request at a time use the streams.
    responses: Mutex<Streaming<TransferInput>>,
}

impl ClientFolder {
    pub(super) fn new(requests: mpsc::Sender<TransferOutput>, responses: Streaming<TransferInput>) -> Self {
        Self { requests, responses: Mutex::new(responses) }
    }

    async fn call(&self, request: Vec<Message>) -> Result<(Vec<Entry>, Bytes), DataError> {
        let call = async { self.exchange(&mut *self.responses.lock().await, request).await };
        let result = timeout(REQUEST_TIMEOUT, call).await.unwrap_or_else(|_| Err("the folder does not respond".into()));
        result.map_err(DataError::Store)
    }

    async fn exchange(
        &self,
        responses: &mut Streaming<TransferInput>,
        request: Vec<Message>,
    ) -> Result<(Vec<Entry>, Bytes), String> {
        const GONE: &str = "radioctl has disconnected";
        for message in request {
            self.requests.send(TransferOutput { message: Some(message) }).await.map_err(|_| GONE)?;
        }
        let (mut all_entries, mut all_data, mut bytes) = (Vec::new(), Vec::new(), 0);
        while bytes <= OBJECT_BYTES_MAX {
            let message = responses.message().await.map_err(|_| GONE)?.and_then(|input| input.message);
            let Some(transfer_input::Message::Response(response)) = message else { return Err(GONE.into()) };
            let FolderResponse { error, entries, data, has_more } = response;
            bytes += (data.len() + entries.iter().map(|entry| entry.name.len()).sum::<usize>()) as u64;
            all_entries.extend(entries.into_iter().map(|entry| (entry.name, entry.bytes)));
            all_data.extend_from_slice(&data);
            if !has_more {
                return if error.is_empty() { Ok((all_entries, all_data.into())) } else { Err(error) };
            }
        }
        Err("the folder has an object or a listing that is too large for a backup".into())
    }
}

#[tonic::async_trait]
impl ObjectStore for ClientFolder {
    async fn list(&self, folder: &str) -> Result<Vec<Entry>, DataError> {
        Ok(self.call(vec![Message::List(folder.into())]).await?.0)
    }

    async fn get(&self, key: &str) -> Result<Bytes, DataError> {
        Ok(self.call(vec![Message::Get(key.into())]).await?.1)
    }

    async fn put(&self, key: &str, data: Bytes) -> Result<(), DataError> {
        let chunk = |data, has_more| Message::Put(ObjectChunk { key: key.into(), data, has_more });
        let chunks = data.chunks(CHUNK_BYTES).map(|part| chunk(data.slice_ref(part), true));
        self.call(chunks.chain([chunk(Bytes::new(), false)]).collect()).await.map(drop)
    }

    async fn delete(&self, key: &str) -> Result<(), DataError> {
        self.call(vec![Message::Delete(key.into())]).await.map(drop)
    }
}
