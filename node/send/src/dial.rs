//! Finds a node that accepts the stream.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use autoradio_icy::sender_messages::{Address, Report, Request, SenderOptions, login_check};
use autoradio_machine::SenderTurn;
use tokio::{
    io::AsyncReadExt,
    time::{sleep, timeout},
};

use crate::{
    Options, SendError,
    http::{connect, is_node, request},
    link::Link,
    paced_input::Station,
    probe::{Probes, Reached},
    timeouts::RoundTrip,
};

/// How much of an error response's body is read.
const REASON_BYTES_MAX: u64 = 512;

/// Why a node did not accept the stream, from least to most informative.
#[derive(Debug)]
pub(crate) enum Failure {
    /// No node responds at the address.
    Nobody(String),
    /// The node rejects the stream, and retrying will not help.
    Final(SendError),
    /// The node cannot accept the stream right now.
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

/// Connects to nodes under one sender id. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Dialer {
    pub(crate) options: Arc<Options>,
    id: u64,
    turn: Arc<AtomicU64>,
    /// Whether a dial must end after the request that is in flight.
    is_outdated: Arc<AtomicBool>,
    /// Sent with each request.
    pub(crate) sender_options: SenderOptions,
    /// The round-trip time of the last connection.
    pub(crate) round_trip: RoundTrip,
}

impl Dialer {
    pub(crate) fn new(options: Arc<Options>) -> Self {
        let (sender_options, round_trip) = Default::default();
        Self {
            options,
            id: fastrand::u64(..),
            turn: Arc::default(),
            is_outdated: Arc::default(),
            sender_options,
            round_trip,
        }
    }

    /// The number of source requests sent so far.
    pub(crate) fn requests(&self) -> u64 {
        self.turn.load(Ordering::Relaxed)
    }

    pub(crate) fn set_outdated(&self, is_outdated: bool) {
        self.is_outdated.store(is_outdated, Ordering::Relaxed);
    }

    /// Sends a source request to each node that responds. Requests are sequential, because each one claims the mount.
    ///
    /// `is_link_silent` means that the first address has an open connection that has stopped reporting. If that node
    /// responds, the connection gets time to recover. The caller drops this future if it does.
    pub(crate) async fn dial(
        self,
        nodes: Vec<Address>,
        station: Station,
        is_link_silent: bool,
    ) -> Result<(Link, Report), Failure> {
        let linked = nodes.first().filter(|_| is_link_silent).map(|node| node.at);
        let (mut probes, mut worst) = (Probes::new(self.options.clone(), nodes, self.round_trip), None::<Failure>);
        while let Some((node, reached)) = probes.next().await {
            if Some(node.at) == linked {
                probes.during(sleep(self.round_trip.silent_after())).await;
            }
            let (host, limit) = (node.host.clone(), reached.round_trip.admission_timeout());
            let failure = match probes.during(timeout(limit, self.ask(node, reached, &station))).await {
                Ok(Ok(Ok(linked))) => return Ok(linked),
                Ok(Ok(Err(failure))) => failure,
                Ok(Err(error)) => Failure::Nobody(format!("{host}: {error}")),
                Err(_) => Failure::Busy(format!("{host}: no response within {} s", limit.as_secs())),
            };
            worst = worst.into_iter().chain([failure]).max_by_key(Failure::rank);
            if self.is_outdated.load(Ordering::Relaxed) {
                break;
            }
        }
        Err(worst.unwrap_or_else(|| Failure::Nobody(probes.problem.unwrap_or_else(|| "no node has an address".into()))))
    }

    /// Checks the mount and the credentials without claiming the mount, by sending a metadata update with no song.
    /// Succeeds unless a node rejects it.
    pub(crate) async fn check_login(&self, nodes: Vec<Address>) -> Result<(), SendError> {
        let Options { mount, user, password, .. } = &*self.options;
        for node in nodes {
            let head = login_check(mount, &node.authority(), (user, password));
            let exchange = async { request(&mut connect(&self.options, &node).await?.0, &head).await };
            match timeout(self.round_trip.admission_timeout(), exchange).await {
                Ok(Ok((answer, ..))) if is_node(&answer) => {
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

    async fn ask(
        &self,
        node: Address,
        Reached { mut connection, is_node, round_trip }: Reached,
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
            let mut link = Link::new(node, connection, round_trip, rest);
            return link.report().await.map(|first| Ok((link, first)));
        }
        let mut reason = Vec::new();
        let length = answer.content_length().unwrap_or(0).min(REASON_BYTES_MAX);
        (&rest[..]).chain(connection).take(length).read_to_end(&mut reason).await?;
        Ok(Err(refusal(node.host, is_node, answer.status, String::from_utf8_lossy(&reason).trim())))
    }
}

fn refusal(host: String, is_node: bool, status: u16, reason: &str) -> Failure {
    match status {
        // Not final: the address may have been reassigned, or a router that lost its uplink may respond for every
        // address.
        _ if !is_node => Failure::Nobody(format!("{host}: not an autoradio node (HTTP status {status})")),
        200 => Failure::Final(SendError::TooOld(host)),
        401 => Failure::Final(SendError::NotAllowed(host)),
        403 => Failure::InUse,
        404 => Failure::Final(SendError::NoMount(host)),
        _ => Failure::Busy(format!("{host}: {reason}")),
    }
}

#[cfg(test)]
mod tests;

//~ Failure>DialError Nobody>Unreachable Final>Fatal ask>request_stream asked>source_request answer>response
