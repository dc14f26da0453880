//! Adds the items of a run that a running cluster lacks. It changes nothing that the cluster has.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_library::NeededAudio;
use autoradio_machine::{Catalog, Machine, bin::Item};
use autoradio_proto::keep::Selection;
use tokio::task::spawn_blocking;

use crate::{
    BackupError, RestoreWriter,
    contents::{self, Target},
    items::{self, Candidate, Content, Restoration, State},
    restore_data::{Source, WantedAudio},
};

/// The result of restoring a run's configuration. The audio, the history and the recordings are still to be copied.
pub(crate) struct Restored {
    pub items: Vec<Candidate>,
    /// The catalog as it is now, or as it would be after a dry run.
    pub catalog: Catalog,
    pub audio: WantedAudio,
}

/// The audio that an item plays after the restore. A track that was deleted and added again has new audio.
fn audio_of(item: &Candidate, running: &Catalog) -> Vec<NeededAudio> {
    match &item.content {
        Content::Item(Item::Track { id, track }) => {
            vec![NeededAudio::of_track(*id, running.library.tracks.get(id).unwrap_or(track))]
        }
        _ => item.audio(),
    }
}

pub(crate) async fn run(
    source: Source<'_>,
    writer: Arc<dyn RestoreWriter>,
    run: u64,
    saved: Machine,
    selection: &Selection,
) -> Result<Restored, BackupError> {
    let (raft, saved) = (&source.context.raft, Arc::new(saved));
    source.progress.begin("comparing the configuration with the backup".into());
    raft.barrier().await?;
    let running = raft.catalog();
    let target = Target { machine: raft.read(Machine::clone), options: raft.configured_settings().clone() };
    let (state, Selection { only, except, .. }) = (saved.clone(), selection.clone());
    let choose = spawn_blocking(move || {
        let (mut items, left_out) = contents::choose(contents::all(&state, Some(&target)), &only, &except, run)?;
        contents::skip_deleted_logins(&mut items, &only, &state, &target);
        Ok::<_, BackupError>((items, left_out))
    });
    let (mut items, mut left_out) = choose.await??;
    let (missing, lost) = source.missing(&Vec::from_iter(items.iter().flat_map(|it| audio_of(it, &running)))).await?;
    let [missing, lost] = [missing, lost].map(|all| BTreeSet::from_iter(all.iter().map(|it| it.audio)));
    let needs_any =
        |item: &Candidate, audio: &BTreeSet<_>| audio_of(item, &running).iter().any(|it| audio.contains(&it.audio));
    for item in items.iter_mut().filter(|item| item.state == State::Pending && needs_any(item, &lost)) {
        item.end(State::Failed, "neither the backup nor a reachable node has its audio");
    }
    source.progress.begin("restoring the configuration".into());
    let restoration = Restoration { items, saved: Some(saved), is_dry_run: source.is_dry_run };
    let (mut items, catalog) = items::restore(source.context, writer, restoration).await?;
    for item in items.iter_mut().filter(|item| item.state == State::Present && needs_any(item, &missing)) {
        item.end(State::Restored, "its audio was missing");
    }
    let ids = |items: &[Candidate]| items.iter().flat_map(Candidate::audio).map(|it| it.audio.track).collect();
    let audio =
        if selection.only.is_empty() { WantedAudio::Except(ids(&left_out)) } else { WantedAudio::Only(ids(&items)) };
    for item in &mut left_out {
        item.notes.clear();
        item.end(State::Skipped, "it was left out on request");
    }
    items.append(&mut left_out);
    Ok(Restored { items, catalog, audio })
}
