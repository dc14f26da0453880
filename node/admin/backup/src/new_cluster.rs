//! Decodes a snapshot of the replicated store, and prepares it to become a new cluster.

use autoradio_cluster::trust;
use autoradio_etcd::backup;
use autoradio_files::data::Gap;
use autoradio_machine::{Command, Machine, PutRequest, Setting};
use autoradio_placement::status::data_copies::HISTORY;
use autoradio_recording::Recordings;
use autoradio_text::Action;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;

use crate::BackupError;

pub fn parse_store(file: Vec<u8>) -> BoxFuture<'static, Result<Machine, BackupError>> {
    Box::pin(async move {
        let state = spawn_blocking(move || backup::read(&file)).await?;
        state.map_err(|error| BackupError::invalid(error.to_string()))
    })
}

/// Records in a snapshot that its cluster lacks the data outside the store, until that is restored, and that it is a
/// trial. Returns notes for the user.
pub fn prepare_new_cluster(state: &mut Machine) -> Result<Vec<String>, BackupError> {
    let (now_ms, catalog) = (trust::now_ms(), state.catalog());
    let is_from_etcd = catalog.mounts.is_empty() && catalog.settings.is_empty();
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
    if is_from_etcd {
        return Ok(Vec::new());
    }
    // The original may still run, with the same archive, backups and receivers.
    let trial = PutRequest { key: Setting::Trial.key(), value: "true".into(), ..PutRequest::default() };
    state.apply(0, &Command::Put(trial)).result?;
    Ok(vec![format!(
        "this cluster is a trial, so it makes no nightly backup, only reads the archive, and sends no alerts. If it \
         replaces the original, end the trial{}",
        Action::SetClusterSetting.with("trial false")
    )])
}
