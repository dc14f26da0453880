//! Copies titles from a source to its transcoded mounts. liquidsoap forwards only the titles embedded in the audio, in
//! its own interpretation. Most titles arrive separately, and the log has them all.

use crate::Context;
use autoradio_machine::TRANSCODER_PRIORITY;
use autoradio_media::MountLog;
use autoradio_placement::transcode::Job;
use autoradio_stream::logs::LiveMount;

/// Sets the source's title on each output whose title differs.
pub(super) fn copy_titles(ctx: &Context, job: &Job) {
    let title_of = |live: &LiveMount| live.with_log(MountLog::title);
    let Some(title) = ctx.on_air.get(&job.source).and_then(|source| title_of(&source)) else { return };
    for live in job.outputs.keys().filter_map(|output| ctx.on_air.get(output)) {
        // Any other source on the output mount has its own titles.
        let is_ours = live.source().is_some_and(|source| source.priority == TRANSCODER_PRIORITY);
        if is_ours && title_of(&live).as_ref() != Some(&title) {
            // If the title is not accepted now, the next poll retries.
            let _accepted = live.set_title(title.clone());
        }
    }
}
