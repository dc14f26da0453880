//! Builds the response of `radioctl recording list`.

use autoradio_files::{Kind, Policy, layout::timestamp, node_name, rules::copies::Holder};
use autoradio_machine::{MountName, Recording};
use autoradio_proto::admin::{ListRecordingsReply, RecordingGap, RecordingSpan};

use super::locate::{SourceFilter, all_holders, locate};
use crate::{
    kind::{Recorded, StoredFile},
    rules::{
        retention::Settings,
        spans::{Span, summarize},
    },
    shared::Shared,
};

/// Maximum number of spans in a response. Only a source that keeps disconnecting causes so many.
const SPANS_MAX: usize = 20_000;

pub(crate) async fn list(
    shared: &Shared,
    mount: &MountName,
    (from_ms, until_ms): (u64, u64),
    filter: SourceFilter<'_>,
) -> ListRecordingsReply {
    let mut found = locate(shared, &all_holders(shared), mount, (from_ms, until_ms), filter).await;
    let catalog = shared.ctx.raft.catalog();
    let earlier_id = |recording: Recording| (!catalog.owns(mount, recording)).then_some(recording.mount_id);
    let (mut spans, mut gaps) = summarize(&found.runs, from_ms, until_ms, earlier_id);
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
            earlier_mount_id: span.earlier_id.map(|id| id.to_string()).unwrap_or_default(),
        }
    };
    ListRecordingsReply {
        spans: spans.into_iter().map(describe).collect(),
        gaps: gaps.into_iter().map(|(from_ms, until_ms)| RecordingGap { from_ms, until_ms }).collect(),
        shows: Vec::new(),
        warnings: found.warnings,
        keep_s: Settings::lookup(&catalog, mount).record_s,
    }
}

pub(crate) async fn expiring_bytes(shared: &Shared, mount: &MountName, time_ms: u64) -> u64 {
    let mut runs = locate(shared, &all_holders(shared), mount, (0, time_ms), &|_, _| true).await.runs;
    let mut policy = Recorded::policy(shared, mount);
    runs.last().into_iter().flat_map(|run| run.files.last()).for_each(|newest| policy.note(&newest.file));
    let expires = |StoredFile { file, .. }: &StoredFile| {
        policy.of(file.mount_id).confirmed().expiry_ms(file.end_ms, file.keep_s) <= time_ms
    };
    runs.iter_mut().for_each(|run| run.files.retain(expires));
    summarize(&runs, 0, u64::MAX, |_| None).0.iter().map(|span| span.bytes).fold(0, u64::saturating_add)
}
