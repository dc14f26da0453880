//! A listener that keeps an MP3 stream, and tells afterwards which tone or source it had at each time.

use std::{fs, net::SocketAddrV4, path::Path, process::Command};

use anyhow::{Context, ensure};

use super::{split_response, status_of};
use crate::{
    machine::{
        Machines,
        links::{FIRST_CLIENT, Host, ip},
        tcp::SocketId,
    },
    media::{Decoded, Decoder, Format},
};

pub(crate) const FORMAT: Format = Format::Mp3(44_100);
const FRAME_SAMPLES: usize = 1_152;
/// About a tenth of a second.
const BLOCK_FRAMES: usize = 4;
/// The longest run of blocks that may be something else: the joint of two tracks.
pub(crate) const JOINT_BLOCKS_MAX: usize = 2;
/// A block with a lower peak is silent.
pub(crate) const SILENT_PEAK: u16 = 30;

/// The content of a block of audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sound {
    /// The marked frames of the source with this letter.
    Source(char),
    /// A tone, rounded to 100 Hz.
    Tone(u64),
    Silence,
}

/// A block of audio, with the time at which it was on air.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Block {
    pub(crate) at_ms: u64,
    pub(crate) sound: Sound,
    pub(crate) peak: u16,
}

impl Block {
    pub(crate) fn end_ms(&self) -> u64 {
        self.at_ms + FORMAT.ms(BLOCK_FRAMES as u64)
    }
}

/// One connection.
pub(crate) struct Recorder {
    pub(crate) name: String,
    pub(crate) node: Host,
    pub(crate) mount: &'static str,
    socket: Option<SocketId>,
    has_head: bool,
    decoder: Box<dyn Decoder>,
    audio: Vec<u8>,
    pending: Vec<u8>,
    /// The source's letter and the number of each frame.
    marks: Vec<Option<(char, u64)>>,
    /// For each read, its time minus the length of the audio up to its end.
    starts_ms: Vec<u64>,
    /// When the player's buffer runs empty.
    dry_at_ms: Option<u64>,
}

impl Recorder {
    pub(crate) fn connect(machines: &mut Machines, node: Host, mount: &'static str) -> Self {
        let socket = machines.tcp.connect(FIRST_CLIENT, SocketAddrV4::new(ip(node), 80));
        machines
            .tcp
            .write(socket, format!("GET /_stream{mount} HTTP/1.0\r\nUser-Agent: player/{socket}\r\n\r\n").into_bytes());
        let (name, decoder) = (format!("n{node}{mount}#{socket}"), FORMAT.decoder());
        let (has_head, audio, pending, marks, starts_ms, dry_at_ms) = Default::default();
        Self { name, node, mount, socket: Some(socket), has_head, decoder, audio, pending, marks, starts_ms, dry_at_ms }
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.socket.is_some()
    }

    pub(crate) fn disconnect(&mut self, machines: &mut Machines) {
        self.socket.take().into_iter().for_each(|socket| machines.tcp.close(socket));
    }

    /// Keeps what has arrived.
    ///
    /// # Errors
    /// The player has noticed an interruption.
    pub(crate) fn step(&mut self, machines: &mut Machines) -> anyhow::Result<()> {
        let Some(socket) = self.socket else { return Ok(()) };
        let ((mut bytes, is_open), now_ms) = (machines.tcp.read(socket), machines.now_ms());
        if !self.has_head
            && let Some((head, body)) = split_response(&bytes)
        {
            ensure!(status_of(&head) == 200, "it was rejected with status {}", status_of(&head));
            (self.has_head, bytes) = (true, body.to_vec());
        }
        ensure!(is_open, "it was disconnected");
        ensure!(self.dry_at_ms.is_none_or(|dry_at_ms| dry_at_ms >= now_ms), "its buffer ran empty");
        if bytes.is_empty() {
            return Ok(());
        }
        machines.trace.add_to_digest((now_ms, &bytes));
        let before_ms = self.length_ms();
        self.audio.extend(&bytes);
        self.pending.extend(bytes);
        for decoded in self.decoder.decode(&mut self.pending) {
            let Decoded::Frame(mark, _) = decoded else { anyhow::bail!("it cannot decode the stream: {decoded:?}") };
            self.marks.push(mark);
        }
        self.starts_ms.push(now_ms.saturating_sub(self.length_ms()));
        self.dry_at_ms = Some(self.dry_at_ms.unwrap_or(now_ms) + self.length_ms() - before_ms);
        Ok(())
    }

    /// The numbers of the frames that came from a source.
    pub(crate) fn numbers(&self) -> Vec<u64> {
        self.marks.iter().flatten().map(|(_, number)| *number).collect()
    }

    fn length_ms(&self) -> u64 {
        FORMAT.ms(self.marks.len() as u64)
    }

    /// Decodes the stream with ffmpeg. A node normally sends audio as soon as it is on air, which dates the stream.
    pub(crate) fn blocks(&self, folder: &Path) -> anyhow::Result<Vec<Block>> {
        let (file, mut starts_ms) = (folder.join("heard.mp3"), self.starts_ms.clone());
        starts_ms.sort_unstable();
        let start_ms = *starts_ms.get(starts_ms.len() / 2).context("it got no audio")?;
        fs::write(&file, &self.audio)?;
        let mut ffmpeg = Command::new("ffmpeg");
        let output = ffmpeg
            .args(["-v", "error", "-f", "mp3", "-i"])
            .arg(file)
            .args(["-ac", "1", "-f", "s16le", "-"])
            .output()?;
        ensure!(output.status.success(), "ffmpeg failed: {}", String::from_utf8_lossy(&output.stderr));
        let samples: Vec<i16> = output.stdout.as_chunks().0.iter().map(|bytes| i16::from_le_bytes(*bytes)).collect();
        ensure!((samples.len() / FRAME_SAMPLES).abs_diff(self.marks.len()) <= BLOCK_FRAMES, "ffmpeg dropped frames");
        let blocks =
            samples.as_chunks::<{ BLOCK_FRAMES * FRAME_SAMPLES }>().0.iter().zip(self.marks.chunks(BLOCK_FRAMES));
        let block = |(index, (samples, marks)): (usize, (&[i16; _], &[Option<_>]))| {
            let peak = samples.iter().map(|sample| sample.unsigned_abs()).max().unwrap_or(0);
            let crossings = samples.windows(2).filter(|two| (two[0] < 0) != (two[1] < 0)).count() as u64;
            let tone_hz = crossings * 500 / FORMAT.ms(BLOCK_FRAMES as u64);
            let sound = match marks.iter().flatten().next() {
                Some((letter, _)) => Sound::Source(*letter),
                None if peak < SILENT_PEAK => Sound::Silence,
                None => Sound::Tone((tone_hz + 50) / 100 * 100),
            };
            Block { at_ms: start_ms + FORMAT.ms((index * BLOCK_FRAMES) as u64), sound, peak }
        };
        Ok(blocks.enumerate().map(block).collect())
    }
}
