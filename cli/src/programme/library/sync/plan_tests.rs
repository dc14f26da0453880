use super::*;

/// Parses files such as `M/a=1`, where 1 stands for the content.
fn local(files: &str) -> LocalState {
    let files = files.split_whitespace().map(|file| file.split_once('=').unwrap());
    LocalState { files: files.map(|(path, hash)| (path.into(), hash.into())).collect(), ..LocalState::default() }
}

/// Parses tracks such as `M/a,X/b=1`. Their ids are their positions.
fn tracks(tracks: &str) -> Vec<TrackInfo> {
    let track = |(id, text): (usize, &str)| {
        let (paths, hash) = text.split_once('=').unwrap();
        let paths = paths.split(',').map(String::from).collect();
        TrackInfo { id: id.to_string(), paths, sha256: hash.into(), bytes: 100, ..TrackInfo::default() }
    };
    tracks.split_whitespace().enumerate().map(track).collect()
}

fn scope() -> Scope {
    Scope { folder: "M".into(), mount: String::new() }
}

fn steps(local: &LocalState, tracks: &[TrackInfo]) -> String {
    let (plan, mut steps) = (plan(local, &scope(), tracks), Vec::new());
    steps.extend(plan.moves.iter().map(|it| format!("move {} to {}", it.id, it.paths.join(","))));
    steps.extend(plan.additions.iter().map(|path| format!("add {path}")));
    steps.extend(plan.replacements.iter().map(|path| format!("replace {path}")));
    steps.extend(plan.removals.iter().map(|it| match it.remaining[..] {
        [] => format!("delete {}", it.id),
        _ => format!("leave {} at {}", it.id, it.remaining.join(",")),
    }));
    steps.extend(plan.kept.iter().map(|it| format!("keep {} {:?}", it.path, it.reason)));
    steps.extend(plan.waiting.iter().map(|path| format!("wait {path}")));
    steps.join("; ")
}

fn check(cases: &[(&str, &str, &str)]) {
    for (library, files, expected) in cases {
        assert_eq!(steps(&local(files), &tracks(library)), *expected, "from {library} to {files}");
    }
}

#[test]
fn new_changed_and_deleted_files() {
    check(&[
        ("M/a=1", "M/a=1", ""),
        ("", "M/b=2 M/a=1", "add M/a; add M/b"),
        ("M/a=1", "M/a=2", "replace M/a"),
        ("M/a=1 M/b=2", "M/a=1", "delete 1"),
        ("M/a=1", "M/b=2", "add M/b; delete 0"),
    ]);
}

#[test]
fn track_follows_its_file() {
    check(&[
        ("M/a=1", "M/x/b=1", "move 0 to M/x/b"),
        ("M/a=1", "M/A=1", "move 0 to M/A"),
        ("M/a=1", "M/a=1 M/b=1", "add M/b"),
        ("M/a=1", "M/0=1 M/x/a=1", "move 0 to M/x/a; add M/0"),
        ("M/a,M/b=1", "M/x/b=1 M/y/a=1", "move 0 to M/y/a,M/x/b"),
        ("M/a,M/b=1", "M/x/a=1", "move 0 to M/x/a,M/b; leave 0 at M/x/a"),
        ("M/a=1", "M/a/b=1", "move 0 to M/a/b"),
    ]);
}

#[test]
fn bulletin_keeps_its_track_when_its_files_are_rotated() {
    check(&[
        ("M/news=1", "M/old=1 M/news=2", "add M/old; replace M/news"),
        ("M/news=1 M/next=2", "M/news=2", "replace M/news; delete 1"),
        ("M/news=2 M/news.1=1", "M/news=3 M/news.1=2 M/news.2=1", "add M/news.2; replace M/news; replace M/news.1"),
    ]);
}

#[test]
fn files_that_swap_or_shift_their_names_are_moves() {
    check(&[
        ("M/a=1 M/b=2", "M/a=2 M/b=1", "move 0 to M/b; move 1 to M/a"),
        ("M/a=1 M/b=2 M/c=3", "M/a=3 M/b=1 M/c=2", "move 0 to M/b; move 1 to M/c; move 2 to M/a"),
        ("M/a=1 M/b=2", "M/b=1 M/c=2", "move 0 to M/b; move 1 to M/c"),
        ("M/9.mp3=1", "M/9.mp3=2 M/10.mp3=1", "move 0 to M/10.mp3; add M/9.mp3"),
        ("M/1=1 M/2=2", "M/1=3 M/2=1 M/3=2", "move 0 to M/2; move 1 to M/3; add M/1"),
        ("M/1=1 M/2=2 M/3=3", "M/1=2 M/2=3", "move 1 to M/1; move 2 to M/2; delete 0"),
        ("X/1,M/1=1 M/2=2", "M/1=2", "move 1 to M/1; leave 0 at X/1"),
    ]);
}

#[test]
fn shift_waits_while_a_track_in_its_way_must_stay() {
    let (library, files) = (tracks("M/1=1 M/2=2 M/3=3"), "M/1=2 M/2=3 M/3=4");
    let unreadable = LocalState { has_unreadable: true, ..local(files) };
    assert_eq!(steps(&unreadable, &library), "keep M/1 Unreadable; wait M/3; wait M/1; wait M/2");
    let mut plan = plan(&local(files), &scope(), &library);
    plan.keep(KeepReason::TooMany, |_| true);
    assert!(plan.moves.is_empty() && plan.additions.is_empty() && plan.replacements.is_empty(), "{plan:?}");
}

#[test]
fn half_of_a_swap_is_no_replacement() {
    let half = LocalState { changing: [("M/b".into(), 100)].into(), ..local("M/a=2") };
    assert_eq!(steps(&half, &tracks("M/a=1 M/b=2")), "wait M/a");
    // An interrupted pass has moved one track aside.
    check(&[("M/moving-0-0=1 M/b=2", "M/a=2 M/b=1", "move 0 to M/b; move 1 to M/a")]);
}

#[test]
fn rescans_that_other_programs_get_wrong() {
    check(&[
        // Two missing tracks must not both take the one file that is left.
        ("M/x/a=1 M/y/a=1", "M/z/a=1", "move 0 to M/z/a; delete 1"),
        // Padding the numbers or changing the case duplicates nothing, and needs one pass.
        ("M/1-a=1 M/2-b=2", "M/01-A=1 M/02-B=2", "move 0 to M/01-A; move 1 to M/02-B"),
        // Equal names and sizes do not make two songs one.
        ("M/x/01=1", "M/x/01=1 M/y/01=2", "add M/y/01"),
        // A collection that is sorted into new folders keeps all its tracks.
        ("M/a=1 M/b=2", "M/Ann/First/a=1 M/Ben/b=2", "move 0 to M/Ann/First/a; move 1 to M/Ben/b"),
    ]);
}

#[test]
fn file_of_a_track_that_was_given_to_a_mount_is_not_shared_again() {
    use crate::programme::library::sync::given::{leave_out, may_be_given};
    let mut library = tracks("M/changed=01 Mine/moved=02 M/own=03");
    library.iter_mut().for_each(|track| track.mount = "/jazz".into());
    library[2].id = TrackId::of_file("/jazz", "03").to_string();
    library.retain(may_be_given);
    let local = local("M/changed=09 M/moved=02 M/own=03 M/new=04");
    let mut additions = Vec::from_iter(local.files.keys().cloned());
    assert_eq!(leave_out(&mut additions, &local, &library).len(), 2);
    assert_eq!(additions, ["M/new", "M/own"]);
}

#[test]
fn nothing_outside_the_scope_is_lost() {
    check(&[
        ("M/a=1 M2/b=2 X/M/c=3 M=4", "M/a=1", ""),
        ("M/a=1 X/b,M/b=2", "M/a=1", "leave 1 at X/b"),
        ("X/a,M/a=1", "M/b=1", "move 0 to X/a,M/b"),
        ("X/a=1", "M/a=1", "add M/a"),
    ]);
    let mut library = tracks("M/a=1 M/b=2");
    library.iter_mut().for_each(|track| track.mount = "/other".into());
    assert_eq!(steps(&local("M/a=1"), &library), "add M/a");
}

#[test]
fn tracks_of_the_first_release() {
    check(&[
        ("M/e\u{301}=1", "M/\u{e9}=1", ""),
        ("M/e\u{301},M/\u{e9}=1", "M/\u{e9}=1", ""),
        ("M/news=1 M/news=2", "M/news=2", ""),
        ("M/news=1 M/news=2", "M/news=3", "replace M/news"),
    ]);
    // From `printf '\0\xab\xcd' | sha256sum`.
    let old = [TrackInfo { id: "d1c0915837146822".into(), ..tracks("M/a=").remove(0) }];
    assert_eq!(steps(&local("M/a=abcd"), &old), "");
    assert_eq!(steps(&local("M/a=abce"), &old), "replace M/a");
    assert_eq!(steps(&local("M/b=abcd"), &old), "move d1c0915837146822 to M/b");
}

#[test]
fn track_that_is_listed_twice_is_one_track() {
    assert_eq!(steps(&local("M/a=1"), &[tracks("M/a=1"), tracks("M/a=1")].concat()), "");
}

#[test]
fn what_cannot_be_seen_is_not_deleted() {
    let library = tracks("M/a=1 M/nas/x/b=2");
    assert_eq!(steps(&local(""), &library), "keep M/a EmptyFolder; keep M/nas/x/b EmptyFolder");
    let unmounted = LocalState { empty_folders: ["M/nas".into()].into(), ..local("M/c=3") };
    assert_eq!(steps(&unmounted, &library), "add M/c; delete 0; keep M/nas/x/b EmptyFolder");
    let emptied = LocalState { empty_folders: ["M/nas".into()].into(), ..local("M/a=1 M/b=2") };
    assert_eq!(steps(&emptied, &library), "move 1 to M/b");
    let unreadable = LocalState { unused: ["M/nas".into()].into(), has_unreadable: true, ..local("M/c=2") };
    assert_eq!(steps(&unreadable, &library), "add M/c; keep M/a Unreadable");
    let truncated = LocalState { unused: ["M/a".into()].into(), ..local("M/nas/x/b=2") };
    assert_eq!(steps(&truncated, &library), "");
}

#[test]
fn file_that_is_being_written_holds_up_only_what_it_could_be() {
    let with = |path: &str, bytes| LocalState { changing: [(path.into(), bytes)].into(), ..local("") };
    let library = tracks("M/a=1 M/b=2");
    assert_eq!(steps(&with("M/a", 10), &library), "delete 1");
    assert_eq!(steps(&with("M/c", 100), &library), "keep M/a MayBeMoving; keep M/b MayBeMoving");
    assert_eq!(steps(&with("M/c", 101), &library), "delete 0; delete 1");
}

#[test]
fn only_a_folder_that_has_moved_as_a_whole_takes_its_playlists_along() {
    for (library, files, expected) in [
        ("M/J/a=1 M/J/x/b=2", "M/K/a=1 M/K/x/b=2", "M/J M/K"),
        ("M/J/a=1 M/c=3", "M/Old/J/a=1 M/c=3", "M/J M/Old/J"),
        ("M/J/a=1 M/J/b=2 M/J/c=3", "M/K/a=1 M/K/b=2 M/K/c=4", "M/J M/K"),
        ("M/J/a=1 M/L/b=2", "M/K/a=1 M/K/b=2", "M/J M/K; M/L M/K"),
        ("M/J/a=1 M/J/b=2", "M/K/a=1 M/J/b=2", ""),
        ("M/J/a=1 M/J/b=2", "M/K/a=1", ""),
        ("M/J/a=1 M/J/b=2 M/J/c=3", "M/K/a=1 M/K/b=2 M/L/c=3", ""),
        ("M/J/a=1 M/K/b=2", "M/K/a=1 M/K/b=2", "M/J M/K"),
        ("M/J/a=1", "M/J/x/a=1", ""),
        ("M/J/a=1", "M/a=1", ""),
    ] {
        let moves = plan(&local(files), &scope(), &tracks(library)).folder_moves;
        let moves = Vec::from_iter(moves.iter().map(|it| format!("{} {}", it.from, it.to)));
        assert_eq!(moves.join("; "), expected, "from {library} to {files}");
    }
}

/// Gives a track new paths as the node does, which allows only one track at a path.
fn set_paths(library: &mut [TrackInfo], id: &str, paths: &[String]) {
    assert!(library.iter().all(|other| other.id == id || other.paths.iter().all(|path| !paths.contains(path))));
    library.iter_mut().find(|track| track.id == id).unwrap().paths = paths.to_vec();
}

/// Tries every assignment of three contents, or none, to four paths on both sides.
#[test]
fn every_plan_leads_to_the_folder() {
    let state = |number: usize| {
        let contents = [("M/1", number % 4), ("M/2", number / 4 % 4), ("M/3", number / 16 % 4), ("M/x/a", number / 64)];
        let present = contents.into_iter().filter(|(_, content)| *content > 0);
        BTreeMap::from_iter(present.map(|(path, content)| (path.to_owned(), content.to_string())))
    };
    for (before, files) in (0..256).flat_map(|before| (1..256).map(move |after| (state(before), state(after)))) {
        let mut library = tracks("X/1=1 X/2=2 X/3=3");
        for track in &mut library {
            let paths = before.iter().filter(|(_, hash)| **hash == track.sha256).map(|(path, _)| path.clone());
            track.paths.extend(paths);
        }
        let local = LocalState { files, ..LocalState::default() };
        let mut plan = plan(&local, &scope(), &library);
        for removal in plan.take_displaced() {
            set_paths(&mut library, &removal.id, &removal.remaining);
        }
        for step in shifts::steps(&plan.moves) {
            match step {
                shifts::Step::Aside(track, paths) => set_paths(&mut library, &track.id, &paths),
                shifts::Step::Move(track) => set_paths(&mut library, &track.id, &track.paths),
            }
        }
        let paths = library.iter().flat_map(|it| it.paths[1..].iter().map(|path| (path.clone(), it.sha256.clone())));
        let mut result = BTreeMap::from_iter(paths);
        for path in plan.additions.iter().chain(&plan.replacements) {
            let earlier = result.insert(path.clone(), local.files[path].clone());
            assert_eq!(earlier.is_some(), plan.replacements.contains(path), "from {before:?} to {local:?}");
        }
        for removal in &plan.removals {
            assert!(removal.remaining[0].starts_with("X/"));
            result.retain(|path, _| !removal.paths.contains(path));
        }
        assert_eq!(result, local.files, "from {before:?}");
    }
}
