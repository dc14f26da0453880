use std::{
    fs,
    io::Write,
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use serde_json::json;
use tempfile::tempdir;

use crate::{Backup, Cues, Database, Error, backup::DUMP, generate::Generator};

const ARCHIVES: [&str; 3] = ["b.zip", "b.tar.gz", "b.tzst"];
const SONG: &str = "Jazz/Café 夜.mp3";

fn station() -> Generator {
    let mut backup = Generator::default();
    backup.station(1, "one", &json!({"name": "It's \"One\"\n", "a_later_column": 5}));
    backup.track(1, 1, SONG, b"first", &json!({})).track(1, 2, &("long/".repeat(40) + "a.mp3"), b"2", &json!({}));
    backup.row("a_later_table", json!({"id": 1}));
    backup
}

fn open(path: &Path, media: &[PathBuf]) -> Result<Backup, Error> {
    Backup::open(path, media, &|_, _| {})
}

fn content(backup: &Backup, location: u32, path: &str) -> Option<Vec<u8>> {
    let (file, mut found) = (backup.find(location, path).unwrap()?, None);
    let receive = |_, copy: std::sync::Arc<crate::LocalFile>| {
        found = Some(fs::read(copy.path()).unwrap());
        ControlFlow::Continue(())
    };
    backup.read_files(&[file], receive).unwrap();
    found
}

fn gzip(path: &Path, tar: &[u8]) {
    let mut gzip = flate2::write::GzEncoder::new(fs::File::create(path).unwrap(), flate2::Compression::fast());
    gzip.write_all(tar).unwrap();
    gzip.finish().unwrap();
}

#[test]
fn every_format_gives_the_same_backup_under_any_name() {
    let folder = tempdir().unwrap();
    for (n, name) in ARCHIVES.into_iter().chain(["unpacked"]).enumerate() {
        let renamed = folder.path().join(format!("{n}.zip.zip"));
        station().write(&folder.path().join(name)).unwrap();
        fs::rename(folder.path().join(name), &renamed).unwrap();
        assert!(crate::is_backup(&renamed));
        let backup = open(&renamed, &[]).unwrap();
        assert_eq!(backup.database.stations[0].name, "It's \"One\"\n");
        assert!(backup.database.skipped_tables.contains("a_later_table"));
        assert_eq!(content(&backup, 101, SONG).unwrap(), b"first", "{name}");
        assert_eq!(content(&backup, 101, &backup.database.media[&2].path).unwrap(), b"2", "{name}");
        assert_eq!(content(&backup, 101, "Jazz"), None);
    }
}

#[test]
fn archive_that_is_cut_short_or_altered_is_rejected_or_unharmed() {
    let folder = tempdir().unwrap();
    for name in ARCHIVES {
        let path = folder.path().join(name);
        station().write(&path).unwrap();
        let whole = fs::read(&path).unwrap();
        for at in (4..whole.len() - 4).step_by(7) {
            fs::write(&path, &whole[..at]).unwrap();
            assert!(matches!(open(&path, &[]), Err(Error::Damaged(_))), "{name} cut at {at}");
            let mut altered = whole.clone();
            altered[at] ^= 0x10;
            fs::write(&path, altered).unwrap();
            // Some bytes, such as dates, have no checksum and do not matter.
            if let Ok(backup) = open(&path, &[]) {
                assert!(content(&backup, 101, SONG).is_none_or(|found| found == b"first"), "{name} altered at {at}");
                assert_eq!(backup.database.media[&1].path, SONG);
            }
        }
    }
}

#[test]
fn path_that_leaves_its_folder_is_rejected() {
    let folder = tempdir().unwrap();
    let path = folder.path().join("b.zip");
    let changes: [fn(&mut Generator); 4] = [
        |it| drop(it.files.insert("var/../../x".into(), Vec::new())),
        |it| _ = it.update("station_media", 1, &json!({"path": "../other/a.mp3"})),
        |it| _ = it.update("station_media", 1, &json!({"path": "/etc/a.mp3"})),
        |it| _ = it.update("storage_location", 101, &json!({"path": "/var/../../home"})),
    ];
    for change in changes {
        let mut backup = station();
        change(&mut backup);
        backup.write(&path).unwrap();
        assert!(matches!(open(&path, &[]), Err(Error::PathEscapes(_))));
    }
}

#[test]
fn link_out_of_an_unpacked_backup_is_rejected() {
    let folder = tempdir().unwrap();
    let (unpacked, outside) = (folder.path().join("unpacked"), folder.path().join("private.mp3"));
    station().write(&unpacked).unwrap();
    fs::write(&outside, "private").unwrap();
    std::os::unix::fs::symlink(outside, unpacked.join("var/azuracast/stations/one/media/link.mp3")).unwrap();
    assert!(matches!(open(&unpacked, &[]).unwrap().find(101, "link.mp3"), Err(Error::PathEscapes(_))));
}

#[test]
fn dump_may_come_first_and_shared_files_may_be_hard_links() {
    let (folder, dump, mut tar) = (tempdir().unwrap(), station().dump(), tar::Builder::new(Vec::new()));
    let [a, b] = ["a", "b"].map(|name| format!("var/azuracast/stations/one/media/{name}.mp3"));
    for (name, content) in [(DUMP, dump.as_bytes()), (&a, b"shared")] {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        tar.append_data(&mut header, name, content).unwrap();
    }
    for name in [&a, &b] {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Link);
        header.set_size(0);
        tar.append_link(&mut header, name, &a).unwrap();
    }
    let path = folder.path().join("b.tgz");
    gzip(&path, &tar.into_inner().unwrap());
    let backup = open(&path, &[]).unwrap();
    assert_eq!(["a.mp3", "b.mp3"].map(|name| content(&backup, 101, name).unwrap()), [b"shared"; 2]);
}

#[test]
fn other_archive_is_not_a_backup() {
    let folder = tempdir().unwrap();
    let path = folder.path().join("photos.tgz");
    gzip(&path, &tar::Builder::new(Vec::new()).into_inner().unwrap());
    for path in [&*path, folder.path()] {
        assert!(matches!(open(path, &[]), Err(Error::NotABackup(_))));
    }
}

#[test]
fn archive_that_is_replaced_during_the_import_is_noticed() {
    let folder = tempdir().unwrap();
    let path = folder.path().join("b.zip");
    station().write(&path).unwrap();
    let backup = open(&path, &[]).unwrap();
    station().file(101, SONG, b"other").write(&path).unwrap();
    let result = backup.read_files(&[backup.find(101, SONG).unwrap().unwrap()], |_, _| panic!("wrong content"));
    assert!(result.unwrap_err().to_string().contains("has changed"));
}

#[test]
fn media_folders_are_recognized_at_any_level() {
    let (folder, mut full) = (tempdir().unwrap(), station());
    full.station(2, "two", &json!({})).track(2, 3, SONG, b"other", &json!({}));
    let (unpacked, path) = (folder.path().join("unpacked"), folder.path().join("b.tzst"));
    full.write(&unpacked).unwrap();
    full.files.clear();
    full.write(&path).unwrap();
    let found = |root: &str| {
        let backup = open(&path, &[unpacked.join(root)])?;
        Ok::<_, Error>([101, 102].map(|location| content(&backup, location, SONG)))
    };
    let (first, other) = (Some(b"first".to_vec()), Some(b"other".to_vec()));
    assert_eq!(found("var/azuracast/stations").unwrap(), [first.clone(), other]);
    for root in ["var/azuracast/stations/one", "var/azuracast/stations/one/media"] {
        assert_eq!(found(root).unwrap(), [first.clone(), None], "{root}");
    }
    assert!(matches!(found("tmp"), Err(Error::WrongMediaFolder(_))));
}

#[test]
fn cues_of_every_release_are_read() {
    let expected = Cues { cue_in_s: Some(0.5), amplify_db: Some(-2.0), ..Cues::default() };
    for columns in [
        json!({"extra_metadata": {"cue_in": 0.5, "amplify": -2, "cue_out": 0, "fade_in": null}}),
        json!({"extra_metadata": {"liq_cue_in": "0.5", "liq_amplify": "-2.0 dB", "liq_cue_out": ""}}),
        json!({"cue_in": 0.5, "amplify": -2.0, "cue_out": null}),
    ] {
        let dump = station().update("station_media", 1, &columns).dump();
        assert_eq!(Database::read(dump.as_bytes()).unwrap().media[&1].cues, expected, "{columns}");
    }
}

#[test]
fn schedules_have_ordered_days_and_minutes() {
    let mut backup = station();
    backup.playlist(1, 1, "a", &[2, 1], &json!({})).schedule(1, 2230, 200, "7,4", &json!({"start_date": ""}));
    let dump = backup.schedule(1, 5, 2400, "", &json!({})).dump();
    let playlist = Database::read(dump.as_bytes()).unwrap().stations.remove(0).playlists.remove(0);
    let found = Vec::from_iter(playlist.schedules.iter().map(|it| (it.start_minute, it.end_minute, it.days.len())));
    assert_eq!(found, [(1_350, 120, 2), (5, 0, 7)]);
    assert_eq!((&playlist.schedules[0].days[..], &playlist.media[..]), (&[4, 7][..], &[2, 1][..]));
}

fn read(backup: &Generator) -> Result<Database, Error> {
    Database::read(backup.dump().as_bytes())
}

#[test]
fn unknown_values_are_named_only_in_a_newer_release() {
    let mut backup = Generator::default();
    backup.station(1, "one", &json!({})).playlist(1, 1, "p", &[], &json!({"type": "smart", "unused": 0}));
    backup.row("station_streamers", json!({"station_id": 1, "is_locked": 1}));
    assert!(read(&backup).unwrap().unknown_values.is_empty());
    backup.row("app_migrations", json!({"version": "Version20990101000000"}));
    let expected = [r#"station_playlists.type = "smart""#, "the column station_streamers.is_locked"];
    assert_eq!(Vec::from_iter(read(&backup).unwrap().unknown_values), expected);
}

#[test]
fn text_that_would_grow_too_much_is_refused_before_it_is_parsed() {
    let json = format!("[{}0]", r#"{"a":0},"#.repeat(1_400_000));
    let mut backup = Generator::default();
    backup.station(1, "one", &json!({"backend_config": json}));
    assert!(matches!(read(&backup), Err(Error::TooLarge(_))));
}

#[test]
fn cue_points_that_azuracast_ignores_are_left_out() {
    for (cues, expected) in [((8, 2), (None, None)), ((2, -3), (Some(2.0), Some(7.0))), ((20, 30), (None, None))] {
        let columns = json!({"length": 10, "extra_metadata": {"cue_in": cues.0, "cue_out": cues.1}});
        let database =
            read(Generator::default().station(1, "one", &json!({})).track(1, 1, "a", b"", &columns)).unwrap();
        assert_eq!((database.media[&1].cues.cue_in_s, database.media[&1].cues.cue_out_s), expected);
    }
}
