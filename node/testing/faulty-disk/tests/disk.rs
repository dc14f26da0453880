//! Tests of the faulty disk itself: durability, data loss, injected faults and forced unmounting.

use std::{
    fs::{self, File},
    io::{ErrorKind, Write},
    os::unix::fs::FileExt,
    path::Path,
    time::{Duration, Instant},
};

use faulty_disk::{Disk, Faults, Loss, MountGuard, State, fuse_unavailable};

const MOUNT_TIMEOUT: Duration = Duration::from_secs(60);
const MIB: u64 = 1 << 20;

/// Mounts `disk` on a temporary directory. Returns `None` if the test is skipped because FUSE is unavailable.
fn mounted(disk: &Disk) -> Option<(tempfile::TempDir, MountGuard)> {
    if let Some(why) = fuse_unavailable() {
        autoradio_skip::skip(why);
        return None;
    }
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mounted = MountGuard::mount(dir.path(), disk.clone(), MOUNT_TIMEOUT).expect("the disk is mounted");
    Some((dir, mounted))
}

fn append(path: &Path, text: &str, sync: bool) {
    let mut file = File::options().append(true).create(true).open(path).expect("the file opens");
    file.write_all(text.as_bytes()).expect("the write succeeds");
    if sync {
        file.sync_data().expect("the sync succeeds");
    }
}

fn sync_folder(path: &Path) {
    File::open(path).expect("the directory opens").sync_all().expect("the sync succeeds");
}

fn read_file(state: &State, name: &str) -> Option<String> {
    let dir = tempfile::tempdir().expect("a temporary folder");
    state.write_out(dir.path()).expect("the state is written to the directory");
    fs::read_to_string(dir.path().join(name)).ok()
}

#[test]
fn power_failure_keeps_only_synced_data() {
    let disk = Disk::new(8 * MIB);
    let Some((dir, mounted)) = mounted(&disk) else { return };
    append(&mounted.dir().join("named"), "synced ", true);
    sync_folder(mounted.dir());
    append(&mounted.dir().join("named"), "not synced", false);
    append(&mounted.dir().join("nameless"), "its name was not synced", true);
    let old = File::open(mounted.dir().join("named")).unwrap();
    disk.cut_power(Loss::All, 0);
    assert_eq!(fs::read(mounted.dir().join("named")).unwrap_err().raw_os_error(), Some(5), "the disk is off");
    disk.power_on();
    assert_eq!(fs::read_to_string(mounted.dir().join("named")).unwrap(), "synced ");
    assert_eq!(fs::read(mounted.dir().join("nameless")).unwrap_err().kind(), ErrorKind::NotFound);
    assert!(old.read_at(&mut [0; 4], 0).is_err(), "a power failure invalidates open files");
    drop(mounted);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0, "the disk is unmounted");
}

#[test]
fn synced_data_survives_power_failure_at_any_point() {
    let disk = Disk::recording(8 * MIB);
    let Some((_dir, mounted)) = mounted(&disk) else { return };
    let file = mounted.dir().join("log");
    append(&file, "", true);
    sync_folder(mounted.dir());
    for number in 0..50u64 {
        append(&file, &format!("{number:02} "), true);
        disk.mark(number);
        append(&file, &format!("x{number:02} "), false);
    }
    let (mut cuts, mut partial) = (0, 0);
    disk.history().power_failures(200, 7, |cut| {
        cuts += 1;
        let Some(mark) = cut.mark else { return };
        let text = read_file(&cut.surviving, "log").expect("the synced file survives");
        assert!(text.contains(&format!("{mark:02} ")), "{:?} at {} lost {mark}: {text}", cut.loss, cut.at);
        partial += u32::from(!text.ends_with(' '));
    });
    assert_eq!(cuts, 200);
    assert!(partial > 0, "no write was torn");
}

#[test]
fn injected_faults_take_effect() {
    let disk = Disk::new(MIB);
    let Some((_dir, mounted)) = mounted(&disk) else { return };
    let path = mounted.dir().join("file");
    let file = File::create_new(&path).unwrap();
    file.write_all_at(b"well", 0).unwrap();
    disk.set_faults(Faults { sync_fails: true, ..Faults::default() });
    assert_eq!(file.sync_data().unwrap_err().raw_os_error(), Some(5));
    disk.set_faults(Faults { write_fails: true, read_fails: true, ..Faults::default() });
    assert!(file.write_all_at(b"ill", 0).is_err() && fs::read(&path).is_err());
    disk.set_faults(Faults { sync_delay: Duration::from_millis(300), ..Faults::default() });
    let start = Instant::now();
    file.sync_all().unwrap();
    assert!(start.elapsed() >= Duration::from_millis(300));
    disk.set_faults(Faults::default());
    assert_eq!(file.write_all_at(&vec![1; 2 << 20], 0).unwrap_err().kind(), ErrorKind::StorageFull);
    let space = rustix::fs::statvfs(mounted.dir()).unwrap();
    assert!(space.f_bavail < 8, "{}", space.f_bavail);
    disk.set_capacity(4 * MIB);
    file.write_all_at(&vec![1; 2 << 20], 0).unwrap();
    assert!(disk.used_bytes() >= 2 * MIB);
    fs::rename(&path, mounted.dir().join("other")).unwrap();
    disk.flip_bit(Path::new("other"), 5).unwrap();
    assert_eq!(fs::read(mounted.dir().join("other")).unwrap()[4..7], [1, 0, 1]);
    drop(file);
    fs::remove_file(mounted.dir().join("other")).unwrap();
    assert_eq!(disk.used_bytes(), 0);
}

#[test]
fn unmounting_unblocks_callers() {
    let disk = Disk::new(MIB);
    let Some((_dir, mounted)) = mounted(&disk) else { return };
    let file = File::create_new(mounted.dir().join("file")).unwrap();
    disk.set_faults(Faults { sync_delay: MOUNT_TIMEOUT, ..Faults::default() });
    let waiting = std::thread::spawn(move || file.sync_all());
    while fs::metadata(mounted.dir()).is_err() {}
    drop(mounted);
    assert!(waiting.join().unwrap().is_err());
}

#[test]
fn mount_timeout_unblocks_callers() {
    if let Some(why) = fuse_unavailable() {
        autoradio_skip::skip(why);
        return;
    }
    let (dir, disk) = (tempfile::tempdir().unwrap(), Disk::new(MIB));
    let mounted = MountGuard::mount(dir.path(), disk.clone(), Duration::from_millis(500)).unwrap();
    let file = File::create_new(mounted.dir().join("file")).unwrap();
    disk.set_faults(Faults { sync_delay: MOUNT_TIMEOUT, ..Faults::default() });
    assert!(file.sync_all().is_err());
}
