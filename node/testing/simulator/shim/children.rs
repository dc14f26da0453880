//! Runs child processes, such as ffmpeg, only while all threads of their parent wait. A child takes no virtual time, and
//! its parent finds the same bytes in the pipes in every run.

use std::{fs, sync::Mutex};

use libc::{c_int, c_void, pid_t};

type Opaque = *const c_void;

static CHILDREN: Mutex<Vec<pid_t>> = Mutex::new(Vec::new());

fn with<R>(f: impl FnOnce(&mut Vec<pid_t>) -> R) -> R {
    f(&mut CHILDREN.lock().expect("no user of the list panics"))
}

/// `SIGCHLD` would arrive at any time. tokio waits for a child with a descriptor, and does not need the signal.
pub(crate) unsafe fn block_signal() {
    let mut signals = std::mem::zeroed();
    libc::sigaddset(&raw mut signals, libc::SIGCHLD);
    libc::pthread_sigmask(libc::SIG_BLOCK, &raw const signals, std::ptr::null_mut());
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
    let error = spawn(pid, file, actions, attributes, argv, envp);
    if error == 0 && run(*pid) {
        with(|children| children.push(*pid));
    }
    error
}

pub(crate) fn run_all() {
    with(|children| children.retain(|pid| run(*pid)));
}

/// Lets a child run until all its threads wait for its parent, and stops it. Returns false if it has exited.
fn run(pid: pid_t) -> bool {
    for (signal, wanted) in [(libc::SIGCONT, 'S'), (libc::SIGSTOP, 'T')] {
        // SAFETY: the call takes no pointer. The id is not reused before this process has waited for the child.
        unsafe { libc::kill(pid, signal) };
        // One thread may wake another while their states are read, so two readings must agree.
        let mut readings = 0;
        while readings < 2 {
            match &states(pid)[..] {
                [] | ['Z'] => return false,
                states if states.iter().all(|state| *state == wanted) => readings += 1,
                _ => {
                    readings = 0;
                    pause();
                }
            }
        }
    }
    true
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

/// Waits for a millisecond of real time.
fn pause() {
    // SAFETY: the list of descriptors is empty.
    unsafe { libc::poll(std::ptr::null_mut(), 0, 1) };
}
