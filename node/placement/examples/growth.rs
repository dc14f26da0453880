//! What one more costs where there are many already: `scripts/bench-growth`. Figures: docs/benchmarks.md.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it measures time")]
#![allow(clippy::print_stdout, reason = "that is its purpose")]

use std::{
    hint::black_box,
    time::{Duration, Instant},
};

use autoradio_machine::{
    Budget, Command, DeleteRequest, InitRequest, LeaseInfo, Machine, Member, MemberUpdate, PutRequest, RangeRequest,
};
use autoradio_placement::leases::LeaseKeeper;

/// How many there are: a small station's, a large cluster's, and more than anybody has.
const SIZES: [u64; 3] = [64, 1_000, 20_000];
/// The quickest of so many: what else runs on the machine makes the others slower.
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

/// A cluster with so many of each, the members apart: fifty are as many as there may be.
fn machine(size: u64) -> Machine {
    let mut machine = Machine::default();
    let init = InitRequest { cluster_id: 7, members: (1..=size.min(50)).map(member).collect() };
    let leases = (1..=size).map(|n| Command::LeaseGrant { id: i64::try_from(n).unwrap_or(1), ttl_s: 60 });
    let mounts = (0..size).map(|n| put(format!("autoradio/mounts/station-{n}.mp3"), MOUNT, 0));
    let keys = (0..size).map(|n| put(format!("key-{n}"), "value", i64::try_from(n).unwrap_or(1) + 1));
    for (index, command) in (1..).zip([Command::Init(init)].into_iter().chain(leases).chain(mounts).chain(keys)) {
        machine.apply(index, &command).result.expect("it is taken");
    }
    machine
}

/// What applying costs while somebody reads the state from before, as somebody always does.
fn applied(machine: &mut Machine, command: impl Fn(u64) -> Command) -> Duration {
    let once = |round| {
        let (command, reader) = (command(round), machine.clone());
        let began = Instant::now();
        black_box(machine.apply(1_000_000 + round, &command)).result.expect("it is taken");
        let took = began.elapsed();
        drop(reader);
        took
    };
    (0..ROUNDS).map(once).min().unwrap_or_default()
}

/// A queue that so many have left.
fn queue(size: u64) -> Machine {
    let mut machine = Machine::default();
    let name = |n: u64| format!("queue/{n}");
    for n in 0..size {
        let leave = DeleteRequest { key: name(n).into(), ..DeleteRequest::default() };
        for command in [put(name(n), "", 0), Command::Delete(leave)] {
            machine.apply(n, &command).result.expect("it is taken");
        }
    }
    machine.apply(size, &put(name(size), "", 0)).result.expect("it is taken");
    machine
}

fn quickest<T>(mut work: impl FnMut() -> T) -> Duration {
    let once = |_| {
        let began = Instant::now();
        black_box(work());
        began.elapsed()
    };
    (0..ROUNDS).map(once).min().unwrap_or_default()
}

fn measure(size: u64) -> Vec<(&'static str, Duration)> {
    let mut machine = machine(size);
    let far = i64::try_from(size).unwrap_or(1) + 1_000;
    let next = |round: u64| far + i64::try_from(round).unwrap_or(0);
    let mut keeper = LeaseKeeper::default();
    keeper.lead(Some(1));
    let leases = machine.leases();
    keeper.sync(0, &leases);
    let get = RangeRequest { key: "key-7".into(), ..RangeRequest::default() };
    let (queue, first) = (
        queue(size),
        RangeRequest { key: "queue/".into(), range_end: "queue0".into(), limit: 1, ..RangeRequest::default() },
    );
    vec![
        ("a key is put", applied(&mut machine, |round| put(format!("key-{}", round % size), "other", 0))),
        ("a key is read", quickest(|| machine.range_within(&get, Budget::COMMAND))),
        ("the first of a queue is read that so many have left", {
            quickest(|| queue.range_within(&first, Budget::COMMAND))
        }),
        (
            "a key is deleted",
            applied(&mut machine, |round| {
                Command::Delete(DeleteRequest { key: format!("key-{}", round % 64).into(), ..DeleteRequest::default() })
            }),
        ),
        ("a lease is granted", applied(&mut machine, |round| Command::LeaseGrant { id: next(round), ttl_s: 60 })),
        ("a lease is revoked", applied(&mut machine, |round| Command::LeaseRevoke { id: next(round) })),
        ("a lease is kept alive", quickest(|| keeper.keep(1, LeaseInfo { id: 7, ttl_s: 60 }))),
        (
            "a mount is changed",
            applied(&mut machine, |round| put(format!("autoradio/mounts/station-{}.mp3", round % size), MOUNT, 0)),
        ),
        (
            "a member is changed (of 50 at most)",
            applied(&mut machine, |round| {
                Command::MemberUpdate(MemberUpdate { id: 1, drained: Some(round % 2 == 0), ..MemberUpdate::default() })
            }),
        ),
        ("who reads takes the state", quickest(|| machine.clone())),
        ("all leases are looked through, four times a second", {
            quickest(|| {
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
