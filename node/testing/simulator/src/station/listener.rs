//! A player that starts with its first audio, plays in real time, and notices what goes wrong.

use std::{collections::BTreeMap, net::SocketAddrV4};

use autoradio_media::icy::{IcyExtractor, Part};

use super::{split_response, status_of};
use crate::{
    machine::{
        Machines,
        links::{FIRST_CLIENT, Host, ip},
        tcp::SocketId,
    },
    media::{Decoded, Decoder, Format},
    plan::MountPlan,
};

/// Something that a listener notices.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Symptom {
    /// The buffer was empty for this many ms.
    Dry(u64),
    /// The connection ended while the buffer held this many ms.
    Disconnected(u64),
    Rejected(u16),
    /// A source's audio continued directly, this many frames later.
    Lost(char, u64),
    /// A source's audio went back by this many frames.
    Repeated(char, u64),
    Undecodable(String),
}

/// Follows the marks of a stream's frames.
#[derive(Default)]
pub(crate) struct Sequence {
    /// The runs of consecutive frames: the mark of the first one, and their number.
    pub(crate) runs: Vec<(Option<(char, u64)>, u64)>,
    highest: BTreeMap<char, u64>,
}

impl Sequence {
    pub(crate) fn push(&mut self, mark: Option<(char, u64)>) -> Option<Symptom> {
        let expected = self.runs.last().map(|(first, count)| first.map(|(letter, number)| (letter, number + count)));
        let highest = mark.and_then(|(letter, number)| self.highest.insert(letter, number));
        if let Some((_, count)) = self.runs.last_mut().filter(|_| expected == Some(mark)) {
            *count += 1;
            return None;
        }
        self.runs.push((mark, 1));
        let ((letter, number), highest) = mark.zip(highest)?;
        if number <= highest {
            return Some(Symptom::Repeated(letter, highest + 1 - number));
        }
        expected.flatten().filter(|(before, _)| *before == letter).map(|_| Symptom::Lost(letter, number - highest - 1))
    }
}

/// One listener's connection.
pub(crate) struct Listener {
    pub(crate) name: String,
    pub(crate) node: Host,
    /// The mount's index in the plan.
    pub(crate) mount: usize,
    format: Format,
    /// `None` once the connection has ended.
    socket: Option<SocketId>,
    has_head: bool,
    icy: Option<IcyExtractor>,
    pending: Vec<u8>,
    decoder: Box<dyn Decoder>,
    pub(crate) sequence: Sequence,
    pub(crate) title: String,
    /// When the buffer runs empty. `None` before the first frame.
    pub(crate) dry_at_ms: Option<u64>,
    /// The audio in the buffer after the last frame had arrived.
    pub(crate) buffered_ms: u64,
    /// When the player last ran dry.
    pub(crate) was_dry_ms: Option<u64>,
}

impl Listener {
    pub(crate) fn connect(machines: &mut Machines, node: Host, (mount, plan): (usize, &MountPlan)) -> Self {
        let socket = machines.tcp.connect(FIRST_CLIENT, SocketAddrV4::new(ip(node), 80));
        let head = format!("GET /_stream{} HTTP/1.0\r\nUser-Agent: player\r\nIcy-MetaData: 1\r\n\r\n", plan.name);
        machines.tcp.write(socket, head.into_bytes());
        Self {
            name: format!("n{node}{}#{socket}", plan.name),
            node,
            mount,
            format: plan.format,
            socket: Some(socket),
            has_head: false,
            icy: None,
            pending: Vec::new(),
            decoder: plan.format.decoder(),
            sequence: Sequence::default(),
            title: String::new(),
            dry_at_ms: None,
            buffered_ms: 0,
            was_dry_ms: None,
        }
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.socket.is_some()
    }

    pub(crate) fn disconnect(&mut self, machines: &mut Machines) {
        self.socket.take().into_iter().for_each(|socket| machines.tcp.close(socket));
    }

    /// Plays what has arrived.
    pub(crate) fn step(&mut self, machines: &mut Machines) -> Vec<Symptom> {
        let Some(socket) = self.socket else { return Vec::new() };
        let ((mut bytes, is_open), now_ms) = (machines.tcp.read(socket), machines.now_ms());
        if !self.has_head
            && let Some((head, body)) = split_response(&bytes)
        {
            if status_of(&head) != 200 {
                self.disconnect(machines);
                return vec![Symptom::Rejected(status_of(&head))];
            }
            let interval =
                head.lines().find_map(|line| line.to_lowercase().strip_prefix("icy-metaint:")?.trim().parse().ok());
            (self.has_head, self.icy, bytes) = (true, interval.map(IcyExtractor::new), body.to_vec());
        }
        let mut symptoms = Vec::new();
        if !bytes.is_empty() {
            machines.trace.add_to_digest((now_ms, &bytes));
            self.receive(bytes);
            symptoms = self.play(machines);
        }
        if !is_open {
            self.disconnect(machines);
            symptoms.push(Symptom::Disconnected(self.dry_at_ms.unwrap_or(0).saturating_sub(now_ms)));
        }
        symptoms
    }

    fn receive(&mut self, bytes: Vec<u8>) {
        let Some(icy) = &mut self.icy else { return self.pending.extend(bytes) };
        for part in icy.push(&bytes.into()) {
            match part {
                Part::Audio(audio) => self.pending.extend(audio),
                Part::Block(block) => {
                    let text = String::from_utf8_lossy(&block);
                    text.split('\'').nth(1).unwrap_or_default().clone_into(&mut self.title);
                }
            }
        }
    }

    fn play(&mut self, machines: &mut Machines) -> Vec<Symptom> {
        let (now_ms, mut symptoms) = (machines.now_ms(), Vec::new());
        for decoded in self.decoder.decode(&mut self.pending) {
            match decoded {
                Decoded::Title(title) => self.title = title,
                Decoded::Error(error) => symptoms.push(Symptom::Undecodable(error)),
                Decoded::Frame(mark) => {
                    let (dry_at_ms, runs) = (self.dry_at_ms.unwrap_or(now_ms), self.sequence.runs.len());
                    if dry_at_ms < now_ms {
                        symptoms.push(Symptom::Dry(now_ms - dry_at_ms));
                        self.was_dry_ms = Some(now_ms);
                    }
                    self.buffered_ms = dry_at_ms.saturating_sub(now_ms) + self.format.frame_ms();
                    self.dry_at_ms = Some(now_ms + self.buffered_ms);
                    symptoms.extend(self.sequence.push(mark));
                    if self.sequence.runs.len() > runs {
                        let from = |(letter, number)| format!("{letter} from {} ms", number * self.format.frame_ms());
                        let what = mark.map_or("silence or a file".into(), from);
                        machines.note(&self.name, format_args!("gets {what}, with {} ms buffered", self.buffered_ms));
                    }
                }
            }
        }
        symptoms.dedup();
        symptoms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_direct_jump_counts_as_lost_and_any_return_as_repeated() {
        let mut sequence = Sequence::default();
        let marks =
            [Some(('A', 1)), Some(('A', 2)), Some(('A', 5)), None, Some(('A', 9)), Some(('B', 9)), Some(('A', 8))];
        let symptoms: Vec<_> = marks.into_iter().filter_map(|mark| sequence.push(mark)).collect();
        assert_eq!(symptoms, [Symptom::Lost('A', 2), Symptom::Repeated('A', 2)]);
    }
}
