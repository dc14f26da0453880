//! MP3 sources whose frames carry a tag and a number, and a listener that reads them back.

use std::{
    collections::BTreeMap,
    io::{self, BufRead, BufReader, Read, Write},
    net::{Shutdown, SocketAddr, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{JoinHandle, sleep, spawn},
    time::{Duration, Instant},
};

use data_encoding::BASE64;

use crate::{Credentials, Host};

/// The MP3 frame header. 48 kHz at 128 kbit/s needs no padding, so all frames have the same size and duration.
const HEADER: [u8; 4] = [0xff, 0xfb, 0x94, 0x44];
const FRAME_BYTES: usize = 384;
const FRAME: Duration = Duration::from_millis(24);
/// The start of the side information. It makes the tag the frame's audio data, which hums. Silence would be dead air.
const HUM: [u8; 10] = [0, 0, 0, 0x08, 0, 0x5f, 0, 0, 0, 0x02];
/// The byte offset of the tag and the number in a frame. They follow the side information.
const TAG_AT: usize = 36;
/// A reconnecting source gives up on a node that does not acknowledge its data for this long.
const NETWORK_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a reconnecting source waits for a node's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const RECONNECT_AFTER: Duration = Duration::from_secs(1);

fn request(mut stream: TcpStream, head: &str, timeout: Duration) -> io::Result<BufReader<TcpStream>> {
    stream.set_read_timeout(Some(timeout))?;
    stream.write_all(head.as_bytes())?;
    let mut reader = BufReader::new(stream);
    let lines: Vec<_> = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    match lines.first() {
        Some(status) if status.contains(" 200") => Ok(reader),
        _ => Err(io::Error::other(format!("the response is {lines:?}"))),
    }
}

fn connect(host: Host, head: &str) -> io::Result<BufReader<TcpStream>> {
    request(TcpStream::connect((host.ip(), 80))?, head, crate::TIMEOUT)
}

fn source_head(Credentials { mount, username, password }: &Credentials) -> String {
    let login = BASE64.encode(format!("{username}:{password}").as_bytes());
    format!("PUT {mount} HTTP/1.0\r\nAuthorization: Basic {login}\r\nContent-Type: audio/mpeg\r\n\r\n")
}

fn frame(tag: u8, number: u32) -> Vec<u8> {
    let mut frame =
        [&HEADER[..], &HUM, &[0; TAG_AT - HEADER.len() - HUM.len()], &[tag], &number.to_be_bytes()].concat();
    frame.resize(FRAME_BYTES, 0x55);
    frame
}

fn number_of(frame: &[u8]) -> u32 {
    u32::from_be_bytes([1, 2, 3, 4].map(|at| frame[TAG_AT + at]))
}

/// The numbers of the frames in a recording.
#[must_use]
pub fn frame_numbers(stream: &[u8]) -> Vec<u32> {
    stream.as_chunks::<FRAME_BYTES>().0.iter().map(|frame| number_of(frame)).collect()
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
        let stream = connect(host, &source_head(credentials)).expect("the node accepts the source").into_inner();
        let (began, is_stalled) = (Instant::now(), Arc::<AtomicBool>::default());
        let (mut out, stalled) = (stream.try_clone().expect("a socket is cloned"), is_stalled.clone());
        let thread = spawn(move || {
            for number in 0_u32.. {
                while began.elapsed() < FRAME * number || stalled.load(Ordering::Relaxed) {
                    sleep(FRAME);
                }
                if out.write_all(&frame(tag, number)).is_err() {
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

/// A live source that tries the next address when its connection fails. The audio in between is lost. The calling
/// thread must be in a host's network namespace. Dropping the source stops it.
#[derive(Debug)]
pub struct ReconnectingSource(Arc<Encoder>);

#[derive(Debug)]
struct Encoder {
    tag: u8,
    began: Instant,
    is_stalled: AtomicBool,
    is_stopped: AtomicBool,
    connected_at: Mutex<Option<Instant>>,
}

impl Encoder {
    /// Sends over one connection, until it fails or the source is stopped.
    fn send(&self, address: SocketAddr, head: &str) -> io::Result<()> {
        let stream = TcpStream::connect_timeout(&address, NETWORK_TIMEOUT)?;
        rustix::net::sockopt::set_tcp_user_timeout(&stream, NETWORK_TIMEOUT.as_millis() as u32)?;
        let mut stream = request(stream, head, RESPONSE_TIMEOUT)?.into_inner();
        *self.connected_at.lock().expect("no panic") = Some(Instant::now());
        let mut number = self.began.elapsed().div_duration_f64(FRAME) as u32;
        while !self.is_stopped.load(Ordering::Relaxed) {
            if self.began.elapsed() < FRAME * number || self.is_stalled.load(Ordering::Relaxed) {
                sleep(FRAME);
            } else {
                stream.write_all(&frame(self.tag, number))?;
                number += 1;
            }
        }
        Ok(())
    }
}

impl ReconnectingSource {
    /// Sends frames with this tag in real time, starting at the first address.
    #[must_use]
    pub fn start(addresses: Vec<SocketAddr>, credentials: &Credentials, tag: u8) -> Self {
        let (is_stalled, is_stopped, connected_at) = Default::default();
        let encoder = Arc::new(Encoder { tag, began: Instant::now(), is_stalled, is_stopped, connected_at });
        let (source, head) = (Self(encoder.clone()), source_head(credentials));
        spawn(move || {
            for address in addresses.into_iter().cycle().take_while(|_| !encoder.is_stopped.load(Ordering::Relaxed)) {
                if let Err(error) = encoder.send(address, &head) {
                    *encoder.connected_at.lock().expect("no panic") = None;
                    println!("source {} at {address}: {error}", char::from(tag));
                    sleep(RECONNECT_AFTER);
                }
            }
        });
        source
    }

    /// Like [`NumberedSource::set_stalled`].
    pub fn set_stalled(&self, is_stalled: bool) {
        self.0.is_stalled.store(is_stalled, Ordering::Relaxed);
    }

    /// How long ago the frame with this number was generated.
    #[must_use]
    pub fn age_of(&self, number: u32) -> Duration {
        self.0.began.elapsed().saturating_sub(FRAME * number)
    }

    /// When the current connection was accepted. `None` while the source has no connection.
    #[must_use]
    pub fn connected_at(&self) -> Option<Instant> {
        *self.0.connected_at.lock().expect("no panic")
    }
}

impl Drop for ReconnectingSource {
    fn drop(&mut self) {
        self.0.is_stopped.store(true, Ordering::Relaxed);
    }
}

/// Something that a player notices. The player starts with the first frame, and pauses while its buffer is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// The buffer was empty for this long.
    Dry(Duration),
    /// The connection ended while the buffer held this much audio.
    Disconnected(Duration),
    /// The source with this tag continued directly, this many frames later.
    Lost(char, u32),
    /// The source with this tag went back by this many frames.
    Repeated(char, u32),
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
    /// The number of the latest frame with each tag.
    latest: BTreeMap<u8, u32>,
    /// When the last frame arrived, and the audio that the player had buffered then.
    buffered: Option<(Instant, Duration)>,
    symptoms: Vec<(Instant, Symptom)>,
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
        Self::try_start(host, mount).expect("the node accepts the listener")
    }

    /// Like [`NumberedListener::start`].
    ///
    /// # Errors
    /// If the node is unreachable or rejects the listener.
    pub fn try_start(host: Host, mount: &str) -> io::Result<Self> {
        let mut reader = connect(host, &format!("GET {mount} HTTP/1.0\r\n\r\n"))?;
        let (stream, received) = (reader.get_ref().try_clone()?, Arc::<Mutex<Received>>::default());
        let (shared, began) = (received.clone(), Instant::now());
        let thread = spawn(move || {
            let (mut frame, mut count) = ([0; FRAME_BYTES], 0);
            while reader.read_exact(&mut frame).is_ok() {
                count += 1;
                let buffer_s = (FRAME * count).as_secs_f64() - began.elapsed().as_secs_f64();
                shared.lock().expect("no panic").add(&frame, buffer_s);
            }
            let mut received = shared.lock().expect("no panic");
            let left = received.buffered.map_or(Duration::ZERO, |(at, buffered)| buffered.saturating_sub(at.elapsed()));
            received.symptoms.push((Instant::now(), Symptom::Disconnected(left)));
        });
        Ok(Self { stream, received, thread: Some(thread) })
    }

    /// The symptoms since the last call, and when each was noticed.
    #[must_use]
    pub fn take_symptoms(&self) -> Vec<(Instant, Symptom)> {
        std::mem::take(&mut self.received.lock().expect("no panic").symptoms)
    }

    /// When the last frame arrived, and the audio that the player of [`Symptom`] had buffered then.
    #[must_use]
    pub fn buffered(&self) -> Option<(Instant, Duration)> {
        self.received.lock().expect("no panic").buffered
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
        let (tag, number) = (frame[TAG_AT], number_of(frame));
        self.play(tag, number);
        match self.runs.last_mut().filter(|run| run.tag == tag && (tag == 0 || run.last + 1 == number)) {
            Some(run) => (run.last, run.length) = (number, run.length + FRAME),
            None => self.runs.push(Run { tag, last: number, length: FRAME }),
        }
        self.buffer_s = buffer_s;
    }

    fn play(&mut self, tag: u8, number: u32) {
        let now = Instant::now();
        let dry_at = self.buffered.map_or(now, |(at, buffered)| at + buffered);
        if dry_at < now {
            self.symptoms.push((now, Symptom::Dry(now - dry_at)));
        }
        self.buffered = Some((now, dry_at.saturating_duration_since(now) + FRAME));
        let Some(next) = self.latest.insert(tag, number).filter(|_| tag != 0).map(|latest| latest + 1) else { return };
        if number < next {
            self.symptoms.push((now, Symptom::Repeated(tag.into(), next - number)));
        } else if number > next && self.runs.last().is_some_and(|run| run.tag == tag) {
            self.symptoms.push((now, Symptom::Lost(tag.into(), number - next)));
        }
    }
}

impl Drop for NumberedListener {
    fn drop(&mut self) {
        // Ignore the result, because the shutdown fails if the node has already closed the connection.
        let _closed = self.stream.shutdown(Shutdown::Both);
        let _ended = self.thread.take().map(JoinHandle::join);
    }
}
