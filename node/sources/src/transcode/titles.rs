//! Copies titles from a source mount to its transcoded mounts. A transcoder forwards at most the titles that are
//! embedded in the audio, and may alter them. Most titles arrive separately from the audio, and the source's log has all of them.

use crate::Context;
use autoradio_machine::OriginKind;
use autoradio_media::MountLog;
use autoradio_placement::failover::transcode::Job;
use autoradio_stream::logs::LiveMount;

/// Copies the source mount's title to each output that has a different title.
pub(super) fn copy_titles(ctx: &Context, job: &Job) {
    let title_of = |live: &LiveMount| live.with_log(MountLog::title);
    let Some(title) = ctx.logs.get(&job.source).and_then(|source| title_of(&source)) else { return };
    for live in job.outputs.keys().filter_map(|output| ctx.logs.get(output)) {
        // Set the title only while the transcoder feeds the output mount. Any other source has its own titles.
        let is_ours = live
            .slot()
            .source()
            .is_some_and(|source| OriginKind::of_priority(source.priority) == OriginKind::Transcoder);
        if is_ours && title_of(&live).as_ref() != Some(&title) {
            // If the title is not accepted now, the next poll retries.
            let _accepted = live.slot().set_title(title.clone());
        }
    }
}
