//! Creates a cluster from a snapshot of the replicated store.

use autoradio_cluster::trust;
use autoradio_etcd::backup;
use autoradio_files::data::Gap;
use autoradio_machine::{Command, DeleteRequest, Machine, Setting, hex_id};
use autoradio_placement::status::data_copies::HISTORY;
use autoradio_proto::{failure, keep::RestoreReply};
use autoradio_recording::Recordings;
use autoradio_text::shell;
use tokio::task::spawn_blocking;
use tonic::Status;

use crate::{Recovery, error::from_refusal};

/// Decodes a snapshot of the replicated store.
pub(crate) async fn parse_store(file: Vec<u8>) -> Result<Machine, Status> {
    let state =
        spawn_blocking(move || backup::read(&file)).await.map_err(|error| Status::internal(error.to_string()))?;
    state.map_err(|error| failure::invalid(error.to_string()))
}

/// Creates a cluster from a snapshot. The cluster notes that it lacks the data outside the store, until that is restored.
pub(crate) async fn create_cluster(daemon: &dyn Recovery, mut state: Machine) -> Result<RestoreReply, Status> {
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
    let notes = release_shared_places(&mut state)?;
    let made = daemon.restore(state).await?;
    Ok(RestoreReply {
        cluster_id: hex_id(made.identity.cluster_id),
        node_id: hex_id(made.identity.node_id),
        revision: made.revision,
        mounts: u32::try_from(made.mounts).unwrap_or(u32::MAX),
        notes,
    })
}

/// A restore may be a trial beside the original cluster, which must keep its nightly backup to itself.
fn release_shared_places(state: &mut Machine) -> Result<Vec<String>, Status> {
    let settings = state.catalog().settings;
    let place = |setting| settings.get(&setting).filter(|place| !place.is_empty());
    let mut notes = Vec::new();
    if let Some(place) = place(Setting::Backup) {
        let delete = Command::Delete(DeleteRequest { key: Setting::Backup.key(), ..DeleteRequest::default() });
        state.apply(0, &delete).result.map_err(|refusal| from_refusal(&refusal))?;
        let command = format!("radioctl cluster set backup {}", shell::quote(place));
        notes.push(format!("the nightly backup is off. If this cluster replaces the old one, run: {command}"));
    }
    notes.extend(place(Setting::Archive).map(|place| {
        format!("this cluster uses the archive {place}. If the old one still runs, run: radioctl cluster unset archive")
    }));
    Ok(notes)
}
