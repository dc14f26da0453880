//! Restores the data outside the replicated store.

use std::collections::BTreeSet;

use autoradio_cluster::trust;
use autoradio_files::{
    DataError, ObjectStore,
    data::{Dataset, Gap, Progress, TransferScope, Transferred},
    layout::timestamp,
};
use autoradio_library::{Library, NeededAudio, referenced_audio, series_of};
use autoradio_machine::{
    Catalog,
    library::{AudioId, TrackId},
};

use crate::{Context, manifest::Manifest, runs::Run};

/// The backup that a restore reads.
#[derive(Clone, Copy)]
pub(crate) struct Source<'a> {
    pub context: &'a Context,
    pub store: &'a dyn ObjectStore,
    pub progress: &'a Progress,
    pub is_dry_run: bool,
}

/// The audio that a restore covers, by the id of its track or clip.
pub(crate) enum WantedAudio {
    Only(BTreeSet<TrackId>),
    Except(BTreeSet<TrackId>),
}

impl WantedAudio {
    pub(crate) const ALL: Self = Self::Except(BTreeSet::new());

    fn includes(&self, audio: &AudioId) -> bool {
        match self {
            Self::Only(ids) => ids.contains(&audio.track),
            Self::Except(ids) => !ids.contains(&audio.track),
        }
    }
}

impl Source<'_> {
    /// Restores the audio that a catalog refers to. The backup also has that of other runs.
    pub(crate) async fn audio(self, catalog: &Catalog, wanted: &WantedAudio) -> Result<Transferred, DataError> {
        let series = Some(referenced_audio(catalog).filter(|it| wanted.includes(it)).map(series_of).collect());
        let scope = TransferScope { series, verify: false, is_dry_run: self.is_dry_run };
        self.context.library.dataset().restore(self.store, &scope, self.progress).await
    }

    /// Of this audio, the part that the cluster lacks, and the part that the backup lacks too.
    pub(crate) async fn missing(
        self,
        needed: &[NeededAudio],
    ) -> Result<(Vec<NeededAudio>, Vec<NeededAudio>), DataError> {
        let (missing, _) = self.context.library.missing_or_out_of_reach(needed).await?;
        let lost = Library::missing_in(self.store, &missing).await?;
        Ok((missing, lost))
    }

    /// Restores the history or the recordings. All runs share them, so the newest one describes them.
    pub(crate) async fn records(self, dataset: &dyn Dataset, runs: &[Run]) -> Result<Transferred, DataError> {
        let (context, name) = (self.context, dataset.name());
        let manifests = Vec::from_iter(runs.iter().rev().filter_map(|run| run.manifest.as_ref()));
        let scope = TransferScope { is_dry_run: self.is_dry_run, ..TransferScope::default() };
        let Some(newest) = manifests.first().filter(|_| !self.is_dry_run) else {
            return dataset.restore(self.store, &scope, self.progress).await;
        };
        let complete = manifests.iter().find_map(|it| Some((it.saved_ms(), *it.complete.get(name)?)));
        // A run of an earlier release does not lack the kinds of data that were added later.
        let is_expected = newest.datasets.iter().any(|it| it == name);
        // The gaps come first, because the restore may be interrupted.
        let unknown = match context.raft.read(|machine| newest.belongs_to(machine)) || !is_expected {
            true => None,
            false => Some(adopt_gaps(context, newest, name).await?),
        };
        let mut restored = dataset.restore(self.store, &scope, self.progress).await?;
        match (complete, unknown) {
            (Some((_, saved)), _) if restored.stored < saved => {
                restored.problem(format!("the backup has only {} of its {saved} files of {name}", restored.stored));
            }
            (Some((saved_ms, _)), unknown) if restored.problems.is_empty() => match unknown {
                Some((id, gap)) => Gap { from_ms: saved_ms, ..gap }.store(&context.raft, &id).await?,
                None => Gap::fill(&context.raft, name, &[saved_ms]).await?,
            },
            _ => {}
        }
        if is_expected && !newest.complete.contains_key(name) {
            restored.problem(format!("the backup's run of {} did not save all {name}", timestamp(newest.time_ms)));
        }
        Ok(restored)
    }
}

/// Stores the gaps of another cluster's backup. Returns a further gap, for all of that cluster's time.
async fn adopt_gaps(context: &Context, manifest: &Manifest, name: &str) -> Result<(String, Gap), DataError> {
    let (id, known) = (format!("adopted-{}-{name}", manifest.time_ms), Gap::all(&context.raft, name));
    for (id, gap) in manifest.gaps.iter().filter(|(_, gap)| gap.data == name) {
        gap.store(&context.raft, id).await?;
    }
    if let Some(found) = known.into_iter().find(|(known, _)| *known == id) {
        return Ok(found);
    }
    let gap = Gap::new(name, 0, trust::now_ms(), "they are not in the restored backup of another cluster".into());
    gap.store(&context.raft, &id).await?;
    Ok((id, gap))
}
