//! The sender's main loop. It keeps a stalled connection until another node has taken over, because that node may be
//! the only one.

use std::{future::pending, io, sync::Arc, time::Duration};

use autoradio_icy::sender_messages::{Address, Report, SenderOptions};
use autoradio_runtime::backoff::Backoff;
use futures_util::future::BoxFuture;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior, interval},
};
use tokio_util::sync::CancellationToken;

use crate::{
    Options, SendError, State, Status,
    dial::{Dialer, Failure},
    input::Kind,
    link::Link,
    nodes::{Nodes, look_up},
    paced_input::Event,
    streams::Streams,
};

/// How often timeouts are checked.
const TICK: Duration = Duration::from_millis(50);
/// Initial and maximum delay after all nodes have failed. Both are short, because listeners' buffers are draining.
const DIAL_EVERY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(500));
/// The backoff is reset when a connection has lasted this long.
const WELL_AFTER: Duration = Duration::from_secs(1);
/// How often host names are resolved while no node accepts the stream.
const LOOK_UP_EVERY: Duration = Duration::from_secs(2);
/// If the encoder has sent nothing for this long, the sender does not reconnect, so that the fallback keeps the mount.
const STALLED: Duration = Duration::from_secs(2);
/// A mount that stays in use for this long is held by another source, not by this sender's previous connection.
const IN_USE_AFTER: Duration = Duration::from_secs(3);
/// How long to keep trying to deliver the rest of a stream that has ended.
const REST_LIMIT: Duration = Duration::from_secs(30);
/// The same timeout after a stop request.
const STOP_LIMIT: Duration = Duration::from_secs(3);

type Work<T> = Option<BoxFuture<'static, T>>;

/// Awaits and clears a pending future. Never completes if there is none.
async fn done<T>(work: &mut Work<T>) -> T {
    let Some(running) = work else { return pending().await };
    let done = running.await;
    *work = None;
    done
}

async fn report(link: &mut Option<Link>) -> io::Result<Report> {
    let Some(link) = link else { return pending().await };
    link.report().await
}

/// The state of the main loop.
pub(crate) struct Sending {
    dialer: Dialer,
    kind: Kind,
    streams: Streams,
    nodes: Nodes,
    link: Option<Link>,
    dialing: Work<Result<(Link, Report), Failure>>,
    /// The value of [`Dialer::requests`] when the current dial began.
    requests_before: u64,
    looking: Work<Result<Vec<Address>, String>>,
    backoff: Backoff,
    next_dial: Instant,
    next_look_up: Instant,
    in_use_since: Option<Instant>,
    /// Since when the node has had all of a stream that has ended.
    whole_since: Option<Instant>,
    stopped: Option<Instant>,
    /// The name of the current or last node.
    node: String,
    /// Whether a source with a higher priority is on air.
    waits: bool,
    /// Whether any node has accepted the current stream.
    has_begun: bool,
    reconnects: u64,
    problem: String,
}

impl Sending {
    pub(crate) fn new(options: Arc<Options>, kind: Kind) -> Self {
        Self {
            looking: Some(Box::pin(look_up(options.clone()))),
            dialer: Dialer::new(options),
            kind,
            streams: Streams::default(),
            nodes: Nodes::default(),
            link: None,
            dialing: None,
            requests_before: 0,
            backoff: Backoff::new(DIAL_EVERY.0, DIAL_EVERY.1),
            next_dial: Instant::now(),
            next_look_up: Instant::now() + LOOK_UP_EVERY,
            in_use_since: None,
            whole_since: None,
            stopped: None,
            node: String::new(),
            waits: false,
            has_begun: false,
            reconnects: 0,
            problem: String::new(),
        }
    }

    /// Runs until the event channel is closed and everything has been sent.
    pub(crate) async fn run(
        mut self,
        mut events: mpsc::Receiver<Event>,
        status: &watch::Sender<Status>,
        stop: &CancellationToken,
    ) -> Result<(), SendError> {
        let (mut ticks, mut is_fed) = (interval(TICK), true);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while is_fed || self.streams.first().is_some() {
            let is_full = self.kind == Kind::File && self.streams.first().is_some_and(|it| it.backlog.is_full());
            tokio::select! {
                // Read reports first: they may have arrived while this process was paused.
                biased;
                report = report(&mut self.link) => self.take_report(report)?,
                dialed = done(&mut self.dialing) => self.take_dialed(dialed)?,
                found = done(&mut self.looking) => match found {
                    Ok(found) => self.nodes.found = found,
                    Err(why) if self.nodes.in_order().is_empty() => self.problem = why,
                    // The known addresses are still being retried, and their errors are more informative.
                    Err(_) => {}
                },
                () = stop.cancelled(), if self.stopped.is_none() => self.stopped = Some(Instant::now()),
                _ = ticks.tick() => {}
                event = events.recv(), if is_fed && !is_full => {
                    is_fed = event.is_some();
                    self.streams.take(event.unwrap_or(Event::End));
                }
            }
            self.see_to_the_end()?;
            self.see_to_the_link();
            status.send_replace(self.status());
        }
        Ok(())
    }

    fn take_report(&mut self, report: io::Result<Report>) -> Result<(), SendError> {
        let report = match report {
            Ok(report) => report,
            Err(_) if self.link.as_ref().is_some_and(|link| link.ended.is_some()) => {
                self.close_stream();
                return Ok(());
            }
            Err(error) => {
                // A node closes the connection when its fallback covers a long stall. That is no reason to leave it.
                self.nodes.kept = self.link.as_ref().filter(|link| link.has_stalled()).map(|link| link.address.clone());
                (self.link, self.whole_since, self.problem) = (None, None, format!("{}: {error}", self.node));
                return Ok(());
            }
        };
        if !report.refused.is_empty() {
            return Err(SendError::Ended { node: self.node.clone(), why: report.refused });
        }
        if let Some(stream) = self.streams.first() {
            stream.backlog.forget_below(report.passed);
            stream.backlog.acknowledge(report.next.unwrap_or(0));
        }
        if !report.nodes.is_empty() {
            self.nodes.told = report.nodes;
        }
        if self.dialing.is_none() && self.next_dial.elapsed() >= WELL_AFTER {
            self.backoff.reset();
        }
        self.waits = report.waits;
        Ok(())
    }

    fn take_dialed(&mut self, dialed: Result<(Link, Report), Failure>) -> Result<(), SendError> {
        // Back off after a success too, in case the node accepts the sender and then drops it.
        self.next_dial = Instant::now() + self.backoff.step();
        let Some(stream) = self.streams.first() else { return Ok(()) };
        let in_use_since = self.in_use_since.take().unwrap_or_else(Instant::now);
        self.problem = match dialed {
            Ok((mut link, first)) => {
                link.resume(&mut stream.backlog, first.next);
                self.reconnects += u64::from(std::mem::replace(&mut self.has_begun, true));
                (self.nodes.left, self.node) = (Some(link.address.at), first.node.clone());
                (self.nodes.kept, self.dialer.round_trip) = (None, link.round_trip);
                (self.link, self.whole_since, self.problem) = (Some(link), None, String::new());
                return self.take_report(Ok(first));
            }
            Err(Failure::Final(error)) if self.link.is_none() => return Err(error),
            Err(Failure::Final(error)) => error.to_string(),
            Err(Failure::InUse) if !self.has_begun && self.kind != Kind::Encoders => return Err(SendError::InUse),
            Err(Failure::InUse) => {
                self.in_use_since = Some(in_use_since);
                if in_use_since.elapsed() >= IN_USE_AFTER && self.link.is_none() && self.kind != Kind::File {
                    // Discard the backlog, because listeners are hearing the other source.
                    stream.backlog.forget_below(stream.backlog.end());
                }
                SendError::InUse.to_string()
            }
            Err(Failure::Nobody(why) | Failure::Busy(why)) => why,
        };
        self.look_up_again();
        Ok(())
    }

    fn look_up_again(&mut self) {
        if self.looking.is_none() && Instant::now() >= self.next_look_up {
            self.next_look_up = Instant::now() + LOOK_UP_EVERY;
            self.looking = Some(Box::pin(look_up(self.dialer.options.clone())));
        }
    }

    /// Passes new frames to the link, and dials another node if the link is unusable.
    fn see_to_the_link(&mut self) {
        let Some(stream) = self.streams.first() else { return };
        if self.link.take_if(|link| !link.fill(&stream.backlog)).is_some() {
            self.problem = "the connection is too slow for the stream's bitrate".into();
        }
        let has_news = !stream.backlog.is_taken() || stream.fed.elapsed() < STALLED || stream.has_ended;
        let working = self.link.as_ref().filter(|link| !link.is_silent() || link.ended.is_some());
        let is_well = working.is_some_and(|link| !link.is_cut_off() || link.ended.is_some());
        // The connection has recovered, or it has failed and any node will do now. A request that was sent is awaited, because
        // it may have claimed the mount.
        let is_outdated = is_well || (working.is_none() && self.dialer.sender_options.needs_majority);
        if is_outdated && self.dialer.requests() == self.requests_before {
            self.dialing = None;
        }
        self.dialer.set_outdated(is_outdated && self.dialing.is_some());
        if is_well || !has_news || self.dialing.is_some() || Instant::now() < self.next_dial {
            return;
        }
        let (is_live, needs_majority) = (self.kind != Kind::File, working.is_some());
        let is_link_silent = self.link.is_some() && working.is_none();
        self.dialer.sender_options = SenderOptions { is_live, is_resumed: self.has_begun, needs_majority };
        self.requests_before = self.dialer.requests();
        if let Some(link) = &self.link {
            self.nodes.kept = is_link_silent.then(|| link.address.clone());
        }
        let is_other = |node: &Address| working.is_none_or(|link| link.address.at != node.at);
        match self.nodes.in_order().into_iter().filter(is_other).collect::<Vec<_>>() {
            nodes if nodes.is_empty() => self.look_up_again(),
            nodes => {
                self.dialing = Some(Box::pin(self.dialer.clone().dial(nodes, stream.station.clone(), is_link_silent)));
            }
        }
    }

    /// Closes a stream that has ended, once a node has all of it or delivery has timed out.
    fn see_to_the_end(&mut self) -> Result<(), SendError> {
        let is_due = self.streams.are_too_many() || self.stopped.is_some_and(|at| at.elapsed() >= STOP_LIMIT);
        let Some(stream) = self.streams.first().filter(|stream| stream.has_ended || is_due) else { return Ok(()) };
        let (is_taken, behind_ms) = (stream.backlog.is_taken(), stream.backlog.behind_us() / 1_000);
        if is_due || stream.fed.elapsed() >= REST_LIMIT {
            if !is_taken && (self.kind != Kind::Encoders || self.stopped.is_some()) {
                return Err(SendError::Unsent { behind_ms, why: self.status().problem });
            }
            self.close_stream();
        } else if let Some(link) = self.link.as_mut().filter(|_| is_taken && self.dialing.is_none()) {
            let settle_time = link.round_trip.settle_time();
            match link.ended {
                Some(at) if at.elapsed() >= link.round_trip.close_timeout() => self.close_stream(),
                Some(_) => {}
                None if link.heard() >= *self.whole_since.get_or_insert_with(Instant::now) + settle_time => link.end(),
                None => {}
            }
        }
        Ok(())
    }

    fn close_stream(&mut self) {
        self.streams.close_first();
        // The next stream may use the same node.
        (self.nodes.left, self.nodes.kept) = (None, None);
        (self.link, self.dialing, self.whole_since, self.has_begun) = (None, None, None, false);
    }

    fn status(&mut self) -> Status {
        let (state, problem) = match &self.link {
            Some(link) if link.is_silent() => (State::Connecting, format!("{}: not responding", self.node)),
            Some(_) => (if self.waits { State::Waiting } else { State::OnAir }, String::new()),
            None if self.streams.first().is_some() => (State::Connecting, self.problem.clone()),
            None => (State::Idle, self.streams.problem.clone()),
        };
        Status { state, problem, node: self.node.clone(), reconnects: self.reconnects, ..self.streams.status() }
    }
}

//~ DIAL_EVERY>DIAL_BACKOFF WELL_AFTER>STABLE_AFTER LOOK_UP_EVERY>LOOKUP_INTERVAL STALLED>STALL_TIMEOUT REST_LIMIT>DRAIN_TIMEOUT STOP_LIMIT>STOP_TIMEOUT Work>Pending done#0>complete Sending>SendLoop looking>resolving whole_since>delivered_since waits>is_waiting see_to_the_link>maintain_link see_to_the_end>finish_stream is_well>is_healthy has_news>has_audio take_report>handle_report take_dialed>handle_dial_result is_fed>is_input_open
