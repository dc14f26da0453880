//! The width and the colours of text output.

use std::io::{self, IsTerminal};

use autoradio_text::sanitize;

/// The width in columns that is assumed if the terminal does not report its size.
const DEFAULT_WIDTH: u16 = 80;

/// Width and colour support of the output.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OutputStyle {
    /// Terminal width in columns. With `None`, nothing is truncated or wrapped.
    pub(crate) width: Option<u16>,
    /// Whether colours may be used.
    pub(crate) colour: bool,
}

/// Text styles, named by meaning.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Colour {
    Good,
    Warning,
    Bad,
    Bold,
}

impl OutputStyle {
    pub(crate) fn paint(self, colour: Colour, text: &str) -> String {
        let code = match colour {
            Colour::Good => 32,
            Colour::Warning => 33,
            Colour::Bad => 31,
            Colour::Bold => 1,
        };
        if self.colour { format!("\u{1b}[{code}m{text}\u{1b}[0m") } else { text.to_owned() }
    }

    /// One sanitized and painted line, with its newline.
    pub(crate) fn line(self, colour: Colour, text: &str) -> String {
        self.paint(colour, &sanitize::line(text)) + "\n"
    }

    /// Wraps text between words, indenting continuation lines by `indent` spaces.
    pub(crate) fn wrap(self, text: &str, indent: usize) -> String {
        let Some(width) = self.width.map(usize::from) else { return text.to_owned() };
        let (mut out, mut column) = (String::new(), indent);
        for (n, word) in text.split(' ').enumerate() {
            let length = word.chars().count();
            if n > 0 && column + 1 + length > width {
                out.push('\n');
                out.push_str(&" ".repeat(indent));
                column = indent;
            } else if n > 0 {
                out.push(' ');
                column += 1;
            }
            out.push_str(word);
            column += length;
        }
        out
    }
}

/// Detects the width and colour support of standard output.
pub(crate) fn output_style() -> OutputStyle {
    if !io::stdout().is_terminal() {
        return OutputStyle::default();
    }
    let width = crossterm::terminal::size().map_or(DEFAULT_WIDTH, |(columns, _)| columns);
    let plain = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|value| value == "dumb");
    OutputStyle { width: Some(if width == 0 { DEFAULT_WIDTH } else { width }), colour: !plain && !dumb }
}
