//! Looks after this node's disk: updates the summary, measures the room, and finds and reports damage.

use std::sync::Arc;

use super::scrub::Scrubber;
use crate::{DataError, Files, Kind, Notice};

pub(super) async fn run<K: Kind>(files: &Arc<Files<K>>) {
    let (mut scrubber, mut damage, mut failure) = (Scrubber::default(), Notice::default(), Notice::default());
    loop {
        let result = round(files, &mut scrubber, &mut damage).await;
        let text = |error| format!("cannot check the {}: {error}; check the disk of the data folder", K::NAME);
        failure.set(&files.ctx.problems, result.err().map(text));
        files.next_round().await;
    }
}

async fn round<K: Kind>(
    files: &Arc<Files<K>>,
    scrubber: &mut Scrubber<K::File>,
    damage: &mut Notice,
) -> Result<(), DataError> {
    let (summary, for_thread, mut moved) = (files.refresh_summary().await?, files.clone(), std::mem::take(scrubber));
    let stored_bytes =
        summary.values().flat_map(|days| days.values()).map(|day| day.bytes).fold(0, u64::saturating_add);
    files.metrics.stored_bytes.set(i64::try_from(stored_bytes).unwrap_or(i64::MAX));
    let checks = files.on_disk(move |folder| {
        for_thread.measure_room()?;
        let scrubbed = moved.step(folder, &summary, stored_bytes);
        folder.sweep_damaged().map(|damaged| (moved, scrubbed, damaged))
    });
    let (returned, scrubbed, damaged) = checks.await?;
    *scrubber = returned;
    let text = || {
        format!(
            "{damaged} damaged {name} were set aside and are refilled from other copies; check the disk, then \
             empty {name}/damaged in the data folder",
            name = K::NAME
        )
    };
    damage.set(&files.ctx.problems, (damaged > 0).then(text));
    scrubbed
}
