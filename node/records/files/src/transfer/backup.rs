//! Copies the data that a backup lacks, and deletes its expired files. The backup's file names are its index, so an
//! interrupted run loses only the file that it was writing.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_placement::nodes::eligibility::is_alive;

use crate::{
    DataError, Extent, File, Files, Kind, ObjectFiles, ObjectStore, Policy,
    data::{Progress, TransferScope, Transferred},
    layout::{Day, Group, around},
    rules::copies::{Holder, Stored, missing},
};

/// For each group and day, the places that have files.
type Sources = BTreeMap<Group, BTreeMap<Day, BTreeSet<Holder>>>;

struct Backup<'a, K: Kind> {
    files: &'a Files<K>,
    objects: ObjectFiles<'a, K>,
    scope: &'a TransferScope,
    progress: &'a Progress,
    total_bytes: u64,
    result: Transferred,
}

pub(super) async fn run<K: Kind>(
    files: &Files<K>,
    store: &dyn ObjectStore,
    scope: &TransferScope,
    progress: &Progress,
) -> Result<Transferred, DataError> {
    progress.begin(format!("comparing the {} with the backup", K::NAME));
    let objects = ObjectFiles::new(store);
    let mut backup = Backup { files, objects, scope, progress, total_bytes: 0, result: Transferred::default() };
    let (mut sources, mut pending, mut damaged) = (backup.sources().await?, Vec::new(), Vec::new());
    for group in backup.objects.groups().await? {
        sources.entry(group).or_default();
    }
    for (group, days) in &sources {
        let (saved, unusable) = backup.review(group).await?;
        damaged.extend(unusable.into_iter().map(|file| (group, file)));
        for (day, holders) in days {
            let held = around(*day).filter_map(|day| saved.get(&day)).flatten().copied().collect();
            // A holder that fails is tried again, and reported, when the day is copied.
            let parts = backup.plan(group, *day, holders, held, &[]).await;
            let bytes = parts.as_ref().map_or(0, |parts| parts.iter().map(|(from, part)| share(from, *part)).sum());
            if !parts.is_ok_and(|parts| parts.is_empty()) {
                backup.total_bytes = backup.total_bytes.saturating_add(bytes);
                pending.push((group, *day, holders));
            }
        }
    }
    for (group, day, holders) in pending {
        let unusable: Vec<_> = damaged.iter().filter(|(of, _)| *of == group).map(|(_, file)| *file).collect();
        let written = backup.copy_day(group, day, holders, &unusable).await?;
        damaged.retain(|(of, file)| *of != group || !written.contains(file));
    }
    for (group, file) in damaged {
        backup.drop_if_replaced(group, file).await?;
    }
    Ok(backup.result)
}

/// The approximate size of a part of a file.
fn share<F: File>(from: &Stored<F>, part: Extent) -> u64 {
    let units = |extent: Extent| u128::from(extent.last - extent.first) + 1;
    u64::try_from(u128::from(from.file.bytes()) * units(part) / units(from.file.extent())).unwrap_or(u64::MAX)
}

impl<K: Kind> Backup<'_, K> {
    async fn sources(&mut self) -> Result<Sources, DataError> {
        let (files, own, mut sources) = (self.files, self.files.refresh_summary().await?, Sources::new());
        files.survey().await;
        let (view, written, today) =
            (files.ctx.view.now(), K::written_groups(files), crate::layout::day_of(files.now_ms()));
        let mut add = |holder, group: &Group, days: Vec<Day>| {
            let known = sources.entry(group.clone()).or_default();
            days.into_iter().for_each(|day| _ = known.entry(day).or_default().insert(holder));
        };
        own.iter().for_each(|(group, days)| add(Holder::Node(view.me), group, days.keys().copied().collect()));
        for (node, peer) in files.peers().into_iter().filter(|(node, _)| is_alive(&view, *node)) {
            peer.groups.iter().for_each(|(group, days)| add(Holder::Node(node), group, days.keys().copied().collect()));
            // A node's summary is a few seconds old, and may lack a file that has just been opened.
            written.iter().filter(|_| peer.can_store).for_each(|group| add(Holder::Node(node), group, vec![today]));
            if !peer.has_responded {
                let name = crate::node_name(&view, node);
                self.result.problem(format!("the {} on {name} are not included, because it does not respond", K::NAME));
            }
        }
        let archived = async {
            let Some(archive) = files.archive().await? else { return Ok(()) };
            let archive = ObjectFiles::<K>::new(&archive);
            for group in archive.groups().await? {
                add(Holder::Archive, &group, archive.days(&group).await?);
            }
            Ok::<_, DataError>(())
        };
        if let Err(error) = archived.await {
            self.result.problem(format!("the {} in the archive are not included: {error}", K::NAME));
        }
        Ok(sources)
    }

    /// Deletes a group's files that are no longer needed from the backup. Returns the data in its other files by day, and the damaged files.
    async fn review(&mut self, group: &Group) -> Result<(BTreeMap<Day, Vec<Extent>>, Vec<K::File>), DataError> {
        let (mut policy, mut all) = (K::policy(self.files, group), Vec::new());
        for day in self.objects.days(group).await? {
            all.extend(self.objects.all_of(group, day).await?);
        }
        all.iter().for_each(|(file, _)| policy.note(file));
        let limits = self.files.ctx.guard.time().limits;
        // Without a majority, this node might not know that a retention time was raised.
        let may_delete = self.files.ctx.raft.has_majority()
            && (self.scope.series.is_some()
                || all.iter().all(|(file, _)| policy.expiry_ms(file) >= limits.earliest_ms));
        let (mut saved, mut damaged) = (BTreeMap::<Day, Vec<Extent>>::new(), Vec::new());
        for (checked, (file, mut is_intact)) in (0..).zip(all.iter().copied()) {
            if may_delete && !self.scope.needs(&file, &policy, limits.trusted_ms) {
                self.objects.delete(group, &file).await?;
                continue;
            }
            if self.scope.verify && is_intact {
                self.progress.items(format!("verifying the {} of {group}", K::NAME), checked, all.len() as u64);
                let data = self.objects.get(group, &file).await?;
                is_intact = self.files.on_disk(move |_| Ok::<_, DataError>(file.verify(&data).is_ok())).await?;
            }
            self.result.stored += 1;
            self.result.present_series.extend(self.scope.series.as_ref().map(|_| file.extent().series));
            if is_intact { saved.entry(file.day()).or_default().push(file.extent()) } else { damaged.push(file) }
        }
        Ok((saved, damaged))
    }

    /// The parts of a day's files that are not in `held`, each from the nearest copy that has not failed.
    async fn plan(
        &self,
        group: &Group,
        day: Day,
        holders: &BTreeSet<Holder>,
        mut held: Vec<Extent>,
        failed: &[Stored<K::File>],
    ) -> Result<Vec<(Stored<K::File>, Extent)>, DataError> {
        let (policy, time, mut found) = (K::policy(self.files, group), self.files.ctx.guard.time(), Vec::new());
        // The archive comes last, so a file that is moved there meanwhile is seen twice instead of not at all.
        for holder in holders {
            found.extend(self.files.list(*holder, group, day..=day).await?);
        }
        found.retain(|it| !it.file.is_temporary() && self.scope.needs(&it.file, &policy, time.limits.trusted_ms));
        found.sort_by_key(|it| (it.holder != Holder::Node(self.files.me()), it.holder, it.file));
        let mut parts = Vec::new();
        for from in found.into_iter().filter(|it| !failed.contains(it)) {
            let lacking = missing(from.file.extent(), held.iter().copied());
            held.extend(&lacking);
            parts.extend(lacking.into_iter().map(|part| (from, part)));
        }
        Ok(parts)
    }

    async fn held(&self, group: &Group, day: Day, unusable: &[K::File]) -> Result<Vec<Extent>, DataError> {
        let saved = self.objects.files(group, around(day)).await?;
        Ok(saved.iter().filter(|file| !unusable.contains(file)).map(File::extent).collect())
    }

    /// Returns the files that it wrote. It fails only if the backup's store does.
    async fn copy_day(
        &mut self,
        group: &Group,
        day: Day,
        holders: &BTreeSet<Holder>,
        unusable: &[K::File],
    ) -> Result<Vec<K::File>, DataError> {
        let (mut held, mut holders) = (self.held(group, day, unusable).await?, holders.clone());
        let (mut written, mut failed, mut failures) = (Vec::new(), Vec::new(), Vec::new());
        holders.extend(self.files.ctx.raft.settings().archive.as_ref().map(|_| Holder::Archive));
        for holder in holders.clone() {
            if let Err(error) = self.files.list(holder, group, day..=day).await {
                self.result.problem(format!("some {} of {group} could not be listed: {error}", K::NAME));
                holders.remove(&holder);
            }
        }
        loop {
            let known = failed.len();
            for (from, part) in self.plan(group, day, &holders, held.clone(), &failed).await? {
                match self.files.fetch(group, from, part).await {
                    Ok(copies) => {
                        for (file, data) in copies {
                            self.objects.put(group, &file, data).await?;
                            self.result.count(file.bytes());
                            self.result.stored += u64::from(!unusable.contains(&file));
                            self.result.present_series.extend(self.scope.series.as_ref().map(|_| file.extent().series));
                            held.push(file.extent());
                            written.push(file);
                        }
                    }
                    Err(error) => {
                        failed.push(from);
                        failures.push((from.file, part, error));
                    }
                }
                self.progress.bytes(format!("saving the {}", K::NAME), self.result.bytes, self.total_bytes);
            }
            if failed.len() == known {
                break;
            }
        }
        let (policy, trusted_ms) = (K::policy(self.files, group), self.files.ctx.guard.time().limits.trusted_ms);
        for (file, part, error) in failures {
            if self.scope.needs(&file, &policy, trusted_ms) && !missing(part, held.iter().copied()).is_empty() {
                self.result.problem(format!("no copy of {} can be read: {error}", ObjectFiles::<K>::key(group, &file)));
            }
        }
        Ok(written)
    }

    /// Deletes a damaged file if other files have its data. Otherwise it stays, because a restore uses its intact parts.
    async fn drop_if_replaced(&mut self, group: &Group, file: K::File) -> Result<(), DataError> {
        if missing(file.extent(), self.held(group, file.day(), &[file]).await?).is_empty() {
            self.result.stored -= 1;
            return self.objects.delete(group, &file).await;
        }
        let key = ObjectFiles::<K>::key(group, &file);
        let text = format!("{key} in the backup is damaged, and the cluster has no other copy");
        match self.scope.series {
            Some(_) => self.result.damaged_files.push((file.extent().series, text)),
            None => self.result.problem(text),
        }
        Ok(())
    }
}
