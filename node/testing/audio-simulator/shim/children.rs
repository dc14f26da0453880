//! Runs child processes, such as ffmpeg, only while all threads of their parent wait, so that the parent finds the same
//! bytes in the pipes in every run. The simulator sets the virtual time between a child's turns.

use std::{
    fs, ptr,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
};

use libc::{c_int, c_void, pid_t};

use crate::{
    clock,
    protocol::ChildPace,
    scheduler::{self, NEVER, Wait},
};

type Opaque = *const c_void;

/// The range of the real time between two polls of a running child. Most turns only fill or drain one pipe.
const POLL_NS: (i64, i64) = (250_000, 2_000_000);

/// A child's start takes this many turns. Starting ffmpeg costs as much as encoding 5 s.
const START_TURNS: u64 = 25;

static CHILDREN: Mutex<Vec<pid_t>> = Mutex::new(Vec::new());

static PACE: AtomicU64 = AtomicU64::new(ChildPace::USUAL);
static LAST_TURN_NS: AtomicU64 = AtomicU64::new(0);

pub(crate) fn set_pace(pace: u64) {
    PACE.store(pace, SeqCst);
}

fn with<R>(f: impl FnOnce(&mut Vec<pid_t>) -> R) -> R {
    f(&mut CHILDREN.lock().expect("no user of the list panics"))
}

/// `SIGCHLD` would arrive at any time. tokio waits for a child with a descriptor, and does not need the signal.
pub(crate) unsafe fn block_signal() {
    let mut signals = std::mem::zeroed();
    libc::sigaddset(&raw mut signals, libc::SIGCHLD);
    libc::pthread_sigmask(libc::SIG_BLOCK, &raw const signals, ptr::null_mut());
}

/// Rust starts a program with this function, unless the child must run code of its parent first.
#[unsafe(no_mangle)]
unsafe extern "C" fn posix_spawnp(
    pid: *mut pid_t,
    file: Opaque,
    actions: Opaque,
    attributes: Opaque,
    argv: Opaque,
    envp: Opaque,
) -> c_int {
    let spawn = real!(posix_spawnp: fn(*mut pid_t, Opaque, Opaque, Opaque, Opaque, Opaque) -> c_int);
    let turn_ns = match PACE.load(SeqCst) {
        ChildPace::STUCK | ChildPace::KILLED => ChildPace::USUAL,
        turn_ns => turn_ns,
    };
    // A node starts each child on a thread of its own, so nothing else waits.
    scheduler::block(Wait::Time, clock::now_ns() + START_TURNS * turn_ns);
    let error = spawn(pid, file, actions, attributes, argv, envp);
    if error == 0 && run(*pid) {
        with(|children| children.push(*pid));
    }
    error
}

/// A killed child has ended when this returns. Its parent would otherwise find it ended only in some runs.
#[unsafe(no_mangle)]
unsafe extern "C" fn kill(pid: pid_t, signal: c_int) -> c_int {
    let result = real!(kill: fn(pid_t, c_int) -> c_int)(pid, signal);
    if signal == libc::SIGKILL && with(|children| children.extract_if(.., |child| *child == pid).count()) > 0 {
        await_state(pid, libc::WEXITED);
    }
    result
}

/// Gives the children their turn, if it is due. Returns the time of the turn that they still wait for.
pub(crate) fn run_all() -> u64 {
    let (pace, now_ns) = (PACE.load(SeqCst), clock::now_ns());
    let due_ns = LAST_TURN_NS.load(SeqCst).saturating_add(pace);
    if pace == ChildPace::KILLED {
        for pid in with(|children| children.clone()) {
            // SAFETY: the call takes no pointer.
            unsafe { kill(pid, libc::SIGKILL) };
        }
    } else if due_ns <= now_ns {
        LAST_TURN_NS.store(now_ns, SeqCst);
        with(|children| children.retain(|pid| run(*pid)));
    } else if pace != ChildPace::STUCK && with(|children| !children.is_empty()) {
        return due_ns;
    }
    NEVER
}

/// Lets a child run until all its threads wait for its parent, and stops it. Returns false if it has exited.
fn run(pid: pid_t) -> bool {
    // SAFETY: the call takes no pointer. The id is not reused before this process has waited for the child.
    let send = |signal| unsafe { kill(pid, signal) };
    send(libc::SIGCONT);
    // One thread may wake another while their states are read, so two readings must agree.
    let (mut readings, mut pause_ns) = (0, POLL_NS.0);
    while readings < 2 {
        match &states(pid)[..] {
            [] | ['Z'] => return false,
            states if states.iter().all(|state| *state == 'S') => readings += 1,
            _ => {
                pause(pause_ns);
                (readings, pause_ns) = (0, (2 * pause_ns).min(POLL_NS.1));
            }
        }
    }
    send(libc::SIGSTOP);
    await_state(pid, libc::WSTOPPED | libc::WEXITED);
    true
}

/// Waits until a child is in one of these states. Its parent can still collect its exit status.
fn await_state(pid: pid_t, states: c_int) {
    // SAFETY: zeros are a valid `siginfo_t`, and it outlives the call.
    unsafe { libc::waitid(libc::P_PID, pid.cast_unsigned(), &mut std::mem::zeroed(), states | libc::WNOWAIT) };
}

/// The state letter of each thread (proc(5)). A thread that waits only for a timer counts as running.
fn states(pid: pid_t) -> Vec<char> {
    let state = |thread: fs::DirEntry| {
        let read = |name| fs::read_to_string(thread.path().join(name)).ok();
        let letter = read("stat")?.rsplit_once(") ")?.1.chars().next()?;
        let timed =
            ["running".into(), format!("{} ", libc::SYS_clock_nanosleep), format!("{} ", libc::SYS_restart_syscall)];
        let is_timed = || read("syscall").is_some_and(|call| timed.iter().any(|start| call.starts_with(start)));
        Some(letter).filter(|letter| *letter != 'S' || !is_timed())
    };
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads.map(|thread| state(thread).unwrap_or('R')).collect()
}

/// Waits in real time.
fn pause(ns: i64) {
    // SAFETY: the list of descriptors is empty, and the timeout outlives the call.
    unsafe { libc::ppoll(ptr::null_mut(), 0, &libc::timespec { tv_sec: 0, tv_nsec: ns }, ptr::null()) };
}
