//! Describes the entries that leave the bin. These texts are replicated state and must not change.

use serde_json::Value;

use super::Change;
use crate::{Event, EventKind, bin::BinId};

/// How many items an audit entry names.
const NAMES_MAX: usize = 3;

fn name(event: &Event) -> Option<String> {
    let entry: Value = serde_json::from_slice(&event.prev_kv.as_ref()?.value).ok()?;
    let (kind, item) = entry["item"].as_object()?.iter().next()?;
    let name =
        [&item["name"], &item["show"]["name"], &item["track"]["paths"][0]].into_iter().find_map(Value::as_str)?;
    Some(format!("{kind} {name}"))
}

/// One audit entry for all of them. If they were restored, another audit entry shows that.
pub(super) fn removal(events: &[Event]) -> Option<Change> {
    let removed = events.iter().filter(|it| it.kind == EventKind::Delete && BinId::of(&it.kv.key).is_some());
    let mut names = Vec::from_iter(removed.clone().take(NAMES_MAX).filter_map(name));
    let action = match removed.count() {
        0 => return None,
        1 => "item taken from the bin".into(),
        count => {
            names.extend((count > NAMES_MAX).then(|| "…".into()));
            format!("{count} items taken from the bin")
        }
    };
    Some(Change { action, target: names.join(", "), ..Change::default() })
}
