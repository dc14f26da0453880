//! Finds the files of a mount, and fetches parts of them.

use std::ops::RangeInclusive;

use autoradio_machine::{MountName, NodeId, Recording};
use autoradio_placement::eligibility::is_alive;
use autoradio_proto::peer::{RecordingDays, RecordingRead, recording_request::What};
use futures_util::future::join_all;

use crate::{
    archive::ArchivedRecordings,
    disk::Selection,
    error::RecordingError,
    file_name::{Day, FileInfo, MARGIN_MS, days_around},
    format::Records,
    rules::{
        copies::{Holder, StoredFile},
        timeline::{Run, runs},
    },
    shared::{Shared, node_name},
};

/// Selects the recordings that a reader may get.
pub type Filter<'a> = &'a (dyn Fn(Recording) -> bool + Sync);

/// The files of one holder that start on some days.
pub(crate) async fn files_on(
    shared: &Shared,
    holder: Holder,
    mount: &MountName,
    days: RangeInclusive<Day>,
) -> Result<Vec<StoredFile>, RecordingError> {
    let files = match holder {
        Holder::Archive => match ArchivedRecordings::open(shared).await? {
            Some(archive) => archive.files(mount, days).await?,
            None => Vec::new(),
        },
        Holder::Node(node) if node == shared.me() => {
            let mount = mount.clone();
            shared.on_disk(move |store| store.list(&mount, days, usize::MAX)).await?.0
        }
        Holder::Node(node) => files_on_peer(shared, node, mount, days).await?,
    };
    Ok(files.into_iter().map(|file| StoredFile { holder, file }).collect())
}

async fn files_on_peer(
    shared: &Shared,
    node: NodeId,
    mount: &MountName,
    days: RangeInclusive<Day>,
) -> Result<Vec<FileInfo>, RecordingError> {
    let (mut files, mut next_day) = (Vec::new(), Some(*days.start()));
    while let Some(first) = next_day {
        let reply = shared.call(node, mount.as_str(), What::Files(RecordingDays { first, last: *days.end() })).await?;
        files.extend(reply.files.iter().filter_map(|name| FileInfo::parse(name)));
        next_day = reply.next_day.filter(|next| *next > first);
    }
    Ok(files)
}

/// The result of a search of the cluster.
pub(super) struct Located {
    /// The runs that overlap the requested time.
    pub runs: Vec<Run>,
    /// Describes each place that could not be searched.
    pub warnings: Vec<String>,
}

/// Every member, and the archive.
pub(super) fn all_holders(shared: &Shared) -> Vec<Holder> {
    shared.ctx.raft.catalog().members.keys().copied().map(Holder::Node).chain([Holder::Archive]).collect()
}

pub(super) async fn locate(
    shared: &Shared,
    holders: &[Holder],
    mount: &MountName,
    (from_ms, until_ms): (u64, u64),
    filter: Filter<'_>,
) -> Located {
    let view = &shared.ctx.view.now();
    let search = |holder: Holder| async move {
        let found = match holder {
            Holder::Node(node) if node != view.me && !is_alive(view, node) => Err("it is unreachable".to_owned()),
            _ => files_on(shared, holder, mount, days_around(from_ms, until_ms)).await.map_err(|it| it.to_string()),
        };
        found.map_err(|reason| match holder {
            Holder::Node(node) => format!("the copies on node {} are not included: {reason}", node_name(view, node)),
            Holder::Archive => format!("the recordings in the archive are not included: {reason}"),
        })
    };
    let searches: Vec<_> = holders.iter().copied().map(search).collect();
    let (mut files, mut warnings) = (Vec::new(), Vec::new());
    for found in join_all(searches).await {
        match found {
            Ok(found) => files.extend(found),
            Err(warning) => warnings.push(warning),
        }
    }
    // Include the neighbouring files, because a later epoch determines where the previous one ends.
    let near = from_ms.saturating_sub(MARGIN_MS)..=until_ms.saturating_add(MARGIN_MS);
    files.retain(|stored| near.contains(&stored.file.start_ms) && filter(stored.file.recording()));
    let mut runs = runs(files);
    runs.retain(|run| run.start_ms < until_ms && run.end_ms > from_ms);
    Located { runs, warnings }
}

/// Fetches and checks the selected records of a file. The archive always returns the whole file.
pub(super) async fn fetch(
    shared: &Shared,
    mount: &MountName,
    StoredFile { holder, file }: StoredFile,
    selection: Selection,
) -> Result<Records, RecordingError> {
    let data = match (holder, selection) {
        (Holder::Archive, _) => {
            let archive = ArchivedRecordings::open(shared).await?;
            let archive = archive.ok_or_else(|| RecordingError::Archive("the archive setting was cleared".into()))?;
            let data = archive.get(mount, &file).await?;
            return shared.on_disk(move |_| Records::verified(&data, &file)).await;
        }
        (Holder::Node(node), _) if node == shared.me() => {
            let mount = mount.clone();
            shared.on_disk(move |store| store.read(&mount, &file, selection)).await?
        }
        (Holder::Node(node), Selection::Marks) => {
            shared.call(node, mount.as_str(), What::Marks(file.to_string())).await?.data
        }
        (Holder::Node(node), Selection::Blocks { first_seq, last_seq, from_ms }) => {
            let read = RecordingRead { file: file.to_string(), first_seq, last_seq, from_ms };
            shared.call(node, mount.as_str(), What::Read(read)).await?.data
        }
    };
    Ok(Records::intact(&data)?)
}
