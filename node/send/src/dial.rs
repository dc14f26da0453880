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
    sender_messages::{Address, Report, Request, SenderOptions, login_check},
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
    link::{Connection, Link},
    paced_input::Station,
};

/// Between the beginnings of two connections: a dead machine holds nobody up.
const APART: Duration = Duration::from_millis(50);
/// The first packet, one more after a second, and a short question.
const CONNECT_LIMIT: Duration = Duration::from_millis(2_500);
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
    /// Sent with each request.
    pub(crate) sender_options: SenderOptions,
}

impl Dialer {
    pub(crate) fn new(options: Arc<Options>) -> Self {
        Self { options, id: fastrand::u64(..), turn: Arc::default(), sender_options: SenderOptions::default() }
    }

    /// Tries each once. They are connected to side by side, and asked one after the other: each that is asked takes the mount.
    pub(crate) async fn dial(self, nodes: Vec<Address>, station: Station) -> Result<(Link, Report), Failure> {
        let connect = async |(place, node): (u32, Address)| {
            sleep(APART * place).await;
            // The kernel takes connections also for a process that stands still: that one must not be waited for first.
            let lives = self.exchange(&node, "OPTIONS * HTTP/1.0\r\n\r\n");
            let connected = timeout(CONNECT_LIMIT, async { tokio::try_join!(self.connect(&node), lives) }).await;
            (node, connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())))
        };
        let mut connections = FuturesUnordered::new();
        for node in (0..).zip(nodes) {
            connections.push(connect(node));
        }
        let mut worst = Failure::Nobody("no node has an address".into());
        while let Some((node, connected)) = connections.next().await {
            let host = node.host.clone();
            let asked = async {
                let (connection, (greeting, ..)) = connected?;
                self.ask(node, connection, is_ours(&greeting), &station).await
            };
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

    /// Whether the mount is there and takes the login, without claiming it: a title that names no song changes nothing. Where no node
    /// says otherwise, it does.
    pub(crate) async fn check_login(&self, nodes: Vec<Address>) -> Result<(), SendError> {
        let Options { mount, user, password, .. } = &*self.options;
        for node in nodes {
            let head = login_check(mount, &node.authority(), (user, password));
            match timeout(ANSWER_LIMIT, self.exchange(&node, &head)).await {
                Ok(Ok((answer, ..))) if is_ours(&answer) => {
                    return match answer.status {
                        401 => Err(SendError::NotAllowed(node.host)),
                        400 => Err(SendError::NoMount(node.host)),
                        _ => Ok(()),
                    };
                }
                _ => {}
            }
        }
        Ok(())
    }

    async fn connect(&self, node: &Address) -> io::Result<Box<dyn Connection>> {
        let socket = TcpStream::connect(node.at).await?;
        socket.set_nodelay(true)?;
        Ok(match &self.options.tls {
            None => Box::new(socket),
            Some(tls) => {
                Box::new(tls.connect(ServerName::try_from(node.host.clone()).map_err(io::Error::other)?, socket).await?)
            }
        })
    }

    /// A request on a connection of its own.
    async fn exchange(&self, node: &Address, head: &str) -> io::Result<(ForeignAnswer, BytesMut)> {
        request(&mut self.connect(node).await?, head).await
    }

    async fn ask(
        &self,
        node: Address,
        mut connection: Box<dyn Connection>,
        is_node: bool,
        Station { content_type, ice }: &Station,
    ) -> io::Result<Result<(Link, Report), Failure>> {
        let Options { mount, user, password, .. } = &*self.options;
        let sender = SenderTurn { id: self.id, turn: self.turn.fetch_add(1, Ordering::Relaxed) };
        let asked = Request {
            mount,
            host: &node.authority(),
            login: (user, password),
            sender,
            options: self.sender_options,
            content_type,
            ice,
        };
        let (answer, rest) = request(&mut connection, &asked.head()).await?;
        if answer.status == 101 {
            let mut link = Link::new(node, connection, rest);
            return link.report().await.map(|first| Ok((link, first)));
        }
        let mut reason = Vec::new();
        let length = answer.content_length().unwrap_or(0).min(REASON_BYTES_MAX);
        (&rest[..]).chain(connection).take(length).read_to_end(&mut reason).await?;
        Ok(Err(refusal(node.host, is_node, answer.status, String::from_utf8_lossy(&reason).trim())))
    }
}

/// The answer's head, and what came after it.
async fn request(connection: &mut Box<dyn Connection>, head: &str) -> io::Result<(ForeignAnswer, BytesMut)> {
    connection.write_all(head.as_bytes()).await?;
    connection.flush().await?;
    let mut read = BytesMut::new();
    loop {
        if connection.read_buf(&mut read).await? == 0 {
            return Err(io::Error::other("it has closed the connection"));
        }
        match parse_answer(&read) {
            AnswerHead::Incomplete => {}
            AnswerHead::Whole { answer, body_offset } => return Ok((answer, read.split_off(body_offset))),
            AnswerHead::Bad => return Err(io::Error::other("it speaks no HTTP; is it https://?")),
        }
    }
}

fn is_ours(answer: &ForeignAnswer) -> bool {
    answer.header("server") == Some("autoradio")
}

fn refusal(host: String, is_node: bool, status: u16, reason: &str) -> Failure {
    match status {
        // An address that a node once had may be anybody's now, and a router without its line answers for all.
        _ if !is_node => Failure::Nobody(format!("{host}: it answers {status}, and is no node")),
        200 => Failure::Final(SendError::TooOld(host)),
        401 => Failure::Final(SendError::NotAllowed(host)),
        403 => Failure::InUse,
        404 => Failure::Final(SendError::NoMount(host)),
        _ => Failure::Busy(format!("{host}: {reason}")),
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// The first takes connections and says nothing, as a process that stands still; the second is a router's page.
    #[tokio::test]
    async fn who_is_no_living_node_holds_nobody_up_and_ends_nothing() {
        let (frozen, router) =
            (TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let nodes = [&frozen, &router].map(|it| Address { host: "a".into(), at: it.local_addr().unwrap() });
        let answers = async {
            let mut open = Vec::new();
            loop {
                let (mut connection, _) = router.accept().await.unwrap();
                connection.write_all(b"HTTP/1.0 200 OK\r\nServer: router\r\n\r\n").await.unwrap();
                open.push(connection);
            }
        };
        let options = Options::new("/live", "a", ("source".into(), "secret".into()), Vec::new()).unwrap();
        let dialer = Dialer::new(options.into());
        let failure = tokio::select! { dialed = dialer.clone().dial(nodes.into(), Station::default()) => dialed.err(), () = answers => None };
        assert!(matches!(failure, Some(Failure::Nobody(_))), "{failure:?}");
        assert_eq!(dialer.turn.load(Ordering::Relaxed), 1, "only who answers is asked");
    }
}
