//! Reads the state of this process's threads from `/proc`, without waiting for any of them.

use std::{
    cell::Cell,
    collections::BTreeMap,
    fmt::Write,
    fs,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use super::freeze_detector::ThreadState;

/// Maximum number of threads listed in the final message. This covers the runtime's threads, the store's threads and
/// some threads that wait for a disk.
const DESCRIBED_MAX: usize = 64;

/// Maps the runtime's worker indices to kernel thread ids. Clones share the map.
#[derive(Clone, Debug, Default)]
pub(super) struct Threads(Arc<Mutex<BTreeMap<usize, String>>>);

/// How many times any worker has moved to another thread. `block_in_place` causes such moves.
static MOVES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The worker index under which this thread last registered, and the value of [`MOVES`] at that time.
    static REGISTERED: Cell<Option<(usize, u64)>> = const { Cell::new(None) };
}

impl Threads {
    /// Registers the calling thread, if it is a runtime worker.
    pub(super) fn register_current(&self) {
        let Some(number) = tokio::runtime::worker_index() else { return };
        let now = Some((number, MOVES.load(Ordering::Relaxed)));
        if REGISTERED.replace(now) == now {
            return;
        }
        let Ok(path) = fs::read_link("/proc/thread-self") else { return };
        let id = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let before = self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(number, id.clone());
        if before.is_some_and(|before| before != id) {
            MOVES.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns the kernel state of a worker's thread. A worker registers its thread when it first parks. For a worker
    /// that has not parked yet, returns the most active state among all unregistered threads.
    pub(super) fn doing(&self, number: usize) -> ThreadState {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let states = match known.get(&number) {
            Some(id) => vec![state(id)],
            None => others(&known),
        };
        let doing = |state: &Option<char>| match state {
            Some('R') => ThreadState::Running,
            Some('S') | None => ThreadState::Sleeping,
            Some(_) => ThreadState::Suspended,
        };
        let is = |wanted| states.iter().any(|state| doing(state) == wanted);
        [ThreadState::Running, ThreadState::Suspended]
            .into_iter()
            .find(|wanted| is(*wanted))
            .unwrap_or(ThreadState::Sleeping)
    }

    /// Returns a line for each thread with its name, its state, and the kernel function in which it waits.
    pub(super) fn describe(&self) -> String {
        let mut text = String::new();
        let Ok(threads) = fs::read_dir("/proc/self/task") else { return text };
        for thread in threads.flatten().take(DESCRIBED_MAX) {
            let id = thread.file_name().to_string_lossy().into_owned();
            let read = |name: &str| fs::read_to_string(thread.path().join(name)).unwrap_or_default();
            let (name, waits_in, state) = (read("comm"), read("wchan"), state(&id).unwrap_or('?'));
            // Writing to a `String` cannot fail.
            let _written = writeln!(text, "  {id} {} {state} {waits_in}", name.trim_end());
        }
        text
    }
}

/// The states of the runtime's unregistered threads. Blocking-pool threads have the same name and are included.
fn others(known: &BTreeMap<usize, String>) -> Vec<Option<char>> {
    let Ok(threads) = fs::read_dir("/proc/self/task") else { return Vec::new() };
    let ids = threads.flatten().map(|thread| thread.file_name().to_string_lossy().into_owned());
    let is_the_runtimes = |id: &String| {
        let name = fs::read_to_string(format!("/proc/self/task/{id}/comm")).unwrap_or_default();
        name.starts_with("tokio-rt") && !known.values().any(|other| other == id)
    };
    ids.filter(is_the_runtimes).map(|id| state(&id)).collect()
}

/// Reads a thread's state letter from its `stat` file (proc(5)). The letter follows the thread's name, which may
/// contain any character.
fn state(id: &str) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/self/task/{id}/stat")).ok()?;
    stat.rsplit_once(") ")?.1.chars().next()
}

/// Whether a debugger is attached.
pub(super) fn are_traced() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    status.lines().any(|line| line.strip_prefix("TracerPid:").is_some_and(|pid| pid.trim() != "0"))
}

#[cfg(test)]
mod tests {
    use std::{
        sync::atomic::{AtomicBool, Ordering::Relaxed},
        thread,
        time::{Duration, Instant},
    };

    use super::*;

    #[test]
    fn a_worker_that_moves_to_another_thread_is_noted_again() {
        let threads = Threads::default();
        let noted = threads.clone();
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime =
            builder.worker_threads(1).enable_time().on_thread_park(move || noted.register_current()).build().unwrap();
        let task = runtime.spawn(async move {
            for _ in 0..10 {
                tokio::task::block_in_place(|| thread::sleep(Duration::from_millis(20)));
                let began = Instant::now();
                loop {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                    let own = fs::read_link("/proc/thread-self").unwrap();
                    if threads.0.lock().unwrap().get(&0).is_some_and(|id| own.ends_with(id)) {
                        break;
                    }
                    assert!(began.elapsed() < Duration::from_secs(30), "another thread is taken for the worker");
                }
            }
        });
        runtime.block_on(task).unwrap();
    }

    /// Regression: a busy thread that had never parked was mistaken for a blocked one, and the process was killed.
    #[test]
    fn a_thread_that_never_slept_is_seen_to_compute_and_to_wait() {
        let (threads, ends) = (Threads::default(), Arc::new(AtomicBool::new(false)));
        let computing = ends.clone();
        let named = thread::Builder::new().name("tokio-rt-worker".into());
        let worker = named.spawn(move || while !computing.load(Relaxed) {}).expect("there is a thread");
        let seen = |wanted| {
            let began = Instant::now();
            while threads.doing(0) != wanted {
                assert!(began.elapsed() < Duration::from_secs(30), "the expected state was not observed");
                thread::yield_now();
            }
        };
        seen(ThreadState::Running);
        ends.store(true, Relaxed);
        worker.join().expect("it ends");
        seen(ThreadState::Sleeping);
    }
}
