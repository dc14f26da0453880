//! Clients that read, write, delete and swap.

use std::{collections::BTreeMap, time::Duration};

use autoradio_check::{Action, Op, Outcome, Revision, Value};
use autoradio_proto::etcd::{
    etcdserverpb::{
        Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, ResponseHeader, TxnRequest,
        compare::{CompareResult, CompareTarget, TargetUnion},
        kv_client::KvClient,
        request_op::Request as OpRequest,
        response_op::Response as OpResponse,
    },
    mvccpb::KeyValue,
};
use bytes::Bytes;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tonic::{Status, transport::Channel};

use crate::{KEYS, record::Recorder};

/// Request timeout. A request that timed out may or may not have been applied.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// The longest pause between two operations of a client.
const THINK_MS_MAX: u64 = 40;
/// The number of keys that the clients use at a time. The clients move to new keys every `KEYS_FOR_US`, because a short
/// history per key is quick to check.
const KEYS_AT_ONCE: u64 = 4;
const KEYS_FOR_US: u64 = 3_000_000;
const LAST: &str = "chaos/last";
/// The interval between probes. At most sixty probes are in flight.
const PROBE_EVERY: Duration = Duration::from_millis(50);
/// The client id of the first endpoint's probes. The ids for further endpoints count down from it.
const PROBE: u32 = u32::MAX - 1;

/// The index of the endpoint that `op` probed, or `None` if `op` is not a probe.
pub(crate) fn probed(op: &Op, endpoints: usize) -> Option<usize> {
    let number = PROBE.checked_sub(op.client)? as usize;
    (number < endpoints).then_some(number)
}

/// Whether this is the key whose event ends every watch.
pub(crate) fn is_last(key: &[u8]) -> bool {
    key == LAST.as_bytes()
}

pub(crate) fn value(bytes: &[u8]) -> Option<Value> {
    std::str::from_utf8(bytes).ok()?.parse().ok()
}

/// The action, its outcome, the store's revision, and the revision of the value that was read.
type Observation = (Action, Outcome, Option<Revision>, Option<Revision>);

/// The revision that the next event will have, according to the first endpoint that responds.
pub(crate) async fn first_revision(channels: &[Channel]) -> Result<Revision, Status> {
    let mut failed = Status::unavailable("no endpoint");
    for channel in channels {
        match KvClient::new(channel.clone()).range(RangeRequest { key: LAST.into(), ..RangeRequest::default() }).await {
            Ok(reply) => return Ok(reply.into_inner().header.map_or(0, |header| header.revision) + 1),
            Err(status) => failed = status,
        }
    }
    Err(failed)
}

/// Runs one client for `duration`.
pub(crate) async fn client(number: usize, channels: Vec<Channel>, recorder: Recorder, duration: Duration) {
    let (begun, mut random) = (Instant::now(), fastrand::Rng::with_seed(number as u64));
    let mut turn = number;
    let mut last_seen: BTreeMap<String, Value> = BTreeMap::new();
    let id = u32::try_from(number).unwrap_or(u32::MAX);
    while begun.elapsed() < duration {
        sleep(Duration::from_millis(random.u64(..THINK_MS_MAX))).await;
        let called_us = recorder.now_us();
        let key = format!("{KEYS}{:05}-{}", called_us / KEYS_FOR_US, random.u64(..KEYS_AT_ONCE));
        let requested = match random.u64(..100) {
            0..45 => Action::Read,
            45..70 => Action::Write(Some(recorder.fresh())),
            70..75 => Action::Write(None),
            _ => Action::Swap { from: last_seen.get(&key).copied(), to: recorder.fresh() },
        };
        let pending = execute(channels[turn % channels.len()].clone(), &key, requested);
        let answer = timeout(REQUEST_TIMEOUT, pending).await.ok().and_then(Result::ok);
        // Switch to the next endpoint after a read or a failed request.
        turn += usize::from(answer.is_none() || requested == Action::Read);
        let (action, outcome, revision, written_at) = answer.unwrap_or((requested, Outcome::Unknown, None, None));
        let ended_us = recorder.now_us();
        let op = Op { client: id, key, action, called_us, ended_us, outcome, revision, written_at };
        let held = op
            .observed_value()
            .flatten()
            .or_else(|| op.written_value().flatten().filter(|_| op.outcome == Outcome::Done));
        last_seen.extend(held.map(|value| (op.key.clone(), value)));
        recorder.push(op);
    }
}

/// Writes to each endpoint in turn without waiting for responses. A gap between acknowledgements therefore measures
/// the cluster's outage, and not a client's wait for a dead node.
pub(crate) async fn probe(channels: Vec<Channel>, recorder: Recorder, duration: Duration) {
    let (begun, mut pending) = (Instant::now(), JoinSet::new());
    for turn in 0usize.. {
        if begun.elapsed() >= duration {
            break;
        }
        sleep(PROBE_EVERY).await;
        while pending.try_join_next().is_some() {}
        let endpoint = turn % channels.len();
        let (channel, recorder) = (channels[endpoint].clone(), recorder.clone());
        pending.spawn(async move {
            let (called_us, requested) = (recorder.now_us(), Action::Write(Some(recorder.fresh())));
            let key = format!("{KEYS}probe-{:05}", called_us / KEYS_FOR_US);
            let answer = timeout(REQUEST_TIMEOUT, execute(channel, &key, requested)).await.ok().and_then(Result::ok);
            let (action, outcome, revision, written_at) = answer.unwrap_or((requested, Outcome::Unknown, None, None));
            let (client, ended_us) = (PROBE - endpoint as u32, recorder.now_us());
            recorder.push(Op { client, key, action, called_us, ended_us, outcome, revision, written_at });
        });
    }
    pending.join_all().await;
}

/// Writes the key that ends every watch, and returns the revision of that write.
pub(crate) async fn put_end_marker(channels: &[Channel], recorder: &Recorder) -> Revision {
    for turn in 0.. {
        let (called_us, requested) = (recorder.now_us(), Action::Write(Some(recorder.fresh())));
        let pending = execute(channels[turn % channels.len()].clone(), LAST, requested);
        let answer = timeout(REQUEST_TIMEOUT, pending).await.ok().and_then(Result::ok);
        let (action, outcome, revision, written_at) = answer.unwrap_or((requested, Outcome::Unknown, None, None));
        let (client, key, ended_us) = (u32::MAX, LAST.to_owned(), recorder.now_us());
        recorder.push(Op { client, key, action, called_us, ended_us, outcome, revision, written_at });
        if let Some(revision) = revision {
            return revision;
        }
        sleep(Duration::from_millis(200)).await;
    }
    unreachable!("the caller limits the time")
}

async fn execute(channel: Channel, key: &str, action: Action) -> Result<Observation, Status> {
    let (mut client, name) = (KvClient::new(channel), || Bytes::from(key.to_owned()));
    let revision = |header: Option<ResponseHeader>| header.map(|header| header.revision);
    match action {
        Action::Read => {
            let reply = client.range(RangeRequest { key: name(), ..RangeRequest::default() }).await?.into_inner();
            let (saw, written_at) = seen(reply.kvs.first());
            Ok((action, Outcome::Saw(saw), revision(reply.header), written_at))
        }
        Action::Write(Some(value)) => {
            let reply = client.put(put(name(), value)).await?.into_inner();
            Ok((action, Outcome::Done, revision(reply.header), None))
        }
        Action::Write(None) => {
            let request = DeleteRangeRequest { key: name(), ..DeleteRangeRequest::default() };
            let reply = client.delete_range(request).await?.into_inner();
            // A delete that removed nothing counts as a read of a missing key.
            let observed =
                if reply.deleted == 0 { (Action::Read, Outcome::Saw(None)) } else { (action, Outcome::Done) };
            Ok((observed.0, observed.1, revision(reply.header), None))
        }
        Action::Swap { from, to } => {
            let reply = client.txn(swap(&name(), from, to)).await?.into_inner();
            if reply.succeeded {
                return Ok((action, Outcome::Done, revision(reply.header), None));
            }
            let found = reply.responses.into_iter().next().and_then(|op| op.response);
            let Some(OpResponse::ResponseRange(found)) = found else {
                return Err(Status::internal("a failed swap returned no range response"));
            };
            let (saw, written_at) = seen(found.kvs.first());
            Ok((action, Outcome::NotSwapped(saw), revision(reply.header), written_at))
        }
    }
}

fn seen(kv: Option<&KeyValue>) -> (Option<Value>, Option<Revision>) {
    (kv.and_then(|kv| value(&kv.value)), kv.map(|kv| kv.mod_revision))
}

fn put(key: Bytes, value: Value) -> PutRequest {
    PutRequest { key, value: value.to_string().into(), ..PutRequest::default() }
}

fn swap(key: &Bytes, from: Option<Value>, to: Value) -> TxnRequest {
    let (target, union) = match from {
        Some(from) => (CompareTarget::Value, TargetUnion::Value(from.to_string().into())),
        None => (CompareTarget::Create, TargetUnion::CreateRevision(0)),
    };
    let compare = Compare {
        result: CompareResult::Equal.into(),
        target: target.into(),
        key: key.clone(),
        target_union: Some(union),
        ..Compare::default()
    };
    let op = |request| vec![RequestOp { request: Some(request) }];
    let range = RangeRequest { key: key.clone(), ..RangeRequest::default() };
    TxnRequest {
        compare: vec![compare],
        success: op(OpRequest::RequestPut(put(key.clone(), to))),
        failure: op(OpRequest::RequestRange(range)),
    }
}
