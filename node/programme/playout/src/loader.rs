//! Keeps the segments around the position in memory, so that the player never waits for the disk. It also loads the
//! reserve's next segments if they may soon be needed.

use std::{collections::BTreeSet, io, sync::Arc, time::Duration};

use autoradio_files::{Locked, Notice};
use autoradio_machine::MountName;
use autoradio_placement::failover::music;
use autoradio_runtime::{aligned, problems::Scope};

use crate::{
    Context,
    deck::{Deck, Progress},
    keeper::INTERVAL,
    render::Encoded,
    rules::Programme,
    store::Store,
};

/// The mount's log may end this far behind the position that the playing node has last reported. The time ahead
/// exceeds the longest burst.
const WINDOW: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(45));
/// If all nodes stop, playout repeats up to this much.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct Loader<'a> {
    pub ctx: &'a Context,
    pub name: &'a MountName,
    pub deck: &'a Locked<Deck>,
    pub store: &'a Store,
}

fn near(programme: &Programme, position: u64) -> BTreeSet<u64> {
    let (behind, ahead) = (programme.format.frames(WINDOW.0), programme.format.frames(WINDOW.1));
    let segments = programme.segments.iter().filter(|it| it.end + behind > position && it.start < position + ahead);
    segments.map(|segment| segment.id).collect()
}

/// The segments that the deck needs in memory.
fn wanted(deck: &Deck) -> BTreeSet<u64> {
    let Some(programme) = deck.programme() else { return BTreeSet::new() };
    let (position, ahead) = (deck.progress.position, programme.format.frames(WINDOW.1));
    let mut ids = near(programme, position);
    if deck.plays_reserve || programme.end() < position + ahead || ids.iter().any(|id| !deck.loaded.contains_key(id)) {
        ids.extend(deck.reserve.next_segments(ahead));
    }
    ids
}

impl Loader<'_> {
    /// Never returns.
    pub(crate) async fn run(&self) {
        let (mut saved, mut notice) = (None, Notice::default());
        loop {
            let failure = self.round(&mut saved).await.err();
            let text = |error| music::warning(self.name, &format!("{error}; check the disk of the data folder"));
            notice.set_scoped(&self.ctx.problems, failure.map(|error| (Scope::Mount(self.name.clone()), text(error))));
            aligned::sleep(INTERVAL).await;
        }
    }

    async fn round(&self, saved: &mut Option<Progress>) -> io::Result<()> {
        let Some(programme) = self.deck.with(|deck| deck.programme().cloned()) else { return Ok(()) };
        let segments = self.read_near(&programme, self.deck.with(|deck| deck.progress.position)).await?;
        let (ids, progress) = self.deck.with(|deck| {
            deck.loaded.extend(segments);
            let ids = wanted(deck);
            deck.loaded.retain(|id, _| ids.contains(id));
            (ids, deck.progress)
        });
        let segments = self.read(ids).await?;
        self.deck.with(|deck| deck.loaded.extend(segments));
        if saved
            .is_none_or(|saved| saved.position.abs_diff(progress.position) >= programme.format.frames(SAVE_INTERVAL))
        {
            self.store.save_progress(progress).await?;
            *saved = Some(progress);
        }
        Ok(())
    }

    /// Reads the segments around a position that are on the disk, and not yet in memory.
    pub(crate) async fn read_near(&self, programme: &Programme, position: u64) -> io::Result<Vec<(u64, Arc<Encoded>)>> {
        self.read(near(programme, position)).await
    }

    async fn read(&self, mut ids: BTreeSet<u64>) -> io::Result<Vec<(u64, Arc<Encoded>)>> {
        self.deck.with(|deck| ids.retain(|id| !deck.loaded.contains_key(id)));
        let mut segments = Vec::new();
        for id in ids {
            segments.extend(self.store.segment(id).await?.map(|encoded| (id, Arc::new(encoded))));
        }
        Ok(segments)
    }
}
