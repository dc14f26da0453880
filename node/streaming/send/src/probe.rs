//! Finds out which nodes respond. A probe does not claim the mount, so it is safe to repeat or abandon.

use std::{io, sync::Arc, time::Duration};

use autoradio_http_client::Connection;
use autoradio_icy::sender_messages::Address;
use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::{
    Options,
    http::{connect, is_node, request},
    timeouts::RoundTrip,
};

/// How many addresses each round probes in addition to the first address. This covers two nodes with two addresses
/// each.
const PER_ROUND: usize = 4;
/// How many probes are sent to an address that has not responded. Only the first address may get more. Sending a new
/// probe is faster than waiting for TCP, which retransmits a lost first packet only after a second.
const ATTEMPTS: u32 = 3;
/// The shortest time between two rounds of probes.
const ROUND_INTERVAL: Duration = Duration::from_millis(250);

/// A node that has responded, with a connection on which nothing has been sent.
pub(crate) struct ProbeResult {
    pub(crate) connection: Box<dyn Connection>,
    /// Whether the server is an autoradio node and not some other HTTP server.
    pub(crate) is_node: bool,
    pub(crate) round_trip: RoundTrip,
}

enum State {
    Unknown,
    Reached(ProbeResult, Instant),
    /// The probe has failed, or [`Probes::next`] has already returned its result.
    Done,
}

struct Candidate {
    address: Address,
    state: State,
    started: u32,
    failed: u32,
}

/// The probes of a list of addresses.
pub(crate) struct Probes {
    options: Arc<Options>,
    /// The round-trip time of the last connection.
    round_trip: RoundTrip,
    /// In order of preference.
    candidates: Vec<Candidate>,
    running: FuturesUnordered<BoxFuture<'static, (usize, io::Result<ProbeResult>)>>,
    next_round: Instant,
    /// The error of the address that failed last.
    pub(crate) problem: Option<String>,
}

impl Probes {
    pub(crate) fn new(options: Arc<Options>, addresses: Vec<Address>, round_trip: RoundTrip) -> Self {
        let candidate = |address| Candidate { address, state: State::Unknown, started: 0, failed: 0 };
        let (candidates, running) = (addresses.into_iter().map(candidate).collect(), FuturesUnordered::new());
        Self { options, round_trip, candidates, running, next_round: Instant::now(), problem: None }
    }

    /// Returns the most preferred address that responds. Each address is returned at most once. Returns `None` when all
    /// addresses have failed or been returned.
    ///
    /// An address is skipped only if it does not respond while a less preferred address does. If the sender's own
    /// uplink stalls, all addresses respond together once it recovers, so the first address is still chosen.
    pub(crate) async fn next(&mut self) -> Option<(Address, ProbeResult)> {
        loop {
            let preferred = self.candidates.iter().position(|it| !matches!(it.state, State::Done))?;
            let due = |candidate: &Candidate| match &candidate.state {
                State::Reached(reached, at) => Some(*at + self.round_trip.wait_after(reached.round_trip)),
                State::Unknown | State::Done => None,
            };
            let best = self.candidates.iter().position(|it| due(it).is_some());
            let due = self.candidates.iter().filter_map(due).min();
            if best != Some(preferred) {
                tokio::select! {
                    // Check for responses before the timeout, because responses may have arrived while this process was
                    // paused.
                    biased;
                    () = self.advance() => continue,
                    () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
                }
            }
            let candidate = self.candidates.get_mut(best?)?;
            if let State::Reached(reached, _) = std::mem::replace(&mut candidate.state, State::Done) {
                return Some((candidate.address.clone(), reached));
            }
        }
    }

    /// Keeps probing while `work` runs, so that the next node is ready if `work` fails.
    pub(crate) async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                () = self.advance() => {}
            }
        }
    }

    /// Waits for one probe result or starts the next round of probes, whichever comes first.
    async fn advance(&mut self) {
        tokio::select! {
            biased;
            Some((index, result)) = self.running.next() => self.record(index, result),
            () = sleep_until(self.next_round) => self.start_round(),
        }
    }

    fn record(&mut self, index: usize, result: io::Result<ProbeResult>) {
        let Some(candidate) = self.candidates.get_mut(index).filter(|it| matches!(it.state, State::Unknown)) else {
            return;
        };
        match result {
            Ok(reached) => candidate.state = State::Reached(reached, Instant::now()),
            Err(error) => {
                candidate.failed += 1;
                if error.kind() != io::ErrorKind::TimedOut || candidate.failed == candidate.started {
                    candidate.state = State::Done;
                    self.problem = Some(format!("{}: {error}", candidate.address.host));
                }
            }
        }
    }

    /// Starts a round of probes. Every round includes the first address, so that this address is probed under the same
    /// network conditions as the others.
    fn start_round(&mut self) {
        self.next_round = Instant::now() + ROUND_INTERVAL.max(self.round_trip.0);
        let is_open = |candidate: &Candidate| matches!(candidate.state, State::Unknown);
        let mut round: Vec<_> = self.candidates.iter_mut().enumerate().filter(|(_, it)| is_open(it)).collect();
        if round.iter().all(|(_, it)| it.started >= ATTEMPTS) {
            return;
        }
        round.retain(|(index, it)| *index == 0 || it.started < ATTEMPTS);
        round.sort_by_key(|(index, it)| (*index > 0, it.started));
        for (index, candidate) in round.into_iter().take(1 + PER_ROUND) {
            candidate.started += 1;
            let probe =
                timeout(self.round_trip.probe_timeout(), probe(self.options.clone(), candidate.address.clone()));
            self.running.push(Box::pin(async move { (index, probe.await.unwrap_or_else(|late| Err(late.into()))) }));
        }
    }
}

/// Waits until `node` no longer responds while one of the `others` does. A node sends no reports while it admits a
/// sender, so only probes can tell a slow admission from a power cut.
pub(crate) async fn until_dead(options: &Arc<Options>, node: &Address, others: &[Address], round_trip: RoundTrip) {
    let probes = |others: &[Address]| {
        Probes::new(options.clone(), [node].into_iter().chain(others).cloned().collect(), round_trip)
    };
    loop {
        sleep(round_trip.silent_after()).await;
        if !others.is_empty()
            && !matches!(timeout(round_trip.dead_after(), probes(&[]).next()).await, Ok(Some(_)))
            && probes(others).next().await.is_some_and(|(first, result)| first.at != node.at && result.is_node)
        {
            return;
        }
    }
}

/// Opens a connection to the address, and checks with an `OPTIONS` request on a second connection that the server
/// responds. Connecting alone proves nothing, because the kernel also accepts connections for a frozen process.
async fn probe(options: Arc<Options>, address: Address) -> io::Result<ProbeResult> {
    let exchange_options = async {
        let (mut connection, handshake) = connect(&options, &address).await?;
        let began = Instant::now();
        let (response, _) = request(&mut connection, "OPTIONS * HTTP/1.0\r\n\r\n").await?;
        Ok((is_node(&response), handshake.min(began.elapsed())))
    };
    let ((connection, handshake), (is_node, exchange)) =
        tokio::try_join!(connect(&options, &address), exchange_options)?;
    // Use the shortest of the three measured times, because a lost packet or a stall can lengthen any of them.
    Ok(ProbeResult { connection, is_node, round_trip: RoundTrip(handshake.min(exchange)) })
}
