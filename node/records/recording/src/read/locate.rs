//! Finds the files of a mount, and fetches parts of them.

use autoradio_files::{DataError, Part, data::Gap, node_name, rules::copies::Holder};
use autoradio_machine::{MountName, Recording};
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_proto::peer::recording_request::What;
use bytes::Bytes;
use futures_util::future::join_all;

use crate::{
    Recordings,
    disk::{Selection, select},
    file_name::{FileInfo, MARGIN_MS, RecordedSource, days_around},
    format::Records,
    kind::StoredFile,
    rules::{
        retention::Settings,
        timeline::{Run, runs},
    },
    shared::Shared,
};

/// Runs that are this close together count as continuous. Recorded times are no more accurate.
const JOINT_MS_MAX: u64 = 3_000;

/// Selects the recordings that a reader may get.
pub type Filter<'a> = &'a (dyn Fn(Recording) -> bool + Sync);
/// A [`Filter`] that also gets the recording's source, which is unknown below feature level 8.
pub type SourceFilter<'a> = &'a (dyn Fn(Recording, Option<RecordedSource>) -> bool + Sync);

/// The result of a search of the cluster.
pub(super) struct Located {
    /// The runs that overlap the requested time.
    pub runs: Vec<Run>,
    /// Describes each place that could not be searched, and each known loss.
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
    filter: SourceFilter<'_>,
) -> Located {
    let view = &shared.ctx.view.now();
    let search = |holder: Holder| async move {
        let found = match holder {
            Holder::Node(node) if node != view.me && !is_alive(view, node) => Err("it is unreachable".to_owned()),
            _ => shared.list(holder, mount, days_around(from_ms, until_ms)).await.map_err(|it| it.to_string()),
        };
        found.map_err(|reason| match holder {
            Holder::Node(node) => format!("the copies on {} are not included: {reason}", node_name(view, node)),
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
    files.retain(|stored| near.contains(&stored.file.start_ms) && filter(stored.file.recording(), stored.file.source));
    let mut runs = runs(files);
    runs.retain(|run| run.start_ms < until_ms && run.end_ms > from_ms);
    let keep_ms = Some(Settings::lookup(&view.catalog, mount).keep_s() * 1_000).filter(|ms| *ms > 0);
    let unexpired_ms = from_ms.max(keep_ms.map_or(0, |keep_ms| shared.now_ms().saturating_sub(keep_ms)));
    let concerns = |gap: &Gap| match gap.groups.as_slice() {
        [] => keep_ms.is_some() || !runs.is_empty(),
        mounts => mounts.iter().any(|name| name == mount.as_str()),
    };
    let gaps = Gap::all(&shared.ctx.raft, Recordings::NAME).into_iter().map(|(_, gap)| gap);
    // What one node may have recorded while it was unreachable matters only if the others have no audio for that time.
    let is_covered = |gap: &Gap| {
        let (start_ms, end_ms) = (gap.from_ms.max(unexpired_ms), gap.until_ms.min(until_ms));
        let reach = |ms: u64, run: &Run| if run.start_ms <= ms + JOINT_MS_MAX { ms.max(run.end_ms) } else { ms };
        !gap.node.is_empty() && runs.iter().fold(start_ms, reach) + JOINT_MS_MAX >= end_ms
    };
    let gaps = gaps.filter(|gap| concerns(gap) && gap.overlaps(unexpired_ms, until_ms) && !is_covered(gap));
    warnings.extend(gaps.map(|gap| gap.warning(Recordings::NAME)));
    Located { runs, warnings }
}

/// The segment marks of a file on this node.
pub(crate) async fn local_marks(shared: &Shared, mount: MountName, file: FileInfo) -> Result<Bytes, DataError> {
    shared
        .on_disk(move |store| store.read(&mount, &file, |file, handle| select(handle, file.bytes, Selection::Marks)))
        .await
}

/// Fetches and checks the selected records of a file. The archive always returns the whole file.
pub(super) async fn fetch(
    shared: &Shared,
    mount: &MountName,
    stored: StoredFile,
    selection: Selection,
) -> Result<Records, DataError> {
    let StoredFile { holder, file } = stored;
    let data = match (holder, selection) {
        (Holder::Node(node), Selection::Marks) if node == shared.me() => {
            local_marks(shared, mount.clone(), file).await?
        }
        (Holder::Node(node), Selection::Marks) => {
            shared.call(node, mount.as_str(), What::Marks(file.to_string())).await?.data
        }
        (Holder::Node(_), Selection::Blocks { first_seq, last_seq, from_ms }) => {
            shared.read(mount, stored, Part { first: first_seq, last: last_seq, from_ms }).await?
        }
        (Holder::Archive, _) => {
            let data =
                shared.read(mount, stored, Part { first: file.first_seq, last: file.last_seq, from_ms: 0 }).await?;
            return shared.on_disk(move |_| Records::intact(&data)).await;
        }
    };
    Ok(Records::intact(&data)?)
}
