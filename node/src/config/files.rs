//! Parses `/etc/default/autoradio` and `/etc/default/etcd`. The daemon reads these files itself, not through systemd,
//! so that it can reload them. The format is that of systemd.exec(5): `KEY=value` lines, no shell.

use std::{collections::BTreeMap, path::PathBuf};

use autoradio_runtime::input;

/// Environment variable that replaces the default files with a colon-separated list of paths, or with `none`.
const OVERRIDE: &str = "AUTORADIO_ENVIRONMENT_FILES";

/// The default environment files. The first file that sets a variable wins.
const FILES: &str = "/etc/default/autoradio:/etc/default/etcd";

/// Maximum size of a configuration file. A file with a few dozen options is far smaller.
pub(super) const FILE_BYTES_MAX: u64 = 64 << 10;

/// The variables set in the environment files.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct EnvironmentFiles {
    values: BTreeMap<String, String>,
    /// Warnings about unreadable files and invalid lines.
    pub warnings: Vec<String>,
}

impl EnvironmentFiles {
    /// Reads the default files, or those named by `AUTORADIO_ENVIRONMENT_FILES`. Missing files are skipped.
    #[must_use]
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let list = variable(OVERRIDE).unwrap_or_else(|| FILES.to_owned());
        let mut all = Self::default();
        for path in list.split(':').filter(|path| !path.is_empty() && *path != "none") {
            all.add(&PathBuf::from(path));
        }
        all
    }

    /// Returns a variable's value, if a file sets it.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<String> {
        self.values.get(name).cloned()
    }

    fn add(&mut self, path: &std::path::Path) {
        let text = match input::read_text(path, FILE_BYTES_MAX) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return,
            Err(error) => return self.warnings.push(format!("cannot read {}: {error}", path.display())),
            Ok(text) => text,
        };
        let mut own = BTreeMap::new();
        for (number, line) in lines(&text) {
            match assignment(&line) {
                // Within a file the last assignment wins, as in systemd.
                Ok(Some((name, value))) => drop(own.insert(name, value)),
                Ok(None) => {}
                Err(reason) => self.warnings.push(format!("{}:{number}: {reason}", path.display())),
            }
        }
        for (name, value) in own {
            self.values.entry(name).or_insert(value);
        }
    }
}

/// Splits text into lines numbered from 1. A trailing backslash continues a line.
fn lines(text: &str) -> Vec<(usize, String)> {
    let mut whole: Vec<(usize, String)> = Vec::new();
    let mut open = false;
    for (index, line) in text.lines().enumerate() {
        let is_comment = !open && line.trim_start().starts_with(['#', ';']);
        let (line, continues) = match line.strip_suffix('\\') {
            Some(rest) if !is_comment && !rest.ends_with('\\') => (rest, true),
            _ => (line, false),
        };
        match whole.last_mut().filter(|_| open) {
            Some((_, last)) => last.push_str(line),
            None => whole.push((index + 1, line.to_owned())),
        }
        open = continues;
    }
    whole
}

/// Parses a line into name and value. Returns `None` for a blank line or a comment.
fn assignment(line: &str) -> Result<Option<(String, String)>, String> {
    let line = line.trim();
    if line.is_empty() || line.starts_with(['#', ';']) {
        return Ok(None);
    }
    let Some((name, value)) = line.split_once('=') else { return Err("expected NAME=value".into()) };
    // Accept an `export` prefix, because people copy these lines from shells and from etcdctl's output.
    let name = name.trim_end().strip_prefix("export ").unwrap_or(name).trim();
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if name.is_empty() || name.starts_with(|c: char| c.is_ascii_digit()) || !name.chars().all(is_name_char) {
        return Err(format!("{name:?} is not a valid variable name"));
    }
    Ok(Some((name.to_owned(), unquoted(value.trim())?)))
}

/// The value without its quotes; nothing is expanded.
fn unquoted(value: &str) -> Result<String, String> {
    let mut out = String::with_capacity(value.len());
    let mut quote = None;
    let mut chars = value.chars();
    while let Some(c) = chars.next() {
        match (quote, c) {
            (None, '"' | '\'') => quote = Some(c),
            (Some(open), _) if c == open => quote = None,
            (Some('\''), _) => out.push(c),
            // Within double quotes, a backslash escapes only special characters, as in a shell.
            (Some(_), '\\') => match chars.next() {
                Some(escaped @ ('"' | '\\' | '$' | '`')) => out.push(escaped),
                Some(other) => out.extend(['\\', other]),
                None => out.push('\\'),
            },
            (None, '\\') => out.extend(chars.next()),
            _ => out.push(c),
        }
    }
    if quote.is_some() { Err("a quote is not closed".into()) } else { Ok(out) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(line: &str) -> String {
        assignment(line).unwrap().unwrap().1
    }

    #[test]
    fn values_are_taken_with_and_without_quotes() {
        assert_eq!(value(r#"A="--domain=radio.example""#), "--domain=radio.example");
        assert_eq!(value("A='b c'"), "b c");
        assert_eq!(value("  A = b  "), "b");
        assert_eq!(value("export A=b"), "b");
        assert_eq!(value("A="), "");
        assert_eq!(
            value("A=node1=http://host1:2380,node2=http://host2:2380"),
            "node1=http://host1:2380,node2=http://host2:2380"
        );
        assert_eq!(value(r#"A="a \"b\" \\ \x $HOME""#), r#"a "b" \ \x $HOME"#);
        assert_eq!(value(r"A=a\ b"), "a b");
        assert_eq!(value("A=a#b"), "a#b", "a hash inside a value does not start a comment");
    }

    #[test]
    fn comments_are_skipped_and_invalid_lines_rejected() {
        assert_eq!((assignment(""), assignment("# A=b"), assignment("; A=b")), (Ok(None), Ok(None), Ok(None)));
        assert!(assignment("A").is_err());
        assert!(assignment("1A=b").is_err());
        assert!(assignment("A B=c").is_err());
        assert!(assignment("A=\"b").unwrap_err().contains("not closed"));
        assert!(assignment("$(reboot)=b").is_err());
    }

    #[test]
    fn a_line_goes_on_after_a_backslash() {
        assert_eq!(lines("A=b,\\\nc\nD=e\\"), [(1, "A=b,c".into()), (3, "D=e".into())]);
        assert_eq!(lines("# x\\\nA=b"), [(1, "# x\\".into()), (2, "A=b".into())]);
    }

    #[test]
    fn first_file_and_last_assignment_win() {
        let dir = tempfile::tempdir().unwrap();
        let (first, second) = (dir.path().join("autoradio"), dir.path().join("etcd"));
        std::fs::write(&first, "A=1\nA=2\nnonsense\n").unwrap();
        std::fs::write(&second, "A=3\nB=\"4\"\n").unwrap();
        let list = format!("{}:{}:{}/absent", first.display(), second.display(), dir.path().display());
        let files = EnvironmentFiles::read(|name| (name == OVERRIDE).then(|| list.clone()));
        assert_eq!(
            (files.get("A").as_deref(), files.get("B").as_deref(), files.get("C")),
            (Some("2"), Some("4"), None)
        );
        assert_eq!(files.warnings, [format!("{}:3: expected NAME=value", first.display())]);
        let none = EnvironmentFiles::read(|_| Some("none".into()));
        assert_eq!(none, EnvironmentFiles::default());
    }

    #[test]
    fn oversized_file_or_directory_causes_a_warning() {
        let dir = tempfile::tempdir().unwrap();
        let large = dir.path().join("large");
        std::fs::write(&large, "#".repeat(usize::try_from(FILE_BYTES_MAX).unwrap() + 1)).unwrap();
        let list = format!("{}:{}", large.display(), dir.path().display());
        let files = EnvironmentFiles::read(|_| Some(list.clone()));
        assert_eq!(files.warnings.len(), 2, "{:?}", files.warnings);
    }
}
