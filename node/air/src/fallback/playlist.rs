//! A mount's files, one after the other, again and again.

use std::{collections::VecDeque, time::Duration};

use autoradio_machine::{FileName, MountName};
use autoradio_media::{Format, Parser};
use bytes::Bytes;

use super::{feed::Piece, renditions::ready};
use crate::{context::Context, onair::LiveMount};

/// What is parsed at once: a quarter of a second at 128 kbit/s.
const STEP_BYTES: usize = 4_096;

/// Plays the files that the mount has at the end of each.
pub(super) struct Playlist {
    ctx: Context,
    mount: MountName,
    /// What all of them are in.
    format: Format,
    /// The number of the one that plays, among the mount's files.
    at: usize,
    parser: Parser,
    /// What is left of it.
    left: VecDeque<Bytes>,
    title: Option<String>,
}

impl Playlist {
    /// Begins with the file of this number, if who listens to `live` can go on with it; with its MIME type.
    pub(super) fn open(ctx: &Context, live: &LiveMount, at: usize, name: &FileName) -> Option<(String, Self)> {
        let (made, pieces) = ready(ctx, live.name(), name, live.with_log(Format::of).as_ref())?;
        let playlist = Self {
            ctx: ctx.clone(),
            mount: live.name().clone(),
            format: Format::of_file(&made.content_type, pieces.first()?)?,
            at,
            parser: Parser::new(&made.content_type),
            left: pieces.into(),
            title: Some(name.title().to_owned()),
        };
        Some((made.content_type, playlist))
    }

    /// The next frames: so long at least, or up to a file's end. `None` where there is no file any more.
    pub(super) fn next(&mut self, least: Duration) -> Option<Vec<Piece>> {
        if self.left.is_empty() {
            self.turn()?;
        }
        let (mut pieces, mut length) = (Vec::from_iter(self.title.take().map(Piece::Title)), Duration::ZERO);
        while length < least
            && let Some(mut bytes) = self.left.pop_front()
        {
            let mut cuts = self.parser.push(&bytes.split_to(bytes.len().min(STEP_BYTES)));
            if !bytes.is_empty() {
                self.left.push_front(bytes);
            } else if self.left.is_empty() {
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
        (self.parser, self.left) = (Parser::new(&made.content_type), pieces.into());
        Some(())
    }
}
