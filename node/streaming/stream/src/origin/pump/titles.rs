//! A source's titles: those set by request, and those embedded in the audio.

use autoradio_icy::response::parse_title;
use autoradio_machine::Level;
use autoradio_media::{
    StreamItem,
    icy::{IcyExtractor, Part},
};
use autoradio_text::Title;
use bytes::Bytes;

use super::Pump;
use crate::Context;

impl Pump {
    /// Extracts an ICY metadata block after every `bytes` bytes of audio. `None` means that the stream has no such
    /// blocks.
    pub fn with_metaint(self, bytes: Option<usize>) -> Self {
        Self { icy: bytes.map(IcyExtractor::new), ..self }
    }

    pub(super) fn push_with_titles(&mut self, data: &Bytes) {
        let Some(icy) = &mut self.icy else { return self.push_audio(data) };
        for part in icy.push(data) {
            match part {
                Part::Audio(sound) => self.push_audio(&sound),
                Part::Block(block) => {
                    let catalog = self.claims.context().raft.catalog();
                    let charset = catalog.mounts.get(self.live.name()).and_then(|mount| mount.charset.as_deref());
                    let embedded = parse_title(&block, charset);
                    if let Some(embedded) = embedded.filter(|embedded| self.title.as_ref() != Some(embedded)) {
                        self.set_title(&embedded);
                    }
                }
            }
        }
    }

    pub(super) fn set_title(&mut self, title: &Title) {
        let title = self.claims.context().readable_title(title);
        self.title = Some(title.clone());
        self.enqueue([StreamItem::Title(title)]);
    }
}

impl Context {
    /// The title in a form that every node can read. Nodes below feature level 6 would show tags to listeners.
    pub(crate) fn readable_title(&self, title: &Title) -> Title {
        let plain = title.without_tags();
        let has_tags = plain != *title;
        if has_tags && self.raft.read(|machine| machine.require_level(Level::SIXTH)).is_ok() {
            title.clone()
        } else {
            plain
        }
    }
}
