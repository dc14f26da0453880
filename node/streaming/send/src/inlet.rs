//! A minimal Icecast and RTMP server for the studio's encoder. It accepts one source and its title updates,
//! authenticated by the same password as the cluster.

mod rtmp;

use std::{io, time::Duration};

use autoradio_icy::{
    framing::Framing,
    head::{HeadResult, RequestHead, parse_head},
    response::parse_title,
    response_heads::{
        METADATA_UPDATED, RefusalReason, SOURCE_CONTINUE, SOURCE_OK, metadata, options as allowed, poke, refusal,
    },
    route::{Route, route_among},
    sender_messages::SOURCE_STALLED_MS,
};
use autoradio_media::{
    StreamItem,
    icy::{IcyExtractor, Part},
};
use autoradio_runtime::date;
use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, stream::FuturesUnordered};
use subtle::ConstantTimeEq;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::{Semaphore, SemaphorePermit, mpsc},
    time::{sleep, timeout},
};

use crate::{
    Options, SendError,
    input::READ_BYTES,
    paced_input::{Event, Feed, StreamInfo, emit},
    timeouts::SOURCE_STALLED,
};

/// Maximum number of concurrent connections, enough for one encoder and its title updates. Further connections wait in
/// the listen backlog.
const CONNECTIONS_MAX: usize = 32;
/// Timeout for reading a request head or writing a response. It is short because the encoder is on this machine or
/// nearby.
const IO_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a new encoder waits for the current encoder to stall. After this time the new encoder is rejected. The wait
/// is needed because encoders do not retry after a rejection.
const SLOT_TIMEOUT: Duration = Duration::from_millis(SOURCE_STALLED_MS + 500);
/// Delay after `accept` fails, usually because file descriptors have run out.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

struct Inlet<'a> {
    options: &'a Options,
    events: &'a mpsc::Sender<Event>,
    /// Held by the encoder that is sending.
    slot: Semaphore,
    /// Held by the encoder that is waiting for `slot`. Only one encoder may wait at a time.
    waiter: Semaphore,
}

/// Accepts and serves encoders until the future is dropped.
pub(crate) async fn serve(
    listener: TcpListener,
    options: &Options,
    events: &mpsc::Sender<Event>,
) -> Result<(), SendError> {
    let inlet = Inlet { options, events, slot: Semaphore::new(1), waiter: Semaphore::new(1) };
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => connections.push(inlet.serve(stream)),
                Err(_) => sleep(RETRY_INTERVAL).await,
            },
            Some(()) = connections.next() => {}
        }
    }
}

impl Inlet<'_> {
    async fn serve(&self, stream: TcpStream) {
        let mut first = [0];
        match timeout(IO_TIMEOUT, stream.peek(&mut first)).await {
            Ok(Ok(1)) if first == [autoradio_rtmp::FIRST_BYTE] => self.serve_rtmp(stream).await,
            Ok(Ok(1)) => self.serve_icecast(stream).await,
            // The client has left, or has sent nothing.
            Ok(_) | Err(_) => {}
        }
    }

    async fn serve_icecast(&self, mut stream: TcpStream) {
        let response = match timeout(IO_TIMEOUT, read_head(&mut stream)).await {
            Ok(Ok(Some((head, rest)))) => self.respond(&mut stream, &head, rest).await,
            Ok(Err(refuse)) => Err(refuse),
            Ok(Ok(None)) | Err(_) => return,
        };
        let response = response.unwrap_or_else(|refuse| refusal(&refuse, &date::now(), true).to_bytes());
        let written = async {
            stream.write_all(&response).await?;
            stream.shutdown().await?;
            // Discard the remaining input. Closing with unread bytes would reset the connection, and the client might
            // miss the response.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        let _is_gone = timeout(IO_TIMEOUT, written).await;
    }

    async fn respond(&self, stream: &mut TcpStream, head: &RequestHead, rest: Bytes) -> Result<Vec<u8>, RefusalReason> {
        let own = &self.options.mount;
        match route_among(head, &|mount| mount == own) {
            Route::Options => Ok(allowed(&date::now()).to_bytes()),
            Route::TlsUpgrade => Ok(Vec::new()),
            Route::Poke => Ok(poke(&date::now()).to_bytes()),
            Route::Source { mount, .. } if mount == *own => {
                self.check(head, None).await?;
                self.source(stream, head, rest).await.map(|()| Vec::new())
            }
            Route::Metadata { mount, title: new, password } if mount == *own => {
                self.check(head, password).await?;
                if let Some(new) = new {
                    emit(self.events, Event::Piece(StreamItem::Title(new))).await;
                }
                Ok(metadata(METADATA_UPDATED, &date::now()).to_bytes())
            }
            Route::Bad { status, reason } => Err(RefusalReason::Other(status, reason)),
            _ => Err(RefusalReason::Other(
                404,
                format!("This is radioctl send: it only accepts audio and song titles for the mount {own}"),
            )),
        }
    }

    /// Checks the password. The user name is ignored, because anyone with the password could send to the cluster
    /// directly.
    async fn check(&self, head: &RequestHead, password: Option<String>) -> Result<(), RefusalReason> {
        // Do not report a missing password as a problem, because libshout always tries without a password first.
        let given = password.or_else(|| Some(head.basic_auth()?.1)).ok_or(RefusalReason::Unauthorized)?;
        if self.is_password(&given) {
            return Ok(());
        }
        emit(self.events, Event::Problem("an encoder connected with a wrong password".into())).await;
        Err(RefusalReason::Unauthorized)
    }

    fn is_password(&self, given: &str) -> bool {
        // As on a node, the password may be preceded by the user name and a colon or comma.
        let bare = given.strip_prefix(self.options.user.as_str()).and_then(|rest| rest.strip_prefix([':', ',']));
        let is_correct = |given: &str| {
            self.options.passwords().iter().any(|(_, known)| given.as_bytes().ct_eq(known.as_bytes()).into())
        };
        is_correct(given) || bare.is_some_and(is_correct)
    }

    /// Waits for the current encoder to end or stall. `None` if it keeps sending, or if another encoder is waiting.
    async fn take_slot(&self) -> Option<SemaphorePermit<'_>> {
        let _waiting = self.waiter.try_acquire().ok()?;
        timeout(SLOT_TIMEOUT, self.slot.acquire()).await.ok()?.ok()
    }

    async fn source(&self, stream: &mut TcpStream, head: &RequestHead, rest: Bytes) -> Result<(), RefusalReason> {
        let _slot = self.take_slot().await.ok_or(RefusalReason::MountInUse)?;
        let pumped = self.pump(stream, head, rest).await;
        emit(self.events, Event::End).await;
        let Err(error) = pumped else { return Ok(()) };
        let (status, why) = match error {
            SendError::Input(error) => (400, error.to_string()),
            other => (415, other.to_string()),
        };
        emit(self.events, Event::Problem(format!("the previous encoder connection failed: {why}"))).await;
        Err(RefusalReason::Other(status, why))
    }

    async fn pump(&self, stream: &mut TcpStream, head: &RequestHead, mut read: Bytes) -> Result<(), SendError> {
        // This write cannot block: the response fits into any socket buffer.
        stream.write_all(if head.expects_continue() { SOURCE_CONTINUE } else { SOURCE_OK }).await?;
        let station = StreamInfo { content_type: head.content_type().unwrap_or_default(), ice: head.ice() };
        let mut feed = Feed::new(station, self.events.clone());
        let (mut body, mut icy, mut last_title) =
            (Framing::new(head.is_chunked(), head.content_length()), head.metaint_bytes().map(IcyExtractor::new), None);
        loop {
            for piece in body.decode(&read).map_err(io::Error::other)? {
                let data = read.slice(piece);
                for part in icy.as_mut().map_or_else(|| vec![Part::Audio(data.clone())], |icy| icy.push(&data)) {
                    match part {
                        Part::Audio(sound) => feed.push(&sound).await?,
                        Part::Block(block) => {
                            if let Some(new) = parse_title(&block, None).filter(|new| last_title.as_ref() != Some(new))
                            {
                                last_title = Some(new.clone());
                                emit(self.events, Event::Piece(StreamItem::Title(new))).await;
                            }
                        }
                    }
                }
            }
            read = if body.has_ended() { Bytes::new() } else { self.read(stream).await };
            if read.is_empty() {
                return Ok(feed.finish().await?);
            }
        }
    }

    /// Reads the encoder's next bytes. Returns an empty buffer if the encoder has disconnected, or has stalled while
    /// another encoder is waiting.
    async fn read(&self, stream: &mut (impl AsyncRead + Unpin)) -> Bytes {
        let mut read = BytesMut::with_capacity(READ_BYTES);
        let stalled = async {
            sleep(SOURCE_STALLED).await;
            while self.waiter.available_permits() > 0 {
                sleep(RETRY_INTERVAL).await;
            }
        };
        tokio::select! {
            _ended_if_empty = stream.read_buf(&mut read) => {}
            () = stalled => {}
        }
        read.freeze()
    }
}

/// Returns the request head and the bytes after it, or `None` if the client has disconnected.
async fn read_head(stream: &mut TcpStream) -> Result<Option<(RequestHead, Bytes)>, RefusalReason> {
    let mut read = BytesMut::with_capacity(READ_BYTES);
    while stream.read_buf(&mut read).await.is_ok_and(|bytes| bytes > 0) {
        match parse_head(&read) {
            HeadResult::Incomplete => {}
            HeadResult::Bad { status, reason } => return Err(RefusalReason::Other(status, reason.into())),
            HeadResult::Head { head, body_offset } => return Ok(Some((head, read.split_off(body_offset).freeze()))),
        }
    }
    Ok(None)
}
