//! Plays a mount's fallback files in a loop.

use std::{collections::VecDeque, io, time::Duration};

use autoradio_machine::{ContentId, FileName, MountName, Rendition, Value};
use autoradio_media::{Cut, Format, FrameKind, Parser};
use autoradio_stream::{logs::LiveMount, origin::SenderProgress};
use autoradio_text::Title;
use bytes::Bytes;
use tokio::task::spawn_blocking;

use super::{feed::FeedItem, renditions::ready};
use crate::Context;

/// The bytes parsed per step: a quarter of a second at 128 kbit/s.
const STEP_BYTES: usize = 4_096;
/// The size of one disk read, and so the memory that each playing mount holds.
const READ_BYTES: usize = 32 << 10;

/// The part of a file that has not been played yet.
struct FileReader {
    buffer: Bytes,
    chunks: VecDeque<Value>,
    /// The bytes already read from the first chunk.
    offset: usize,
}

impl FileReader {
    fn new(chunks: Vec<Value>) -> Self {
        Self { buffer: Bytes::new(), chunks: chunks.into(), offset: 0 }
    }

    fn is_empty(&self) -> bool {
        self.buffer.is_empty() && self.chunks.is_empty()
    }

    /// Returns up to [`STEP_BYTES`] more bytes.
    fn step(&mut self) -> io::Result<Bytes> {
        if self.buffer.is_empty()
            && let Some(chunk) = self.chunks.front()
        {
            self.buffer = chunk.read(self.offset..self.offset + READ_BYTES)?;
            self.offset += self.buffer.len();
            if self.offset == chunk.len() {
                self.chunks.pop_front();
                self.offset = 0;
            }
        }
        Ok(self.buffer.split_to(self.buffer.len().min(STEP_BYTES)))
    }
}

/// One file that is being played.
struct Track {
    content: ContentId,
    /// The name and the title, until they have been announced.
    label: Option<(FileName, Title)>,
    parser: Parser,
    left: FileReader,
    /// Frames that are parsed, but not played yet.
    parsed: VecDeque<Cut>,
    /// How many frames have been played or skipped.
    count: u64,
    /// The headers to play first after a skip.
    header: Option<Cut>,
}

impl Track {
    fn new(name: &FileName, (rendition, pieces): (Rendition, Vec<Value>)) -> Self {
        let title = rendition.title.filter(|title| !title.is_empty()).unwrap_or_else(|| name.title().into());
        let (parser, left) = (Parser::new(&rendition.content_type), FileReader::new(pieces));
        Self {
            content: rendition.file.content,
            label: Some((name.clone(), title)),
            parser,
            left,
            parsed: VecDeque::new(),
            count: 0,
            header: None,
        }
    }

    /// The next frame, without taking it; `None` at the end.
    fn peek(&mut self) -> io::Result<Option<&Cut>> {
        while self.parsed.is_empty() && !self.left.is_empty() {
            self.parsed.extend(self.parser.push(&self.left.step()?));
            if self.left.is_empty() {
                self.parsed.extend(self.parser.finish());
            }
        }
        Ok(self.parsed.front())
    }

    fn next(&mut self) -> io::Result<Option<Cut>> {
        self.count += u64::from(self.peek()?.is_some());
        Ok(self.parsed.pop_front())
    }

    /// Skips `count` frames, and then continues to the next frame at which a listener can start. The skipped part of
    /// the file is still read.
    fn skip(mut self, count: u64) -> io::Result<Self> {
        while let Some(kind) = self.peek()?.map(|cut| cut.kind)
            && (self.count < count || kind == FrameKind::Continue)
        {
            self.header = self.next()?.filter(|_| kind == FrameKind::Header).or(self.header);
        }
        Ok(self)
    }
}

/// Plays the mount's files in order. The list of files is reloaded after each file.
pub(super) struct Playlist {
    ctx: Context,
    mount: MountName,
    /// The format that all played files share.
    format: Format,
    /// The index of the current file among the mount's files.
    at: usize,
    track: Track,
}

impl Playlist {
    /// Starts with the file at index `at`, if it has been transcoded. Also returns its MIME type.
    pub(super) fn open(ctx: &Context, mount: &MountName, at: usize, name: &FileName) -> Option<(String, Self)> {
        let (rendition, pieces) = ready(ctx, mount, name, None)?;
        let (format, content_type) = (ctx.rendition_formats.of(&rendition, &pieces)?, rendition.content_type.clone());
        let track = Track::new(name, (rendition, pieces));
        Some((content_type, Self { ctx: ctx.clone(), mount: mount.clone(), format, at, track }))
    }

    pub(super) fn format(&self) -> &Format {
        &self.format
    }

    /// Resumes where the mount's files have stopped, if that file is still among them.
    pub(super) async fn seek(&mut self, live: &LiveMount) {
        let Some(progress) = live.with_log(|log| self.ctx.file_positions.observe(&self.mount, log)) else { return };
        let Some((at, track)) = self.upcoming().find(|(.., track)| track.content == progress.sender) else {
            return;
        };
        match spawn_blocking(move || track.skip(progress.next)).await.unwrap_or_else(|error| Err(error.into())) {
            Ok(track) => (self.at, self.track) = (at, track),
            Err(error) => {
                tracing::warn!(mount = %self.mount, %error, "cannot resume the fallback's file; starting it again")
            }
        }
    }

    /// Reads at least `least` of audio, or up to the end of the file. `None` if no file is left or the file cannot be
    /// read.
    pub(super) fn next(&mut self, least: Duration) -> Option<Vec<FeedItem>> {
        // A read error needs no handling here, because the store logs it and stops the node.
        if self.track.peek().ok()?.is_none() {
            (self.at, self.track) = self.upcoming().next()?;
        }
        // Each pass is a play of its own. A file that is resumed has no id, and so continues its play.
        let identify =
            |title: Title| if self.track.count == 0 { title.with_play_id(self.ctx.clock.now_ms()) } else { title };
        let label =
            self.track.label.clone().map(|(name, title)| [FeedItem::File(name), FeedItem::Title(identify(title))]);
        self.track.label = None;
        let first = label.into_iter().flatten().chain(self.track.header.take().map(FeedItem::Cut));
        let (mut items, mut length) = (Vec::from_iter(first), Duration::ZERO);
        while length < least
            && let Some(cut) = self.track.next().ok()?
        {
            length += Duration::from_micros(cut.duration_us.into());
            let Track { content: sender, count, .. } = self.track;
            items.extend([
                FeedItem::Progress(SenderProgress { sender, before: count - 1, after: count }),
                FeedItem::Cut(cut),
            ]);
        }
        Some(items)
    }

    /// The files that are transcoded to this format, starting after the current one, each with its index.
    fn upcoming(&self) -> impl Iterator<Item = (usize, Track)> + use<> {
        let settings = self.ctx.raft.catalog().mounts.get(&self.mount).cloned();
        let files: Vec<_> = settings.iter().flat_map(|mount| mount.files().cloned().enumerate()).collect();
        let (ctx, mount, format, count) = (self.ctx.clone(), self.mount.clone(), self.format.clone(), files.len());
        let open = move |(at, name): (usize, FileName)| {
            Some((at, Track::new(&name, ready(&ctx, &mount, &name, Some(&format))?)))
        };
        files.into_iter().cycle().skip(self.at + 1).take(count).filter_map(open)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_track_continues_with_the_next_frame() {
        let frame = |number: u8| [&[0xff, 0xfb, 0x90, 0x44][..], &[number; 413]].concat();
        let file = autoradio_machine::StoredFile { content: 1, bytes: 0 };
        let rendition = Rendition { of: file, file, content_type: "audio/mpeg".into(), title: None };
        let track = Track::new(
            &"a.mp3".parse().unwrap(),
            (rendition, vec![Value::Resident((1..=100).flat_map(frame).collect())]),
        );
        let mut track = track.skip(60).unwrap();
        let rest: Vec<u8> = std::iter::from_fn(|| track.next().unwrap()).map(|cut| cut.data[4]).collect();
        assert_eq!(rest, Vec::from_iter(61..=100));
    }

    #[test]
    fn chunks_of_any_length_are_played_whole_and_in_order() {
        let lengths = [READ_BYTES * 2, 0, 1, READ_BYTES + STEP_BYTES + 1];
        let pieces = lengths.map(|length| Bytes::from_iter((0..=250).cycle().take(length)));
        let (mut left, mut played) = (FileReader::new(pieces.clone().map(Value::Resident).into()), Vec::new());
        while !left.is_empty() {
            played.extend_from_slice(&left.step().unwrap());
        }
        assert_eq!(played, pieces.concat());
    }
}
