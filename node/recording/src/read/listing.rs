//! Builds the response of `radioctl recording list`.

use autoradio_machine::MountName;
use autoradio_proto::admin::{ListRecordingsReply, RecordingGap, RecordingSpan};

use super::locate::{all_holders, locate};
use crate::{
    file_name::timestamp,
    rules::{
        copies::Holder,
        retention::Settings,
        spans::{Span, summarize},
    },
    shared::{Shared, node_name},
};

/// Maximum number of spans in a response. Only a source that keeps disconnecting causes so many.
const SPANS_MAX: usize = 20_000;

pub(crate) async fn list(shared: &Shared, mount: &MountName, from_ms: u64, until_ms: u64) -> ListRecordingsReply {
    let mut found = locate(shared, &all_holders(shared), mount, from_ms, until_ms).await;
    let (mut spans, mut gaps) = summarize(&found.runs, from_ms, until_ms);
    if let Some(end_ms) = spans.get(SPANS_MAX).map(|first_omitted| first_omitted.from_ms) {
        spans.truncate(SPANS_MAX);
        gaps.retain(|(from_ms, _)| *from_ms < end_ms);
        found.warnings.push(format!("only {SPANS_MAX} spans are listed; continue with --from {}", timestamp(end_ms)));
    }
    let view = shared.ctx.view.now();
    let describe = |span: Span| {
        let name = |holder: &Holder| match holder {
            Holder::Node(node) => Some(node_name(&view, *node)),
            Holder::Archive => None,
        };
        let mut nodes: Vec<_> = span.holders.iter().filter_map(name).collect();
        nodes.sort_unstable();
        RecordingSpan {
            from_ms: span.from_ms,
            until_ms: span.until_ms,
            bytes: span.bytes,
            nodes,
            is_archived: span.holders.contains(&Holder::Archive),
            copies: u32::try_from(span.holders.len()).unwrap_or(u32::MAX),
        }
    };
    ListRecordingsReply {
        spans: spans.into_iter().map(describe).collect(),
        gaps: gaps.into_iter().map(|(from_ms, until_ms)| RecordingGap { from_ms, until_ms }).collect(),
        shows: Vec::new(),
        warnings: found.warnings,
        keep_s: Settings::lookup(&shared.ctx.raft.catalog(), mount).record_s,
    }
}
