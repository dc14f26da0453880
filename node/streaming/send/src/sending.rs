//! The sender's main loop. It keeps a stalled connection open until another node has taken over, because the stalled
//! node may be the only node available.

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
    dial::{DialError, Dialer},
    input::InputKind,
    link::Link,
    nodes::{Nodes, look_up},
    paced_input::Event,
    streams::Streams,
    timeouts::SOURCE_STALLED,
};

/// How often timeouts are checked.
const TICK: Duration = Duration::from_millis(50);
/// Initial and maximum delay after all nodes have failed. Both are short, because listeners' buffers are draining.
const DIAL_BACKOFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(500));
/// The backoff is reset when a connection has lasted this long.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// How often host names are resolved while no node accepts the stream.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(2);
/// If the encoder has sent nothing for this long, the sender does not reconnect, so that the mount's fallback keeps
/// playing.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to keep trying to deliver the rest of a stream that has ended.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// How long to keep trying to deliver buffered audio after a stop request.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);
/// How much of a file may be unacknowledged while the sender waits to go on air, in microseconds. A node acknowledges
/// the frames of a standby source at once, so only a sender that is early for its slot reaches this limit.
const WAITING_BEHIND_US_MAX: u64 = 1_000_000;

type Pending<T> = Option<BoxFuture<'static, T>>;

/// Awaits the future in `work`, and then clears `work`. Never completes if `work` is `None`.
async fn complete<T>(work: &mut Pending<T>) -> T {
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
pub(crate) struct SendLoop {
    dialer: Dialer,
    kind: InputKind,
    streams: Streams,
    nodes: Nodes,
    link: Option<Link>,
    dialing: Pending<Result<(Link, Report), DialError>>,
    /// The value of [`Dialer::requests`] when the current dial began.
    requests_before: u64,
    resolving: Pending<Result<Vec<Address>, String>>,
    backoff: Backoff,
    next_dial: Instant,
    next_look_up: Instant,
    in_use_since: Option<Instant>,
    /// The time at which the node had acknowledged the whole stream, after the input ended.
    delivered_since: Option<Instant>,
    stopped: Option<Instant>,
    /// The name of the current or last node.
    node: String,
    /// Whether a source with a higher priority is on air, or the DJ's slot has not started.
    is_waiting: bool,
    /// Whether any node has accepted the current stream.
    has_begun: bool,
    reconnects: u64,
    problem: String,
}

impl SendLoop {
    pub(crate) fn new(options: Arc<Options>, kind: InputKind) -> Self {
        Self {
            resolving: Some(Box::pin(look_up(options.clone()))),
            dialer: Dialer::new(options),
            kind,
            streams: Streams::default(),
            nodes: Nodes::default(),
            link: None,
            dialing: None,
            requests_before: 0,
            backoff: Backoff::new(DIAL_BACKOFF.0, DIAL_BACKOFF.1),
            next_dial: Instant::now(),
            next_look_up: Instant::now() + LOOKUP_INTERVAL,
            in_use_since: None,
            delivered_since: None,
            stopped: None,
            node: String::new(),
            is_waiting: false,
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
        let (mut ticks, mut is_input_open) = (interval(TICK), true);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while is_input_open || self.streams.first().is_some() {
            let is_paused = self.is_file_paused();
            tokio::select! {
                // Read reports first: they may have arrived while this process was paused.
                biased;
                report = report(&mut self.link) => self.handle_report(report)?,
                dialed = complete(&mut self.dialing) => self.handle_dial_result(dialed)?,
                found = complete(&mut self.resolving) => match found {
                    Ok(found) => self.nodes.resolved = found,
                    Err(why) if self.nodes.in_order().is_empty() => self.problem = why,
                    // Ignore the DNS error. The known addresses are still being retried, and their errors are more
                    // informative.
                    Err(_) => {}
                },
                () = stop.cancelled(), if self.stopped.is_none() => self.stopped = Some(Instant::now()),
                _ = ticks.tick() => {}
                event = events.recv(), if is_input_open && !is_paused => {
                    is_input_open = event.is_some();
                    self.streams.handle_event(event.unwrap_or(Event::End));
                }
            }
            self.finish_stream()?;
            self.maintain_link();
            status.send_replace(self.status());
        }
        Ok(())
    }

    /// Whether to stop reading a file, because the backlog is full or the node takes no frames before the DJ's slot.
    fn is_file_paused(&mut self) -> bool {
        let is_waiting = self.is_waiting && self.stopped.is_none();
        self.kind == InputKind::File
            && self.streams.first().is_some_and(|it| {
                it.backlog.is_full() || (is_waiting && it.backlog.behind_us() >= WAITING_BEHIND_US_MAX)
            })
    }

    fn handle_report(&mut self, report: io::Result<Report>) -> Result<(), SendError> {
        let report = match report {
            Ok(report) => report,
            Err(_) if self.link.as_ref().is_some_and(|link| link.ended.is_some()) => {
                self.close_stream();
                return Ok(());
            }
            Err(error) => {
                // Try the same node first if the connection had stalled. A node closes the connection when it switches
                // to the fallback during a long stall, which does not mean that the node has failed.
                self.nodes.preferred =
                    self.link.as_ref().filter(|link| link.has_stalled()).map(|link| link.address.clone());
                (self.link, self.delivered_since, self.problem) = (None, None, format!("{}: {error}", self.node));
                return Ok(());
            }
        };
        if !report.refused.is_empty() {
            return Err(SendError::Ended { node: self.node.clone(), why: report.refused });
        }
        if let Some(stream) = self.streams.first() {
            stream.backlog.discard_below(report.passed);
            stream.backlog.acknowledge(report.next.unwrap_or(0));
        }
        if !report.nodes.is_empty() {
            self.nodes.reported = report.nodes;
        }
        if self.dialing.is_none() && self.next_dial.elapsed() >= STABLE_AFTER {
            self.backoff.reset();
        }
        self.is_waiting = report.waits;
        Ok(())
    }

    fn handle_dial_result(&mut self, dialed: Result<(Link, Report), DialError>) -> Result<(), SendError> {
        // Back off after a success too, in case the node accepts the sender and then drops it.
        self.next_dial = Instant::now() + self.backoff.next_delay();
        let Some(stream) = self.streams.first() else { return Ok(()) };
        let in_use_since = self.in_use_since.take().unwrap_or_else(Instant::now);
        self.problem = match dialed {
            Ok((mut link, first)) => {
                link.resume(&mut stream.backlog, first.next);
                self.reconnects += u64::from(std::mem::replace(&mut self.has_begun, true));
                (self.nodes.previous, self.node) = (Some(link.address.at), first.node.clone());
                (self.nodes.preferred, self.dialer.round_trip) = (None, link.round_trip);
                (self.link, self.delivered_since, self.problem) = (Some(link), None, String::new());
                return self.handle_report(Ok(first));
            }
            Err(DialError::Fatal(error)) if self.link.is_none() => return Err(error),
            Err(DialError::Fatal(error)) => error.to_string(),
            Err(DialError::InUse) if !self.has_begun && self.kind != InputKind::Encoders => {
                return Err(SendError::InUse);
            }
            Err(DialError::InUse) => {
                self.in_use_since = Some(in_use_since);
                if in_use_since.elapsed() >= SOURCE_STALLED && self.link.is_none() && self.kind != InputKind::File {
                    // The sender's own previous connection would have given way by now. Discard the backlog, because
                    // listeners are hearing another source.
                    stream.backlog.discard_below(stream.backlog.end());
                }
                SendError::InUse.to_string()
            }
            Err(DialError::Unreachable(why) | DialError::Busy(why)) => why,
        };
        self.look_up_again();
        Ok(())
    }

    fn look_up_again(&mut self) {
        if self.resolving.is_none() && Instant::now() >= self.next_look_up {
            self.next_look_up = Instant::now() + LOOKUP_INTERVAL;
            self.resolving = Some(Box::pin(look_up(self.dialer.options.clone())));
        }
    }

    /// Passes new frames to the link, and dials another node if the link is unusable.
    fn maintain_link(&mut self) {
        let Some(stream) = self.streams.first() else { return };
        if self.link.take_if(|link| !link.fill(&stream.backlog)).is_some() {
            self.problem = "the connection is too slow for the stream's bitrate".into();
        }
        let has_audio =
            !stream.backlog.is_acknowledged() || stream.last_input.elapsed() < STALL_TIMEOUT || stream.has_ended;
        let working = self.link.as_ref().filter(|link| !link.is_silent() || link.ended.is_some());
        let is_healthy = working.is_some_and(|link| !link.is_cut_off() || link.ended.is_some());
        // The current dial is outdated if the connection has recovered. It is also outdated if it requires a node with
        // a majority but the connection has since failed, because any node is then acceptable. A dial that has already
        // sent a request is not cancelled, because the request may have claimed the mount.
        let is_outdated = is_healthy || (working.is_none() && self.dialer.sender_options.needs_majority);
        if is_outdated && self.dialer.requests() == self.requests_before {
            self.dialing = None;
        }
        self.dialer.set_outdated(is_outdated && self.dialing.is_some());
        if is_healthy || !has_audio || self.dialing.is_some() || Instant::now() < self.next_dial {
            return;
        }
        let (is_live, needs_majority) = (self.kind != InputKind::File, working.is_some());
        let is_link_silent = self.link.is_some() && working.is_none();
        self.dialer.sender_options =
            SenderOptions { is_live, is_resumed: self.has_begun, needs_majority, waited_ms: 0 };
        self.dialer.waiting_since = (is_live && !self.has_begun && !stream.has_ended).then_some(stream.began);
        self.requests_before = self.dialer.requests();
        if let Some(link) = &self.link {
            self.nodes.preferred = is_link_silent.then(|| link.address.clone());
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
    fn finish_stream(&mut self) -> Result<(), SendError> {
        let is_due = self.streams.are_too_many() || self.stopped.is_some_and(|at| at.elapsed() >= STOP_TIMEOUT);
        let Some(stream) = self.streams.first().filter(|stream| stream.has_ended || is_due) else { return Ok(()) };
        let (is_taken, behind_ms) = (stream.backlog.is_acknowledged(), stream.backlog.behind_us() / 1_000);
        if is_due || stream.last_input.elapsed() >= DRAIN_TIMEOUT {
            if !is_taken && (self.kind != InputKind::Encoders || self.stopped.is_some()) {
                return Err(SendError::Unsent { behind_ms, why: self.status().problem });
            }
            self.close_stream();
        } else if let Some(link) = self.link.as_mut().filter(|_| is_taken && self.dialing.is_none()) {
            let settle_time = link.round_trip.settle_time();
            match link.ended {
                Some(at) if at.elapsed() >= link.round_trip.close_timeout() => self.close_stream(),
                None if link.last_report() >= *self.delivered_since.get_or_insert_with(Instant::now) + settle_time => {
                    link.end()
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn close_stream(&mut self) {
        self.streams.close_first();
        // The next stream may use the same node.
        (self.nodes.previous, self.nodes.preferred) = (None, None);
        (self.link, self.dialing, self.delivered_since, self.has_begun) = (None, None, None, false);
    }

    fn status(&mut self) -> Status {
        let (state, problem) = match &self.link {
            Some(link) if link.is_silent() => (State::Connecting, format!("{}: not responding", self.node)),
            Some(_) => (if self.is_waiting { State::Waiting } else { State::OnAir }, String::new()),
            None if self.streams.first().is_some() => (State::Connecting, self.problem.clone()),
            None => (State::Idle, self.streams.problem.clone()),
        };
        Status { state, problem, node: self.node.clone(), reconnects: self.reconnects, ..self.streams.status() }
    }
}
