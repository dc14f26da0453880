//! Splits a relayed file into frames, and knows the position of each.

use std::{collections::VecDeque, time::Duration};

use autoradio_media::{Cut, Detector, FrameKind, Parser};
use autoradio_text::Title;
use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt, DuplexStream},
    sync::mpsc,
    time::timeout,
};

const READ_BYTES: usize = 16 * 1024;
/// How long the server may send nothing.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A shorter rest counts as played. The node that plays a file writes its end ahead of time.
const REST_MIN: Duration = Duration::from_secs(4);
/// Bounds the frames that are read ahead, in case they have no durations.
const QUEUED_MAX: usize = 4_096;

/// The frames of a file that are still to be played.
pub(super) struct FileFrames {
    /// `None` after the end.
    bytes: Option<DuplexStream>,
    detector: Detector,
    parser: Option<Parser>,
    titles: mpsc::Sender<Title>,
    queued: VecDeque<Cut>,
    /// The play time of the frames before the queued ones.
    position: Duration,
    has_stalled: bool,
}

fn length(cut: &Cut) -> Duration {
    Duration::from_micros(cut.duration_us.into())
}

impl FileFrames {
    pub(super) fn new(bytes: DuplexStream, content_type: &str, titles: mpsc::Sender<Title>) -> Self {
        let (detector, queued) = (Detector::new(content_type), VecDeque::new());
        Self {
            bytes: Some(bytes),
            detector,
            parser: None,
            titles,
            queued,
            position: Duration::ZERO,
            has_stalled: false,
        }
    }

    /// Whether no frame is left.
    pub(super) fn is_over(&self) -> bool {
        self.bytes.is_none() && self.queued.is_empty()
    }

    /// Whether the frames have ended because the server sent nothing more.
    pub(super) fn has_stalled(&self) -> bool {
        self.has_stalled
    }

    /// Reads and parses some bytes. Returns false if the file had ended before.
    async fn read(&mut self) -> bool {
        let (Some(bytes), mut buffer) = (&mut self.bytes, vec![0; READ_BYTES]) else { return false };
        let read = timeout(STALL_TIMEOUT, bytes.read(&mut buffer)).await;
        self.has_stalled = read.is_err();
        buffer.truncate(read.ok().and_then(Result::ok).unwrap_or(0));
        let (is_end, data) = (buffer.is_empty(), Bytes::from(buffer));
        if let Some(parser) = &mut self.parser {
            self.queued.extend(if is_end { parser.finish() } else { parser.push(&data) });
        } else if let Some(found) = if is_end { Some(self.detector.finish()) } else { self.detector.push(&data) } {
            self.queued.extend(found.cuts);
            self.parser = Some(found.parser);
        }
        if let Some(title) = self.parser.as_mut().and_then(Parser::take_title)
            && let Err(error) = self.titles.try_send(title)
        {
            tracing::debug!(%error, "cannot set the title of a relayed file");
        }
        self.bytes.take_if(|_| is_end);
        true
    }

    /// The next frame, and the time from the start of the file to it.
    pub(super) async fn next(&mut self) -> Option<(Duration, Cut)> {
        while self.queued.is_empty() && self.read().await {}
        let (position, cut) = (self.position, self.queued.pop_front()?);
        self.position += length(&cut);
        Some((position, cut))
    }

    /// Drops the frames before a position, which moves on meanwhile. It keeps their codec headers. If too little
    /// remains, it drops that too.
    pub(super) async fn skip_to(&mut self, target: impl Fn() -> Duration) {
        let mut header = None;
        while let Some((position, cut)) = self.next().await {
            match cut.kind {
                FrameKind::Header => header = Some(cut),
                FrameKind::Join if position + length(&cut) > target() => {
                    self.position = position;
                    self.queued.push_front(cut);
                    break;
                }
                _ => {}
            }
        }
        while self.queued.len() < QUEUED_MAX && self.queued.iter().map(length).sum::<Duration>() < REST_MIN {
            if !self.read().await {
                return self.queued.clear();
            }
        }
        if let Some(header) = header {
            self.queued.push_front(header);
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;

    /// MP3 frames of 26.12 ms, each with its number in the bytes 36 to 39.
    pub(in crate::relay) fn numbered_mp3(count: u32) -> Vec<u8> {
        let frame =
            |number: u32| [&[0xff, 0xfb, 0x90, 0x44][..], &[0; 32], &number.to_be_bytes(), &[0x55; 377]].concat();
        (0..count).flat_map(frame).collect()
    }

    pub(in crate::relay) async fn frames_of(file: &[u8]) -> FileFrames {
        let (bytes, mut pipe) = duplex(file.len());
        pipe.write_all(file).await.unwrap();
        FileFrames::new(bytes, "audio/mpeg", mpsc::channel(1).0)
    }

    #[tokio::test]
    async fn file_continues_at_its_position_whatever_the_size_of_its_tag() {
        let tag = [&b"ID3\x03\0\0\0\x08\0\0"[..], &vec![0; 8 << 14]].concat();
        let mut frames = frames_of(&[tag, numbered_mp3(1_000)].concat()).await;
        frames.skip_to(|| Duration::from_secs(10)).await;
        let (position, cut) = frames.next().await.unwrap();
        let number = u32::from_be_bytes(cut.data[36..40].try_into().unwrap());
        assert!((360..=383).contains(&number) && position.as_secs() == 9, "{number} at {position:?}");
    }

    #[tokio::test]
    async fn file_is_over_near_and_after_its_end() {
        for (seconds, is_over) in [(20, false), (24, true), (600, true)] {
            let mut frames = frames_of(&numbered_mp3(1_000)).await;
            frames.skip_to(|| Duration::from_secs(seconds)).await;
            assert_eq!(frames.is_over(), is_over, "{seconds} s");
        }
    }
}
