//! Measures how the cost of store operations grows with the size of the store. Run it with
//! `scripts/bench state-size`; the results are in docs/benchmarks.md.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a benchmark measures time")]
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::{
    hint::black_box,
    time::{Duration, Instant},
};

use autoradio_machine::{
    Budget, Command, DeleteRequest, InitRequest, LeaseInfo, Machine, Member, MemberUpdate, PutRequest, RangeRequest,
};
use autoradio_placement::nodes::leases::LeaseTracker;

/// The numbers of keys, leases and mounts: a small station, a large cluster, and more than any real deployment.
const SIZES: [u64; 3] = [64, 1_000, 20_000];
/// How often each measurement is repeated. The fastest round is reported, because other load on the machine slows the
/// rest.
const ROUNDS: u64 = 300;

const MOUNT: &str = r#"{"username":"source","password_hash":"$argon2id$v=19$x"}"#;

fn member(id: u64) -> Member {
    Member {
        id,
        name: format!("host{id}"),
        peer_urls: vec![format!("http://host{id}:2380")],
        client_urls: vec![format!("http://host{id}:2379")],
        ..Member::default()
    }
}

fn put(key: String, value: &'static str, lease: i64) -> Command {
    Command::Put(PutRequest { key: key.into(), value: value.into(), lease, ..PutRequest::default() })
}

/// A state machine with `size` keys, leases and mounts. Members are capped at the supported 50.
fn machine(size: u64) -> Machine {
    let mut machine = Machine::default();
    let init = InitRequest { cluster_id: 7, members: (1..=size.min(50)).map(member).collect() };
    let leases = (1..=size).map(|n| Command::LeaseGrant { id: i64::try_from(n).unwrap_or(1), ttl_s: 60 });
    let mounts = (0..size).map(|n| put(format!("autoradio/mounts/station-{n}.mp3"), MOUNT, 0));
    let keys = (0..size).map(|n| put(format!("key-{n}"), "value", i64::try_from(n).unwrap_or(1) + 1));
    for (index, command) in (1..).zip([Command::Init(init)].into_iter().chain(leases).chain(mounts).chain(keys)) {
        machine.apply(index, &command).result.expect("the command succeeds");
    }
    machine
}

/// The time to apply a command while a reader holds the previous state, as is always the case in a running node.
fn time_apply(machine: &mut Machine, command: impl Fn(u64) -> Command) -> Duration {
    let once = |round| {
        let (command, reader) = (command(round), machine.clone());
        let started = Instant::now();
        black_box(machine.apply(1_000_000 + round, &command)).result.expect("the command succeeds");
        let took = started.elapsed();
        drop(reader);
        took
    };
    (0..ROUNDS).map(once).min().unwrap_or_default()
}

/// A queue with one live key after `size` deleted keys.
fn queue(size: u64) -> Machine {
    let mut machine = Machine::default();
    let name = |n: u64| format!("queue/{n}");
    for n in 0..size {
        let leave = DeleteRequest { key: name(n).into(), ..DeleteRequest::default() };
        for command in [put(name(n), "", 0), Command::Delete(leave)] {
            machine.apply(n, &command).result.expect("the command succeeds");
        }
    }
    machine.apply(size, &put(name(size), "", 0)).result.expect("the command succeeds");
    machine
}

fn fastest<T>(mut work: impl FnMut() -> T) -> Duration {
    let once = |_| {
        let started = Instant::now();
        black_box(work());
        started.elapsed()
    };
    (0..ROUNDS).map(once).min().unwrap_or_default()
}

fn measure(size: u64) -> Vec<(&'static str, Duration)> {
    let mut machine = machine(size);
    let far = i64::try_from(size).unwrap_or(1) + 1_000;
    let next = |round: u64| far + i64::try_from(round).unwrap_or(0);
    let mut keeper = LeaseTracker::default();
    keeper.set_leader_term(Some(1));
    let leases = machine.leases();
    keeper.sync(0, &leases);
    let get = RangeRequest { key: "key-7".into(), ..RangeRequest::default() };
    let (queue, first) = (
        queue(size),
        RangeRequest { key: "queue/".into(), range_end: "queue0".into(), limit: 1, ..RangeRequest::default() },
    );
    vec![
        ("put a key", time_apply(&mut machine, |round| put(format!("key-{}", round % size), "other", 0))),
        ("read a key", fastest(|| machine.range_within(&get, Budget::COMMAND))),
        ("read the head of a queue after this many deletions", {
            fastest(|| queue.range_within(&first, Budget::COMMAND))
        }),
        (
            "delete a key",
            time_apply(&mut machine, |round| {
                Command::Delete(DeleteRequest { key: format!("key-{}", round % 64).into(), ..DeleteRequest::default() })
            }),
        ),
        ("grant a lease", time_apply(&mut machine, |round| Command::LeaseGrant { id: next(round), ttl_s: 60 })),
        ("revoke a lease", time_apply(&mut machine, |round| Command::LeaseRevoke { id: next(round) })),
        ("renew a lease", fastest(|| keeper.renew(1, LeaseInfo { id: 7, ttl_s: 60 }))),
        (
            "update a mount",
            time_apply(&mut machine, |round| put(format!("autoradio/mounts/station-{}.mp3", round % size), MOUNT, 0)),
        ),
        (
            "update a member (of at most 50)",
            time_apply(&mut machine, |round| {
                Command::MemberUpdate(MemberUpdate { id: 1, drained: Some(round % 2 == 0), ..MemberUpdate::default() })
            }),
        ),
        ("clone the state for a reader", fastest(|| machine.clone())),
        ("scan all leases (four times per second)", {
            fastest(|| {
                keeper.sync(1, &machine.leases());
                keeper.expired(1)
            })
        }),
    ]
}

fn main() {
    let columns = SIZES.map(measure);
    for row in 0..columns[0].len() {
        let cells = columns.iter().map(|column| format!("{:.1}", column[row].1.as_secs_f64() * 1e6));
        println!("| {} | {} |", columns[0][row].0, cells.collect::<Vec<_>>().join(" | "));
    }
}
