//! Copies to this node the files that only other reachable nodes have, before a recovery leaves those nodes behind.

use std::sync::atomic::Ordering;

use crate::{
    DataError, File, Files, Kind, Policy,
    data::Progress,
    layout::{Day, Group, around},
    rules::copies::{Holder, missing},
};

pub(super) async fn run<K: Kind>(files: &Files<K>, progress: &Progress) -> Result<(), DataError> {
    files.keeps_surplus.store(true, Ordering::Relaxed);
    files.survey().await;
    let days = files.days_elsewhere();
    for (done, (group, day)) in (0..).zip(&days) {
        progress.items(format!("copying the {} of the other survivors", K::NAME), done, days.len() as u64);
        copy_day(files, group, *day).await?;
    }
    files.refresh_summary().await.map(drop)
}

async fn copy_day<K: Kind>(files: &Files<K>, group: &Group, day: Day) -> Result<(), DataError> {
    let (local, policy, mut others) = (Holder::Node(files.me()), K::policy(files, group), Vec::new());
    for (node, _) in files.holders_of(group, day).into_iter().filter(|(node, _)| *node != files.me()) {
        others.extend(files.list(Holder::Node(node), group, day..=day).await?);
    }
    let trusted_ms = files.ctx.guard.time().limits.trusted_ms;
    others.retain(|it| !it.file.is_temporary() && policy.expiry_ms(&it.file) > trusted_ms);
    let mut held = Vec::from_iter(files.list(local, group, around(day)).await?.iter().map(|it| it.file.extent()));
    let mut failures = Vec::new();
    for stored in others {
        for part in missing(stored.file.extent(), held.iter().copied()) {
            match files.fetch(group, stored, part).await {
                Ok(copies) => {
                    for (file, data) in copies {
                        files.check_room()?;
                        files.put(group, file, data).await?;
                    }
                    held.push(part);
                }
                Err(error) => failures.push((part, error)),
            }
        }
    }
    // Another holder may have supplied the part.
    let failure = failures.into_iter().find(|(part, _)| !missing(*part, held.iter().copied()).is_empty());
    failure.map_or(Ok(()), |(_, error)| Err(error))
}
