//! Describes what a mount is playing, for how long, and why.

use std::time::Duration;

use autoradio_proto::admin::{MountInfo, Playing};
use autoradio_text::sanitize;

use crate::{
    base::{
        duration,
        output::{Colour, OutputStyle},
    },
    streams::on_air::playing_of,
};

/// Maximum number of impaired mounts that `check` lists by name. Further mounts are only counted.
const NAMED_MAX: usize = 5;

fn prefixed(separator: &str, text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("{separator}{text}") }
}

fn time(playing: &Playing) -> String {
    playing.for_s.map(|seconds| duration::show(Duration::from_secs(seconds))).unwrap_or_default()
}

/// Short form for tables, such as `fallback 3 min`. The duration shows only its largest unit.
pub(super) fn brief(playing: &Playing) -> String {
    let time = time(playing);
    format!("{}{}", playing.kind, prefixed(" ", &time.split(' ').take(2).collect::<Vec<_>>().join(" ")))
}

/// Long form, such as `fallback silence for 3 min 2 s: the source stalled`, followed by the underlying error, if any.
pub(super) fn full(playing: &Playing) -> String {
    let Playing { kind, name, reason, detail, .. } = playing;
    [
        kind.clone(),
        prefixed(" ", name),
        prefixed(" for ", &time(playing)),
        prefixed(": ", reason),
        prefixed(": ", detail),
    ]
    .concat()
}

/// Describes a mount in one sentence, such as `/live.mp3 plays fallback silence for 3 min: the source stalled.`
pub(crate) fn playing_sentence(mount: &MountInfo) -> String {
    let playing = playing_of(mount);
    format!(
        "{} plays {}{}.",
        mount.name,
        full(&playing),
        prefixed("; a source waits at ", &playing.waiting_sources.join(", "))
    )
}

/// One sentence for each of the first `NAMED_MAX` impaired mounts, then a count of the rest.
pub(crate) fn impaired_mounts<'a>(mounts: impl Iterator<Item = &'a MountInfo>) -> Vec<String> {
    let mut impaired = mounts.filter(|mount| playing_of(mount).impaired);
    let mut sentences: Vec<String> = impaired.by_ref().take(NAMED_MAX).map(playing_sentence).collect();
    let more = impaired.count();
    sentences.extend((more > 0).then(|| format!("And {more} more: see radioctl list-mounts.")));
    sentences
}

/// Formats each sentence as a warning that starts with `!`.
pub(crate) fn warnings(sentences: impl IntoIterator<Item = String>, style: OutputStyle) -> String {
    let sign = style.paint(Colour::Warning, "!");
    sentences.into_iter().map(|sentence| format!("{sign} {}\n", style.wrap(&sanitize::line(&sentence), 2))).collect()
}
