//! Decodes a snapshot of the replicated store, and prepares it to become a new cluster.

use autoradio_cluster::trust;
use autoradio_etcd::backup;
use autoradio_files::data::Gap;
use autoradio_machine::{Command, DeleteRequest, Machine, Setting};
use autoradio_placement::status::data_copies::HISTORY;
use autoradio_recording::Recordings;
use autoradio_text::shell;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;

use crate::BackupError;

pub fn parse_store(file: Vec<u8>) -> BoxFuture<'static, Result<Machine, BackupError>> {
    Box::pin(async move {
        let state = spawn_blocking(move || backup::read(&file)).await?;
        state.map_err(|error| BackupError::invalid(error.to_string()))
    })
}

/// Records in a snapshot that its cluster lacks the data outside the store, until that is restored. Returns notes for
/// the user.
pub fn prepare_new_cluster(state: &mut Machine) -> Result<Vec<String>, BackupError> {
    let (now_ms, catalog) = (trust::now_ms(), state.catalog());
    let reason = || "the cluster was then restored from a backup".to_owned();
    let recorded = catalog.mounts.iter().filter(|(_, mount)| mount.record_s.is_some());
    let groups: Vec<_> = recorded.map(|(name, _)| name.to_string()).collect();
    let recordings = (!groups.is_empty()).then(|| Gap { groups, ..Gap::new(Recordings::NAME, 0, now_ms, reason()) });
    // A store without mounts, such as one from etcd, has had no listeners.
    let history = (!catalog.mounts.is_empty()).then(|| Gap::new(HISTORY, 0, now_ms, reason()));
    for gap in history.into_iter().chain(recordings) {
        if let Err(refusal) = state.apply(0, &gap.command(&format!("restore-{now_ms}-{}", gap.data))).result {
            tracing::warn!(%refusal, "cannot note which data the restored cluster lacks");
        }
    }
    release_shared_places(state)
}

/// A restore may be a trial beside the original cluster, which must keep its nightly backup to itself.
fn release_shared_places(state: &mut Machine) -> Result<Vec<String>, BackupError> {
    let settings = state.catalog().settings;
    let place = |setting| settings.get(&setting).filter(|place| !place.is_empty());
    let mut notes = Vec::new();
    if let Some(place) = place(Setting::Backup) {
        let delete = Command::Delete(DeleteRequest { key: Setting::Backup.key(), ..DeleteRequest::default() });
        state.apply(0, &delete).result?;
        let command = format!("radioctl cluster set backup {}", shell::quote(place));
        notes.push(format!("the nightly backup is off. If this cluster replaces the old one, run: {command}"));
    }
    notes.extend(place(Setting::Archive).map(|place| {
        format!("this cluster uses the archive {place}. If the old one still runs, run: radioctl cluster unset archive")
    }));
    Ok(notes)
}
