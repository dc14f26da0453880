//! Reports a problem if a mount has a `silence` fallback but silence cannot be generated in the mount's format. The
//! check runs while the source is still on air, before the fallback is needed. `renditions.rs` checks file fallbacks.

use std::collections::BTreeMap;

use autoradio_machine::{Fallback, MountName};
use autoradio_media::{Format, FrameKind, MountLog, Silence};
use autoradio_text::{Action, advise};

use crate::Context;

/// The problem of each mount whose `silence` fallback cannot play. Only a mount's origin node reports one. A problem
/// that was reported `before` stays after the source disconnects.
pub(super) fn problems(ctx: &Context, before: &BTreeMap<MountName, String>) -> BTreeMap<MountName, String> {
    let (catalog, mut problems) = (ctx.raft.catalog(), BTreeMap::new());
    for live in ctx.logs.all() {
        let name = live.name();
        let origin = catalog.origins.get(name).map(|claim| claim.origin.node);
        let is_reporter = origin.map_or(before.contains_key(name), |node| node == ctx.raft.node_id());
        if is_reporter && catalog.mounts.get(name).is_some_and(|it| it.fallback.contains(&Fallback::Silence)) {
            problems.extend(live.with_log(|log| problem(name, log)).map(|message| (name.clone(), message)));
        }
    }
    problems
}

/// Describes why silence cannot be generated for this mount. `None` if it can, or if the log's format is not known yet.
fn problem(mount: &MountName, log: &MountLog) -> Option<String> {
    let has_audio = log.frames().any(|frame| frame.kind == FrameKind::Join);
    if !has_audio || Silence::after(log).is_some() {
        return None;
    }
    let format = Format::of(log)?;
    let edit = Action::EditMount.on(mount);
    let fix = if format.picture_size().is_some() {
        advise!(
            edit.with("--add-fallback file:NAME --remove-fallback silence"),
            "Use a file or another video mount as the fallback"
        )
    } else {
        advise!(
            edit.with("--add-fallback /OTHER --remove-fallback silence"),
            "Send MP3, AAC, Ogg, WebM or FLAC without video, or use a mount in that format as the fallback"
        )
    };
    let name = format.name();
    Some(format!("the fallback silence cannot play on {mount}: autoradio cannot generate silence in {name}. {fix}"))
}

#[cfg(test)]
mod tests {
    use autoradio_media::{EpochStart, LogLimits, Parser, Splicer};

    use super::*;

    fn problem_with(content_type: &str, data: Vec<u8>) -> Option<String> {
        let mut log = MountLog::new(LogLimits::default());
        let mut splicer = Splicer::new(1, content_type, &log);
        log.begin_epoch(EpochStart::new(1, content_type, None)).unwrap();
        let cuts = Parser::new(content_type).push(&data.into());
        cuts.into_iter().flat_map(|cut| splicer.push(cut)).for_each(|frame| log.append(frame).unwrap());
        problem(&MountName::parse("/live").unwrap(), &log)
    }

    #[test]
    fn problem_names_the_mount_the_fallback_the_format_and_the_fix() {
        let message = problem_with("audio/ac3", vec![1; 100]).unwrap();
        for part in ["silence cannot play on /live", "in audio/ac3", "radioctl edit-mount /live --add-fallback"] {
            assert!(message.contains(part), "{message}");
        }
        let mp3 = [&[0xff, 0xfb, 0x90, 0x44][..], &[0x55; 413]].concat().repeat(4);
        assert_eq!((problem_with("audio/mpeg", mp3), problem_with("audio/ac3", Vec::new())), (None, None));
    }
}
