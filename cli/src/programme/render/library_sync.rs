//! Text output of `library sync`.

use std::collections::BTreeMap;

use autoradio_text::sanitize;

use super::library::NAMED_MAX;
use crate::{
    base::output::units::plural,
    programme::library::sync_summary::{KeepReason, SyncSummary},
};

/// One line for each change, and the totals.
pub(crate) fn synchronized(summary: &SyncSummary) -> String {
    let moved = Vec::from_iter(summary.moved.iter().map(|it| format!("{} -> {}", it.from, it.to)));
    let (mut out, mut totals) = (String::new(), Vec::new());
    for (verb, paths) in [
        ("moved", &moved),
        ("added", &summary.added),
        ("replaced", &summary.replaced),
        ("removed", &summary.removed),
        ("deleted", &summary.deleted),
    ] {
        out.extend(paths.iter().map(|path| format!("{verb:8}  {}\n", sanitize::line(path))));
        totals.extend((!paths.is_empty()).then(|| format!("{} {verb}", paths.len())));
    }
    totals.push(format!("{} unchanged", summary.unchanged));
    totals.extend((!summary.failed.is_empty()).then(|| format!("{} failed", summary.failed.len())));
    out += &format!("{}.\n", totals.join(", "));
    if let Some(first) = summary.waiting.first() {
        let files = plural(summary.waiting.len(), "file");
        out += &format!("Left {files} for later that may still be written, such as {}.\n", sanitize::line(first));
    }
    out += &kept(summary);
    if summary.dry_run {
        out += "This was a dry run, so nothing was changed.\n";
    } else if !summary.deleted.is_empty() {
        out += "Deleted tracks are in the bin. To undo, see radioctl bin list and radioctl bin restore.\n";
    }
    out
}

fn kept(summary: &SyncSummary) -> String {
    let mut by_reason = BTreeMap::new();
    for kept in &summary.kept {
        by_reason.entry(kept.reason).or_insert((0_usize, &kept.path)).0 += 1;
    }
    let line = |(reason, (count, example)): (KeepReason, (usize, &String))| {
        let why = match reason {
            KeepReason::Unreadable => "nothing is deleted while a file or folder cannot be read",
            KeepReason::EmptyFolder => {
                "an empty folder may be a share that is not mounted. If it is not, remove the empty folder"
            }
            KeepReason::MayBeMoving => "the files may be on their way to another place. A later pass decides",
            KeepReason::TooMany => {
                "that is too many to delete unattended. Check the folder, and run the command without --yes and \
                 --watch, or with a higher --max-delete"
            }
        };
        format!("Kept {} without a file, such as {}: {why}.\n", plural(count, "track"), sanitize::line(example))
    };
    by_reason.into_iter().map(line).collect()
}

/// Names the paths that have lost their files. `deleted` is the number of tracks that lie nowhere else.
pub(crate) fn removal_question(paths: &[&String], deleted: usize) -> String {
    let mut out: String = paths.iter().take(NAMED_MAX).map(|path| format!("  {}\n", sanitize::line(path))).collect();
    if paths.len() > NAMED_MAX {
        out += &format!("  … and {} more, which --dry-run lists\n", paths.len() - NAMED_MAX);
    }
    match deleted {
        0 => out + "These paths have no file. Remove them? Their tracks stay in other places.",
        _ => format!(
            "{out}These paths have no file. Remove them, and delete {} from the library and from all playlists?",
            plural(deleted, "track")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::programme::library::sync_summary::{Kept, Move};

    #[test]
    fn summary_names_changes_and_what_was_held_back() {
        let summary = SyncSummary {
            dry_run: true,
            added: vec!["M/\u{1b}a.mp3".into()],
            moved: vec![Move { from: "M/b.mp3".into(), to: "M/c.mp3".into() }],
            unchanged: 7,
            kept: vec![Kept { path: "M/d.mp3".into(), reason: KeepReason::Unreadable }],
            ..SyncSummary::default()
        };
        assert_eq!(
            synchronized(&summary),
            "moved     M/b.mp3 -> M/c.mp3\nadded     M/\u{fffd}a.mp3\n1 moved, 1 added, 7 unchanged.\n\
             Kept 1 track without a file, such as M/d.mp3: nothing is deleted while a file or folder cannot be read.\n\
             This was a dry run, so nothing was changed.\n"
        );
    }
}
