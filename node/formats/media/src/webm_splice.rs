//! Splices WebM streams by rewriting the time codes of their clusters.
//!
//! Time codes continue even after a new header. A segment may start at any time, as it does for every late listener.
//! Players that skip the second header, such as ffmpeg and mpv, would otherwise see time go backwards.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{
    Container, Cut, FrameKind, MountLog,
    splice::SpliceKind,
    video::timeline::Timeline,
    webm::{cluster, setup::Setup},
};

#[cfg(test)]
mod tests;

/// Splices WebM streams: drops a new header if its tracks are unchanged, and continues the time codes from the last
/// cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct WebmSplice {
    /// Whether the log was empty when the epoch began.
    first: bool,
    joint: Option<SpliceKind>,
    /// The stream parameters from the current header.
    chain: Option<Setup>,
    /// The end time of the last cluster, in ticks.
    end: Option<i64>,
    /// Added to each time code.
    offset: i64,
    /// Whether a header has arrived and its first cluster is still to come.
    begins: bool,
    /// Set if the stream has video. It then moves the clusters, instead of `offset`.
    #[serde(default)]
    video: Option<Timeline>,
}

impl WebmSplice {
    pub(crate) fn new(joint: SpliceKind, log: &MountLog) -> Self {
        let newest = log.newest().filter(|_| joint == SpliceKind::Continued);
        let chain = newest.and_then(|newest| log.header_for(newest)).and_then(|header| Setup::of_header(&header.data));
        let end = chain.as_ref().and_then(|chain| end_of_log(log, chain));
        let video = newest.and_then(|_| Timeline::after(log));
        Self { first: joint == SpliceKind::First, joint: None, chain, end, offset: 0, begins: false, video }
    }

    pub(crate) fn skip(&mut self, time: Duration) {
        self.video.iter_mut().for_each(|timeline| timeline.skip(time));
    }

    pub(crate) fn push(&mut self, cut: Cut) -> Vec<Cut> {
        match (cut.kind, &mut self.video) {
            (FrameKind::Header, _) => self.header(cut),
            (_, Some(timeline)) => timeline.push(cut),
            (_, None) => vec![self.cluster(cut)],
        }
    }

    pub(crate) fn joint(&self) -> Option<SpliceKind> {
        self.joint
    }

    fn header(&mut self, cut: Cut) -> Vec<Cut> {
        let setup = Setup::of_header(&cut.data);
        self.begins = true;
        if setup.is_some() && setup == self.chain {
            self.joint.get_or_insert(SpliceKind::Continued);
            self.video.iter_mut().for_each(|timeline| timeline.begin(cut.data.clone()));
            return Vec::new();
        }
        self.joint.get_or_insert(if self.first { SpliceKind::First } else { SpliceKind::NewChain });
        let end = self.video.as_ref().and_then(Timeline::end).max(self.end).zip(self.chain.as_ref());
        self.end = end.zip(setup.as_ref()).map(|((end, from), to)| to.ticks_of(end, from));
        (self.chain, self.video) = (setup, Timeline::new(Container::WebM, cut.data.clone(), self.end));
        vec![cut]
    }

    fn cluster(&mut self, cut: Cut) -> Cut {
        let Some(time) = cluster::time(&cut.data) else { return cut };
        if std::mem::take(&mut self.begins) {
            let earliest = time.saturating_add(cluster::time_range(&cut.data).0);
            self.offset = self.end.map_or(0, |end| end.saturating_sub(earliest));
        }
        let time = time.saturating_add(self.offset).max(0);
        if let Some(setup) = &self.chain {
            let end = end(time, &cut.data, cut.duration_us, setup);
            // Clusters may overlap when one track runs ahead of another, so keep the later end.
            self.end = Some(self.end.map_or(end, |before| before.max(end)));
        }
        if self.offset == 0 {
            return cut;
        }
        Cut { data: cluster::with_time(&cut.data, time), ..cut }
    }
}

/// Returns the end time of the log's last cluster, in ticks of the current chain. If the current chain has only a
/// header so far, the last cluster belongs to the previous chain.
fn end_of_log(log: &MountLog, chain: &Setup) -> Option<i64> {
    let last = log.frames().rfind(|frame| frame.kind.is_media())?;
    let time = cluster::time(&last.data)?;
    let setup = log.header_for(last.position).and_then(|header| Setup::of_header(&header.data))?;
    Some(chain.ticks_of(end(time, &last.data, last.duration_us, &setup), &setup))
}

/// Returns a cluster's end time: its time plus its duration, but at least one tick after its latest block.
pub(crate) fn end(time: i64, data: &[u8], duration_us: u32, setup: &Setup) -> i64 {
    let ticks = setup.ticks(duration_us.into()).max(cluster::time_range(data).1 + 1);
    time.saturating_add(ticks)
}
