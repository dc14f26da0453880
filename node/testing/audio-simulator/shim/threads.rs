//! Passes the start and end of threads, and every wait of a thread, to the scheduler.

use std::sync::{
    Arc, Mutex, OnceLock,
    atomic::{AtomicU32, Ordering::SeqCst},
};

use libc::{c_int, c_long, c_void, epoll_event, pthread_attr_t, pthread_key_t, pthread_t, timespec};

use crate::{
    clock, fail,
    scheduler::{self, NEVER, Turn, Wait},
};

type Routine = unsafe extern "C" fn(*mut c_void) -> *mut c_void;

/// The threads that have been created and have not ended.
static RUNNING: Mutex<Vec<pthread_t>> = Mutex::new(Vec::new());

fn with_running<R>(f: impl FnOnce(&mut Vec<pthread_t>) -> R) -> R {
    f(&mut RUNNING.lock().expect("no user of the list panics"))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    thread: *mut pthread_t,
    attributes: *const pthread_attr_t,
    routine: Routine,
    argument: *mut c_void,
) -> c_int {
    let create = real!(pthread_create: fn(*mut pthread_t, *const pthread_attr_t, Routine, *mut c_void) -> c_int);
    let start = Box::new((scheduler::add_thread(), routine, argument));
    assert_eq!(create(thread, attributes, run_thread, Box::into_raw(start).cast()), 0, "a thread can be created");
    with_running(|running| running.push(*thread));
    0
}

unsafe extern "C" fn run_thread(start: *mut c_void) -> *mut c_void {
    let start = start.cast::<(Arc<Turn>, Routine, *mut c_void)>();
    (*start).0.wait();
    let (_, routine, argument) = *Box::from_raw(start);
    // The destructor of a key runs after those of Rust's thread-local variables, which may still take locks.
    static KEY: OnceLock<pthread_key_t> = OnceLock::new();
    let key = KEY.get_or_init(|| {
        let mut key = 0;
        libc::pthread_key_create(&raw mut key, Some(end_thread));
        key
    });
    libc::pthread_setspecific(*key, std::ptr::dangling());
    routine(argument)
}

unsafe extern "C" fn end_thread(_: *mut c_void) {
    let thread = libc::pthread_self();
    with_running(|running| running.retain(|other| *other != thread));
    scheduler::wake(Wait::Exit(thread), usize::MAX);
    scheduler::leave();
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int {
    if with_running(|running| running.contains(&thread)) {
        scheduler::block(Wait::Exit(thread), NEVER);
    }
    real!(pthread_join: fn(pthread_t, *mut *mut c_void) -> c_int)(thread, result)
}

#[unsafe(no_mangle)]
extern "C" fn sched_yield() -> c_int {
    if scheduler::is_scheduled() {
        scheduler::block(Wait::Time, 0);
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(
    descriptor: c_int,
    events: *mut epoll_event,
    capacity: c_int,
    timeout_ms: c_int,
) -> c_int {
    let deadline_ns = match u64::try_from(timeout_ms) {
        Ok(0) => return scheduler::poll_now(descriptor, events, capacity),
        Ok(timeout_ms) => clock::now_ns() + timeout_ms * 1_000_000,
        Err(_) => NEVER,
    };
    scheduler::block(Wait::Epoll { descriptor, events: events as usize, capacity }, deadline_ns).cast_signed()
}

pub(crate) unsafe fn real_syscall(number: c_long, [a, b, c, d, e, f]: [c_long; 6]) -> c_long {
    real!(syscall: fn(c_long, c_long, c_long, c_long, c_long, c_long, c_long) -> c_long)(number, a, b, c, d, e, f)
}

/// Rust's locks, channels and condition variables all wait through this function. The C function is variadic, which on
/// Linux passes integers in the same way.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    a: c_long,
    b: c_long,
    c: c_long,
    d: c_long,
    e: c_long,
    f: c_long,
) -> c_long {
    match number {
        libc::SYS_futex if scheduler::is_scheduled() => futex(a as usize, b as c_int, c as u32, d as *const _).into(),
        libc::SYS_getrandom => crate::getrandom(a as *mut c_void, b as usize, 0) as c_long,
        // The thread that starts a child must stay able to stop it and to read its state, so nothing is confined.
        libc::SYS_landlock_create_ruleset | libc::SYS_seccomp => fail(libc::ENOSYS).into(),
        _ => real_syscall(number, [a, b, c, d, e, f]),
    }
}

unsafe fn futex(address: usize, operation: c_int, value: u32, timeout: *const timespec) -> c_int {
    let is_absolute = match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAKE => return scheduler::wake(Wait::Futex(address), value as usize) as c_int,
        libc::FUTEX_WAIT => false,
        libc::FUTEX_WAIT_BITSET => true,
        other => panic!("the futex operation {other} is not simulated"),
    };
    if AtomicU32::from_ptr(address as *mut u32).load(SeqCst) != value {
        return fail(libc::EAGAIN);
    }
    let deadline_ns = timeout.as_ref().map_or(NEVER, |timeout| clock::deadline_ns(timeout, is_absolute));
    if scheduler::block(Wait::Futex(address), deadline_ns) == 0 { fail(libc::ETIMEDOUT) } else { 0 }
}
