//! A minimal Icecast server for the studio's encoder. It accepts one source and its title updates, authenticated by the
//! same password as the cluster.

use std::{io, time::Duration};

use autoradio_icy::{
    framing::Framing,
    head::{HeadResult, RequestHead, parse_head},
    response::title_of,
    response_heads::{METADATA_TAKEN, Refuse, SOURCE_CONTINUE, SOURCE_OK, metadata, options as allowed, poke, refusal},
    route::{Route, route_among},
};
use autoradio_media::{
    Piece,
    icy::{IcyExtractor, Part},
};
use autoradio_placement::takeover::SOURCE_STALLED_MS;
use autoradio_runtime::date;
use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, stream::FuturesUnordered};
use subtle::ConstantTimeEq;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::{Semaphore, mpsc},
    time::{sleep, timeout},
};

use crate::{
    Options, SendError,
    input::READ_BYTES,
    paced_input::{Event, Feed, Station, tell},
};

/// Enough for one encoder and its title updates. Further connections wait in the listen backlog.
const CONNECTIONS_MAX: usize = 32;
/// For reading a request head, and for writing a response. The encoder is on this machine or nearby.
const LIMIT: Duration = Duration::from_secs(5);
/// An encoder that sends nothing for this long is replaced by a waiting one.
const STALLED: Duration = Duration::from_millis(SOURCE_STALLED_MS);
/// How long a new encoder waits for the current one to stall. Encoders do not retry after a rejection.
const PLACE_LIMIT: Duration = Duration::from_millis(SOURCE_STALLED_MS + 500);
/// Delay after `accept` fails, usually because file descriptors have run out.
const ACCEPT_AGAIN: Duration = Duration::from_millis(200);

struct Inlet<'a> {
    options: &'a Options,
    events: &'a mpsc::Sender<Event>,
    /// Held by the encoder that is sending.
    place: Semaphore,
    /// Held by the one encoder that may wait for the slot.
    next: Semaphore,
}

/// Serves encoders until it is dropped.
pub(crate) async fn serve(
    listener: TcpListener,
    options: &Options,
    events: &mpsc::Sender<Event>,
) -> Result<(), SendError> {
    let inlet = Inlet { options, events, place: Semaphore::new(1), next: Semaphore::new(1) };
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => connections.push(inlet.serve(stream)),
                Err(_) => sleep(ACCEPT_AGAIN).await,
            },
            Some(()) = connections.next() => {}
        }
    }
}

impl Inlet<'_> {
    async fn serve(&self, mut stream: TcpStream) {
        let answer = match timeout(LIMIT, read_head(&mut stream)).await {
            Ok(Ok(Some((head, rest)))) => self.answer(&mut stream, &head, rest).await,
            Ok(Err(refuse)) => Err(refuse),
            Ok(Ok(None)) | Err(_) => return,
        };
        let answer = answer.unwrap_or_else(|refuse| refusal(&refuse, &date::now(), true).to_bytes());
        let written = async {
            stream.write_all(&answer).await?;
            stream.shutdown().await?;
            // Closing with unread bytes resets the connection, and the client might miss the response.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        let _is_gone = timeout(LIMIT, written).await;
    }

    async fn answer(&self, stream: &mut TcpStream, head: &RequestHead, rest: Bytes) -> Result<Vec<u8>, Refuse> {
        let own = &self.options.mount;
        match route_among(head, &|mount| mount == own) {
            Route::Options => Ok(allowed(&date::now()).to_bytes()),
            Route::Poke => Ok(poke(&date::now()).to_bytes()),
            Route::Source { mount, .. } if mount == *own => {
                self.check(head, None).await?;
                self.source(stream, head, rest).await.map(|()| Vec::new())
            }
            Route::Metadata { mount, title: new, password } if mount == *own => {
                self.check(head, password).await?;
                if let Some(new) = new {
                    tell(self.events, Event::Piece(Piece::Title(new))).await;
                }
                Ok(metadata(METADATA_TAKEN, &date::now()).to_bytes())
            }
            Route::Bad { status, reason } => Err(Refuse::Other(status, reason)),
            _ => {
                Err(Refuse::Other(404, format!("This is radioctl send: it only accepts a source and titles for {own}")))
            }
        }
    }

    /// Checks the password. The user name is ignored, because anyone with the password could send to the cluster
    /// directly.
    async fn check(&self, head: &RequestHead, password: Option<String>) -> Result<(), Refuse> {
        // libshout first tries without a password.
        let said = password.or_else(|| Some(head.basic_auth()?.1)).ok_or(Refuse::Unauthorized)?;
        if said.as_bytes().ct_eq(self.options.password.as_bytes()).into() {
            return Ok(());
        }
        tell(self.events, Event::Problem("an encoder connected with a wrong password".into())).await;
        Err(Refuse::Unauthorized)
    }

    async fn source(&self, stream: &mut TcpStream, head: &RequestHead, rest: Bytes) -> Result<(), Refuse> {
        let waits = self.next.try_acquire().map_err(|_| Refuse::MountInUse)?;
        let place = timeout(PLACE_LIMIT, self.place.acquire()).await;
        let _place = place.ok().and_then(Result::ok).ok_or(Refuse::MountInUse)?;
        drop(waits);
        let pumped = self.pump(stream, head, rest).await;
        tell(self.events, Event::End).await;
        let Err(error) = pumped else { return Ok(()) };
        let (status, why) = match error {
            SendError::Input(error) => (400, error.to_string()),
            other => (415, other.to_string()),
        };
        tell(self.events, Event::Problem(format!("the last encoder failed: {why}"))).await;
        Err(Refuse::Other(status, why))
    }

    async fn pump(&self, stream: &mut TcpStream, head: &RequestHead, mut read: Bytes) -> Result<(), SendError> {
        // This write cannot block: the response fits into any socket buffer.
        stream.write_all(if head.expects_continue() { SOURCE_CONTINUE } else { SOURCE_OK }).await?;
        let station = Station { content_type: head.content_type().unwrap_or_default(), ice: head.ice() };
        let mut feed = Feed::new(station, self.events.clone());
        let (mut body, mut icy, mut said) =
            (Framing::of(head.is_chunked(), head.content_length()), head.metaint_bytes().map(IcyExtractor::new), None);
        loop {
            for piece in body.undo(&read).map_err(io::Error::other)? {
                let data = read.slice(piece);
                for part in icy.as_mut().map_or_else(|| vec![Part::Sound(data.clone())], |icy| icy.push(&data)) {
                    match part {
                        Part::Sound(sound) => feed.push(&sound).await?,
                        Part::Block(block) => {
                            if let Some(new) = title_of(&block, None).filter(|new| said.as_ref() != Some(new)) {
                                said = Some(new.clone());
                                tell(self.events, Event::Piece(Piece::Title(new))).await;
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

    /// Reads the encoder's next bytes. Returns none if it has disconnected, or has stalled while another encoder waits.
    async fn read(&self, stream: &mut TcpStream) -> Bytes {
        let mut read = BytesMut::with_capacity(READ_BYTES);
        let stalled = async {
            sleep(STALLED).await;
            while self.next.available_permits() > 0 {
                sleep(ACCEPT_AGAIN).await;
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
async fn read_head(stream: &mut TcpStream) -> Result<Option<(RequestHead, Bytes)>, Refuse> {
    let mut read = BytesMut::with_capacity(READ_BYTES);
    while stream.read_buf(&mut read).await.is_ok_and(|bytes| bytes > 0) {
        match parse_head(&read) {
            HeadResult::Incomplete => {}
            HeadResult::Bad { status, reason } => return Err(Refuse::Other(status, reason.into())),
            HeadResult::Head { head, body_offset } => return Ok(Some((head, read.split_off(body_offset).freeze()))),
        }
    }
    Ok(None)
}

//~ LIMIT>IO_TIMEOUT STALLED>STALL_TIMEOUT PLACE_LIMIT>SLOT_TIMEOUT ACCEPT_AGAIN>RETRY_INTERVAL place>slot _place>_slot next#0>waiter waits>waiting said#0>given said#2>last_title answer#5>respond answer#0>response answer#2>response
