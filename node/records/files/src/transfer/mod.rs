//! The handover of files when a node leaves, and their backup and restore.

mod backup;
mod gather;
mod hand_over;
mod restore;

use std::collections::BTreeSet;

use autoradio_machine::NodeId;
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_text::size;

use crate::{
    DataError, File, Files, Kind, ObjectStore, Policy,
    data::{Dataset, Gap, Loss, Progress, TransferScope, Transferred},
    layout::{Group, around, timestamp},
    node_name,
    rules::{
        copies::{Holder, Stored},
        deletion::Rules,
        holdings::{Holdings, stranded},
    },
};

/// The most groups that a message names.
const NAMED_GROUPS_MAX: usize = 5;
/// No file stays open for longer.
const OPEN_FILE_MS: u64 = 600_000;

impl<K: Kind> Files<K> {
    /// Works out where else the data of some local files of one day is. Files that are about to expire are left out.
    pub(crate) async fn holdings(
        &self,
        group: &Group,
        policy: &K::Policy,
        own: &[K::File],
        others: &[Stored<K::File>],
    ) -> Holdings {
        let current_ms = self.ctx.guard.time().current_ms();
        let own: Vec<_> = own.iter().filter(|file| policy.expiry_ms(file) > current_ms).copied().collect();
        let holdings = Holdings::of(group, &own, others);
        let archivable = own.iter().find(|file| !file.is_open() && !file.is_temporary());
        let is_short = holdings.lacking_bytes(1, |_| true) > 0 && !self.health.with(|it| it.has_archive_failure);
        let Some(day) = archivable.map(File::day).filter(|_| is_short) else { return holdings };
        // If the archive fails, its copies do not count. The archiver reports the failure.
        let archived = self.list(Holder::Archive, group, around(day)).await.unwrap_or_default();
        Holdings::of(group, &own, &[others, &archived].concat())
    }
}

#[async_trait::async_trait]
impl<K: Kind> Dataset for Files<K> {
    fn name(&self) -> &'static str {
        K::NAME
    }

    fn rules(&self) -> Rules {
        K::rules(self)
    }

    async fn hand_over(&self, progress: &Progress) -> Result<(), DataError> {
        hand_over::run(self, progress).await
    }

    async fn losses(&self, gone: &BTreeSet<NodeId>) -> Vec<Loss> {
        self.survey().await;
        let (view, peers, own) = (self.ctx.view.now(), self.peers(), self.count.with(|count| count.clone()));
        let remains = |node| view.catalog.members.contains_key(&node) && !gone.contains(&node) && is_alive(&view, node);
        let known = gone.iter().filter_map(|node| match peers.get(node) {
            None if *node == view.me => Some((*node, &*own.holdings)),
            peer => Some((*node, &*peer?.holdings)),
        });
        let (lost, mut losses) = (stranded(known, remains), Vec::new());
        let names = |nodes: &[NodeId]| nodes.iter().map(|node| node_name(&view, *node)).collect::<Vec<_>>().join(", ");
        if lost.bytes > 0 {
            let (from_ms, until_ms) = lost.time_ms;
            let named: Vec<_> = lost.groups.iter().take(NAMED_GROUPS_MAX).map(Group::as_str).collect();
            let more = if lost.groups.len() > named.len() { " and others" } else { "" };
            let (amount, from, until) = (size::show(lost.bytes), timestamp(from_ms), timestamp(until_ms));
            let what = match K::HAS_NAMED_GROUPS {
                true => format!("{amount} of {} of {}{more} between {from} and {until}", K::NAME, named.join(", ")),
                false => format!("{amount} of {} that were added between {from} and {until}", K::NAME),
            };
            let reason = format!("their only copy was on {}", names(&Vec::from_iter(gone.iter().copied())));
            let groups = lost.groups.iter().map(ToString::to_string).collect();
            // An open file has grown since it was counted.
            let until_ms = until_ms.saturating_add(OPEN_FILE_MS).min(self.now_ms()).max(until_ms);
            let gap = Gap { groups, lost_ms: self.now_ms(), ..Gap::new(K::NAME, from_ms, until_ms, reason) };
            losses.push(Loss { what: Some(what), gap });
        }
        let unknown: Vec<_> = gone.iter().copied().filter(|node| self.is_uncounted(*node)).collect();
        if !unknown.is_empty() {
            let names = names(&unknown);
            let what = format!("any {} that only {names} has (this node has no count of their copies)", K::NAME);
            let reason = format!("{names} was given up before its copies were counted");
            losses.push(Loss { what: Some(what), gap: Gap::new(K::NAME, 0, self.now_ms(), reason) });
        }
        // A node that is cut off keeps recording what it plays.
        let groups: Vec<_> = K::written_groups(self).iter().map(ToString::to_string).collect();
        for node in gone.iter().filter(|node| !groups.is_empty() && !is_alive(&view, **node)) {
            let Some(report) = view.loads.get(node) else { continue };
            let (name, now_ms) = (node_name(&view, *node), self.now_ms());
            let reason = format!("{name} was unreachable then, and was given up");
            let gap = Gap::new(K::NAME, now_ms.saturating_sub(report.age_ms), now_ms, reason);
            losses.push(Loss { what: None, gap: Gap { groups: groups.clone(), node: name, ..gap } });
        }
        losses
    }

    async fn gather(&self, progress: &Progress) -> Result<(), DataError> {
        gather::run(self, progress).await
    }

    async fn back_up(
        &self,
        to: &dyn ObjectStore,
        scope: &TransferScope,
        progress: &Progress,
    ) -> Result<Transferred, DataError> {
        let mut result = backup::run(self, to, scope, progress).await?;
        // The caller knows exactly which series it needs, and checks that the backup has them.
        if scope.series.is_some() {
            return Ok(result);
        }
        let view = self.ctx.view.now();
        let absent = view.catalog.members.keys().copied().filter(|node| !is_alive(&view, *node)).collect();
        let missing = self.losses(&absent).await.into_iter().filter_map(|loss| loss.what);
        result.problems.extend(missing.map(|what| format!("a node is unreachable, so the backup may lack {what}")));
        Ok(result)
    }

    async fn restore(
        &self,
        from: &dyn ObjectStore,
        scope: &TransferScope,
        progress: &Progress,
    ) -> Result<Transferred, DataError> {
        restore::run(self, from, scope, progress).await
    }
}

impl TransferScope {
    /// Whether a file is needed. `trusted_ms` is the time by which files expire.
    fn needs<F: File>(&self, file: &F, policy: &impl Policy<F>, trusted_ms: u64) -> bool {
        match &self.series {
            Some(series) => series.contains(&file.extent().series),
            None => policy.expiry_ms(file) > trusted_ms,
        }
    }
}
