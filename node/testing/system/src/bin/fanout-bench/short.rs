//! Compares the cost of short responses with nginx.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

use crate::{
    Bench,
    crowd::address,
    goals::{Goals, table},
    server::{MOUNT, Server, ServerProcess},
};

/// The number of concurrent clients. Each client sends its next request as soon as it has a response.
const CLIENTS: usize = 16;
/// The number of turns per server. The servers take turns, so that background load affects all of them equally.
const ROUNDS: usize = 10;
const TURN: Duration = Duration::from_millis(200);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Measures playlists, redirects and `/healthz`, on new connections and on keep-alive connections.
pub(crate) fn measure(bench: &Bench, goals: &mut Goals) {
    // Turn proxying off, so that a request for the mount's path gets a redirect.
    let mut running: Vec<_> =
        bench.builds.iter().map(|build| ServerProcess::node(build, &bench.sound, false)).collect();
    running.push(ServerProcess::nginx());
    let servers: Vec<_> = running.iter().map(|it| it.server).collect();
    let names = servers.iter().map(|it| it.name).chain(["nginx, a file"]);
    let columns: Vec<_> = ["answer", "connection"].into_iter().chain(names).collect();
    table(&format!("µs of processor a request, from {CLIENTS} clients"), &columns);
    let playlist = format!("{MOUNT}.m3u");
    let file = (&servers[servers.len() - 1], &*playlist, "200");
    for connection in ["close", "keep-alive"] {
        for (what, path, status) in
            [(".m3u", &*playlist, "200"), ("redirect", MOUNT, "302"), ("/healthz", "/healthz", "200")]
        {
            let turns: Vec<_> = servers.iter().map(|server| (server, path, status)).chain([file]).collect();
            let mut sums = vec![(0.0, 0); turns.len()];
            for (at, (server, path, status)) in turns.iter().enumerate().cycle().take(ROUNDS * turns.len()) {
                let request = format!(
                    "GET {path} HTTP/1.1\r\nHost: bench\r\nUser-Agent: bench\r\nConnection: {connection}\r\n\r\n"
                );
                server.wait_for(path, status);
                let before = server.cpu_time();
                sums[at].1 += run_turn(server, &request, status);
                sums[at].0 += before.since_s();
            }
            let us: Vec<_> = sums.iter().map(|(seconds, count)| seconds * 1e6 / *count as f64).collect();
            println!("| {what} | {connection} |{}", us.iter().map(|us| format!(" {us:.1} |")).collect::<String>());
            goals.at_most(&format!("{what}, {connection}, of nginx's time for a file"), us[0] / us[servers.len()], 1.0);
        }
    }
}

/// Runs all clients for one turn, and returns the number of responses.
fn run_turn(server: &Server, request: &str, status: &str) -> usize {
    let end = Instant::now() + TURN;
    let client = || {
        let (mut kept, mut count) = (None, 0);
        while Instant::now() < end {
            let mut stream = kept.take().unwrap_or_else(|| {
                let stream = TcpStream::connect(address(fastrand::usize(..), server.port)).expect("the server accepts");
                stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).expect("it is a socket");
                BufReader::new(stream)
            });
            kept = send_request(&mut stream, request, status).expect("the server answers").then_some(stream);
            count += 1;
        }
        count
    };
    std::thread::scope(|scope| {
        let clients: Vec<_> = (0..CLIENTS).map(|_| scope.spawn(client)).collect();
        clients.into_iter().map(|client| client.join().expect("all answers are right")).sum()
    })
}

/// Sends one request. Returns whether the connection stays open.
fn send_request(stream: &mut BufReader<TcpStream>, request: &str, status: &str) -> std::io::Result<bool> {
    stream.get_mut().write_all(request.as_bytes())?;
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head)? > 0 {}
    head.make_ascii_lowercase();
    // Accept a refusal in place of a redirect, because both cost the same CPU time. A node refuses listeners once its
    // redirects in the current second have used up the free capacity.
    let is_full = status == "302" && head.contains("retry-after");
    assert!(is_full || head.split(' ').nth(1) == Some(status), "{head}");
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    stream.read_exact(&mut vec![0; length.expect("a short answer has a length")])?;
    let stays = !head.contains("connection: close");
    if !stays {
        stream.read_to_end(&mut Vec::new())?;
    }
    Ok(stays)
}
