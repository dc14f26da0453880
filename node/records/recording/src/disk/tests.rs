//! Tests of crashes and damage, on real files.

use std::{fs, os::unix::fs::PermissionsExt, path::PathBuf};

use autoradio_files::{File, Part, disk::Index};

use super::{OpenFile, Store, put, recover};
use crate::{
    format::Records,
    sample::{START_US, contents, files, mount, ranges, store},
};

fn only_path(store: &Store) -> PathBuf {
    let [file] = files(store)[..] else { panic!("there is one file") };
    store.day_path(&mount(), file.day()).join(file.to_string())
}

#[test]
fn other_users_cannot_read_recordings() {
    let (folder, store) = store();
    put(&store, contents(1), 0).unwrap();
    assert_eq!(fs::metadata(folder.path().join("recordings")).unwrap().permissions().mode() & 0o777, 0o700);
}

#[test]
fn read_returns_only_the_selected_blocks() {
    let ((_folder, store), written) = (store(), contents(9));
    put(&store, written.clone(), 0).unwrap();
    let read = |first, last, from_ms| {
        let data =
            store.read(&mount(), &files(&store)[0], |file, handle| file.read(handle, Part { first, last, from_ms }));
        Records::intact(&data.unwrap()).unwrap().contents().unwrap().blocks
    };
    assert_eq!(read(3, 5, 0), written.blocks[3..=5]);
    assert_eq!(read(0, 9, START_US / 1_000 + 7_500), written.blocks[7..]);
}

#[test]
fn file_that_a_crash_left_open_keeps_its_complete_blocks() {
    let ((folder, store), written) = (store(), contents(4));
    let mut file = OpenFile::create(&store, written.description, &written.blocks[0]).unwrap();
    written.blocks[1..].iter().for_each(|block| file.append(block).unwrap());
    recover(&store).unwrap();
    assert!(files(&store)[0].is_open, "a file in use is not recovered");
    let bytes = file.info.bytes;
    drop(file);
    let path = fs::read_dir(folder.path().join("recordings/open")).unwrap().next().unwrap().unwrap().path();
    fs::File::options().write(true).open(path).unwrap().set_len(bytes - 3).unwrap();
    recover(&store).unwrap();
    assert_eq!((ranges(&store), store.sweep_damaged().unwrap()), (vec![(0, 3)], 0));
}

#[test]
fn damaged_file_is_set_aside_and_its_intact_blocks_are_kept() {
    type Damage = fn(&mut Vec<u8>);
    let flip: Damage = |data| {
        let at = memchr::memmem::find(data, b"frame 004").unwrap();
        data[at] ^= 1;
    };
    let cases: [(Damage, &[(u64, u64)]); 4] = [
        (flip, &[(0, 3), (5, 9)]),
        (|data| data.truncate(data.len() - 1), &[(0, 8)]),
        (|data| data[0] = 0, &[(0, 9)]),
        (Vec::clear, &[]),
    ];
    for (damage, kept) in cases {
        let (_folder, store) = store();
        put(&store, contents(9), 0).unwrap();
        let path = only_path(&store);
        let mut data = fs::read(&path).unwrap();
        damage(&mut data);
        fs::write(&path, data).unwrap();
        let everything = Part { first: 0, last: 9, from_ms: 0 };
        assert!(store.read(&mount(), &files(&store)[0], |file, handle| file.read(handle, everything)).is_err());
        assert_eq!((&ranges(&store)[..], store.sweep_damaged().unwrap()), (kept, 1));
    }
}

#[test]
fn index_notices_files_that_an_operator_deletes_and_restores() {
    let ((folder, store), mut index) = (store(), Index::default());
    put(&store, contents(9), 0).unwrap();
    let (path, backup, before) = (only_path(&store), folder.path().join("backup"), index.refresh(&store).unwrap());
    assert_eq!(before.keys().collect::<Vec<_>>(), [&mount()]);
    fs::rename(&path, &backup).unwrap();
    assert!(index.refresh(&store).unwrap().is_empty());
    fs::rename(backup, path).unwrap();
    assert_eq!(index.refresh(&store).unwrap(), before);
}
