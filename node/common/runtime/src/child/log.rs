//! Logs a child process's standard output and error.

use std::sync::{Arc, Mutex};

use autoradio_text::sanitize;
use tokio::io::{AsyncRead, AsyncReadExt};

/// Lines are truncated to this many bytes.
const MAX_LINE: usize = 400;

/// A shared handle to the last line that a child process wrote. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct LastLine(Arc<Mutex<String>>);

impl LastLine {
    /// The last line; empty if there was none.
    pub fn get(&self) -> String {
        self.0.lock().expect("no code panics while holding the lock").clone()
    }

    fn set(&self, line: &str) {
        line.clone_into(&mut self.0.lock().expect("no code panics while holding the lock"));
    }
}

/// Logs each line at debug level and stores the last one, until the pipe closes.
pub async fn log_output(program: &'static str, mut pipe: impl AsyncRead + Unpin, last: LastLine) {
    let mut chunk = [0; 4_096];
    let mut line = Vec::new();
    while let Ok(length @ 1..) = pipe.read(&mut chunk).await {
        for &byte in chunk.get(..length).unwrap_or_default() {
            if byte == b'\n' {
                log_line(program, &line, &last);
                line.clear();
            } else if line.len() < MAX_LINE {
                line.push(byte);
            }
        }
    }
    log_line(program, &line, &last);
}

fn log_line(program: &str, line: &[u8], last: &LastLine) {
    let text: String = String::from_utf8_lossy(line).chars().filter(|c| !sanitize::is_unsafe(*c)).collect();
    let text = text.trim();
    if !text.is_empty() {
        tracing::debug!(program, "{text}");
        last.set(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_last_line_is_kept_short_and_clean() {
        let last = LastLine::default();
        log_output("it", &b"one\n\x1b[31mtwo\r\n\n"[..], last.clone()).await;
        assert_eq!(last.get(), "[31mtwo");
        let long = vec![b'x'; 100_000];
        log_output("it", &long[..], last.clone()).await;
        assert_eq!(last.get().len(), MAX_LINE);
    }
}
