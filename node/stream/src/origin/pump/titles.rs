//! A source's titles: from outside, from within its sound, and the one that it begins with.

use autoradio_icy::response::title_of;
use autoradio_media::{
    Piece,
    icy::{IcyExtractor, Part},
};
use autoradio_text::Title;
use bytes::Bytes;

use super::Pump;

impl Pump {
    /// For a source that may send a title after each so many bytes of sound.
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

    /// What takes the place of the log's title until the source says one, where that is somebody else's.
    pub(super) fn first_title(&self) -> Option<Title> {
        let (shows, mount) = (self.claims.context().on_air.shows(), self.live.name());
        shows.claimed(mount, self.epoch, &self.origin);
        let (newest, logged) = self.live.with_log(|log| log.newest().zip(log.title()))?;
        shows.first_title(mount, newest.epoch).filter(|title| title.text() != logged.text())
    }
}
