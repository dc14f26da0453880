//! Text output for the items of the bin and of backups, and for those whose audio is missing.

use std::collections::BTreeMap;

use autoradio_proto::admin::{ItemInfo, ListMissingReply};
use autoradio_text::{sanitize, shell, size};

use crate::base::{
    calendar::Calendar,
    output::{
        OutputStyle,
        table::{Column, table},
        units::plural,
    },
};

/// The most items that a question names.
const NAMED_MAX: usize = 10;

fn noun(kind: &str) -> &str {
    match kind {
        "dj" => "DJ",
        "dns" => "DNS name",
        "api-token" => "API token",
        other => other,
    }
}

/// Such as `show Jazz on /live.mp3`.
fn label(item: &ItemInfo) -> String {
    let place = if item.mount.is_empty() { String::new() } else { format!(" on {}", item.mount) };
    let name = if item.name == item.kind { String::new() } else { format!(" {}", item.name) };
    sanitize::line(&format!("{}{name}{place}", noun(&item.kind)))
}

/// Such as `1 playlist, 12 tracks (40 MB)`.
fn totals(items: &[ItemInfo]) -> String {
    let mut counts = BTreeMap::<_, usize>::new();
    items.iter().for_each(|item| *counts.entry(noun(&item.kind)).or_default() += 1);
    let counts =
        Vec::from_iter(counts.into_iter().map(|(noun, count)| plural(count, &sanitize::line(noun)))).join(", ");
    match items.iter().map(|item| item.bytes).sum() {
        0 => counts,
        bytes => format!("{counts} ({})", size::show(bytes)),
    }
}

/// The result of `bin list`.
pub(crate) fn bin(items: &[ItemInfo], is_filtered: bool, calendar: &Calendar, style: OutputStyle) -> String {
    if items.is_empty() {
        return if is_filtered { "Nothing in the bin matches.\n" } else { "The bin is empty.\n" }.into();
    }
    let columns = [
        ("KIND", Column::Text),
        ("NAME", Column::Truncated),
        ("MOUNT", Column::Truncated),
        ("DELETED", Column::Text),
        ("BY", Column::Truncated),
        ("KEPT UNTIL", Column::Text),
        ("ID", Column::Text),
    ];
    let part = |time_ms: u64, length: usize| calendar.local(time_ms).chars().take(length).collect::<String>();
    let row = |item: &ItemInfo| {
        let deleted = item.deleted_ms.map(|ms| part(ms, "2026-12-27 14:00".len())).unwrap_or_default();
        let until = item.expires_ms.map_or_else(|| "for ever".into(), |ms| part(ms, "2026-12-27".len()));
        vec![
            if item.is_earlier_version { "earlier version".into() } else { item.kind.clone() },
            item.name.clone(),
            item.mount.clone(),
            deleted,
            item.deleted_by.clone(),
            until,
            item.id.clone(),
        ]
    };
    let out = table(style, &columns, items.iter().map(row).collect());
    format!("{out}\nIn total: {}. To bring an item back: radioctl bin restore NAME\n", totals(items))
}

/// Names each item under its result.
pub(crate) fn results(items: &[ItemInfo], is_dry_run: bool, style: OutputStyle) -> String {
    let groups = [
        ("restored", "Restored", "Would restore"),
        ("skipped", "Skipped", "Would skip"),
        ("failed", "Could not restore", "Cannot restore"),
    ];
    let mut out = String::new();
    for (state, done, planned) in groups {
        let line = |item: &ItemInfo| {
            let notes = if item.notes.is_empty() { String::new() } else { format!(": {}", item.notes.join("; ")) };
            format!("  {}\n", style.wrap(&(label(item) + &sanitize::line(&notes)), 4))
        };
        let lines = String::from_iter(items.iter().filter(|item| item.state == state).map(line));
        if !lines.is_empty() {
            out += &format!("{}:\n{lines}", if is_dry_run { planned } else { done });
        }
    }
    out
}

/// The result of `bin restore`.
pub(crate) fn restored_items(items: &[ItemInfo], is_dry_run: bool, style: OutputStyle) -> String {
    if items.is_empty() { "Nothing in the bin matches.\n".into() } else { results(items, is_dry_run, style) }
}

/// Names what `bin empty` deletes.
pub(crate) fn emptying_question(items: &[ItemInfo]) -> String {
    let mut out = String::from_iter(items.iter().take(NAMED_MAX).map(|item| format!("  {}\n", label(item))));
    out.extend((items.len() > NAMED_MAX).then(|| format!("  … and {} more\n", items.len() - NAMED_MAX)));
    format!("{out}Delete {} for good?", totals(items))
}

/// The result of `bin empty`.
pub(crate) fn emptied(items: &[ItemInfo]) -> String {
    if items.is_empty() {
        "The bin has nothing to delete.\n".into()
    } else {
        format!("Deleted {} for good.\n", totals(items))
    }
}

/// The result of `library missing`.
pub(crate) fn missing_audio(reply: &ListMissingReply, style: OutputStyle) -> String {
    if reply.items.is_empty() {
        return "Every track and episode has its audio.\n".into();
    }
    let columns = [("KIND", Column::Text), ("NAME", Column::Text), ("MOUNT", Column::Truncated)];
    let row = |item: &ItemInfo| vec![item.kind.clone(), item.name.clone(), item.mount.clone()];
    let mut out = table(style, &columns, reply.items.iter().map(row).collect());
    out += &format!("\nNo reachable node has the audio of {}. To get it back:\n", totals(&reply.items));
    let place =
        if reply.backup_place.is_empty() { "PLACE".into() } else { shell::quote(&reply.backup_place).to_string() };
    let nodes = (!reply.unreachable_nodes.is_empty())
        .then(|| format!("Start the unreachable nodes, which may have it: {}", reply.unreachable_nodes.join(", ")));
    let others = [
        format!("Copy it from a backup: radioctl restore --from {place} --data-only"),
        "Upload the same files again with radioctl library add, or radioctl episode replace".into(),
    ];
    out.extend(nodes.into_iter().chain(others).map(|way| format!("- {}\n", sanitize::line(&way))));
    out + "To give a track up, run radioctl library delete.\n"
}
