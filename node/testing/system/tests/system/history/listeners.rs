//! Scripted listeners that measure how long they listen. Their threads must start in the client's network namespace.

use std::{
    io::{self, Read, Write},
    net::TcpStream,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{JoinHandle, sleep, spawn},
    time::{Duration, Instant},
};

use autoradio_system::{Host, TIMEOUT, wait_until};

pub(super) const MOUNT: &str = "/live.mp3";
/// The number of different moments, within a second or within a segment, at which HLS players act.
const PHASES: u32 = 50;
const SEGMENT: Duration = Duration::from_secs(6);

/// Listeners that stop together.
pub(super) struct Group {
    threads: Vec<JoinHandle<Duration>>,
    stop: Arc<AtomicBool>,
}

impl Group {
    /// Runs `listen` in `count` threads. It receives the listener's number, and returns the time listened.
    pub(super) fn start(count: usize, listen: fn(usize, &AtomicBool) -> Duration) -> Self {
        let stop = Arc::<AtomicBool>::default();
        let threads = (0..count).map(|n| (n, stop.clone())).map(|(n, stop)| spawn(move || listen(n, &stop)));
        Self { threads: threads.collect(), stop }
    }

    /// Waits until all listeners have left, and returns the sum of their listening times.
    pub(super) fn stop(self) -> Duration {
        self.stop.store(true, Ordering::Relaxed);
        self.threads.into_iter().map(|thread| thread.join().expect("the listener does not panic")).sum()
    }
}

/// Sends a request, and reads the start of the status line.
fn get(host: usize, path: &str, agent: &str) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect((Host::Node(host).ip(), 80))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nUser-Agent: {agent}\r\n\r\n").as_bytes())?;
    let mut line = [0; 12];
    stream.read_exact(&mut line)?;
    if line.ends_with(b"200") { Ok(stream) } else { Err(io::Error::other(line.escape_ascii().to_string())) }
}

/// Listens at each host in turn, until its connection ends. A failover is part of the listening time.
pub(super) fn listen_by_http(agent: &str, hosts: &[usize], stop: &AtomicBool) -> Duration {
    let (mut began, mut listened) = (None, Duration::ZERO);
    for host in hosts.iter().take_while(|_| !stop.load(Ordering::Relaxed)) {
        let (mut stream, _) = wait_until("the node admits a listener", TIMEOUT, || get(*host, MOUNT, agent).ok());
        stream.set_read_timeout(Some(Duration::from_millis(100))).expect("it is a socket");
        let (began, mut buffer) = (*began.get_or_insert_with(Instant::now), vec![0; 1 << 16]);
        while !stop.load(Ordering::Relaxed) {
            match stream.read(&mut buffer) {
                Ok(1..) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                _ => break,
            }
        }
        listened = began.elapsed();
    }
    listened
}

/// Fetches each new segment. After the signal to stop, the player fetches one more segment, and plays a share of it that
/// depends on the player's number.
pub(super) fn listen_by_hls(n: usize, host: usize, stop: &AtomicBool) -> Duration {
    let (agent, phase) = (format!("Lavf/59 hls {n}"), n as u32 % PHASES);
    let fetch = |path: &str| {
        let mut response = Vec::new();
        get(host, path, &agent).and_then(|mut stream| stream.read_to_end(&mut response)).ok().map(|_| response)
    };
    let (mut began, mut previous) = (None, String::new());
    loop {
        (previous, _) = wait_until("a new segment", TIMEOUT, || {
            sleep(Duration::from_millis(500));
            let playlist = String::from_utf8(fetch(&format!("{MOUNT}.m3u8"))?).ok()?;
            playlist.lines().rfind(|line| line.contains(".hls/")).map(String::from).filter(|uri| *uri != previous)
        });
        // Real players do not all fetch at the same moment.
        sleep(Duration::from_secs(1) * phase / PHASES);
        fetch(&format!("/{}", previous.trim_start_matches('/'))).expect("the node serves the segment");
        let began = *began.get_or_insert_with(Instant::now);
        if stop.load(Ordering::Relaxed) {
            sleep(SEGMENT * (2 * phase + 1) / (2 * PHASES));
            return began.elapsed();
        }
    }
}
