//! Removes the pictures that a download would send twice, because video resumes at a key frame after a fork.

use std::collections::VecDeque;

use autoradio_media::{Container, unspliced_packets};
use autoradio_proto::admin::{RecordedFrame, RecordedFrames, get_recording_reply::Item, recorded_frame::Kind};

/// How many responses [`trim`] needs. One holds about a second, so this covers four seconds on each side of a fork.
pub(super) const LOOKAHEAD_ITEMS: usize = 12;

fn batch(item: &Item) -> Option<&RecordedFrames> {
    if let Item::Frames(batch) = item { Some(batch) } else { None }
}

/// The frames from the item at `index` to the next start or gap.
fn branch(items: &VecDeque<Item>, index: usize) -> impl Iterator<Item = &RecordedFrame> {
    items.iter().skip(index).map_while(batch).flat_map(|batch| &batch.frames)
}

/// Returns the index of a branch's last key frame in the first item, and the index of the next branch's start.
/// That branch must begin with all frames from the key frame on.
fn find(items: &VecDeque<Item>) -> Option<(usize, usize)> {
    let start = items.iter().position(|item| batch(item).is_none())?;
    let Item::Start(next) = &items[start] else { return None };
    let key = batch(items.front()?)?.frames.iter().rposition(|frame| frame.kind() == Kind::Join)?;
    let packets = |index, skipped| {
        let timed = branch(items, index).skip(skipped).filter(|it| matches!(it.kind(), Kind::Join | Kind::Continue));
        Vec::from_iter(timed.flat_map(|frame| unspliced_packets(Container::of_mime(&next.content_type), &frame.data)))
    };
    // Equal frames that depend on no others, such as silence, need not be a repetition.
    let has_pictures = branch(items, start + 1).any(|it| it.kind() == Kind::Continue && it.duration_us > 0);
    let is_last = branch(items, 0).skip(key + 1).all(|frame| frame.kind() == Kind::Continue);
    let old = (has_pictures && is_last).then(|| packets(0, key))?;
    (!old.is_empty() && packets(start + 1, 0).starts_with(&old)).then_some((key, start))
}

/// Drops the end of a branch if the next branch repeats it. Call this once before taking each item from the front.
pub(super) fn trim(items: &mut VecDeque<Item>) {
    let Some((key, start)) = find(items) else { return };
    if let Some(Item::Frames(first)) = items.front_mut() {
        first.frames.truncate(key);
    }
    items.drain(usize::from(key > 0)..start);
}
