//! Terminal height and in-place redrawing for `status`.

use std::io::{self, IsTerminal};

/// The height in rows that is assumed if the terminal does not report its size.
const DEFAULT_ROWS: u16 = 24;

/// The height of the terminal, or `None` if standard output is not a terminal.
pub(crate) fn rows() -> Option<usize> {
    let reported = || crossterm::terminal::size().ok().map(|(_, rows)| rows).filter(|rows| *rows > 0);
    io::stdout().is_terminal().then(|| reported().unwrap_or(DEFAULT_ROWS).into())
}

/// Returns `text` with the escape sequences that draw it over the previous screen without flicker.
/// Lines beyond `rows` are dropped from the end, because health and problems come first.
pub(crate) fn redraw(text: &str, rows: usize) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    // Keep the last row free for the cursor.
    if lines.len() >= rows {
        let hidden = lines.split_off(rows.saturating_sub(2)).len();
        lines.push(format!("… and {hidden} more lines: radioctl status --all"));
    }
    let lines: String = lines.iter().map(|line| format!("\u{1b}[K{line}\n")).collect();
    // Move to the top left, draw with line wrapping off, then erase everything below.
    format!("\u{1b}[H\u{1b}[?7l{lines}\u{1b}[?7h\u{1b}[J")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redraw_never_scrolls() {
        for (lines, end) in [(23, "x\n"), (24, "2 more"), (1_000, "978 more")] {
            let drawn = redraw(&"x\n".repeat(lines), 24);
            assert!(drawn.matches('\n').count() == 23 && drawn.contains(end), "{drawn:?}");
        }
    }
}
