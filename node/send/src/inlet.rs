//! An Icecast for the studio's encoder: it takes one source for the mount, and its titles, with the password that the cluster wants.

use std::{io, time::Duration};

use autoradio_media::{
    Piece,
    icy::{IcyExtractor, Part},
};
use autoradio_policy::{
    framing::Framing,
    head::{HeadResult, RequestHead, parse_head},
    relay::title_of,
    response_heads::{METADATA_TAKEN, Refuse, SOURCE_CONTINUE, SOURCE_OK, metadata, options as allowed, poke, refusal},
    route::{Route, route_among},
    takeover::SOURCE_STALLED_MS,
};
use autoradio_process::date;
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

/// One encoder and its titles; more wait in the kernel.
const CONNECTIONS_MAX: usize = 32;
/// How long a head may take, and an answer: the encoder is on this machine, or beside it.
const LIMIT: Duration = Duration::from_secs(5);
/// An encoder that sends nothing for so long gives way to one that has come.
const STALLED: Duration = Duration::from_millis(SOURCE_STALLED_MS);
/// How long one that has come waits for that: encoders take a refusal as final.
const PLACE_LIMIT: Duration = Duration::from_millis(SOURCE_STALLED_MS + 500);
/// After a connection could not be taken, for want of open files.
const ACCEPT_AGAIN: Duration = Duration::from_millis(200);

struct Inlet<'a> {
    options: &'a Options,
    events: &'a mpsc::Sender<Event>,
    /// The encoder's place.
    place: Semaphore,
    /// Taken by who waits for it.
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
        let answer = answer.unwrap_or_else(|refuse| refusal(&refuse, &date::now(), true));
        let written = async {
            stream.write_all(&answer).await?;
            stream.shutdown().await?;
            // Closing with unread bytes resets the connection, and the answer may never be seen.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        let _is_gone = timeout(LIMIT, written).await;
    }

    async fn answer(&self, stream: &mut TcpStream, head: &RequestHead, rest: Bytes) -> Result<Vec<u8>, Refuse> {
        let own = &self.options.mount;
        match route_among(head, &|mount| mount == own) {
            Route::Options => Ok(allowed(&date::now())),
            Route::Poke => Ok(poke(&date::now())),
            Route::Source { mount, .. } if mount == *own => {
                self.check(head, None).await?;
                self.source(stream, head, rest).await.map(|()| Vec::new())
            }
            Route::Metadata { mount, title: new, password } if mount == *own => {
                self.check(head, password).await?;
                if let Some(new) = new {
                    tell(self.events, Event::Piece(Piece::Title(new))).await;
                }
                Ok(metadata(METADATA_TAKEN, &date::now()))
            }
            Route::Bad { status, reason } => Err(Refuse::Other(status, reason)),
            _ => Err(Refuse::Other(404, format!("This is radioctl send: it takes a source for {own}, and its titles"))),
        }
    }

    /// Whoever has the password could send to the cluster as well, so that the user does not matter.
    async fn check(&self, head: &RequestHead, password: Option<String>) -> Result<(), Refuse> {
        // libshout tries without one first.
        let said = password.or_else(|| Some(head.basic_auth()?.1)).ok_or(Refuse::Unauthorized)?;
        if said.as_bytes().ct_eq(self.options.password.as_bytes()).into() {
            return Ok(());
        }
        tell(self.events, Event::Problem("an encoder came with a wrong password".into())).await;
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
        tell(self.events, Event::Problem(format!("the last encoder: {why}"))).await;
        Err(Refuse::Other(status, why))
    }

    async fn pump(&self, stream: &mut TcpStream, head: &RequestHead, mut read: Bytes) -> Result<(), SendError> {
        // It fits into any socket's buffer.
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

    /// The encoder's next bytes; none where it has ended, however, or has stalled while another waits.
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

/// A head and what came after it; `None` where the client has gone.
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
