//! Copies the data that the cluster lacks from a backup to this node. The other nodes' repair tasks then spread it.

use autoradio_placement::nodes::eligibility::is_alive;

use crate::{
    Assembly, DataError, File, Files, Kind, ObjectFiles, ObjectStore, Policy,
    data::{Progress, TransferScope, Transferred},
    layout::{Group, around},
    rules::copies::{Holder, is_covered, missing},
};

pub(super) async fn run<K: Kind>(
    files: &Files<K>,
    store: &dyn ObjectStore,
    scope: &TransferScope,
    progress: &Progress,
) -> Result<Transferred, DataError> {
    progress.begin(format!("comparing the {} with the backup", K::NAME));
    files.survey().await;
    let (objects, mut result) = (ObjectFiles::<K>::new(store), Transferred::default());
    let (mut pending, mut total_bytes) = (Vec::new(), 0_u64);
    for group in objects.groups().await? {
        let lacking = lacking(files, &objects, &group, scope, &mut result).await?;
        total_bytes = lacking.iter().map(File::bytes).fold(total_bytes, u64::saturating_add);
        if scope.is_dry_run {
            lacking.iter().for_each(|file| result.count(file.bytes()));
        } else if !lacking.is_empty() {
            pending.push(group);
        }
    }
    for group in pending {
        for file in lacking(files, &objects, &group, scope, &mut Transferred::default()).await? {
            progress.bytes(format!("restoring the {}", K::NAME), result.bytes, total_bytes);
            restore_file(files, &objects, &group, file, &mut result).await?;
        }
    }
    files.refresh_summary().await?;
    Ok(result)
}

/// The backup's files of a group that have data which no reachable holder has.
async fn lacking<K: Kind>(
    files: &Files<K>,
    objects: &ObjectFiles<'_, K>,
    group: &Group,
    scope: &TransferScope,
    result: &mut Transferred,
) -> Result<Vec<K::File>, DataError> {
    let (mut saved, mut held, mut policy) = (Vec::new(), Vec::new(), K::policy(files, group));
    for day in objects.days(group).await? {
        saved.extend(objects.all_of(group, day).await?.into_iter().map(|(file, _)| file));
    }
    let Some((first, last)) = saved.first().zip(saved.last()) else { return Ok(saved) };
    let (view, days) = (files.ctx.view.now(), *around(first.day()).start()..=*around(last.day()).end());
    for holder in files.likely_holders(group).into_iter().chain([Holder::Archive]) {
        if !matches!(holder, Holder::Node(node) if node != view.me && !is_alive(&view, node)) {
            // If a holder fails, its data is restored too, which does no harm.
            held.extend(files.list(holder, group, days.clone()).await.into_iter().flatten().map(|it| it.file));
        }
    }
    held.sort_unstable_by_key(|file| file.day());
    result.stored += saved.len() as u64;
    saved.iter().for_each(|file| policy.note(file));
    saved.retain(|file| {
        let near = &held[held.partition_point(|other| other.day() + 1 < file.day())..];
        !is_covered(file.extent(), near.iter().take_while(|other| around(file.day()).contains(&other.day())))
    });
    let (count, trusted_ms) = (saved.len(), files.ctx.guard.time().limits.trusted_ms);
    saved.retain(|file| scope.needs(file, &policy, trusted_ms));
    if saved.len() < count && scope.series.is_none() {
        let (expired, name) = (count - saved.len(), K::NAME);
        result
            .note(format!("{expired} files of the {name} of {group} have expired; to restore them, keep them longer"));
    }
    Ok(saved)
}

/// Restores the intact part of a file. Fails only if this node's disk or the backup's store does.
async fn restore_file<K: Kind>(
    files: &Files<K>,
    objects: &ObjectFiles<'_, K>,
    group: &Group,
    file: K::File,
    result: &mut Transferred,
) -> Result<(), DataError> {
    files.check_room()?;
    let (data, extent) = (objects.get(group, &file).await?, file.extent());
    let check = move |_: &_| {
        let Err(error) = file.verify(&data) else { return Ok::<_, DataError>((vec![(file, data)], None)) };
        let mut intact = <K::File as File>::Assembly::new(&file, extent.first, extent.last);
        Ok((if intact.push(&data).is_ok() { intact.finish() } else { Vec::new() }, Some(error)))
    };
    let (parts, damage) = files.on_disk(check).await?;
    if let Some(error) = damage.filter(|_| !missing(extent, parts.iter().map(|(part, _)| part.extent())).is_empty()) {
        result.problem(format!("cannot restore all of {}: {error}", ObjectFiles::<K>::key(group, &file)));
    }
    for (part, data) in parts {
        files.put(group, part, data).await?;
        result.count(part.bytes());
    }
    Ok(())
}
