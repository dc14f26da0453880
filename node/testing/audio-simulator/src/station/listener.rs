//! A player that starts with its first audio, plays in real time, and notices what goes wrong.

use std::{collections::BTreeMap, net::SocketAddrV4, ops::Range, rc::Rc};

use autoradio_media::icy::{IcyExtractor, Part};

use super::{split_response, status_of, tape::Tape};
use crate::{
    machine::{
        Machines,
        links::{FIRST_CLIENT, Host, ip},
        tcp::SocketId,
    },
    media::{Decoded, Decoder, Format},
    plan::{MountPlan, PLAYOUT_START_MS},
    programme::{PLAYOUT_LETTER, Programme, fingerprint},
};

/// How far an ICY title can differ between two connections: ICY's interval of 1 s at 128 kbit/s, a chunk of 1 s, and
/// some frames for rounding.
const ICY_TOLERANCE_MS: u64 = 2_100;

/// A player with this much audio outlasts the time between two writes, even if one of them lacks an Ogg page.
const STEADY_BUFFER_MS: u64 = 2_000;
/// How long a player with a nearly empty buffer may pause until it has that reserve.
const REBUFFER_MS: u64 = 1_000;

/// Something that a listener notices.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Symptom {
    /// The buffer was empty for this many ms.
    Dry(u64),
    /// The connection ended while the buffer held this many ms.
    Disconnected(u64),
    Rejected(u16),
    /// A source's audio continued directly, without these frames.
    Lost(char, Range<u64>),
    /// A source's audio went back by this many frames.
    Repeated(char, u64),
    /// This many HLS segments were never listed.
    Skipped(u64),
    Undecodable(String),
    /// Audio began that the undisturbed run of playout does not have.
    Foreign,
    /// A frame of playout came with this title, which it does not have in the undisturbed run.
    WrongTitle(String),
    /// A new Ogg stream began within a track of playout. It resets the decoder, which is audible.
    NeedlessChain,
}

/// Follows the marks of a stream's frames.
#[derive(Default)]
pub(crate) struct Sequence {
    /// The runs of consecutive frames: the mark of the first one, and their number.
    pub(crate) runs: Vec<(Option<(char, u64)>, u64)>,
    highest: BTreeMap<char, u64>,
}

impl Sequence {
    /// The mark that continues the last run.
    pub(crate) fn next(&self) -> Option<(char, u64)> {
        self.runs.last().and_then(|(first, count)| first.map(|(letter, number)| (letter, number + count)))
    }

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
        expected.flatten().filter(|(before, _)| *before == letter).map(|_| Symptom::Lost(letter, highest + 1..number))
    }
}

/// One listener's connection.
pub(crate) struct Listener {
    pub(crate) name: String,
    pub(crate) node: Host,
    /// The mount's index in the plan.
    pub(crate) mount: usize,
    format: Format,
    burst_ms: u64,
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
    /// `buffered_ms` before and after each episode.
    pub(crate) buffer_samples_ms: Vec<u64>,
    /// How long the buffer has been empty since the last of those samples.
    pub(crate) dry_ms: u64,
    /// When the player last ran dry, not counting the pauses within `rebuffer_ms`.
    pub(crate) was_dry_ms: Option<u64>,
    /// Set after lost audio has used up the buffer: how much longer the player may pause in total.
    pub(crate) rebuffer_ms: Option<u64>,
    frames: u64,
    /// The undisturbed run of playout, which gives marks to its frames.
    reference: Option<Rc<Programme>>,
    /// Filled only if there is no reference.
    pub(crate) received: Programme,
    /// Kept only in a run with playout.
    pub(crate) tape: Option<Tape>,
    titles: Vec<String>,
    /// The number of the last frame that the reference has, and how many titles came before it.
    matched: Option<(u64, usize)>,
    has_wrong_title: bool,
}

impl Listener {
    pub(crate) fn connect(
        machines: &mut Machines,
        node: Host,
        (mount, plan): (usize, &MountPlan),
        reference: Option<Rc<Programme>>,
    ) -> Self {
        let socket = machines.tcp.connect(FIRST_CLIENT, SocketAddrV4::new(ip(node), 80));
        let head = format!("GET /_stream{} HTTP/1.0\r\nUser-Agent: player\r\nIcy-MetaData: 1\r\n\r\n", plan.name);
        machines.tcp.write(socket, head.into_bytes());
        Self {
            name: format!("n{node}{}#{socket}", plan.name),
            node,
            mount,
            format: plan.format,
            burst_ms: plan.burst_ms(),
            socket: Some(socket),
            has_head: false,
            icy: None,
            pending: Vec::new(),
            decoder: plan.format.decoder(),
            sequence: Sequence::default(),
            title: String::new(),
            dry_at_ms: None,
            buffered_ms: 0,
            buffer_samples_ms: Vec::new(),
            dry_ms: 0,
            was_dry_ms: None,
            rebuffer_ms: None,
            frames: 0,
            tape: reference.is_some().then(Tape::default),
            reference: reference.filter(|_| !plan.has_transcoded_audio()),
            received: Programme::default(),
            titles: Vec::new(),
            matched: None,
            has_wrong_title: false,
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
            let decoded = self.decode(bytes);
            symptoms = self.play(machines, decoded);
        }
        if !is_open {
            self.disconnect(machines);
            symptoms.push(Symptom::Disconnected(self.dry_at_ms.unwrap_or(0).saturating_sub(now_ms)));
        }
        symptoms
    }

    fn decode(&mut self, bytes: Vec<u8>) -> Vec<Decoded> {
        let (bytes, mut found) = (bytes.into(), Vec::new());
        let parts = match &mut self.icy {
            Some(icy) => icy.push(&bytes),
            None => vec![Part::Audio(bytes)],
        };
        for part in parts {
            match part {
                Part::Audio(audio) => {
                    self.pending.extend_from_slice(&audio);
                    found.extend(self.decoder.decode(&mut self.pending));
                }
                Part::Block(block) => {
                    let text = String::from_utf8_lossy(&block);
                    found.push(Decoded::Title(text.split('\'').nth(1).unwrap_or_default().into()));
                }
            }
        }
        found
    }

    fn play(&mut self, machines: &mut Machines, decoded: Vec<Decoded>) -> Vec<Symptom> {
        let (now_ms, mut symptoms) = (machines.now_ms(), Vec::new());
        for decoded in decoded {
            match decoded {
                Decoded::Title(title) => {
                    let is_playout = self.sequence.next().is_some_and(|(letter, _)| letter == PLAYOUT_LETTER);
                    if is_playout && self.icy.is_none() && title == self.title {
                        symptoms.push(Symptom::NeedlessChain);
                    }
                    self.titles.push(title.clone());
                    self.title = title;
                }
                Decoded::Error(error) => symptoms.push(Symptom::Undecodable(error)),
                Decoded::Frame(mark, frame) => {
                    let mark = mark.or_else(|| self.identify(fingerprint(&frame), now_ms));
                    if let Some(tape) = &mut self.tape {
                        tape.push(frame, &self.title, now_ms);
                    }
                    let (dry_at_ms, runs) = (self.dry_at_ms.unwrap_or(now_ms), self.sequence.runs.len());
                    if dry_at_ms < now_ms {
                        symptoms.push(Symptom::Dry(now_ms - dry_at_ms));
                        self.dry_ms += now_ms - dry_at_ms;
                        self.rebuffer_ms = self.rebuffer_ms.and_then(|left_ms| left_ms.checked_sub(now_ms - dry_at_ms));
                        if self.rebuffer_ms.is_none() {
                            self.was_dry_ms = Some(now_ms);
                        }
                    }
                    self.frames += 1;
                    let frame_ms = self.format.ms(self.frames) - self.format.ms(self.frames - 1);
                    self.buffered_ms = dry_at_ms.saturating_sub(now_ms) + frame_ms;
                    self.dry_at_ms = Some(now_ms + self.buffered_ms);
                    let jump = self.sequence.push(mark);
                    let after_loss = matches!(jump, Some(Symptom::Lost(..))).then_some(REBUFFER_MS);
                    self.rebuffer_ms = after_loss.or(self.rebuffer_ms).filter(|_| self.buffered_ms < STEADY_BUFFER_MS);
                    symptoms.extend(jump);
                    symptoms.extend(self.check_title());
                    if self.sequence.runs.len() > runs {
                        symptoms.extend((self.reference.is_some() && mark.is_none()).then_some(Symptom::Foreign));
                        let from = |(letter, number)| format!("{letter} from {} ms", self.format.ms(number));
                        let what = mark.map_or("unmarked audio".into(), from);
                        machines.note(&self.name, format_args!("gets {what}, with {} ms buffered", self.buffered_ms));
                    }
                }
            }
        }
        symptoms.dedup();
        symptoms
    }

    /// Looks for an unmarked frame in the reference. After a show, playout is on another frame grid.
    fn identify(&mut self, fingerprint: u64, now_ms: u64) -> Option<(char, u64)> {
        let Some(reference) = &self.reference else {
            self.received.push(fingerprint, &self.title);
            return None;
        };
        let expected = self.matched.map_or_else(|| self.format.frames(now_ms - PLAYOUT_START_MS), |(last, _)| last + 1);
        let number = reference.find(fingerprint, expected).filter(|_| !self.has_heard_source())?;
        self.matched = Some((number, self.titles.len()));
        Some((PLAYOUT_LETTER, number))
    }

    pub(crate) fn has_heard_source(&self) -> bool {
        self.sequence.highest.keys().any(|letter| *letter != PLAYOUT_LETTER)
    }

    /// The number of frames by which a title may be early or late. A node sends a chunk with the title of its end, and
    /// a chunk that fills the buffer is longer than usual.
    fn title_tolerance(&self) -> u64 {
        let missing_ms = self.burst_ms.saturating_sub(self.buffered_ms);
        self.icy.as_ref().map_or(0, |_| self.format.frames(ICY_TOLERANCE_MS + missing_ms))
    }

    /// Returns a symptom when the title of playout's last frame becomes wrong.
    fn check_title(&mut self) -> Option<Symptom> {
        let (_, next) = self.sequence.next().filter(|(letter, _)| *letter == PLAYOUT_LETTER)?;
        let (tolerance, (_, run)) = (self.title_tolerance(), self.sequence.runs.last()?);
        let is_wrong = *run > tolerance && !self.reference.as_ref()?.has_titles(&[&self.title], next - 1, tolerance);
        (!std::mem::replace(&mut self.has_wrong_title, is_wrong) && is_wrong)
            .then(|| Symptom::WrongTitle(self.title.clone()))
    }

    /// Checks that the songs after a show are those that would have followed without it.
    pub(crate) fn check_rotation(&self, is_of_show: impl Fn(&str) -> bool) -> Result<(), String> {
        let (reference, (last, titles)) =
            self.reference.as_ref().zip(self.matched).ok_or("wrong source: it got no playout")?;
        let is_song = |title: &&String| !title.is_empty() && !is_of_show(title);
        let (before, after) = self.titles.split_at(titles);
        let songs = before.iter().rfind(is_song).into_iter().chain(after.iter().filter(is_song));
        let mut songs = Vec::from_iter(songs.map(String::as_str));
        songs.dedup();
        match songs.len() > 1 && reference.has_titles(&songs, last, self.title_tolerance()) {
            true => Ok(()),
            false => Err(format!("wrong rotation: from the show on, it has {songs:?}")),
        }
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
        assert_eq!(symptoms, [Symptom::Lost('A', 3..5), Symptom::Repeated('A', 2)]);
    }
}
