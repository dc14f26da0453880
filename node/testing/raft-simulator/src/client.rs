//! Clients that read and write keys and record the results.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_check::{Action, LockHold, Op, Outcome, Value};
use autoradio_machine::{
    Command, Compare, CompareResult, CompareTarget, DeleteRequest, NodeId, Op as TxnOp, PutRequest, RangeRequest,
    Response, TxnRequest,
};
use bytes::Bytes;
use tokio::time::{sleep, timeout};

use crate::{
    net::{Net, UNPOISONED},
    rng::Rng,
    wire::{Address, Failure, Reply, Request},
};

/// The prefix of the clients' keys.
pub(crate) const KEYS: &str = "key/";
/// The number of keys that the clients use at a time. The clients move to new keys every `KEYS_FOR_MS`, because a short
/// history per key is quick to check.
const KEYS_AT_ONCE: u64 = 3;
const KEYS_FOR_MS: u64 = 2_500;
/// A client's request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(1_500);
const THINK_MS: std::ops::RangeInclusive<u64> = 0..=12;

/// Parses a value that a client wrote.
pub(crate) fn value(bytes: &[u8]) -> Option<Value> {
    std::str::from_utf8(bytes).ok()?.parse().ok()
}

/// State that all clients share. Clones refer to the same state.
#[derive(Clone)]
pub(crate) struct Clients {
    pub(crate) net: Net,
    /// Maps each node id to the node's slot in the simulated network.
    pub(crate) directory: Arc<Mutex<BTreeMap<NodeId, usize>>>,
    pub(crate) stop: Arc<AtomicBool>,
    /// The number of clients that are still running.
    pub(crate) running: Arc<AtomicU64>,
    /// The periods in which clients held locks.
    pub(crate) holds: Arc<Mutex<Vec<LockHold>>>,
    /// The times at which probe writes were acknowledged.
    pub(crate) acknowledged_ms: Arc<Mutex<Vec<u64>>>,
    history: Arc<Mutex<Vec<Op>>>,
    next_value: Arc<AtomicU64>,
}

/// The node that a client believes to be the leader.
pub(crate) struct LeaderGuess {
    pub(crate) place: usize,
}

impl Clients {
    pub(crate) fn new(net: Net) -> Self {
        Self {
            net,
            directory: Arc::default(),
            stop: Arc::default(),
            running: Arc::default(),
            holds: Arc::default(),
            acknowledged_ms: Arc::default(),
            history: Arc::default(),
            next_value: Arc::new(AtomicU64::new(1)),
        }
    }

    pub(crate) fn history(&self) -> Vec<Op> {
        self.history.lock().expect(UNPOISONED).clone()
    }

    pub(crate) fn stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Sends a request to a node, with the client's timeout.
    pub(crate) async fn ask(&self, place: usize, request: Request) -> Result<Reply, Failure> {
        match timeout(REQUEST_TIMEOUT, self.net.call(Address::Clients, place, request)).await {
            Ok(Ok(Reply::Failed(failure))) => Err(failure),
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(_)) | Err(_) => Err(Failure::Unknown),
        }
    }

    /// Picks the node to try after a failure: the reported leader, or else a random node.
    pub(crate) fn guess_again(&self, guess: &mut LeaderGuess, failure: &Failure, rng: &mut Rng) {
        let reported = match failure {
            Failure::NotLeader(Some(leader)) => self.directory.lock().expect(UNPOISONED).get(leader).copied(),
            _ => None,
        };
        guess.place = reported.unwrap_or_else(|| self.random_node(rng));
    }

    /// The slot of a random node.
    pub(crate) fn random_node(&self, rng: &mut Rng) -> usize {
        let places: Vec<usize> = self.directory.lock().expect(UNPOISONED).values().copied().collect();
        rng.pick(&places).unwrap_or(0)
    }

    /// Runs one client until the clients are stopped.
    pub(crate) async fn client(self, number: u32, mut rng: Rng) {
        let mut guess = LeaderGuess { place: self.random_node(&mut rng) };
        let mut last_seen: BTreeMap<String, Value> = BTreeMap::new();
        while !self.stopped() {
            sleep(Duration::from_millis(rng.within(THINK_MS))).await;
            let now_ms = self.net.now_ms();
            let key = format!("{KEYS}{}-{}", now_ms / KEYS_FOR_MS, rng.below(KEYS_AT_ONCE));
            let action = self.choose(&key, &last_seen, &mut rng);
            let reads_anywhere = action == Action::Read && rng.chance(600);
            let place = if reads_anywhere { self.random_node(&mut rng) } else { guess.place };
            let answer = self.ask(place, request(&key, action)).await;
            if let Err(failure) = &answer {
                self.guess_again(&mut guess, failure, &mut rng);
            }
            let op = to_operation(number, key, action, (now_ms, self.net.now_ms()), answer);
            self.net.note(&op.to_string(), &[]);
            if let Some(value) =
                op.observed_value().flatten().or(op.written_value().flatten().filter(|_| op.outcome == Outcome::Done))
            {
                last_seen.insert(op.key.clone(), value);
            }
            self.history.lock().expect(UNPOISONED).push(op);
        }
        self.running.fetch_sub(1, Ordering::Relaxed);
    }

    fn choose(&self, key: &str, last_seen: &BTreeMap<String, Value>, rng: &mut Rng) -> Action {
        let fresh = || self.next_value.fetch_add(1, Ordering::Relaxed);
        match rng.below(100) {
            0..45 => Action::Read,
            45..70 => Action::Write(Some(fresh())),
            70..75 => Action::Write(None),
            _ => Action::Swap { from: last_seen.get(key).copied(), to: fresh() },
        }
    }
}

fn request(key: &str, action: Action) -> Request {
    let bytes = || Bytes::from(key.to_owned());
    let put = |value: Value| PutRequest { key: bytes(), value: value.to_string().into(), ..PutRequest::default() };
    let command = match action {
        Action::Read => return Request::Read { key: key.to_owned() },
        Action::Write(Some(value)) => Command::Put(put(value)),
        Action::Write(None) => Command::Delete(DeleteRequest { key: bytes(), ..DeleteRequest::default() }),
        Action::Swap { from, to } => {
            let target = match from {
                Some(from) => CompareTarget::Value(from.to_string().into()),
                None => CompareTarget::Create(0),
            };
            let range = RangeRequest { key: bytes(), ..RangeRequest::default() };
            Command::Txn(TxnRequest {
                compare: vec![Compare { key: bytes(), range_end: Bytes::new(), result: CompareResult::Equal, target }],
                success: vec![TxnOp::Put(put(to))],
                failure: vec![TxnOp::Range(range)],
            })
        }
    };
    Request::Propose(Box::new(command))
}

/// Converts a response to an operation for the checkers.
fn to_operation(client: u32, key: String, asked: Action, ms: (u64, u64), answer: Result<Reply, Failure>) -> Op {
    let (mut action, mut revision, mut written_at) = (asked, None, None);
    let outcome = match answer {
        Ok(Reply::Read { value, written_at: at, revision: r }) => {
            (revision, written_at) = (Some(r), at);
            Outcome::Saw(value)
        }
        Ok(Reply::Proposed { revision: r, response }) => {
            revision = Some(r);
            match response {
                // A delete that removed nothing counts as a read of a missing key.
                Response::Delete { deleted: 0, .. } => {
                    action = Action::Read;
                    Outcome::Saw(None)
                }
                Response::Txn { succeeded: false, responses } => {
                    let found = match responses.into_iter().next() {
                        Some(Response::Range(found)) => found.kvs.into_iter().next(),
                        _ => None,
                    };
                    written_at = found.as_ref().map(|kv| kv.mod_revision);
                    Outcome::NotSwapped(found.and_then(|kv| value(&kv.value)))
                }
                _ => Outcome::Done,
            }
        }
        // Count these failures as refusals: the request was never sent, or the node confirmed that it did not apply the
        // request.
        Err(Failure::Unreachable | Failure::NotLeader(_) | Failure::NoQuorum | Failure::Refused(_)) => Outcome::Refused,
        _ => Outcome::Unknown,
    };
    Op { client, key, action, called_us: ms.0 * 1_000, ended_us: ms.1 * 1_000, outcome, revision, written_at }
}
