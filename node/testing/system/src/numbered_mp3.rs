//! An MP3 source whose frames carry a tag and a number, and a listener that reads them back.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{Shutdown, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{JoinHandle, sleep, spawn},
    time::{Duration, Instant},
};

use base64::{Engine, prelude::BASE64_STANDARD};

use crate::{Credentials, Host};

/// The MP3 frame header. 48 kHz at 128 kbit/s needs no padding, so all frames have the same size and duration.
const HEADER: [u8; 4] = [0xff, 0xfb, 0x94, 0x44];
const FRAME_BYTES: usize = 384;
const FRAME: Duration = Duration::from_millis(24);
/// The byte offset of the tag and the number in a frame. They follow the MP3 side information, which marks the frame as
/// silent.
const TAG_AT: usize = 36;

fn connect(host: Host, head: &str) -> BufReader<TcpStream> {
    let mut stream = TcpStream::connect((host.ip(), 80)).expect("the node accepts connections");
    stream.set_read_timeout(Some(crate::TIMEOUT)).expect("a timeout is set");
    stream.write_all(head.as_bytes()).expect("the request is sent");
    let mut reader = BufReader::new(stream);
    let lines: Vec<_> = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    assert!(lines.first().is_some_and(|status| status.contains(" 200")), "{lines:?}");
    reader
}

/// A live source. The calling thread must be in a host's network namespace. Dropping it closes the connection.
#[derive(Debug)]
pub struct NumberedSource {
    stream: TcpStream,
    began: Instant,
    is_stalled: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl NumberedSource {
    /// Connects to a host, and sends frames with this tag in real time.
    #[must_use]
    pub fn start(host: Host, credentials: &Credentials, tag: u8) -> Self {
        let Credentials { mount, username, password } = credentials;
        let login = BASE64_STANDARD.encode(format!("{username}:{password}"));
        let stream = connect(
            host,
            &format!("PUT {mount} HTTP/1.0\r\nAuthorization: Basic {login}\r\nContent-Type: audio/mpeg\r\n\r\n"),
        )
        .into_inner();
        let (began, is_stalled) = (Instant::now(), Arc::<AtomicBool>::default());
        let (mut out, stalled) = (stream.try_clone().expect("a socket is cloned"), is_stalled.clone());
        let thread = spawn(move || {
            for number in 0_u32.. {
                while began.elapsed() < FRAME * number || stalled.load(Ordering::Relaxed) {
                    sleep(FRAME);
                }
                let mut frame = [&HEADER[..], &[0; TAG_AT - HEADER.len()], &[tag], &number.to_be_bytes()].concat();
                frame.resize(FRAME_BYTES, 0x55);
                if out.write_all(&frame).is_err() {
                    return;
                }
            }
        });
        Self { stream, began, is_stalled, thread: Some(thread) }
    }

    /// Starts or ends a simulated network stall. Frames are held back during the stall, and sent at once when it ends.
    pub fn set_stalled(&self, is_stalled: bool) {
        self.is_stalled.store(is_stalled, Ordering::Relaxed);
    }

    /// How long ago the frame with this number was generated.
    #[must_use]
    pub fn age_of(&self, number: u32) -> Duration {
        self.began.elapsed().saturating_sub(FRAME * number)
    }
}

impl Drop for NumberedSource {
    fn drop(&mut self) {
        self.set_stalled(false);
        // Ignore the result, because the shutdown fails if the node has already closed the connection.
        let _closed = self.stream.shutdown(Shutdown::Both);
        let _ended = self.thread.take().map(JoinHandle::join);
    }
}

/// Consecutive frames of one source. A node's own silence has the tag 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    /// The source's tag.
    pub tag: u8,
    /// The number of the last frame.
    pub last: u32,
    /// The play time.
    pub length: Duration,
}

#[derive(Debug, Default)]
struct Received {
    runs: Vec<Run>,
    /// The duration of the received audio minus the time since the first frame, in seconds. It is updated with each
    /// frame.
    buffer_s: f64,
}

/// A listener. The calling thread must be in a host's network namespace. Dropping it closes the connection.
#[derive(Debug)]
pub struct NumberedListener {
    stream: TcpStream,
    received: Arc<Mutex<Received>>,
    thread: Option<JoinHandle<()>>,
}

impl NumberedListener {
    /// Listens to a mount at a host.
    #[must_use]
    pub fn start(host: Host, mount: &str) -> Self {
        let mut reader = connect(host, &format!("GET {mount} HTTP/1.0\r\n\r\n"));
        let (stream, received) =
            (reader.get_ref().try_clone().expect("a socket is cloned"), Arc::<Mutex<Received>>::default());
        let (shared, began) = (received.clone(), Instant::now());
        let thread = spawn(move || {
            let (mut frame, mut count) = ([0; FRAME_BYTES], 0);
            while reader.read_exact(&mut frame).is_ok() {
                count += 1;
                let buffer_s = (FRAME * count).as_secs_f64() - began.elapsed().as_secs_f64();
                shared.lock().expect("no panic").add(&frame, buffer_s);
            }
        });
        Self { stream, received, thread: Some(thread) }
    }

    /// The runs of consecutive frames that the listener has received so far.
    #[must_use]
    pub fn runs(&self) -> Vec<Run> {
        self.received.lock().expect("no panic").runs.clone()
    }

    /// The seconds of audio that a player would have had buffered when the last frame arrived. This assumes that the
    /// player started with the first frame and never paused.
    #[must_use]
    pub fn buffer_s(&self) -> f64 {
        self.received.lock().expect("no panic").buffer_s
    }
}

impl Received {
    fn add(&mut self, frame: &[u8; FRAME_BYTES], buffer_s: f64) {
        let (tag, number) = (frame[TAG_AT], u32::from_be_bytes([1, 2, 3, 4].map(|at| frame[TAG_AT + at])));
        match self.runs.last_mut().filter(|run| run.tag == tag && (tag == 0 || run.last + 1 == number)) {
            Some(run) => (run.last, run.length) = (number, run.length + FRAME),
            None => self.runs.push(Run { tag, last: number, length: FRAME }),
        }
        self.buffer_s = buffer_s;
    }
}

impl Drop for NumberedListener {
    fn drop(&mut self) {
        // Ignore the result, because the shutdown fails if the node has already closed the connection.
        let _closed = self.stream.shutdown(Shutdown::Both);
        let _ended = self.thread.take().map(JoinHandle::join);
    }
}
