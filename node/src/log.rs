//! What the process says, on its standard output and error: bounded queues, and a thread for each that writes.
//!
//! Whoever reads may stop: a terminal at Ctrl-S, a journal that hangs, Docker's log driver. A thread of the runtime that
//! wrote to it would stand still then, and with it the audio of all who listen. So nobody waits: what finds no room is
//! lost, counted, and the count is written in its place. (`tracing-appender` does as much, but writes to such a terminal
//! itself when the process ends.)

mod fields;
mod filter;
mod json;

use std::{
    fmt::Display,
    fs::File,
    io::{self, IsTerminal, Write},
    os::fd::{AsFd, BorrowedFd},
    panic::PanicHookInfo,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
        mpsc::{Receiver, SyncSender, TryRecvError, TrySendError, sync_channel},
    },
    time::{Duration, Instant},
};

use autoradio_text::{redact, sanitize};
use tracing_subscriber::{fmt::MakeWriter, layer::SubscriberExt, util::SubscriberInitExt};

use crate::config::args::{LogFormat, Options};

/// Lines that wait to be written: a node in trouble writes some hundred a second. At most some megabytes.
const LINES_MAX: usize = 8_192;

/// A line that is longer is cut, so that those that wait are bounded: somebody's request may be in it.
const LINE_BYTES_MAX: usize = 8_192;

/// How long a process that ends gives the last lines.
const LAST_LIMIT: Duration = Duration::from_secs(1);

/// How often it is looked whether there is room again, in the queue at the end or behind the descriptor.
const LOOK_EVERY: Duration = Duration::from_millis(10);

static OUTPUT: OnceLock<Lines> = OnceLock::new();
static ERRORS: OnceLock<Lines> = OnceLock::new();

/// The way to one of the two. Cheap to clone.
#[derive(Clone, Debug)]
struct Lines {
    queue: SyncSender<Message>,
    lost: Arc<AtomicU64>,
    form: Form,
}

/// What a line of this module's own looks like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Text,
    /// An object, as the subscriber writes them.
    Json,
}

impl Form {
    fn line(self, level: &str, text: &str) -> Vec<u8> {
        match self {
            Self::Text => format!("{}\n", text_message(text)).into_bytes(),
            Self::Json => {
                let message = [("message".to_owned(), text.into())].into_iter().collect();
                json::line(level, "autoradio_node", message).into_bytes()
            }
        }
    }

    fn complaint(self, lost: u64) -> Vec<u8> {
        self.line("WARN", &format!("{lost} lines were lost here, since nobody read them in time"))
    }

    /// A line that is too long, cut: an object that is cut is none, so that its beginning is put into another.
    fn cut(self, line: &[u8]) -> Vec<u8> {
        let beginning = |bytes: usize| String::from_utf8_lossy(line.get(..bytes).unwrap_or(line)).into_owned() + "…";
        match self {
            Self::Text => (beginning(LINE_BYTES_MAX) + "\n").into_bytes(),
            // Escaped, each of its quotes takes two.
            Self::Json => self.line("WARN", &format!("a line was cut: {}", beginning(LINE_BYTES_MAX / 2))),
        }
    }
}

/// Further lines of a message are indented, so that none of them can pass for a log entry.
fn text_message(text: &str) -> String {
    format!("autoradio-node: {}", sanitize::lines(&redact::urls_in(text)).replace('\n', "\n  "))
}

#[derive(Debug)]
enum Message {
    Line(Vec<u8>),
    /// To be answered when all before it is written.
    Last(SyncSender<()>),
}

impl Lines {
    /// Starts the thread that writes to `out`.
    fn start(name: &str, form: Form, out: impl Write + Send + 'static) -> io::Result<Self> {
        let (queue, receiver) = sync_channel(LINES_MAX);
        let lost = Arc::new(AtomicU64::new(0));
        let lines = Self { queue, lost: lost.clone(), form };
        std::thread::Builder::new().name(name.into()).spawn(move || write(&receiver, &lost, form, out))?;
        Ok(lines)
    }

    /// A thread for what is behind a descriptor. Not by the standard library's handles: one that waits keeps them locked.
    fn of(name: &str, form: Form, descriptor: BorrowedFd<'_>) -> io::Result<Self> {
        Self::start(name, form, File::from(descriptor.try_clone_to_owned()?))
    }

    /// Has it written, or loses it. Never waits.
    fn put(&self, line: &[u8]) {
        let mut line = if line.len() > LINE_BYTES_MAX { self.form.cut(line) } else { line.to_vec() };
        // Where some were lost before this one, it says so: then it stands where they would.
        let lost = self.lost.swap(0, Relaxed);
        if lost > 0 {
            line.splice(..0, self.form.complaint(lost));
        }
        if let Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) = self.queue.try_send(Message::Line(line)) {
            self.lost.fetch_add(lost + 1, Relaxed);
        }
    }

    /// Waits until all is written, for [`LAST_LIMIT`] at most.
    fn finish(&self) {
        let deadline = Instant::now() + LAST_LIMIT;
        let (done, written) = sync_channel(1);
        while let Err(TrySendError::Full(_)) = self.queue.try_send(Message::Last(done.clone())) {
            if Instant::now() >= deadline {
                return;
            }
            std::thread::sleep(LOOK_EVERY);
        }
        // Nobody reads: what is left is lost with the process.
        let _in_time = written.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}

/// Writes it all, however long that takes. Where nobody reads any more there is nobody to tell.
fn write_all(out: &mut impl Write, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        match out.write(bytes) {
            Ok(0) => return,
            Ok(written) => bytes = bytes.get(written..).unwrap_or_default(),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            // Another program that has the same terminal wants it so.
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => std::thread::sleep(LOOK_EVERY),
            Err(_) => return,
        }
    }
}

fn write(queue: &Receiver<Message>, lost: &AtomicU64, form: Form, mut out: impl Write) {
    loop {
        let message = match queue.try_recv() {
            Ok(message) => message,
            Err(TryRecvError::Disconnected) => return,
            // All that was there before the lost ones is written.
            Err(TryRecvError::Empty) => {
                let lost = lost.swap(0, Relaxed);
                if lost > 0 {
                    write_all(&mut out, &form.complaint(lost));
                }
                let Ok(message) = queue.recv() else { return };
                message
            }
        };
        match message {
            Message::Line(line) => write_all(&mut out, &line),
            // Who does not wait any more needs no answer.
            Message::Last(done) => drop(done.try_send(())),
        }
    }
}

impl Write for Lines {
    /// Each write is a line: so the subscriber writes them.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.put(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}

/// Writes the log as the options have it, and what panics say with it, from now on.
///
/// # Errors
/// The threads cannot be started.
pub fn start(options: &Options) -> io::Result<()> {
    let form = if options.log_format == LogFormat::Json { Form::Json } else { Form::Text };
    let errors = Lines::of("log", form, io::stderr().as_fd())?;
    // Answers to who typed a command are words whatever the log is.
    let _first = OUTPUT.set(Lines::of("output", Form::Text, io::stdout().as_fd())?);
    let _first = ERRORS.set(errors.clone());
    std::panic::set_hook(Box::new(panicked));
    let (filter, no_levels) = filter::filter(&options.log_level);
    let (log, lines) = (
        tracing_subscriber::registry().with(filter),
        tracing_subscriber::fmt::layer().fmt_fields(fields::SafeFields).with_writer(errors),
    );
    // Colours only where somebody looks at them.
    let lines = lines.log_internal_errors(true).with_ansi(io::stderr().is_terminal());
    match options.log_format {
        LogFormat::Text if !autoradio_runtime::socket_unit::is_expected() => log.with(lines).init(),
        LogFormat::Text | LogFormat::Journal => log.with(lines.without_time().with_ansi(false)).init(),
        LogFormat::Json => log.with(lines.with_ansi(false).event_format(json::Objects)).init(),
    }
    for word in no_levels {
        tracing::warn!("--log-level {word:?} is no level: there are error, warn, info, debug, trace, and MODULE=LEVEL");
    }
    Ok(())
}

/// As Rust's own, which writes where it is.
fn panicked(panic: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let trace = std::backtrace::Backtrace::capture();
    let trace =
        if trace.status() == std::backtrace::BacktraceStatus::Captured { format!("\n{trace}") } else { String::new() };
    say(format_args!("thread '{}' {panic}{trace}", thread.name().unwrap_or("without a name")));
}

/// Says something to the person who runs this, on standard error, without waiting for who reads it.
pub fn say(text: impl Display) {
    match ERRORS.get() {
        Some(errors) => errors.put(&errors.form.line("ERROR", &text.to_string())),
        None => eprintln!("{}", text_message(&text.to_string())),
    }
}

/// Answers what was asked by the command line, on standard output, without waiting for who reads it.
pub fn answer(text: impl Display) {
    let text = sanitize::lines(&text.to_string());
    match OUTPUT.get() {
        Some(output) => output.put(format!("{text}\n").as_bytes()),
        None => println!("{text}"),
    }
}

/// Gives what was said last a moment to be written. To be called last of all, also where the process ends for an error.
pub fn finish() {
    for lines in [&OUTPUT, &ERRORS].into_iter().filter_map(OnceLock::get) {
        lines.finish();
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    /// A log that nobody read stopped the threads that wrote it, and with them the audio.
    #[test]
    fn nobody_waits_for_who_does_not_read_and_what_was_lost_is_counted_where_it_was() {
        let (reader, writer) = io::pipe().unwrap();
        let lines = Lines::start("test", Form::Text, writer).unwrap();
        // Far more than the pipe and the queue hold.
        let all = LINES_MAX + 4_096;
        let long = "x".repeat(100);
        let began = Instant::now();
        for number in 0..all {
            lines.put(format!("{number} {long}\n").as_bytes());
        }
        assert!(began.elapsed() < Duration::from_secs(20), "it would take for ever");
        let began = Instant::now();
        lines.finish();
        assert!(began.elapsed() < LAST_LIMIT * 10, "nor does the end wait");

        let mut reader = BufReader::new(reader).lines().map(Result::unwrap);
        let (mut next, mut lost) = (0, 0);
        while next < all {
            let line = reader.next().unwrap();
            match line.strip_prefix("autoradio-node: ") {
                Some(told) => {
                    let count: usize = told.split_once(" lines were lost here").unwrap().0.parse().unwrap();
                    (next, lost) = (next + count, lost + count);
                }
                None => {
                    assert_eq!(line.split_once(' ').unwrap().0, next.to_string());
                    next += 1;
                }
            }
        }
        assert!(next == all && lost > 0, "{next} of {all}, {lost} lost");
        lines.put(b"next\n");
        assert_eq!(reader.next().unwrap(), "next");
        lines.finish();
    }

    #[test]
    fn a_long_line_is_cut_and_the_last_one_is_written_before_the_end() {
        let (reader, writer) = io::pipe().unwrap();
        let lines = Lines::start("test", Form::Text, writer).unwrap();
        lines.put(&vec![b'y'; LINE_BYTES_MAX * 3]);
        lines.put(b"last\n");
        lines.finish();
        drop(lines);
        let all: Vec<_> = BufReader::new(reader).lines().map(Result::unwrap).collect();
        assert_eq!((all[0].len(), all[1].as_str()), (LINE_BYTES_MAX + "…".len(), "last"));
    }

    #[test]
    fn both_formats_log_untrusted_text_on_one_line_and_without_secrets() {
        let untrusted = "a\nb\u{1b}[2J\u{9b}\u{2028}\u{202e} http://u:SECRET@a.test/?SECRET";
        let log = || tracing::warn!(display = %untrusted, string = untrusted, "{untrusted}");
        let (reader, writer) = io::pipe().unwrap();
        let lines = Lines::start("test", Form::Text, writer).unwrap();
        let builder = || tracing_subscriber::fmt().with_ansi(false).with_writer(lines.clone());
        tracing::subscriber::with_default(builder().fmt_fields(fields::SafeFields).finish(), log);
        tracing::subscriber::with_default(builder().event_format(json::Objects).finish(), log);
        lines.put(&Form::Json.line("ERROR", untrusted));
        lines.put(&Form::Text.line("ERROR", untrusted));
        lines.finish();
        drop(lines);
        let all: Vec<_> = BufReader::new(reader).lines().map(Result::unwrap).collect();
        assert!(all.len() == 5 && all[4].starts_with("  b"), "{all:?}");
        assert!(all.iter().all(|line| !line.contains(sanitize::is_unsafe) && !line.contains("SECRET")), "{all:?}");
        let object: serde_json::Value = serde_json::from_str(&all[1]).unwrap();
        assert_eq!(object["message"], untrusted.replace("u:SECRET", "…").replace("SECRET", "…"));
    }

    /// Who collects logs reads every line as an object, also the last words of a process and what stands for lost lines.
    #[test]
    fn as_json_every_line_is_an_object_however_long() {
        let (reader, writer) = io::pipe().unwrap();
        let lines = Lines::start("test", Form::Json, writer).unwrap();
        lines.lost.store(7, Relaxed);
        lines.put(&Form::Json.line("ERROR", "the disk \"failed\"\n"));
        lines.put(format!("{{\"message\":\"{}\"}}\n", "\\\"é".repeat(LINE_BYTES_MAX)).as_bytes());
        lines.finish();
        drop(lines);
        let all: Vec<serde_json::Value> =
            BufReader::new(reader).lines().map(|line| serde_json::from_str(&line.unwrap()).unwrap()).collect();
        let said = |at: usize| all[at]["message"].as_str().unwrap();
        assert_eq!((all.len(), said(1)), (3, "the disk \"failed\"\n"));
        assert!(said(0).starts_with("7 lines were lost") && said(2).starts_with("a line was cut: {"), "{all:?}");
    }
}
