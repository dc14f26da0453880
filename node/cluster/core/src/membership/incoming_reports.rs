//! Receives the load reports of one node and responds to each.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use autoradio_machine::NodeId;
use autoradio_placement::{Load, reports::load_change::LoadChange};
use autoradio_proto::peer::{LoadReport, ReportReply};
use bytes::Bytes;
use tokio_stream::Stream;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tonic::{Status, Streaming};

use super::removed_member;
use crate::{peer::Loads, raft::RaftHandle};

/// Stream of responses to incoming load reports. It ends when the reports end or this node stops.
pub(crate) struct ReportReceiver {
    from: NodeId,
    reports: Streaming<LoadReport>,
    raft: RaftHandle,
    loads: Loads,
    /// The last load received, to which the next delta report is applied.
    last: Option<Arc<Load>>,
    stop: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl ReportReceiver {
    pub(crate) fn new(
        from: NodeId,
        reports: Streaming<LoadReport>,
        raft: RaftHandle,
        loads: Loads,
        stop: CancellationToken,
    ) -> Self {
        Self { from, reports, raft, loads, last: None, stop: Box::pin(stop.cancelled_owned()) }
    }

    fn handle(&mut self, report: &LoadReport) -> Result<ReportReply, Status> {
        let from = self.from;
        removed_member::refuse(&self.raft, from)?;
        if report.node_id != from {
            return Err(Status::invalid_argument(format!("node {from:x} sent a report for node {:x}", report.node_id)));
        }
        let load = Arc::new(read(report, self.last.as_deref())?);
        self.last = Some(load.clone());
        self.loads.put(from, load);
        let (seen, has_twin) = self.loads.copy_detector().record(from, report.instance, report.echo);
        if has_twin {
            tracing::error!(
                node = %format_args!("{from:x}"),
                "two processes are running as this node because its data folder was copied; both will be told to exit"
            );
        }
        Ok(ReportReply { seen, has_twin, unreached: self.unreached() })
    }

    /// The nodes that this node cannot reach, as JSON. The list may include the node that sent the report, because a
    /// link can fail in just one direction.
    fn unreached(&self) -> Bytes {
        let unreached = self.raft.peers().reachability().unreached();
        if unreached.is_empty() {
            return Bytes::new();
        }
        serde_json::to_vec(&unreached).expect("strings and numbers always serialize").into()
    }
}

/// Decodes a report, which is either complete or a delta against `last`.
fn read(report: &LoadReport, last: Option<&Load>) -> Result<Load, Status> {
    let unreadable = |error: serde_json::Error| Status::invalid_argument(format!("invalid load report: {error}"));
    let Some(after) = report.after else { return serde_json::from_slice(&report.load).map_err(unreadable) };
    let change: LoadChange = serde_json::from_slice(&report.load).map_err(unreadable)?;
    let before = last.filter(|last| last.sequence == after);
    let before =
        before.ok_or_else(|| Status::aborted("the previous load report is missing; restart the report stream"))?;
    Ok(change.apply(before))
}

impl Stream for ReportReceiver {
    type Item = Result<ReportReply, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.stop.as_mut().poll(cx).is_ready() {
            return Poll::Ready(None);
        }
        match Pin::new(&mut self.reports).poll_next(cx) {
            Poll::Ready(Some(Ok(report))) => Poll::Ready(Some(self.handle(&report))),
            Poll::Ready(Some(Err(status))) => Poll::Ready(Some(Err(status))),
            Poll::Ready(None) => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::OwnLoad;

    #[test]
    fn delta_needs_the_previous_report() {
        let load = |sequence, listeners| Arc::new(Load { sequence, listeners, ..Load::default() });
        let (first, second) = (load(4, 1), load(5, 2));
        let sent = OwnLoad::default().followed_by(first.clone()).followed_by(second.clone());
        let report = |last| {
            let (load, after) = sent.payload_after(last);
            LoadReport { load, after, ..LoadReport::default() }
        };
        assert_eq!(read(&report(Some(4)), Some(&first)).unwrap(), *second);
        assert_eq!(read(&report(None), None).unwrap(), *second);
        for missing in [None, Some(&*second)] {
            assert_eq!(read(&report(Some(4)), missing).unwrap_err().code(), tonic::Code::Aborted);
        }
        let bad = LoadReport { load: "{".into(), ..LoadReport::default() };
        assert!(read(&bad, None).is_err());
    }
}
