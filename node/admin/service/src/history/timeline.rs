//! Adds the changes of its time and the links to its recordings to a mount's timeline.

use std::ops::Range;

use autoradio_cluster::caller::Requester;
use autoradio_history::Replies;
use autoradio_machine::{Access, CallerIdentity, Machine, Mount, MountName};
use autoradio_proto::admin::{AuditEntry, TimelineEntry, TimelineReply, TimelineRequest};
use futures_util::{StreamExt, TryStreamExt, stream};
use tonic::Status;

use super::{add_warnings, recorded, recording_link};
use crate::{context::Context, error::from_refusal, mounts};

/// The recording of an outage includes this much of the audio before and after it.
const OUTAGE_CONTEXT_MS: u64 = 30_000;
/// The longest period of a link. A download can have 25 hours.
const LINK_MS_MAX: u64 = 24 * 3_600_000;
/// With the longest texts, a message with this many changes has less than 2 MiB.
const CHANGES_PER_MESSAGE: usize = 200;

/// Changes of logins do not affect what is on air. Their actions contain one of these words.
const LOGIN_WORDS: [&str; 5] = ["user", "role", "token", "console link", "auth "];

/// Decides which changes a caller sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reader {
    Owner,
    Operator,
    Viewer,
}

impl Reader {
    fn of(machine: &Machine, who: &CallerIdentity, mount: &MountName) -> Self {
        if machine.permit(who, Access::Root).is_ok() {
            Self::Owner
        } else if mounts::permit_change(machine, who, mount).is_ok() {
            Self::Operator
        } else {
            Self::Viewer
        }
    }
}

/// Whether a change belongs on the timeline of a mount, which may have been deleted.
fn is_shown(reader: Reader, change: &autoradio_machine::AuditEntry, name: &MountName, mount: Option<&Mount>) -> bool {
    let subject = change.target.split(' ').next().unwrap_or_default();
    let is_own_playlist = change.action.starts_with("playlist ")
        && mount.is_some_and(|mount| mount.playlist.iter().any(|it| it.name.to_string() == change.target));
    let is_input = || mount.is_some_and(|mount| mount.named_mounts().any(|input| input.as_str() == subject));
    match reader {
        Reader::Owner if subject.starts_with('/') => subject == name.as_str() || is_input(),
        Reader::Owner => LOGIN_WORDS.iter().all(|word| !change.action.contains(word)),
        Reader::Operator => subject == name.as_str() || is_own_playlist,
        Reader::Viewer => false,
    }
}

/// The changes within a period, oldest first.
fn changes(context: &Context, reader: Reader, name: &MountName, period: &Range<u64>) -> Vec<AuditEntry> {
    let catalog = context.raft.catalog();
    let mount = catalog.mounts.get(name).map(|mount| -> &Mount { mount });
    let shown = |entry: &autoradio_machine::AuditEntry| {
        let autoradio_machine::AuditEntry { seq, at_ms, who, from, action, target, old, new } = entry.redacted();
        let from = if reader == Reader::Owner { from } else { String::new() };
        AuditEntry { seq, at_ms, who, from, action, target, old, new }
    };
    let mut changes: Vec<_> = context.raft.read(|machine| {
        let within = machine.audit().filter(|entry| period.contains(&entry.at_ms));
        let (within, restored) = (Vec::from_iter(within), format!("mount {name}"));
        // The audit log has two entries for a restored mount, and the second is not about the mount alone.
        let is_restore = |at_ms| {
            within.iter().any(|it| it.at_ms == at_ms && it.action.ends_with("from the bin") && it.target == restored)
        };
        let entries = within.iter().filter(|entry| is_shown(reader, entry, name, mount)).map(|entry| shown(entry));
        let name_restore = |entry: AuditEntry| match entry.action.as_str() {
            "mount created" if is_restore(entry.at_ms) => AuditEntry { action: "mount restored".into(), ..entry },
            _ => entry,
        };
        entries.map(name_restore).collect()
    });
    changes.reverse();
    changes
}

/// The start and the end of the audio that an entry links to.
fn linked_period(entry: &TimelineEntry) -> (u64, u64) {
    let margin_ms = if entry.is_outage { OUTAGE_CONTEXT_MS } else { 0 };
    let from_ms = entry.from_ms.saturating_sub(margin_ms);
    (from_ms, entry.until_ms.saturating_add(margin_ms).min(from_ms.saturating_add(LINK_MS_MAX)))
}

pub(super) async fn read(
    context: &Context,
    asker: &Requester,
    mount: MountName,
    request: TimelineRequest,
) -> Result<Replies<TimelineReply>, Status> {
    let reader = context.raft.read_as(asker, |machine, who| Ok(Reader::of(machine, who, &mount))).await;
    let reader = reader.map_err(|refusal| from_refusal(&refusal))?;
    let replies = context.history.timeline(request.clone()).await?;
    if request.by_month {
        return Ok(replies);
    }
    let period = request.from_ms..if request.until_ms == 0 { u64::MAX } else { request.until_ms };
    let message = |changes: &[AuditEntry]| TimelineReply { changes: changes.to_vec(), ..TimelineReply::default() };
    let changes: Vec<_> = changes(context, reader, &mount, &period).chunks(CHANGES_PER_MESSAGE).map(message).collect();
    // An outage may have begun a day before the range.
    let recorded = recorded(context, &mount, request.from_ms.saturating_sub(LINK_MS_MAX), request.until_ms).await;
    let add_links = move |mut reply: TimelineReply| {
        let Some(recorded) = &recorded else { return reply };
        add_warnings(reply.coverage.as_mut(), recorded);
        for entry in reply.entries.iter_mut().filter(|entry| entry.kind != "idle") {
            let (from_ms, until_ms) = linked_period(entry);
            entry.recording = recording_link(&mount, &recorded.spans, from_ms, until_ms).unwrap_or_default();
        }
        reply
    };
    Ok(replies.map_ok(add_links).chain(stream::iter(changes).map(Ok)).boxed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_of_other_mounts_are_hidden_and_only_owners_see_those_of_the_cluster() {
        let name = MountName::parse("/a").unwrap();
        let readers = |target: &str| {
            let change = autoradio_machine::AuditEntry { target: target.into(), ..Default::default() };
            [Reader::Owner, Reader::Operator, Reader::Viewer].map(|reader| is_shown(reader, &change, &name, None))
        };
        assert_eq!((readers("/a"), readers("/a anna")), ([true, true, false], [true, true, false]));
        assert_eq!((readers("/ab"), readers("timezone")), ([false; 3], [true, false, false]));
    }

    #[test]
    fn link_surrounds_an_outage_and_fits_one_download() {
        let entry = |until_ms, is_outage| TimelineEntry { from_ms: 100_000, until_ms, is_outage, ..Default::default() };
        assert_eq!(linked_period(&entry(200_000, true)), (70_000, 230_000));
        assert_eq!(linked_period(&entry(u64::MAX, false)), (100_000, 100_000 + LINK_MS_MAX));
    }
}
