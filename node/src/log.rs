//! Non-blocking logging. Standard output and standard error each have a bounded queue and a writer thread.
//!
//! The program that reads the log can stall: a terminal after Ctrl-S, a hung journal, Docker's log driver. A direct
//! write would then block a runtime thread and stop the audio. When a queue is full, lines are dropped and their count
//! is logged. (`tracing-appender` does this too, but makes a blocking write when the process exits.)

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

/// Queue length in lines, a few megabytes at most. A node in trouble logs a few hundred lines per second.
const LINES_MAX: usize = 8_192;

/// Longer lines are truncated to bound the queue's memory. A line may contain a client's request.
const LINE_BYTES_MAX: usize = 8_192;

/// How long an exiting process waits for the queue to drain.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Delay before retrying a write to a full non-blocking descriptor, or a flush of a full queue at exit.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

static OUTPUT: OnceLock<LineQueue> = OnceLock::new();
static ERRORS: OnceLock<LineQueue> = OnceLock::new();

/// A handle to the queue of one output stream. Cheap to clone.
#[derive(Clone, Debug)]
struct LineQueue {
    queue: SyncSender<Message>,
    lost: Arc<AtomicU64>,
    form: LineFormat,
}

/// The format of lines that this module writes itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LineFormat {
    Text,
    /// A JSON object with the same keys as a log event.
    Json,
}

impl LineFormat {
    fn line(self, level: &str, text: &str) -> Vec<u8> {
        match self {
            Self::Text => format!("{}\n", text_message(text)).into_bytes(),
            Self::Json => {
                let message = [("message".to_owned(), text.into())].into_iter().collect();
                json::line(level, "autoradio_node", message).into_bytes()
            }
        }
    }

    fn lost_notice(self, lost: u64) -> Vec<u8> {
        self.line(
            "WARN",
            &format!("{lost} log lines were dropped here, because the program that reads the log was too slow"),
        )
    }

    /// Truncates a long line. Truncated JSON would be invalid, so it is wrapped in a new object.
    fn truncate(self, line: &[u8]) -> Vec<u8> {
        let beginning = |bytes: usize| String::from_utf8_lossy(line.get(..bytes).unwrap_or(line)).into_owned() + "…";
        match self {
            Self::Text => (beginning(LINE_BYTES_MAX) + "\n").into_bytes(),
            // Keep only half of the limit, because JSON escaping can double the length.
            Self::Json => self.line("WARN", &format!("log line truncated: {}", beginning(LINE_BYTES_MAX / 2))),
        }
    }
}

/// Formats a message as text. Continuation lines are indented, so that they cannot be mistaken for log entries.
fn text_message(text: &str) -> String {
    format!("autoradio-node: {}", sanitize::lines(&redact::urls_in(text)).replace('\n', "\n  "))
}

#[derive(Debug)]
enum Message {
    Line(Vec<u8>),
    /// A flush request, acknowledged once all earlier lines are written.
    Flush(SyncSender<()>),
}

impl LineQueue {
    /// Starts the thread that writes to `out`.
    fn start(name: &str, form: LineFormat, out: impl Write + Send + 'static) -> io::Result<Self> {
        let (queue, receiver) = sync_channel(LINES_MAX);
        let lost = Arc::new(AtomicU64::new(0));
        let lines = Self { queue, lost: lost.clone(), form };
        std::thread::Builder::new().name(name.into()).spawn(move || write(&receiver, &lost, form, out))?;
        Ok(lines)
    }

    /// Starts a writer on a duplicate of `descriptor`. The standard library's `Stdout` and `Stderr` are not used,
    /// because a blocked write would hold their lock.
    fn of(name: &str, form: LineFormat, descriptor: BorrowedFd<'_>) -> io::Result<Self> {
        Self::start(name, form, File::from(descriptor.try_clone_to_owned()?))
    }

    /// Queues a line, or drops it if the queue is full. Never blocks.
    fn put(&self, line: &[u8]) {
        let mut line = if line.len() > LINE_BYTES_MAX { self.form.truncate(line) } else { line.to_vec() };
        // Put the count of dropped lines before this line, where they would have been.
        let lost = self.lost.swap(0, Relaxed);
        if lost > 0 {
            line.splice(..0, self.form.lost_notice(lost));
        }
        if let Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) = self.queue.try_send(Message::Line(line)) {
            self.lost.fetch_add(lost + 1, Relaxed);
        }
    }

    /// Waits until all queued lines are written, for at most [`FLUSH_TIMEOUT`].
    fn finish(&self) {
        let deadline = Instant::now() + FLUSH_TIMEOUT;
        let (done, written) = sync_channel(1);
        while let Err(TrySendError::Full(_)) = self.queue.try_send(Message::Flush(done.clone())) {
            if Instant::now() >= deadline {
                return;
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
        // On timeout, the remaining lines are lost when the process exits.
        let _in_time = written.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}

/// Writes all bytes, blocking as long as needed. Errors are dropped, because there is nowhere to report them.
fn write_all(out: &mut impl Write, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        match out.write(bytes) {
            Ok(0) => return,
            Ok(written) => bytes = bytes.get(written..).unwrap_or_default(),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            // Wait and retry: another program that shares the terminal has made it non-blocking.
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => std::thread::sleep(RETRY_INTERVAL),
            Err(_) => return,
        }
    }
}

fn write(queue: &Receiver<Message>, lost: &AtomicU64, form: LineFormat, mut out: impl Write) {
    loop {
        let message = match queue.try_recv() {
            Ok(message) => message,
            Err(TryRecvError::Disconnected) => return,
            // The queue is empty, so this is the right position for the notice about dropped lines.
            Err(TryRecvError::Empty) => {
                let lost = lost.swap(0, Relaxed);
                if lost > 0 {
                    write_all(&mut out, &form.lost_notice(lost));
                }
                let Ok(message) = queue.recv() else { return };
                message
            }
        };
        match message {
            Message::Line(line) => write_all(&mut out, &line),
            // Ignore a failed send, because the thread that requested the flush may have timed out.
            Message::Flush(done) => drop(done.try_send(())),
        }
    }
}

impl Write for LineQueue {
    /// Queues one log line. The `tracing` subscriber passes exactly one line per call.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.put(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for LineQueue {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}

/// Starts logging as the options specify, and routes panic messages to the log.
///
/// # Errors
/// The threads cannot be started.
pub fn start(options: &Options) -> io::Result<()> {
    let form = if options.log_format == LogFormat::Json { LineFormat::Json } else { LineFormat::Text };
    let errors = LineQueue::of("log", form, io::stderr().as_fd())?;
    // Command output is plain text in every log format.
    let _first = OUTPUT.set(LineQueue::of("output", LineFormat::Text, io::stdout().as_fd())?);
    let _first = ERRORS.set(errors.clone());
    std::panic::set_hook(Box::new(panicked));
    let (filter, no_levels) = filter::filter(&options.log_level);
    let (log, lines) = (
        tracing_subscriber::registry().with(filter),
        tracing_subscriber::fmt::layer().fmt_fields(fields::SafeFields).with_writer(errors),
    );
    // Use colours only on a terminal.
    let lines = lines.log_internal_errors(true).with_ansi(io::stderr().is_terminal());
    match options.log_format {
        LogFormat::Text if !autoradio_runtime::socket_unit::is_expected() => log.with(lines).init(),
        LogFormat::Text | LogFormat::Journal => log.with(lines.without_time().with_ansi(false)).init(),
        LogFormat::Json => log.with(lines.with_ansi(false).event_format(json::JsonFormat)).init(),
    }
    for word in no_levels {
        tracing::warn!("--log-level {word:?} is not a level: use error, warn, info, debug, trace or MODULE=LEVEL");
    }
    Ok(())
}

/// The panic hook. It replaces the default hook, which writes directly to standard error and could block.
fn panicked(panic: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let trace = std::backtrace::Backtrace::capture();
    let trace =
        if trace.status() == std::backtrace::BacktraceStatus::Captured { format!("\n{trace}") } else { String::new() };
    print_error(format_args!("thread '{}' {panic}{trace}", thread.name().unwrap_or("<unnamed>")));
}

/// Prints a message for the user on standard error, without blocking.
pub fn print_error(text: impl Display) {
    match ERRORS.get() {
        Some(errors) => errors.put(&errors.form.line("ERROR", &text.to_string())),
        None => eprintln!("{}", text_message(&text.to_string())),
    }
}

/// Prints a command's result on standard output, without blocking.
pub fn print_output(text: impl Display) {
    let text = sanitize::lines(&text.to_string());
    match OUTPUT.get() {
        Some(output) => output.put(format!("{text}\n").as_bytes()),
        None => println!("{text}"),
    }
}

/// Waits briefly for queued lines to be written. Call this last before exiting, also after an error.
pub fn finish() {
    for lines in [&OUTPUT, &ERRORS].into_iter().filter_map(OnceLock::get) {
        lines.finish();
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    /// Regression: an unread log blocked the threads that wrote to it, which stopped the audio.
    #[test]
    fn stalled_reader_never_blocks_and_lost_lines_are_counted() {
        let (reader, writer) = io::pipe().unwrap();
        let lines = LineQueue::start("test", LineFormat::Text, writer).unwrap();
        // Far more than the pipe and the queue hold.
        let all = LINES_MAX + 4_096;
        let long = "x".repeat(100);
        let began = Instant::now();
        for number in 0..all {
            lines.put(format!("{number} {long}\n").as_bytes());
        }
        assert!(began.elapsed() < Duration::from_secs(20), "logging must not block");
        let began = Instant::now();
        lines.finish();
        assert!(began.elapsed() < FLUSH_TIMEOUT * 10, "flushing must time out");

        let mut reader = BufReader::new(reader).lines().map(Result::unwrap);
        let (mut next, mut lost) = (0, 0);
        while next < all {
            let line = reader.next().unwrap();
            match line.strip_prefix("autoradio-node: ") {
                Some(notice) => {
                    let count: usize = notice.split_once(" log lines were dropped here").unwrap().0.parse().unwrap();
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
        let lines = LineQueue::start("test", LineFormat::Text, writer).unwrap();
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
        let lines = LineQueue::start("test", LineFormat::Text, writer).unwrap();
        let builder = || tracing_subscriber::fmt().with_ansi(false).with_writer(lines.clone());
        tracing::subscriber::with_default(builder().fmt_fields(fields::SafeFields).finish(), log);
        tracing::subscriber::with_default(builder().event_format(json::JsonFormat).finish(), log);
        lines.put(&LineFormat::Json.line("ERROR", untrusted));
        lines.put(&LineFormat::Text.line("ERROR", untrusted));
        lines.finish();
        drop(lines);
        let all: Vec<_> = BufReader::new(reader).lines().map(Result::unwrap).collect();
        assert!(all.len() == 5 && all[4].starts_with("  b"), "{all:?}");
        assert!(all.iter().all(|line| !line.contains(sanitize::is_unsafe) && !line.contains("SECRET")), "{all:?}");
        let object: serde_json::Value = serde_json::from_str(&all[1]).unwrap();
        assert_eq!(object["message"], untrusted.replace("u:SECRET", "…").replace("SECRET", "…"));
    }

    /// Log collectors parse every line as JSON, including exit messages and notices of dropped lines.
    #[test]
    fn as_json_every_line_is_an_object_however_long() {
        let (reader, writer) = io::pipe().unwrap();
        let lines = LineQueue::start("test", LineFormat::Json, writer).unwrap();
        lines.lost.store(7, Relaxed);
        lines.put(&LineFormat::Json.line("ERROR", "the disk \"failed\"\n"));
        lines.put(format!("{{\"message\":\"{}\"}}\n", "\\\"é".repeat(LINE_BYTES_MAX)).as_bytes());
        lines.finish();
        drop(lines);
        let all: Vec<serde_json::Value> =
            BufReader::new(reader).lines().map(|line| serde_json::from_str(&line.unwrap()).unwrap()).collect();
        let message_at = |at: usize| all[at]["message"].as_str().unwrap();
        assert_eq!((all.len(), message_at(1)), (3, "the disk \"failed\"\n"));
        assert!(
            message_at(0).starts_with("7 log lines were dropped") && message_at(2).starts_with("log line truncated: {"),
            "{all:?}"
        );
    }
}
