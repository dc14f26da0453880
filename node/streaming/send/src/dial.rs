//! Finds a node that accepts the stream.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use autoradio_http_client::Connection;
use autoradio_icy::{
    response::ResponseHead,
    sender_messages::{Address, OUTSIDE_SLOT, Report, Request, SenderOptions, login_check},
};
use bytes::BytesMut;
use tokio::{
    io::AsyncReadExt,
    time::{Instant, sleep, timeout},
};

use crate::{
    Options, SendError,
    http::{connect, is_node, request},
    link::Link,
    paced_input::StreamInfo,
    probe::{ProbeResult, Probes, until_dead},
    timeouts::RoundTrip,
};

/// How much of an error response's body is read.
const REASON_BYTES_MAX: u64 = 512;

/// Why a node did not accept the stream, from least to most informative.
#[derive(Debug)]
pub(crate) enum DialError {
    /// No node responds at the address.
    Unreachable(String),
    /// The node rejects the stream, and retrying will not help.
    Fatal(SendError),
    /// The node cannot accept the stream right now.
    Busy(String),
    /// Another source has the mount.
    InUse,
}

impl DialError {
    fn rank(&self) -> u8 {
        match self {
            Self::Unreachable(_) => 0,
            Self::Fatal(_) => 1,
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
    /// Set when the current connection attempt is no longer needed. The attempt then ends after the request that is in
    /// flight.
    is_outdated: Arc<AtomicBool>,
    /// The options that are sent with each source request.
    pub(crate) sender_options: SenderOptions,
    /// When the stream began, if it is live and no node has accepted it yet.
    pub(crate) waiting_since: Option<Instant>,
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
            waiting_since: None,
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
    /// `is_link_silent` means that the sender is still connected to the first address, but that node has stopped
    /// sending reports. If that node responds to a probe, the existing connection gets time to recover. The caller
    /// drops this future if the connection recovers.
    pub(crate) async fn dial(
        self,
        mut nodes: Vec<Address>,
        station: StreamInfo,
        is_link_silent: bool,
    ) -> Result<(Link, Report), DialError> {
        let linked = nodes.first().filter(|_| is_link_silent).map(|node| node.at);
        let mut probes = Probes::new(self.options.clone(), nodes.clone(), self.round_trip);
        let mut worst = None::<DialError>;
        while let Some((node, reached)) = probes.next().await {
            if Some(node.at) == linked {
                probes.during(sleep(self.round_trip.silent_after())).await;
            }
            let (host, limit) = (&node.host, reached.round_trip.admission_timeout());
            nodes.retain(|untried| untried.at != node.at);
            let death = until_dead(&self.options, &node, &nodes, reached.round_trip);
            let request = timeout(limit, self.request_stream(node.clone(), reached, &station));
            let failure = tokio::select! {
                biased;
                result = probes.during(request) => match result {
                    Ok(Ok(Ok(linked))) => return Ok(linked),
                    Ok(Ok(Err(failure))) => failure,
                    Ok(Err(error)) => DialError::Unreachable(format!("{host}: {error}")),
                    Err(_) => DialError::Busy(format!("{host}: no response within {} s", limit.as_secs())),
                },
                () = death => {
                    // Another address of the dead node may have responded earlier.
                    probes = Probes::new(self.options.clone(), nodes.clone(), self.round_trip);
                    DialError::Busy(format!("{host}: stopped responding"))
                }
            };
            worst = worst.into_iter().chain([failure]).max_by_key(DialError::rank);
            if self.is_outdated.load(Ordering::Relaxed) {
                break;
            }
        }
        Err(worst.unwrap_or_else(|| {
            DialError::Unreachable(probes.problem.unwrap_or_else(|| "no node address was found; check --to".into()))
        }))
    }

    /// Checks the mount and the credentials without claiming the mount, by sending a metadata update with no song.
    /// Succeeds unless a node rejects it.
    pub(crate) async fn check_login(&self, nodes: Vec<Address>) -> Result<(), SendError> {
        let Options { mount, user, .. } = &*self.options;
        for node in nodes {
            let head = |password: &str| login_check(mount, &node.authority(), (user, password));
            let exchange = async { self.log_in(&mut connect(&self.options, &node).await?.0, &node, head).await };
            match timeout(self.round_trip.admission_timeout(), exchange).await {
                Ok(Ok((response, ..))) if is_node(&response) => {
                    return match response.status {
                        401 => Err(SendError::Unauthorized(node.host)),
                        400 => Err(SendError::NoMount(node.host)),
                        _ => Ok(()),
                    };
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Sends the request that `head` builds. After a 401, reconnects and tries the next candidate password.
    async fn log_in(
        &self,
        connection: &mut Box<dyn Connection>,
        node: &Address,
        head: impl Fn(&str) -> String,
    ) -> io::Result<(ResponseHead, BytesMut)> {
        let mut rejection = None;
        for (index, password) in self.options.passwords() {
            if rejection.is_some() {
                *connection = connect(&self.options, node).await?.0;
            }
            let (response, rest) = request(connection, &head(password)).await?;
            if response.status != 401 || rest.starts_with(OUTSIDE_SLOT.as_bytes()) {
                self.options.set_accepted(index);
                return Ok((response, rest));
            }
            rejection = Some((response, rest));
        }
        rejection.ok_or_else(|| io::Error::other("there is no password to send"))
    }

    async fn request_stream(
        &self,
        node: Address,
        ProbeResult { mut connection, is_node, round_trip }: ProbeResult,
        StreamInfo { content_type, ice }: &StreamInfo,
    ) -> io::Result<Result<(Link, Report), DialError>> {
        let Options { mount, user, .. } = &*self.options;
        let head = |password: &str| {
            let sender = (self.id, self.turn.fetch_add(1, Ordering::Relaxed));
            let (host, login) = (&node.authority(), (user.as_str(), password));
            let waited_ms = self.waiting_since.map_or(0, |at| at.elapsed().as_millis().try_into().unwrap_or(u32::MAX));
            let options = SenderOptions { waited_ms, ..self.sender_options };
            Request { mount, host, login, sender, options, content_type, ice }.head()
        };
        let (response, rest) = self.log_in(&mut connection, &node, head).await?;
        if response.status == 101 {
            let mut link = Link::new(node, connection, round_trip, rest);
            return link.report().await.map(|first| Ok((link, first)));
        }
        let mut reason = Vec::new();
        let length = response.content_length().unwrap_or(0).min(REASON_BYTES_MAX);
        (&rest[..]).chain(connection).take(length).read_to_end(&mut reason).await?;
        Ok(Err(refusal(node.host, is_node, response.status, String::from_utf8_lossy(&reason).trim())))
    }
}

fn refusal(host: String, is_node: bool, status: u16, reason: &str) -> DialError {
    match status {
        // A response from another kind of server is not fatal. The address may have been reassigned, or a router that
        // lost its uplink may be responding for every address.
        _ if !is_node => DialError::Unreachable(format!("{host}: not an autoradio node (HTTP status {status})")),
        200 => DialError::Fatal(SendError::TooOld(host)),
        401 if reason.starts_with(OUTSIDE_SLOT) => {
            DialError::Fatal(SendError::OutsideSlot(format!("{host}: {reason}")))
        }
        401 => DialError::Fatal(SendError::Unauthorized(host)),
        403 => DialError::InUse,
        404 => DialError::Fatal(SendError::NoMount(host)),
        _ => DialError::Busy(format!("{host}: {reason}")),
    }
}

#[cfg(test)]
mod tests;
