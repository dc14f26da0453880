//! Compares the CPU cost of HLS listeners with the cost of the same number of progressive listeners.

use std::{
    io::{Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

use autoradio_media::hls::SEGMENT_S;

use crate::{
    Bench,
    crowd::{Crowd, address},
    goals::{Goals, table},
    server::{MOUNT, Server, ServerProcess},
};

const LISTENERS: usize = 1_000;
/// The length of a round. In each round, a listener fetches the playlist and then the new segments.
const ROUND: Duration = Duration::from_secs(SEGMENT_S);
/// The number of client threads. Each thread has 0.3 s per listener, so listeners do not delay each other.
const THREADS: usize = 50;
/// The number of rounds that are measured with listeners, and again without listeners.
const ROUNDS: u32 = 3;

/// Measures two nodes at the same time, one for each kind of listener.
pub(crate) fn measure(bench: &Bench, goals: &mut Goals) {
    let nodes = [(); 2].map(|()| ServerProcess::node(&bench.builds[0], &bench.sound, true));
    let (servers, mut crowd) = (nodes.each_ref().map(|node| node.server), Crowd::new());
    let seconds = |work: &mut dyn FnMut()| {
        let before = servers.each_ref().map(Server::cpu_time);
        work();
        before.map(|used| used.since_s())
    };
    let idle = seconds(&mut || crowd.listen(ROUND * ROUNDS));
    crowd.add_listeners(&servers[0], LISTENERS, ROUND / 2);
    let (mut last_segment, mut bytes) = (vec![None; LISTENERS], 0);
    round(&servers[1], &mut last_segment, &mut crowd);
    let busy = seconds(&mut || bytes = (0..ROUNDS).map(|_| round(&servers[1], &mut last_segment, &mut crowd)).sum());
    let listened_s = (ROUND * ROUNDS).as_secs_f64() * LISTENERS as f64;
    assert!(bytes as f64 / 125.0 / listened_s > 110.0, "the listeners of HLS did not get their stream");
    let [connected, by_hls] = [0, 1].map(|at| (busy[at] - idle[at]) * 60_000.0 / listened_s);
    table(&format!("{LISTENERS} listeners of 128 kbit/s"), &["", "processor s per 1,000 listener-minutes"]);
    println!("| progressive | {connected:.2} |\n| HLS | {by_hls:.2} |");
    goals.at_most("a listener of HLS, of a progressive one", by_hls / connected, 2.0);
}

/// Runs one round of all HLS listeners while `crowd` keeps reading. `last_segment` has one entry per listener. Returns
/// the audio bytes received.
fn round(server: &Server, last_segment: &mut [Option<String>], crowd: &mut Crowd) -> usize {
    let began = Instant::now();
    let mut shares: Vec<Vec<_>> = (0..THREADS).map(|_| Vec::new()).collect();
    last_segment
        .iter_mut()
        .enumerate()
        .for_each(|(listener, last_segment)| shares[listener % THREADS].push((listener, last_segment)));
    let turn = |(listener, last_segment): (usize, &mut Option<String>)| {
        std::thread::sleep(ROUND.mul_f64(listener as f64 / LISTENERS as f64).saturating_sub(began.elapsed()));
        let playlist = String::from_utf8(get(server, listener, &format!("{MOUNT}.m3u8"))).expect("it is text");
        let listed = playlist.lines().rev().filter(|line| line.contains(".hls/"));
        let new: Vec<_> = listed.take_while(|uri| Some(*uri) != last_segment.as_deref()).take(2).collect();
        *last_segment = new.first().map(|uri| (*uri).to_owned()).or(last_segment.take());
        new.iter().rev().map(|uri| get(server, listener, &format!("/{uri}")).len()).sum::<usize>()
    };
    std::thread::scope(|scope| {
        let serve = |share: Vec<_>| scope.spawn(|| share.into_iter().map(turn).sum::<usize>());
        let threads: Vec<_> = shares.into_iter().map(serve).collect();
        crowd.listen(ROUND);
        threads.into_iter().map(|thread| thread.join().expect("all answers are right")).sum()
    })
}

fn get(server: &Server, listener: usize, path: &str) -> Vec<u8> {
    let (mut stream, mut answer) =
        (TcpStream::connect(address(listener, server.port)).expect("it listens"), Vec::new());
    stream
        .write_all(format!("GET {path} HTTP/1.1\r\nHost: a\r\nUser-Agent: bench\r\n\r\n").as_bytes())
        .expect("it reads");
    stream.read_to_end(&mut answer).expect("it answers");
    assert!(answer.starts_with(b"HTTP/1.0 200"), "{}", String::from_utf8_lossy(&answer));
    answer
}
