//! Puts programmes on a deck, and keeps the mount's folder and its reserve in step with them.

use std::{collections::BTreeSet, io, sync::Arc};

use autoradio_files::Locked;

use crate::{
    deck::{Deck, Edition, Progress},
    loader::Loader,
    rules::{Programme, Selection},
    store::Store,
};

pub(crate) struct Installer<'a> {
    deck: &'a Locked<Deck>,
    store: &'a Store,
    loader: &'a Loader<'a>,
    /// The segments that this node has.
    pub on_disk: BTreeSet<u64>,
    /// The segment that was stored last. A job may finish while this node has no draft, and a later one may need it.
    newest: Option<u64>,
}

impl<'a> Installer<'a> {
    pub(crate) fn new(loader: &'a Loader<'a>) -> Self {
        Self { deck: loader.deck, store: loader.store, loader, on_disk: BTreeSet::new(), newest: None }
    }

    /// Loads what the previous process has saved.
    pub(crate) async fn restore(&self) -> io::Result<()> {
        let Some((programme, progress)) = self.store.load().await? else { return Ok(()) };
        let reserve = self.store.load_reserve().await?.unwrap_or_default();
        self.deck.with(|deck| {
            deck.edition = Some(Edition::new(programme));
            deck.progress = progress;
            deck.reserve = reserve;
        });
        Ok(())
    }

    /// Deletes the segments that neither the deck nor a `pending` programme needs, and adds new ones to the reserve.
    pub(crate) async fn tidy(&mut self, pending: &[&Programme], selection: &Selection<'_>) -> io::Result<()> {
        let (installed, mut wanted) =
            self.deck.with(|deck| (deck.programme().cloned(), BTreeSet::from_iter(deck.reserve.segments())));
        let programmes = pending.iter().copied().chain(installed.as_deref());
        wanted.extend(programmes.flat_map(|programme| &programme.segments).map(|segment| segment.id));
        wanted.extend(self.newest);
        self.on_disk = self.store.keep_segments(wanted).await?;
        let Some(installed) = installed else { return Ok(()) };
        let update =
            |deck: &mut Deck| deck.reserve.update(&installed, &self.on_disk, selection).then(|| deck.reserve.clone());
        match self.deck.with(update) {
            Some(reserve) => self.store.save_reserve(reserve).await,
            None => Ok(()),
        }
    }

    pub(crate) async fn put_segment(&mut self, id: u64, data: Vec<u8>) -> io::Result<()> {
        self.store.put_segment(id, data).await?;
        self.on_disk.insert(id);
        self.newest = Some(id);
        Ok(())
    }

    /// Installs an edition that this node has planned for `position`. A player that has passed a change jumps to the
    /// new audio.
    pub(crate) async fn install_own(&self, edition: Arc<Edition>, position: u64) -> io::Result<()> {
        self.install(edition, position, |deck, new| {
            let old = deck.programme().filter(|old| old.id == new.id);
            let stops_clock =
                deck.players == 0 && new.anchor_ms.is_none() && old.is_some_and(|it| it.anchor_ms.is_some());
            if old.is_none() || stops_clock {
                deck.progress.position = position;
            }
            true
        })
        .await
    }

    /// Installs another node's edition, with that node's progress.
    pub(crate) async fn install_copy(&self, edition: Arc<Edition>, progress: Progress) -> io::Result<()> {
        self.install(edition, progress.position, |deck, new| {
            let is_other_epoch = progress.epoch != deck.progress.epoch;
            // A player must not lose its timeline. If another node has taken over, the player is about to stop.
            if deck.players > 0 && is_other_epoch {
                return false;
            } else if is_other_epoch || deck.programme().is_none_or(|old| old.id != new.id) {
                deck.progress = progress;
            } else if deck.players == 0 {
                // This node's position may have followed the clock for longer than the planner's.
                let is_at_rest = new.anchor_ms.is_none() && progress.aired_ms == deck.progress.aired_ms;
                deck.progress = if is_at_rest { progress } else { deck.progress.max(progress) };
            }
            true
        })
        .await
    }

    /// `accept` adjusts the deck's progress, and returns whether the edition may be installed.
    async fn install(
        &self,
        edition: Arc<Edition>,
        position: u64,
        accept: impl FnOnce(&mut Deck, &Programme) -> bool,
    ) -> io::Result<()> {
        let segments = self.loader.read_near(&edition.programme, position).await?;
        let is_new = self.deck.with(|deck| {
            if !accept(deck, &edition.programme) {
                return false;
            }
            deck.loaded.extend(segments);
            deck.edition.replace(edition.clone()).is_none_or(|old| old.digest != edition.digest)
        });
        if is_new { self.store.save_programme(edition.programme.clone()).await } else { Ok(()) }
    }
}
