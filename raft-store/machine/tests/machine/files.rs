//! File content in the key history, and outside memory.

use std::{
    io,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use autoradio_machine::{
    Command, CompareResult, CompareTarget, ContentStore, DeleteRequest, EventKind, FileName, Level, Machine, MountName,
    Op, PutRequest, RangeRequest, Refusal, Rendition, Response, SortTarget, StoredContent, StoredFile, put_file_chunk,
};
use bytes::Bytes;

use crate::{Run, bytes, cluster, compare, delete, get, put, txn};

const CHUNK: &str = "autoradio-files/pieces/0000000000000001/0000000000";
const MARK: &str = "old sound ";

fn content() -> String {
    MARK.repeat(1_000)
}

fn raise(run: &mut Run, level: Level) {
    for id in [1, 2] {
        run.ok(Command::MemberLevel { id, level });
    }
    run.ok(Command::Raise { to: level });
}

/// A cluster with one file chunk, which is attached to lease 5.
fn with_chunk(level: Level) -> Run {
    let mut run = cluster();
    raise(&mut run, level);
    run.ok(Command::LeaseGrant { id: 5, ttl_s: 60 });
    run.ok(Command::Put(PutRequest { lease: 5, ..put(CHUNK, &content()) }));
    run
}

fn holds_content(machine: &Machine) -> bool {
    machine.to_snapshot().windows(MARK.len()).any(|window| window == MARK.as_bytes())
}

fn removals() -> Vec<Command> {
    vec![
        Command::Delete(delete(CHUNK, "")),
        Command::Delete(DeleteRequest { prev_kv: false, ..delete("\0", "\0") }),
        Command::Put(put(CHUNK, "new")),
        txn(vec![], vec![Op::Delete(delete(CHUNK, ""))], vec![]),
        txn(vec![], vec![Op::Put(put(CHUNK, "new"))], vec![]),
        Command::LeaseRevoke { id: 5 },
    ]
}

#[test]
fn every_kind_of_removal_erases_content_and_frees_its_quota() {
    for removal in removals() {
        let mut run = with_chunk(Level::THIRD);
        let before = run.machine.size().bytes;
        run.ok(removal.clone());
        assert!(!holds_content(&run.machine), "{removal:?}");
        assert!(run.machine.size().bytes < before - 9_000, "{removal:?}");
        assert!(run.machine.lease_keys(5).unwrap_or_default().is_empty(), "{removal:?}");
        let restarted = Machine::from_snapshot(&run.machine.to_snapshot()).unwrap();
        assert_eq!((&restarted, restarted.hash(0)), (&run.machine, run.machine.hash(0)), "{removal:?}");
    }
}

#[test]
fn history_keeps_content_until_the_third_level_is_reached() {
    for removal in removals() {
        let (mut late, mut early) = (with_chunk(Level::SECOND), with_chunk(Level::THIRD));
        late.ok(removal.clone());
        early.ok(removal.clone());
        assert!(holds_content(&late.machine), "older members keep it, so the hashes would differ");
        raise(&mut late, Level::THIRD);
        assert_eq!(late.machine, early.machine, "{removal:?}");
    }
}

#[test]
fn erased_chunk_has_an_empty_value_in_old_ranges_and_events() {
    let mut run = with_chunk(Level::THIRD);
    let revision = run.machine.revision();
    let Response::Delete { prev_kvs, .. } = run.ok(Command::Delete(delete(CHUNK, ""))) else { panic!("a delete") };
    assert_eq!(prev_kvs[0].value, content(), "the command that deletes it can still return it");
    let old = run.machine.range(&RangeRequest { revision, ..get(CHUNK, "") }).unwrap().kvs;
    assert_eq!((old[0].mod_revision, old[0].value.len()), (revision, 0));
    let events = run.machine.history(CHUNK.as_bytes(), b"", revision, 0).unwrap();
    let seen: Vec<_> = events.iter().map(|event| (event.kind, event.kv.value.len())).collect();
    assert_eq!(seen, [(EventKind::Put, 0), (EventKind::Delete, 0)]);
}

#[test]
fn refused_transaction_erases_nothing() {
    let mut run = with_chunk(Level::THIRD);
    let failing = Op::Put(PutRequest { lease: 99, ..put("other", "") });
    let refused = run.apply(txn(vec![], vec![Op::Delete(delete(CHUNK, "")), failing], vec![]));
    assert_eq!(refused.result, Err(Refusal::LeaseNotFound));
    assert_eq!(run.machine.range(&get(CHUNK, "")).unwrap().kvs[0].value, content());
}

#[test]
fn other_keys_keep_their_history() {
    for key in ["autoradio-files/names/a", "autoradio-files/pieces", "autoradio-files/pieces0"] {
        let mut run = cluster();
        for level in [Level::SECOND, Level::THIRD] {
            run.ok(Command::Put(put(key, MARK)));
            run.ok(Command::Delete(delete(key, "")));
            raise(&mut run, level);
        }
        run.ok(Command::Put(put(key, MARK)));
        run.ok(Command::Delete(delete(key, "")));
        let events = run.machine.history(key.as_bytes(), b"", 1, 0).unwrap();
        assert_eq!(events.iter().filter(|event| event.kv.value == MARK).count(), 3, "{key}");
    }
}

#[test]
fn leftovers_of_a_file_are_its_chunks_and_renditions_but_no_other_upload() {
    let mut run = cluster();
    let (name, twin): (FileName, FileName) = ("a.mp3".parse().unwrap(), "b.mp3".parse().unwrap());
    let [file, made, uploading] = [1, 2, 3].map(|content| StoredFile { content, bytes: 2 });
    for StoredFile { content, .. } in [file, made, uploading] {
        run.ok(put_file_chunk(content, 0, "ab".into()));
    }
    let rendition = Rendition { of: file, file: made, content_type: "audio/mpeg".into(), title: None };
    run.ok(name.put_rendition(&MountName::parse("/live").unwrap(), &rendition));
    run.ok(name.put(file));
    run.ok(twin.put(file));
    for (name, left) in [(name, [true, false, true]), (twin, [false, false, true])] {
        run.ok(Command::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() }));
        for leftover in run.machine.leftovers_of(&name, file) {
            run.ok(Command::Delete(leftover));
        }
        assert_eq!([file, made, uploading].map(|file| run.machine.file_chunks(file).is_some()), left, "{name}");
    }
    assert_eq!(run.machine.unused_files().len(), 1, "only the upload is left to the sweep");
}

/// A content store whose reads fail on demand. Each stored chunk holds one reference to the flag.
#[derive(Default)]
struct Store(Arc<AtomicBool>);

#[derive(Debug)]
struct StoredChunk(Bytes, Arc<AtomicBool>);

impl Store {
    fn chunks(&self) -> usize {
        Arc::strong_count(&self.0) - 1
    }
}

impl ContentStore for Store {
    fn store(&self, content: &[u8]) -> Option<Arc<dyn StoredContent>> {
        Some(Arc::new(StoredChunk(Bytes::copy_from_slice(content), self.0.clone())))
    }
}

impl StoredContent for StoredChunk {
    fn length(&self) -> usize {
        self.0.len()
    }

    fn read(&self, range: Range<usize>) -> io::Result<Bytes> {
        if self.1.load(Ordering::Relaxed) { Err(io::Error::other("bad sector")) } else { Ok(self.0.slice(range)) }
    }
}

#[test]
fn results_do_not_depend_on_where_content_is_kept() {
    let by_value = |result, value: &str| compare(CHUNK, result, CompareTarget::Value(bytes(value)));
    let sorted = RangeRequest { sort_target: SortTarget::Value, ..get("\0", "\0") };
    let commands = [
        Command::Put(put(CHUNK, "bb")),
        Command::Put(put(&format!("{CHUNK}1"), "a")),
        Command::Put(put("plain", "ab")),
        txn(vec![by_value(CompareResult::Equal, "bb")], vec![Op::Range(sorted)], vec![]),
        txn(vec![by_value(CompareResult::Equal, "b")], vec![], vec![Op::Range(get(CHUNK, ""))]),
        txn(vec![by_value(CompareResult::Less, "bbb")], vec![Op::Range(get(CHUNK, ""))], vec![]),
        Command::Put(PutRequest { ignore_value: true, prev_kv: true, ..put(CHUNK, "") }),
        Command::Delete(delete(CHUNK, "")),
    ];
    for (level, stored_chunks) in [(Level::SECOND, 3), (Level::THIRD, 1)] {
        let (mut resident, mut offloaded, store) = (cluster(), cluster(), Store::default());
        raise(&mut resident, level);
        raise(&mut offloaded, level);
        let mut ranges = Vec::new();
        for command in &commands {
            let applied = offloaded.apply(command.clone());
            offloaded.machine.offload_content(&applied.events, &store);
            assert_eq!(applied, resident.apply(command.clone()), "{command:?}");
            if let Ok(Response::Txn { responses, .. }) = applied.result
                && let [Response::Range(found)] = &responses[..]
            {
                ranges.push(found.kvs.iter().map(|kv| kv.value.clone()).collect::<Vec<_>>());
            }
        }
        assert_eq!(ranges, [vec!["a", "ab", "bb"], vec!["bb"], vec!["bb"]]);
        let seen = |machine: &Machine| (machine.to_snapshot(), machine.hash(0), machine.history(b"\0", b"\0", 1, 0));
        assert_eq!(seen(&offloaded.machine), seen(&resident.machine));
        assert_eq!(store.chunks(), stored_chunks);
    }
}

#[test]
fn unreadable_content_is_an_error_and_never_an_empty_value() {
    let (mut run, store) = (with_chunk(Level::THIRD), Store::default());
    run.machine = Machine::read_snapshot(&mut &run.machine.to_snapshot()[..], Some(&store)).unwrap();
    assert_eq!(store.chunks(), 1);
    store.0.store(true, Ordering::Relaxed);
    let unreadable = Err(Refusal::ContentUnreadable { reason: "bad sector".into() });
    assert_eq!(run.machine.range(&get(CHUNK, "")).map(drop), unreadable);
    assert_eq!(run.machine.hash(0).map(drop), unreadable);
    assert_eq!(run.machine.history(CHUNK.as_bytes(), b"", 1, 0).map(drop), unreadable);
    assert_eq!(run.apply(Command::Delete(delete(CHUNK, ""))).result.map(drop), unreadable);
    assert!(run.machine.write_snapshot(&mut io::sink()).is_err());
    assert_eq!(run.keys(&RangeRequest { keys_only: true, ..get(CHUNK, "") }), [CHUNK]);
    run.ok(Command::LeaseRevoke { id: 5 });
    assert_eq!(store.chunks(), 0, "deleting a chunk does not read it");
}

#[test]
fn window_of_history_reads_a_bounded_amount_of_content() {
    let mut run = cluster();
    for number in 0..20 {
        run.ok(put_file_chunk(1, number, vec![0; 256 << 10].into()));
    }
    let (events, through) = run.machine.history_window(b"autoradio-files/", b"\0", 1, run.machine.revision()).unwrap();
    assert_eq!((events.len(), through), (4, events[3].kv.mod_revision));
}
