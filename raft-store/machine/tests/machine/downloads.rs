//! The rights that downloads need, and their entries in the audit log.

use autoradio_machine::{library::*, *};

use crate::{Run, auth::by, mount_changes::station};

fn write(run: &Run, url: &str, allow_private: bool, max_age_s: u32) -> Command {
    let (path, url) = ("news.mp3".to_owned(), url.to_owned());
    let track = Track { paths: vec![path.clone()], ..Track::default() };
    let download = Download { path, url, allow_private, max_age_s: Some(max_age_s), ..Download::default() };
    let write = LibraryWrite::new(None, run.machine.revision());
    Command::Library(write.download(UniqueId(1), Some(&download)).track(TrackId(2), &track))
}

#[test]
fn only_an_owner_chooses_a_url_that_may_be_private() {
    let mut run = station();
    run.raise(Level::NINTH);
    let operator_may = |run: &Run, url, allow_private| {
        run.machine.clone().apply(99, &by(run, "all", write(run, url, allow_private, 120))).result.is_ok()
    };
    let (first, other) = ("http://u:secret@a.test/", "http://b.test/");
    assert_eq!([operator_may(&run, first, false), operator_may(&run, first, true)], [true, false]);
    run.ok(by(&run, "root", write(&run, first, true, 60)));
    assert!(operator_may(&run, first, true) && operator_may(&run, other, false) && !operator_may(&run, other, true));
    let newest = run.machine.audit().next().map(|entry| format!("{} | {}", entry.action, entry.target));
    assert_eq!(newest.as_deref(), Some("download written | news.mp3"));
}
