//! Measures the cost of listeners: compared with Icecast, in large numbers, and when many connect at once.

use std::{thread::sleep, time::Duration};

use autoradio_system::resident_kib;

use crate::{
    Bench,
    crowd::Crowd,
    goals::{Goals, table},
    server::{MOUNT, Server, ServerProcess},
};

/// The time until a mount log holds a full burst.
const FILL: Duration = Duration::from_secs(6);
const SETTLE: Duration = Duration::from_secs(2);
/// The measurement period. It is a whole number of seconds, because the node writes to listeners once per second.
const WATCH: Duration = Duration::from_secs(8);
/// The interval between new connections. They are paced because Icecast's listen backlog is short.
const CONNECT_EVERY: Duration = Duration::from_millis(2);
/// The number of listeners in the largest test, chosen to fit a limit of 20,000 file descriptors.
const MANY: usize = 19_000;
/// The number of listeners that connect before the memory per listener is measured. The first listeners also cause
/// one-time allocations for shared code, chunks and bursts.
const FIRST: usize = 4_000;
const MANY_EVERY: Duration = Duration::from_micros(600);
/// The number of listeners already connected, and the number that connect within one second.
const CROWD: (usize, usize) = (3_000, 15_000);
/// The longest time that a listener may receive nothing. Chunks arrive once per second, and players buffer five chunks.
const SILENCE_S_MAX: f64 = 2.0;

/// Measures all servers at the same time, first without listeners and then with them.
pub(crate) fn cost(bench: &Bench, goals: &mut Goals) {
    let mut running: Vec<_> = bench.builds.iter().map(|build| ServerProcess::node(build, &bench.sound, true)).collect();
    let mut low = ServerProcess::node(&bench.builds[0], &bench.sound, true);
    low.radioctl(&["edit-mount", MOUNT, "--latency", "low"]);
    low.server.name = "autoradio with `--latency low`";
    running.extend([low, ServerProcess::floor()]);
    let mut servers: Vec<_> = running.iter().map(|it| it.server).collect();
    servers.push(running[0].icecast());
    let mut crowd = Crowd::new();
    let cores = |crowd: &mut Crowd, time: Duration| -> Vec<f64> {
        let before: Vec<_> = servers.iter().map(Server::cpu_time).collect();
        crowd.reset_counters();
        crowd.listen(time);
        before.iter().map(|used| used.since_s() / time.as_secs_f64()).collect()
    };
    sleep(SETTLE);
    let idle = cores(&mut crowd, WATCH);
    let ramp = CONNECT_EVERY.mul_f64(bench.listeners as f64);
    let numbers: Vec<_> = servers.iter().map(|server| crowd.add_listeners(server, bench.listeners, ramp)).collect();
    crowd.listen(SETTLE);
    let busy = cores(&mut crowd, Duration::from_secs(bench.seconds.into()));
    let stats: Vec<_> = numbers.into_iter().map(|numbers| crowd.stats(numbers)).collect();
    let served = |at: usize| (bench.listeners - stats[at].lost) as f64;
    let cost = |at: usize| (busy[at] - idle[at]) * 60_000.0 / served(at);
    let icecast = servers.len() - 1;
    table(
        &format!("{} listeners of 128 kbit/s at each, for {} s", bench.listeners, bench.seconds),
        &[
            "server",
            "processor s per 1,000 listener-minutes",
            "of Icecast's",
            "% of a core: idle",
            "in all",
            "kbit/s",
            "lost",
        ],
    );
    for (at, Server { name, .. }) in servers.iter().enumerate() {
        let kbit_per_s = stats[at].bytes as f64 / 125.0 / served(at) / f64::from(bench.seconds);
        let (ratio, idle, busy, lost) = (cost(at) / cost(icecast), idle[at] * 100.0, busy[at] * 100.0, stats[at].lost);
        println!("| {name} | {:.2} | {ratio:.3} | {idle:.2} | {busy:.2} | {kbit_per_s:.0} | {lost} |", cost(at));
        assert!(kbit_per_s > 110.0, "the listeners of {name} did not get their stream");
    }
    goals.at_most("a listener's processor time, of Icecast's", cost(0) / cost(icecast), 0.13);
}

/// Measures as many listeners as the descriptor limit allows.
pub(crate) fn many(bench: &Bench, goals: &mut Goals) {
    table(
        &format!("{MANY} listeners"),
        &[
            "server",
            "MB: idle",
            "with them",
            "KiB a listener",
            "MB for 100,000, at that rate",
            "% of a core",
            "longest silence, s",
            "lost",
        ],
    );
    for (at, build) in bench.builds.iter().enumerate() {
        let (node, mut crowd) = (ServerProcess::node(build, &bench.sound, true), Crowd::new());
        sleep(FILL);
        let kib = || resident_kib(node.server.pid) as f64;
        let idle_kib = kib();
        crowd.add_listeners(&node.server, FIRST, MANY_EVERY.mul_f64(FIRST as f64));
        let first_kib = kib();
        crowd.add_listeners(&node.server, MANY - FIRST, MANY_EVERY.mul_f64((MANY - FIRST) as f64));
        crowd.listen(SETTLE);
        let before = node.server.cpu_time();
        crowd.listen(WATCH);
        let (percent, all_kib, stats) = (before.since_s() * 100.0 / WATCH.as_secs_f64(), kib(), crowd.stats(0..MANY));
        let each_kib = (all_kib - first_kib) / (MANY - FIRST) as f64;
        let far_kib = all_kib + each_kib * (100_000 - MANY) as f64;
        let [idle, with, far] = [idle_kib, all_kib, far_kib].map(|kib| kib * 1.024e-3);
        let (name, silence_s, lost) = (build.name, stats.silence_s, stats.lost);
        println!(
            "| {name} | {idle:.0} | {with:.0} | {each_kib:.2} | {far:.0} | {percent:.0} | {silence_s:.2} | {lost} |"
        );
        if at == 0 {
            goals.at_most("KiB a listener", each_kib, 1.5);
            goals.at_most("MB for 100,000 listeners, at that rate", far, 200.0);
            goals.at_most("longest silence of many listeners, s", silence_s, SILENCE_S_MAX);
            goals.at_most("lost of many listeners", lost as f64, 0.0);
        }
    }
}

/// Measures a surge of new listeners, as after the failure of another node.
pub(crate) fn crowd(bench: &Bench, goals: &mut Goals) {
    table(
        &format!("{} listeners connect within a second, while {} are connected", CROWD.1, CROWD.0),
        &["server", "first byte, s: p50", "p99", "processor µs each", "longest silence of the others, s", "MB", "lost"],
    );
    for (at, build) in bench.builds.iter().enumerate() {
        let (node, mut crowd) = (ServerProcess::node(build, &bench.sound, true), Crowd::new());
        let others = crowd.add_listeners(&node.server, CROWD.0, FILL);
        let before = node.server.cpu_time();
        let new = crowd.add_listeners(&node.server, CROWD.1, Duration::from_secs(1));
        let each_us = before.since_s() * 1e6 / CROWD.1 as f64;
        crowd.listen(SETTLE * 2);
        let (others, new, mb) =
            (crowd.stats(others), crowd.stats(new), resident_kib(node.server.pid) as f64 * 1.024e-3);
        let (name, [p50, p99], silence_s, lost) =
            (build.name, new.first_byte_s, others.silence_s, others.lost + new.lost);
        println!("| {name} | {p50:.3} | {p99:.3} | {each_us:.0} | {silence_s:.2} | {mb:.0} | {lost} |");
        if at == 0 {
            goals.at_most("first byte in a crowd, p99, s", p99, 0.5);
            goals.at_most("longest silence beside a crowd, s", silence_s, SILENCE_S_MAX);
            goals.at_most("lost in a crowd", lost as f64, 0.0);
        }
    }
}
