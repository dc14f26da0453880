//! A mock upstream server for the relay's tests.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::{client::Client, error::FetchError, fetch::Fetch, hls::StartAt};

/// The responses for each path, and the request heads received so far.
#[derive(Default)]
struct State {
    responses: BTreeMap<String, Vec<Vec<u8>>>,
    requests: Vec<String>,
}

impl State {
    fn respond(&mut self, request: String) -> Vec<u8> {
        let queue = self.responses.get_mut(request.split(' ').nth(1).unwrap_or_default());
        self.requests.push(request);
        match queue {
            Some(queue) if queue.len() > 1 => queue.remove(0),
            Some(queue) => queue[0].clone(),
            None => b"HTTP/1.0 404 Not Found\r\n\r\n".to_vec(),
        }
    }
}

/// A server on loopback that sends a prepared response and closes the connection. It stops when it is dropped.
pub(super) struct Server {
    pub(super) address: SocketAddr,
    state: Arc<Mutex<State>>,
    _task: AbortOnDropHandle<()>,
}

impl Server {
    pub(super) async fn start() -> Self {
        Self::start_on("127.0.0.1").await
    }

    pub(super) async fn start_on(ip: &str) -> Self {
        let listener = TcpListener::bind((ip, 0)).await.unwrap();
        let (address, state) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(State::default())));
        let shared = state.clone();
        let task = tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") && stream.read_buf(&mut head).await.is_ok_and(|count| count > 0) {}
                let response = shared.lock().unwrap().respond(String::from_utf8_lossy(&head).into_owned());
                // The client may close the connection before it has read everything.
                let _sent = stream.write_all(&response).await;
            }
        });
        Self { address, state, _task: AbortOnDropHandle::new(task) }
    }

    /// Adds a raw response for `path`. The responses of a path are sent in order, and the last one is repeated.
    pub(super) fn raw(&self, path: &str, head: &str, body: impl AsRef<[u8]>) {
        let response = [head.as_bytes(), body.as_ref()].concat();
        self.state.lock().unwrap().responses.entry(path.into()).or_default().push(response);
    }

    /// Adds a response with status 200 and no headers.
    pub(super) fn ok(&self, path: &str, body: impl AsRef<[u8]>) {
        self.raw(path, "HTTP/1.1 200 OK\r\n\r\n", body);
    }

    pub(super) fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// The request heads received so far.
    pub(super) fn requests(&self) -> Vec<String> {
        self.state.lock().unwrap().requests.clone()
    }
}

/// A client that may connect to any address.
pub(super) fn client() -> Client {
    Client::new(|_, _| Ok(()))
}

pub(super) async fn open(client: &Client, url: &str) -> Result<Fetch, FetchError> {
    Fetch::open(client, &TaskTracker::new(), url, StartAt::Usual).await
}

pub(super) async fn read_all(fetch: &mut Fetch) -> Vec<u8> {
    let mut bytes = Vec::new();
    fetch.bytes.read_to_end(&mut bytes).await.unwrap();
    bytes
}

/// The error message of a URL that cannot be opened.
pub(super) async fn reason(url: &str) -> String {
    open(&client(), url).await.err().expect("the URL is unplayable").to_string()
}

/// Twenty MP3 frames that are filled with `mark`.
pub(super) fn mp3(mark: u8) -> Vec<u8> {
    [&[0xff, 0xfb, 0x90, 0x44, 0, 0][..], &[mark; 411]].concat().repeat(20)
}
