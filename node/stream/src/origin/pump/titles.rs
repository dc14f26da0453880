//! A source's titles: those set by request, those embedded in the audio, and the initial title.

use autoradio_icy::response::title_of;
use autoradio_media::{
    Piece,
    icy::{IcyExtractor, Part},
};
use autoradio_text::Title;
use bytes::Bytes;

use super::Pump;

impl Pump {
    /// Extracts an ICY metadata block after every `bytes` bytes of audio. `None` means that the stream has no such
    /// blocks.
    pub fn with_metaint(self, bytes: Option<usize>) -> Self {
        Self { icy: bytes.map(IcyExtractor::new), ..self }
    }

    pub(super) fn take_with_titles(&mut self, data: &Bytes) {
        let Some(icy) = &mut self.icy else { return self.take(data) };
        for part in icy.push(data) {
            match part {
                Part::Sound(sound) => self.take(&sound),
                Part::Block(block) => {
                    let catalog = self.claims.context().raft.catalog();
                    let charset = catalog.mounts.get(self.live.name()).and_then(|mount| mount.charset.as_deref());
                    let said = title_of(&block, charset);
                    if let Some(said) = said.filter(|said| self.title.as_ref() != Some(said)) {
                        self.title(&said);
                    }
                }
            }
        }
    }

    pub(super) fn title(&mut self, title: &Title) {
        self.title = Some(title.clone());
        self.enqueue([Piece::Title(title.clone())]);
    }

    /// The title to show until this source sends one, if the log's current title belongs to another source.
    pub(super) fn first_title(&self) -> Option<Title> {
        let (shows, mount) = (self.claims.context().on_air.shows(), self.live.name());
        shows.claimed(mount, self.epoch, &self.origin);
        let (newest, logged) = self.live.with_log(|log| log.newest().zip(log.title()))?;
        shows.first_title(mount, newest.epoch).filter(|title| title.text() != logged.text())
    }
}

//~ take_with_titles>push_with_titles said>embedded title#2>set_title
