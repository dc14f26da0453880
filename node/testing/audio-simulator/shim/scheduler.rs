//! Lets one thread of the process run at a time, in a fixed order. A thread runs until it waits. When all threads wait,
//! the simulator gets control and advances the clock.

use std::{
    cell::Cell,
    collections::VecDeque,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering::SeqCst},
    },
};

use libc::{c_int, c_long, epoll_event, pthread_t};

use crate::{children, clock, protocol::Request, request};

/// The deadline of a wait without a timeout.
pub(crate) const NEVER: u64 = u64::MAX;

/// The event that ends a thread's wait before its deadline.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wait {
    Time,
    /// The futex at this address is woken.
    Futex(usize),
    Exit(pthread_t),
    /// The epoll instance has events. `events` is the address of a buffer for `capacity` of them.
    Epoll {
        descriptor: c_int,
        events: usize,
        capacity: c_int,
    },
}

/// A thread's permission to run.
#[derive(Default)]
pub(crate) struct Turn {
    is_granted: AtomicU32,
    /// The number of events that ended the thread's last wait; 0 after a timeout.
    events: AtomicU32,
}

struct Scheduler {
    ready: VecDeque<Arc<Turn>>,
    waiting: Vec<(Arc<Turn>, Wait, u64)>,
}

/// Only the running thread takes this lock, so it never waits for it.
static SCHEDULER: Mutex<Scheduler> = Mutex::new(Scheduler { ready: VecDeque::new(), waiting: Vec::new() });

thread_local! {
    static IS_SCHEDULED: Cell<bool> = const { Cell::new(false) };
}

fn with<R>(f: impl FnOnce(&mut Scheduler) -> R) -> R {
    f(&mut SCHEDULER.lock().expect("the scheduler does not panic"))
}

/// False in a thread that is ending.
pub(crate) fn is_scheduled() -> bool {
    IS_SCHEDULED.get()
}

pub(crate) fn adopt_main_thread() {
    IS_SCHEDULED.set(true);
}

/// Queues a thread that is about to be created. It must call [`Turn::wait`] first.
pub(crate) fn add_thread() -> Arc<Turn> {
    let turn = Arc::<Turn>::default();
    with(|scheduler| scheduler.ready.push_back(turn.clone()));
    turn
}

/// Lets other threads run until the event or the deadline. Returns the number of events; 0 after a timeout.
pub(crate) fn block(wait: Wait, deadline_ns: u64) -> u32 {
    let own = Arc::<Turn>::default();
    with(|scheduler| scheduler.waiting.push((own.clone(), wait, deadline_ns)));
    let next = with(Scheduler::next);
    if !Arc::ptr_eq(&next, &own) {
        next.grant();
        own.wait();
    }
    own.events.load(SeqCst)
}

/// Lets the next thread run. The calling thread is never scheduled again.
pub(crate) fn leave() {
    IS_SCHEDULED.set(false);
    with(Scheduler::next).grant();
}

/// Ends the wait of up to `most` threads, and returns their number.
pub(crate) fn wake(event: Wait, most: usize) -> usize {
    with(|Scheduler { ready, waiting }| {
        let woken = waiting.extract_if(.., |(_, wait, _)| *wait == event).take(most);
        woken
            .map(|(turn, ..)| turn)
            .inspect(|turn| turn.events.store(1, SeqCst))
            .map(|turn| ready.push_back(turn))
            .count()
    })
}

impl Scheduler {
    fn next(&mut self) -> Arc<Turn> {
        loop {
            if let Some(turn) = self.ready.pop_front() {
                return turn;
            }
            let child_turn_ns = children::run_all();
            let due = self.waiting.extract_if(.., |(turn, wait, deadline_ns)| {
                let events = poll(*wait);
                turn.events.store(events, SeqCst);
                events > 0 || *deadline_ns <= clock::now_ns()
            });
            self.ready.extend(due.map(|(turn, ..)| turn));
            if self.ready.is_empty() {
                idle(self.waiting.iter().map(|(.., deadline_ns)| *deadline_ns).fold(child_turn_ns, u64::min));
            }
        }
    }
}

fn poll(wait: Wait) -> u32 {
    let Wait::Epoll { descriptor, events, capacity } = wait else { return 0 };
    // SAFETY: the waiting thread has lent its buffer.
    unsafe { poll_now(descriptor, events as *mut epoll_event, capacity).try_into().unwrap_or(0) }
}

pub(crate) unsafe fn poll_now(descriptor: c_int, events: *mut epoll_event, capacity: c_int) -> c_int {
    real!(epoll_wait: fn(c_int, *mut epoll_event, c_int, c_int) -> c_int)(descriptor, events, capacity, 0)
}

fn idle(deadline_ns: u64) {
    let ([monotonic_ns, wall_ns, signal, _, child_pace, _], _) = request(&[Request::IDLE, deadline_ns]);
    children::set_pace(child_pace);
    clock::set(monotonic_ns, wall_ns);
    if signal != 0 {
        // SAFETY: the call takes no pointer. The handler runs on this thread, so it cannot race with another one.
        unsafe { libc::raise(signal as c_int) };
    }
}

impl Turn {
    fn grant(&self) {
        self.is_granted.store(1, SeqCst);
        self.futex(libc::FUTEX_WAKE, 1);
    }

    pub(crate) fn wait(&self) {
        while self.is_granted.load(SeqCst) == 0 {
            self.futex(libc::FUTEX_WAIT, 0);
        }
        IS_SCHEDULED.set(true);
    }

    fn futex(&self, operation: c_int, value: c_long) {
        let (address, operation) = (self.is_granted.as_ptr() as c_long, operation | libc::FUTEX_PRIVATE_FLAG);
        // SAFETY: the address is valid, and there is no timeout.
        unsafe { crate::threads::real_syscall(libc::SYS_futex, [address, operation.into(), value, 0, 0, 0]) };
    }
}
