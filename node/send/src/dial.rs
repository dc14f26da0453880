//! Finds a node that takes the stream.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_machine::SenderTurn;
use autoradio_policy::{
    relay::{AnswerHead, ForeignAnswer, parse_answer},
    sender::{Address, Report, Request},
};
use bytes::BytesMut;
use futures_util::{StreamExt, stream::FuturesUnordered};
use rustls::pki_types::ServerName;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{sleep, timeout},
};

use crate::{
    Options, SendError,
    feed::Station,
    link::{Connection, Link},
};

/// Between the beginnings of two connections: a dead machine holds nobody up.
const APART: Duration = Duration::from_millis(50);
/// The first packet, and one more after a second.
const CONNECT_LIMIT: Duration = Duration::from_millis(1_900);
/// A node may have to wait for an election, and for the other nodes' logs.
const ANSWER_LIMIT: Duration = Duration::from_secs(7);
/// Of a refusal's text.
const REASON_BYTES_MAX: u64 = 512;

/// Why a node does not take the stream; the more telling, the later.
#[derive(Debug)]
pub(crate) enum Failure {
    /// No node answers there.
    Nobody(String),
    /// Nor will it, however often it is asked.
    Final(SendError),
    /// Not now.
    Busy(String),
    /// Another source has the mount.
    InUse,
}

impl Failure {
    fn rank(&self) -> u8 {
        match self {
            Self::Nobody(_) => 0,
            Self::Final(_) => 1,
            Self::Busy(_) => 2,
            Self::InUse => 3,
        }
    }
}

/// Calls nodes under one name. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Dialer {
    pub(crate) options: Arc<Options>,
    id: u64,
    turn: Arc<AtomicU64>,
}

impl Dialer {
    pub(crate) fn new(options: Arc<Options>) -> Self {
        Self { options, id: fastrand::u64(..), turn: Arc::default() }
    }

    /// Tries each once. They are connected to side by side, and asked one after the other: each that is asked takes the mount.
    pub(crate) async fn dial(self, nodes: Vec<Address>, station: Station) -> Result<(Link, Report), Failure> {
        let connect = async |(place, node): (u32, Address)| {
            sleep(APART * place).await;
            let connected = timeout(CONNECT_LIMIT, TcpStream::connect(node.at)).await;
            (node, connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())))
        };
        let mut connections = FuturesUnordered::new();
        for node in (0..).zip(nodes) {
            connections.push(connect(node));
        }
        let mut worst = Failure::Nobody("no node has an address".into());
        while let Some((node, connected)) = connections.next().await {
            let host = node.host.clone();
            let asked = async { self.ask(node, connected?, &station).await };
            let failure = match timeout(ANSWER_LIMIT, asked).await {
                Ok(Ok(Ok(linked))) => return Ok(linked),
                Ok(Ok(Err(failure))) => failure,
                Ok(Err(error)) => Failure::Nobody(format!("{host}: {error}")),
                Err(_) => Failure::Busy(format!("{host}: no answer within {ANSWER_LIMIT:?}")),
            };
            if failure.rank() >= worst.rank() {
                worst = failure;
            }
        }
        Err(worst)
    }

    async fn ask(
        &self,
        node: Address,
        socket: TcpStream,
        Station { content_type, ice }: &Station,
    ) -> io::Result<Result<(Link, Report), Failure>> {
        socket.set_nodelay(true)?;
        let Options { mount, tls, user, password, .. } = &*self.options;
        let mut connection: Box<dyn Connection> = match tls {
            None => Box::new(socket),
            Some(tls) => {
                Box::new(tls.connect(ServerName::try_from(node.host.clone()).map_err(io::Error::other)?, socket).await?)
            }
        };
        let sender = SenderTurn { id: self.id, turn: self.turn.fetch_add(1, Ordering::Relaxed) };
        let host = if node.host.contains(':') { format!("[{}]", node.host) } else { node.host.clone() };
        let request = Request { mount, host: &host, login: (user, password), sender, content_type, ice };
        connection.write_all(request.head().as_bytes()).await?;
        connection.flush().await?;
        let mut read = BytesMut::new();
        let (answer, rest) = loop {
            if connection.read_buf(&mut read).await? == 0 {
                return Err(io::Error::other("it has closed the connection"));
            }
            match parse_answer(&read) {
                AnswerHead::Incomplete => {}
                AnswerHead::Whole { answer, body_offset } => break (answer, read.split_off(body_offset)),
                AnswerHead::Bad => return Err(io::Error::other("it speaks no HTTP; is it https://?")),
            }
        };
        if answer.status == 101 {
            let mut link = Link::new(node, connection, rest);
            return link.report().await.map(|first| Ok((link, first)));
        }
        let mut reason = Vec::new();
        let length = answer.content_length().unwrap_or(0).min(REASON_BYTES_MAX);
        (&rest[..]).chain(connection).take(length).read_to_end(&mut reason).await?;
        Ok(Err(refusal(node.host, &answer, String::from_utf8_lossy(&reason).trim())))
    }
}

fn refusal(host: String, answer: &ForeignAnswer, reason: &str) -> Failure {
    match answer.status {
        200 => Failure::Final(SendError::TooOld(host)),
        // An address that a node once had may be anybody's now.
        status if answer.header("server") != Some("autoradio") => {
            Failure::Nobody(format!("{host}: it answers {status}, and is no node"))
        }
        401 => Failure::Final(SendError::NotAllowed(host)),
        403 => Failure::InUse,
        404 => Failure::Final(SendError::NoMount(host)),
        _ => Failure::Busy(format!("{host}: {reason}")),
    }
}
