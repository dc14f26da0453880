//! Compares the cost of admitting a listener with and without access rules.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream},
    thread::sleep,
    time::Duration,
};

use crate::{
    Bench,
    crowd::{AGENT, address},
    goals::{Goals, table},
    server::{MOUNT, Server, ServerProcess},
};

/// The number of turns per server. The servers take turns, so that background load affects all of them equally.
const ROUNDS: usize = 30;
const LISTENERS_PER_TURN: usize = 1_000;
const BANS: u32 = 10_000;
/// The time until a mount log holds a full burst.
const FILL: Duration = Duration::from_secs(6);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum ratio of an admission's cost with a rule to its cost without rules.
const RATIO_MAX: f64 = 1.1;

/// Measures one node without rules, one with a private mount and one with many bans.
pub(crate) fn measure(bench: &Bench, goals: &mut Goals) {
    let nodes = [(); 3].map(|()| ServerProcess::node(&bench.builds[0], &bench.sound, true));
    let cases = [
        ("no rules", MOUNT.to_owned()),
        ("a signed link", make_private(&nodes[1])),
        ("10,000 bans", add_bans(&nodes[2])),
    ];
    sleep(FILL);
    let mut turns_us = [const { Vec::new() }; 3];
    for at in (0..nodes.len()).cycle().take(ROUNDS * nodes.len()) {
        turns_us[at].push(run_turn(&nodes[at].server, &cases[at].1));
    }
    let us = turns_us.map(|mut turns| {
        turns.sort_by(f64::total_cmp);
        turns[ROUNDS / 2]
    });
    let title = format!("The median of {ROUNDS} turns of {LISTENERS_PER_TURN} listeners");
    table(&title, &["rule", "CPU µs per admission", "ratio to no rules"]);
    for (at, (name, _)) in cases.iter().enumerate() {
        println!("| {name} | {:.1} | {:.3} |", us[at], us[at] / us[0]);
        if at > 0 {
            goals.at_most(&format!("admission with {name}, ratio to no rules"), us[at] / us[0], RATIO_MAX);
        }
    }
}

/// Makes the mount private, and returns the target of a signed link.
fn make_private(node: &ServerProcess) -> String {
    node.radioctl(&["edit-mount", MOUNT, "--private"]);
    let link = node.radioctl(&["link", MOUNT, "--expires", "1h"]);
    node.server.wait_for(MOUNT, "403");
    format!("{MOUNT}?{}", link["link"]["query"].as_str().expect("radioctl prints the query"))
}

/// Adds bans for user agents, and for addresses that lie between the listeners' addresses. Returns the target to
/// request.
fn add_bans(node: &ServerProcess) -> String {
    let ban = |number: u32| match number % 10 {
        0 => format!("user-agent: ripper {number}/\n"),
        _ => format!("{}\n", Ipv4Addr::from_bits(Ipv4Addr::new(11, 0, 0, 200).to_bits() + (number << 8))),
    };
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&file, (0..BANS).map(ban).collect::<String>()).expect("our own file");
    node.radioctl(&["ban", "add", "--file", &file.path().to_string_lossy()]);
    MOUNT.to_owned()
}

/// Connects listeners one after another. Each listener disconnects after the status line, so that sending audio adds
/// little to the measured cost. Returns the server's CPU time per listener in microseconds.
fn run_turn(server: &Server, target: &str) -> f64 {
    let (request, before) = (format!("GET {target} HTTP/1.0\r\nUser-Agent: {AGENT}\r\n\r\n"), server.cpu_time());
    for _ in 0..LISTENERS_PER_TURN {
        let mut stream = TcpStream::connect(address(fastrand::usize(..), server.port)).expect("the server accepts");
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).expect("it is a socket");
        stream.write_all(request.as_bytes()).expect("the request is sent");
        let mut line = [0; 12];
        stream.read_exact(&mut line).expect("the server responds");
        assert!(line.ends_with(b"200"), "{}", line.escape_ascii());
    }
    // Include the disconnects, which the server notices within a quarter of a second.
    sleep(Duration::from_millis(300));
    before.since_s() * 1e6 / LISTENERS_PER_TURN as f64
}
