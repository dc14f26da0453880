//! The library that the simulator preloads into each process. It replaces the C library's clocks, random numbers, waits
//! and TCP sockets, so that an unchanged program runs in virtual time and repeats exactly.
//!
//! Every exported function has the contract of the C function with its name, and relies on its caller to keep it.
#![allow(unsafe_code, reason = "this library replaces functions of the C library")]
#![allow(unsafe_op_in_unsafe_fn, reason = "each function passes on the pointers of its C caller")]

/// The C library's function of this name.
macro_rules! real {
    ($name:ident: fn($($argument:ty),*) -> $result:ty) => {{
        static ADDRESS: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
        let mut address = ADDRESS.load(std::sync::atomic::Ordering::Relaxed);
        if address == 0 {
            address = libc::dlsym(libc::RTLD_NEXT, concat!(stringify!($name), "\0").as_ptr().cast()) as usize;
            ADDRESS.store(address, std::sync::atomic::Ordering::Relaxed);
        }
        std::mem::transmute::<usize, unsafe extern "C" fn($($argument),*) -> $result>(address)
    }};
}

mod children;
mod clock;
#[path = "../src/machine/protocol.rs"]
mod protocol;
mod scheduler;
mod sockets;
mod threads;

use std::{
    fs::File,
    io,
    os::fd::{AsRawFd, IntoRawFd, OwnedFd},
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use libc::{c_int, c_uint, c_void};
use protocol::{Request, Words};

/// The descriptor of the first socket in `LISTEN_FDS`.
const LISTEN_FD: c_int = 3;

static SIMULATOR: OnceLock<OwnedFd> = OnceLock::new();
static RANDOM_STATE: AtomicU64 = AtomicU64::new(0);

#[used]
#[unsafe(link_section = ".init_array")]
static START: unsafe extern "C" fn() = start;

/// Runs before `main`, while there is one thread. The connection to the simulator arrives as standard input.
unsafe extern "C" fn start() {
    std::env::remove_var("LD_PRELOAD");
    let connection = rustix::io::fcntl_dupfd_cloexec(io::stdin(), LISTEN_FD + 1).expect("a descriptor is free");
    SIMULATOR.get_or_init(|| connection);
    libc::dup2(File::open("/dev/null").expect("/dev/null exists").as_raw_fd(), libc::STDIN_FILENO);
    let ([monotonic_ns, wall_ns, _, seed, ..], stored) = request(&[Request::IDLE]);
    clock::set(monotonic_ns, wall_ns);
    RANDOM_STATE.store(seed, Relaxed);
    if let Some(stored) = stored {
        assert_eq!(stored.into_raw_fd(), LISTEN_FD, "the stored descriptor has the lowest free number");
        std::env::set_var("LISTEN_PID", std::process::id().to_string());
    }
    children::block_signal();
    scheduler::adopt_main_thread();
}

/// Sends a request to the simulator, and waits for the reply. The process ends if the simulator has gone.
fn request(words: &[u64]) -> (Words, Option<OwnedFd>) {
    let simulator = SIMULATOR.get().expect("the shim has started");
    match protocol::send(simulator, words, None).and_then(|()| protocol::receive(simulator)) {
        Ok(Some(reply)) => reply,
        // SAFETY: the call has no precondition.
        _ => unsafe { libc::_exit(1) },
    }
}

/// Sets `errno`, and returns the result of a failed call.
unsafe fn fail(error: c_int) -> c_int {
    *libc::__errno_location() = error;
    -1
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, _flags: c_uint) -> isize {
    if length > 0 {
        let mut rng = fastrand::Rng::with_seed(RANDOM_STATE.load(Relaxed));
        rng.fill(std::slice::from_raw_parts_mut(buffer.cast(), length));
        RANDOM_STATE.store(rng.get_seed(), Relaxed);
    }
    length.cast_signed()
}

/// Hides the real machine's traffic and CPU load, which would enter the nodes' load reports.
#[unsafe(no_mangle)]
unsafe extern "C" fn open64(path: *const libc::c_char, flags: c_int, mode: c_uint) -> c_int {
    let name = std::ffi::CStr::from_ptr(path).to_bytes();
    if name.starts_with(b"/proc/net/") || name == b"/proc/stat" {
        return fail(libc::ENOENT);
    }
    real!(open64: fn(*const libc::c_char, c_int, c_uint) -> c_int)(path, flags, mode)
}

/// Disks take no time. The simulation in `node/testing/raft-simulator` covers slow disks and lost writes.
#[unsafe(no_mangle)]
extern "C" fn fsync(_file: c_int) -> c_int {
    0
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(_file: c_int) -> c_int {
    0
}
