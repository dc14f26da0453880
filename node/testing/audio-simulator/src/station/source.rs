//! A live encoder that reconnects when its connection fails, and sends a title for each song.

use std::{net::SocketAddrV4, ops::Range};

use data_encoding::BASE64;

use super::{split_response, status_of, upstream::Upstream};
use crate::{
    machine::{
        Machines,
        links::{FIRST_CLIENT, Host, ip},
        tcp::SocketId,
    },
    media::{Encoder, Format, mute_mp3},
    plan::{MountPlan, SourcePlan},
};

/// The port on which `radioctl send` accepts the encoder.
pub(crate) const SENDER_PORT: u16 = 8000;
pub(crate) const SONG_MS: u64 = 20_000;
/// The time between two writes.
pub(crate) const WRITE_INTERVAL_MS: u64 = 100;
const RECONNECT_AFTER_MS: u64 = 1_000;
/// An encoder gives up on a node that does not acknowledge its data for this long.
pub(crate) const NETWORK_TIMEOUT_MS: u64 = 3_000;
const RESPONSE_TIMEOUT_MS: u64 = 10_000;

pub(crate) fn host(plan: &SourcePlan) -> Host {
    FIRST_CLIENT + 1 + (plan.letter as u8 - b'A')
}

pub(crate) fn user(plan: &SourcePlan) -> String {
    plan.slot_end_minute.map_or("source".into(), |_| format!("dj-{}", plan.letter.to_ascii_lowercase()))
}

struct Connection {
    socket: SocketId,
    to: SocketAddrV4,
    since_ms: u64,
    /// `None` until the node has accepted the source.
    encoder: Option<Box<dyn Encoder>>,
    /// The song whose title was sent last.
    song: Option<u64>,
}

/// One encoder. The number of a frame is the time at which it was recorded, counted in frames.
pub(crate) struct Source {
    pub(crate) plan: SourcePlan,
    mount: String,
    format: Format,
    login: String,
    connection: Option<Connection>,
    /// Replaces the connection if the source is relayed.
    upstream: Option<Upstream>,
    connect_at_ms: u64,
    /// When a week or a script switches the encoder off.
    pub(crate) leaves_at_ms: Option<u64>,
    next_frame: u64,
    /// Set during a stall: whether the audio is sent afterwards.
    pub(crate) stall: Option<bool>,
    /// Whether its MP3 frames are silent.
    pub(crate) is_muted: bool,
    title_request: Option<(SocketId, String)>,
    /// The titles that a node has acknowledged, and when.
    pub(crate) titles: Vec<(u64, String)>,
    /// The times from the end of one connection until a node had accepted the next one. The last may end at `u64::MAX`.
    pub(crate) interruptions: Vec<Range<u64>>,
    /// When each connection began, and its node.
    nodes: Vec<(u64, Host)>,
}

impl Source {
    pub(crate) fn new(mount: &MountPlan, plan: &SourcePlan, password: &str, connect_at_ms: u64) -> Self {
        Self {
            plan: plan.clone(),
            mount: mount.name.clone(),
            format: plan.other_format.unwrap_or(mount.format),
            login: BASE64.encode(format!("{}:{password}", user(plan)).as_bytes()),
            connection: None,
            upstream: plan.is_relayed.then(|| Upstream::new(SocketAddrV4::new(ip(host(plan)), 80), mount.format)),
            connect_at_ms,
            leaves_at_ms: None,
            next_frame: 0,
            stall: None,
            is_muted: false,
            title_request: None,
            titles: Vec::new(),
            interruptions: Vec::new(),
            nodes: Vec::new(),
        }
    }

    /// Whether the source's audio may have gone to `node` at that time.
    pub(crate) fn may_be_at(&self, node: Host, at_ms: u64) -> bool {
        !self.plan.is_direct() || self.connection_at(at_ms).is_some_and(|(_, own)| own == node)
    }

    /// When each connection began, and its node.
    pub(crate) fn connections(&self) -> impl DoubleEndedIterator<Item = (u64, Host)> {
        self.nodes.iter().copied()
    }

    /// When the newest connection up to this time began, and its node.
    pub(crate) fn connection_at(&self, at_ms: u64) -> Option<(u64, Host)> {
        self.connections().rfind(|(since_ms, _)| *since_ms <= at_ms)
    }

    /// Switches the encoder on or off.
    pub(crate) fn switch(&mut self, machines: &mut Machines, is_on: bool) {
        self.connect_at_ms = if is_on { 0 } else { u64::MAX };
        self.note_interruption(machines.now_ms());
        self.connection.take().into_iter().for_each(|connection| machines.tcp.close(connection.socket));
        if let Some(upstream) = &mut self.upstream {
            upstream.stop(&mut machines.tcp);
            self.next_frame = self.format.frames(machines.now_ms());
        }
    }

    fn end_interruption(&mut self, now_ms: u64) {
        if let Some(last) = self.interruptions.last_mut() {
            last.end = last.end.min(now_ms);
        }
    }

    fn serve_relays(&mut self, machines: &mut Machines) {
        let now_ms = machines.now_ms();
        let Some(upstream) = self.upstream.as_mut().filter(|_| now_ms >= self.connect_at_ms) else { return };
        let due = if self.stall == Some(true) { self.next_frame } else { self.format.frames(now_ms) };
        let numbers = (std::mem::replace(&mut self.next_frame, due)..due).filter(|_| self.stall.is_none());
        let mut encoder = self.format.encoder(0);
        if upstream.step(&mut machines.tcp, numbers.map(|number| encoder.encode(self.plan.letter, number)).collect()) {
            self.end_interruption(now_ms);
        }
    }

    fn note_interruption(&mut self, now_ms: u64) {
        if self.interruptions.last().is_none_or(|last| last.end <= now_ms) {
            self.interruptions.push(now_ms..u64::MAX);
        }
    }

    /// Does what is due. A new connection goes to `node`, unless the plan names the nodes.
    /// Returns the response if a node has rejected the source.
    pub(crate) fn step(&mut self, machines: &mut Machines, node: Host) -> Option<String> {
        if self.plan.is_relayed {
            self.serve_relays(machines);
            return None;
        }
        let now_ms = machines.now_ms();
        let is_in_slot = self.plan.slot_end_minute.is_none_or(|minute| now_ms + RESPONSE_TIMEOUT_MS < minute * 60_000);
        let Some(mut connection) = self.connection.take() else {
            let node = self.plan.nodes.iter().copied().cycle().nth(self.nodes.len()).unwrap_or(node);
            self.connection = (now_ms >= self.connect_at_ms && is_in_slot).then(|| self.connect(machines, node));
            self.nodes.extend(self.connection.as_ref().map(|_| (now_ms, node)));
            return None;
        };
        let (bytes, mut is_open) = machines.tcp.read(connection.socket);
        let response = split_response(&bytes).filter(|_| connection.encoder.is_none());
        let status = response.as_ref().map(|(head, _)| status_of(head));
        if status == Some(200) {
            connection.encoder = Some(self.format.encoder(connection.socket as u32));
            self.next_frame = self.format.frames(now_ms);
            self.end_interruption(now_ms);
        }
        is_open &=
            connection.encoder.is_some() || (status.is_none() && now_ms < connection.since_ms + RESPONSE_TIMEOUT_MS);
        if is_open {
            self.send_audio(machines, &mut connection);
            self.send_title(machines, &mut connection);
            self.connection = Some(connection);
            return None;
        }
        machines.tcp.close(connection.socket);
        machines.note(&format!("source {}", self.plan.letter), "lost its connection");
        self.connect_at_ms = now_ms + RECONNECT_AFTER_MS;
        self.note_interruption(now_ms);
        let (head, body) = response.filter(|_| status != Some(200))?;
        Some(format!("{} {}", status_of(&head), String::from_utf8_lossy(body).trim()))
    }

    fn connect(&self, machines: &mut Machines, node: Host) -> Connection {
        let to = match self.plan.is_sender {
            true => SocketAddrV4::new(ip(host(&self.plan)), SENDER_PORT),
            false => SocketAddrV4::new(ip(node), 80),
        };
        machines.note(&format!("source {}", self.plan.letter), format_args!("connects to {to}"));
        let socket = self.request(machines, to, &format!("PUT {}", self.mount));
        Connection { socket, to, since_ms: machines.now_ms(), encoder: None, song: None }
    }

    fn request(&self, machines: &mut Machines, to: SocketAddrV4, line: &str) -> SocketId {
        let (login, content_type, letter) = (&self.login, self.format.content_type(), self.plan.letter);
        let head = format!(
            "{line} HTTP/1.0\r\nAuthorization: Basic {login}\r\nContent-Type: {content_type}\r\n\
             User-Agent: encoder-{letter}\r\n\r\n"
        );
        let socket = machines.tcp.connect(host(&self.plan), to);
        machines.tcp.sockets.entry(socket).and_modify(|socket| socket.timeout_ms = NETWORK_TIMEOUT_MS);
        machines.tcp.write(socket, head.into_bytes());
        socket
    }

    fn send_audio(&mut self, machines: &mut Machines, connection: &mut Connection) {
        let Some(encoder) = connection.encoder.as_mut().filter(|_| self.stall != Some(true)) else { return };
        let due = self.format.frames(machines.now_ms());
        let numbers = std::mem::replace(&mut self.next_frame, due)..due;
        if self.stall.is_some() {
            // Pictures that follow lost ones cannot be decoded, so a real encoder sends a key frame.
            if matches!(self.format, Format::Video(_)) {
                *encoder = self.format.encoder(0);
            }
            return;
        }
        let mut frames = Vec::from_iter(numbers.map(|number| encoder.encode(self.plan.letter, number)));
        frames.iter_mut().filter(|_| self.is_muted).for_each(|frame| mute_mp3(frame));
        let bytes = frames.concat();
        if !bytes.is_empty() {
            machines.tcp.write(connection.socket, bytes);
        }
    }

    fn send_title(&mut self, machines: &mut Machines, connection: &mut Connection) {
        if let Some((socket, title)) = self.title_request.take() {
            match machines.tcp.read(socket) {
                (bytes, true) if bytes.is_empty() => return self.title_request = Some((socket, title)),
                (bytes, _) if bytes.get(9..12) == Some(b"200") => self.titles.push((machines.now_ms(), title)),
                _ => connection.song = None,
            }
            machines.tcp.close(socket);
        }
        let song = machines.now_ms() / SONG_MS;
        let is_sending = connection.encoder.is_some() && self.stall.is_none();
        if self.plan.has_titles && is_sending && connection.song.replace(song) != Some(song) {
            let title = format!("{}{song}", self.plan.letter);
            let line = format!("GET /admin/metadata?mode=updinfo&mount={}&song={title}", self.mount);
            self.title_request = Some((self.request(machines, connection.to, &line), title));
        }
    }
}
