//! Titles, from a source to what is made of it. liquidsoap passes on those that it finds in the sound, and as it reads them; but most
//! are told beside it, and a log has all of them.

use crate::Context;
use autoradio_machine::TRANSCODER_PRIORITY;
use autoradio_media::MountLog;
use autoradio_placement::transcode::Job;
use autoradio_stream::logs::LiveMount;

/// Gives the source's title to each of its mounts that has another.
pub(super) fn carry(ctx: &Context, job: &Job) {
    let title_of = |live: &LiveMount| live.with_log(MountLog::title);
    let Some(title) = ctx.on_air.get(&job.source).and_then(|source| title_of(&source)) else { return };
    for live in job.outputs.keys().filter_map(|output| ctx.on_air.get(output)) {
        // Whoever else sends there has titles of his own.
        let is_ours = live.source().is_some_and(|source| source.priority == TRANSCODER_PRIORITY);
        if is_ours && title_of(&live).as_ref() != Some(&title) {
            // One that is not taken now is given again.
            let _taken = live.set_title(title.clone());
        }
    }
}
