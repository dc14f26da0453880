//! Waits until the other nodes have the data of a node that is leaving. Their repair tasks do the copying.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_placement::{nodes::eligibility::is_alive, status::data_copies::FILE_COPIES};
use autoradio_proto::peer::recording_request::What;
use autoradio_text::{duration, size};
use tokio::time::sleep;

use crate::{
    DataError, File, Files, Kind,
    data::{HAND_OVER_STALL, Progress, leaving_nodes},
    layout::{Day, Group, around},
    rules::copies::{Holder, Stored},
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The other members that count.
#[derive(Default, PartialEq)]
struct Takers {
    /// Those that are reachable and stay.
    staying: BTreeSet<NodeId>,
    /// The number of copies to wait for. It is 1 if at most one node can store files.
    wanted: usize,
}

struct HandOver<'a, K: Kind> {
    files: &'a Files<K>,
    takers: Takers,
    /// The digest of each day that is handed over.
    done: BTreeMap<(Group, Day), u64>,
    /// The files on other nodes that were checked, by day.
    verified: BTreeMap<(Group, Day), BTreeSet<K::File>>,
    last_error: Option<DataError>,
}

pub(super) async fn run<K: Kind>(files: &Files<K>, progress: &Progress) -> Result<(), DataError> {
    let (takers, done, verified) = Default::default();
    let mut state = HandOver { files, takers, done, verified, last_error: None };
    let (mut least_bytes, mut advanced_at) = (u64::MAX, Instant::now());
    progress.begin(format!("checking the copies of the {}", K::NAME));
    loop {
        let (lacking_bytes, total_bytes) = state.pass().await?;
        if lacking_bytes == 0 {
            return Ok(());
        }
        progress.bytes(format!("handing over the {}", K::NAME), total_bytes.saturating_sub(lacking_bytes), total_bytes);
        if lacking_bytes < least_bytes {
            (least_bytes, advanced_at) = (lacking_bytes, Instant::now());
        } else if advanced_at.elapsed() > HAND_OVER_STALL {
            let cause = state.last_error.map(|error| format!(" ({error})")).unwrap_or_default();
            return Err(DataError::Blocked(format!(
                "the other nodes lack {} of this node's {}, and have copied nothing for {}{cause}",
                size::show(lacking_bytes),
                K::NAME,
                duration::show(HAND_OVER_STALL),
            )));
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl<K: Kind> HandOver<'_, K> {
    /// Examines the days that are not handed over yet. Returns the bytes that lack copies, and the bytes in all.
    async fn pass(&mut self) -> Result<(u64, u64), DataError> {
        let (files, summary) = (self.files, self.files.refresh_summary().await?);
        files.survey().await;
        let (view, leaving, unable) = (files.ctx.view.now(), leaving_nodes(&files.ctx.raft), files.unable_nodes());
        let stays = |node: &NodeId| *node != view.me && is_alive(&view, *node) && !leaving.contains(node);
        let staying: BTreeSet<_> = view.catalog.members.keys().copied().filter(stays).collect();
        let takers = Takers { wanted: staying.difference(&unable).count().clamp(1, FILE_COPIES), staying };
        if takers != self.takers {
            (self.takers, self.done, self.verified) = (takers, BTreeMap::new(), BTreeMap::new());
        }
        let (mut lacking_bytes, mut total_bytes) = (0_u64, 0_u64);
        for (group, days) in summary.iter() {
            for (day, own) in days {
                let key = (group.clone(), *day);
                let is_done = self.done.get(&key) == Some(&own.digest);
                let bytes = if is_done { 0 } else { self.lacking_bytes(group, *day).await? };
                if bytes == 0 {
                    self.verified.remove(&key);
                    self.done.insert(key, own.digest);
                }
                lacking_bytes = lacking_bytes.saturating_add(bytes);
                total_bytes = total_bytes.saturating_add(own.bytes.max(bytes));
            }
        }
        Ok((lacking_bytes, total_bytes))
    }

    async fn lacking_bytes(&mut self, group: &Group, day: Day) -> Result<u64, DataError> {
        let files = self.files;
        let own = files.list(Holder::Node(files.me()), group, day..=day).await?;
        let (own, mut others) = (own.into_iter().map(|it| it.file).collect::<Vec<_>>(), Vec::new());
        for holder in files.likely_holders(group) {
            if matches!(holder, Holder::Node(node) if self.takers.staying.contains(&node)) {
                match files.list(holder, group, around(day)).await {
                    Ok(listed) => others.extend(listed),
                    Err(error) => self.last_error = Some(error),
                }
            }
        }
        if self.takers.wanted == 1 {
            others = self.intact(group, day, &own, others).await;
        }
        let holdings = files.holdings(group, &K::policy(files, group), &own, &others).await;
        Ok(holdings.lacking_bytes(self.takers.wanted, |_| true))
    }

    /// Has the other node check the copies that will be the only ones. It sets a damaged one aside, and copies it again.
    async fn intact(
        &mut self,
        group: &Group,
        day: Day,
        own: &[K::File],
        others: Vec<Stored<K::File>>,
    ) -> Vec<Stored<K::File>> {
        let (verified, mut intact) = (self.verified.entry((group.clone(), day)).or_default(), Vec::new());
        for copy in others {
            let is_needed = !copy.file.is_open() && own.iter().any(|file| file.extent().overlaps(copy.file.extent()));
            if let Holder::Node(node) = copy.holder
                && is_needed
                && !verified.contains(&copy.file)
            {
                if let Err(error) = self.files.call(node, group.as_str(), What::Verify(copy.file.to_string())).await {
                    self.last_error = Some(error);
                    continue;
                }
                verified.insert(copy.file);
            }
            intact.push(copy);
        }
        intact
    }
}
