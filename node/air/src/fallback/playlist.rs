//! A mount's files, one after the other, again and again.

use std::{collections::VecDeque, io, time::Duration};

use autoradio_machine::{FileName, MountName, Value};
use autoradio_media::{Format, Parser};
use bytes::Bytes;

use super::{feed::Piece, renditions::ready};
use crate::{context::Context, onair::LiveMount};

/// What is parsed at once: a quarter of a second at 128 kbit/s.
const STEP_BYTES: usize = 4_096;
/// What is read from disk at once, and so what each playing mount holds in memory.
const READ_BYTES: usize = 32 << 10;

/// The part of a file that has not been played yet.
struct Unplayed {
    buffer: Bytes,
    pieces: VecDeque<Value>,
    /// How much of the first piece has been read.
    offset: usize,
}

impl Unplayed {
    fn new(pieces: Vec<Value>) -> Self {
        Self { buffer: Bytes::new(), pieces: pieces.into(), offset: 0 }
    }

    fn is_empty(&self) -> bool {
        self.buffer.is_empty() && self.pieces.is_empty()
    }

    /// The next [`STEP_BYTES`] at most.
    fn step(&mut self) -> io::Result<Bytes> {
        if self.buffer.is_empty()
            && let Some(piece) = self.pieces.front()
        {
            self.buffer = piece.read(self.offset..self.offset + READ_BYTES)?;
            self.offset += self.buffer.len();
            if self.offset == piece.len() {
                self.pieces.pop_front();
                self.offset = 0;
            }
        }
        Ok(self.buffer.split_to(self.buffer.len().min(STEP_BYTES)))
    }
}

/// Plays the files that the mount has at the end of each.
pub(super) struct Playlist {
    ctx: Context,
    mount: MountName,
    /// What all of them are in.
    format: Format,
    /// The number of the one that plays, among the mount's files.
    at: usize,
    parser: Parser,
    left: Unplayed,
    title: Option<String>,
}

impl Playlist {
    /// Begins with the file of this number, if who listens to `live` can go on with it; with its MIME type.
    pub(super) fn open(ctx: &Context, live: &LiveMount, at: usize, name: &FileName) -> Option<(String, Self)> {
        let (made, pieces) = ready(ctx, live.name(), name, live.with_log(Format::of).as_ref())?;
        let playlist = Self {
            ctx: ctx.clone(),
            mount: live.name().clone(),
            format: ctx.rendition_formats.of(&made, &pieces)?,
            at,
            parser: Parser::new(&made.content_type),
            left: Unplayed::new(pieces),
            title: Some(name.title().to_owned()),
        };
        Some((made.content_type, playlist))
    }

    /// The next frames: so long at least, or up to a file's end. `None` if there is no file any more, or it cannot be read.
    pub(super) fn next(&mut self, least: Duration) -> Option<Vec<Piece>> {
        if self.left.is_empty() {
            self.turn()?;
        }
        let (mut pieces, mut length) = (Vec::from_iter(self.title.take().map(Piece::Title)), Duration::ZERO);
        while length < least && !self.left.is_empty() {
            // The store logs a failed read, and stops the node.
            let mut cuts = self.parser.push(&self.left.step().ok()?);
            if self.left.is_empty() {
                cuts.extend(self.parser.finish());
            }
            pieces.extend(cuts.into_iter().map(Piece::Cut).inspect(|piece| length += piece.length()));
        }
        Some(pieces)
    }

    /// Goes on to the next file that is ready.
    fn turn(&mut self) -> Option<()> {
        let mount = self.ctx.raft.catalog().mounts.get(&self.mount).cloned()?;
        let files: Vec<_> = mount.files().enumerate().collect();
        let mut in_turn = files.iter().cycle().skip(self.at + 1).take(files.len());
        let (at, name, (made, pieces)) = in_turn
            .find_map(|(at, name)| Some((*at, name, ready(&self.ctx, &self.mount, name, Some(&self.format))?)))?;
        (self.at, self.title) = (at, Some(name.title().to_owned()));
        (self.parser, self.left) = (Parser::new(&made.content_type), Unplayed::new(pieces));
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_of_any_length_are_played_whole_and_in_order() {
        let lengths = [READ_BYTES * 2, 0, 1, READ_BYTES + STEP_BYTES + 1];
        let pieces = lengths.map(|length| Bytes::from_iter((0..=250).cycle().take(length)));
        let (mut left, mut played) = (Unplayed::new(pieces.clone().map(Value::Resident).into()), Vec::new());
        while !left.is_empty() {
            played.extend_from_slice(&left.step().unwrap());
        }
        assert_eq!(played, pieces.concat());
    }
}
