//! JSON output of the items in the bin.

use autoradio_proto::admin::ItemInfo;
use serde_json::{Value, json};

use crate::base::output::json::non_empty;

pub(crate) fn items(items: &[ItemInfo]) -> Value {
    let item = |it: &ItemInfo| {
        json!({
            "id": it.id,
            "kind": it.kind,
            "mount": non_empty(it.mount.clone()),
            "name": it.name,
            "bytes": it.bytes,
            "deleted_ms": it.deleted_ms,
            "deleted_by": non_empty(it.deleted_by.clone()),
            "expires_ms": it.expires_ms,
            "state": non_empty(it.state.clone()),
            "notes": it.notes,
            "is_earlier_version": it.is_earlier_version,
        })
    };
    items.iter().map(item).collect()
}
