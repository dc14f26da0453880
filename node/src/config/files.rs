//! Reads `/etc/default/autoradio` and `/etc/default/etcd`. The daemon reads these files itself, not through systemd, so
//! that it can reload them and name the line of a mistake.

use std::{io::ErrorKind, path::Path};

use autoradio_runtime::input;
use autoradio_text::file::{
    TextFile,
    environment::{self, Assignment, Quotes},
};

use super::variable_names::{self, Warning};

/// Environment variable that replaces the default files with a colon-separated list of paths, or with `none`.
pub(super) const OVERRIDE: &str = "AUTORADIO_ENVIRONMENT_FILES";

/// The default environment files. The first file that sets a variable wins.
pub(super) const OWN_FILE: &str = "/etc/default/autoradio";
pub(super) const ETCD_FILE: &str = "/etc/default/etcd";

/// Maximum size of a configuration file. A file with a few dozen options is far smaller.
pub(super) const FILE_BYTES_MAX: u64 = 64 << 10;

/// A line of a configuration file that sets an option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// The file and the line, as messages show them.
    pub(super) location: String,
    /// The variable or key, as the file spells it.
    pub(super) name: String,
    pub(super) value: String,
}

/// The variables set in the environment files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EnvironmentFiles {
    /// The entries, in order of precedence.
    pub(super) entries: Vec<Entry>,
    /// Warnings about unreadable files and ignored lines.
    pub(super) warnings: Vec<Warning>,
}

impl EnvironmentFiles {
    /// Reads the default files, or those named by `AUTORADIO_ENVIRONMENT_FILES`. Missing files are skipped.
    #[must_use]
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let list = variable(OVERRIDE).unwrap_or_else(|| format!("{OWN_FILE}:{ETCD_FILE}"));
        let mut all = Self::default();
        for path in list.split(':').filter(|path| !path.is_empty() && *path != "none") {
            match input::read_file(path, FILE_BYTES_MAX) {
                Ok(bytes) => all.add(path, &bytes),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => all.warnings.push(Warning::mistake(format!("cannot read {path}: {error}"))),
            }
        }
        all
    }

    /// Returns a variable's value, if a file sets it.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<String> {
        self.entry(name).map(|entry| entry.value.clone())
    }

    pub(super) fn entry(&self, name: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.name == name)
    }

    fn add(&mut self, path: &str, bytes: &[u8]) {
        let mut own: Vec<Entry> = Vec::new();
        for parsed in environment::parse(&TextFile::decode(bytes), Quotes::Anywhere) {
            let entry = parsed
                .map_err(|error| Warning::mistake(format!("{path}:{}: {}", error.line, error.reason)))
                .and_then(|assignment| self.entry_of(path, assignment));
            match entry {
                Ok(entry) => {
                    let earlier = own.iter().rfind(|earlier| earlier.name == entry.name);
                    if let Some(Entry { location, name, .. }) = earlier.filter(|it| it.value != entry.value) {
                        let text = format!("{}: {name} replaces the value at {location}", entry.location);
                        self.warnings.push(Warning::note(text));
                    }
                    own.push(entry);
                }
                Err(warning) => self.warnings.push(warning),
            }
        }
        // Within a file the last assignment wins, as in systemd.
        self.entries.extend(own.into_iter().rev());
    }

    fn entry_of(&mut self, path: &str, assignment: Assignment) -> Result<Entry, Warning> {
        let Assignment { line, name, value, verbatim } = assignment;
        let location = format!("{path}:{line}");
        if !variable_names::is_known(&name) {
            return Err(variable_names::in_file(&location, &name));
        }
        // Earlier releases treated a trailing comment as part of the value. If a path with that full name exists, keep
        // using it, because it may hold the node's data.
        let existing = verbatim.map(|text| text.trim().to_owned());
        let value = match existing.filter(|text| value.as_ref() != Ok(text) && Path::new(text).exists()) {
            Some(existing) => {
                let text = format!(
                    "{location}: {name} is read as {existing:?}, including the comment, because that path \
                     exists; put the path in quotes"
                );
                self.warnings.push(Warning::note(text));
                existing
            }
            None => {
                value.map_err(|error| Warning::mistake(format!("{location}: {name} is ignored: {}", error.reason)))?
            }
        };
        Ok(Entry { location, name, value })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(contents: &[&[u8]]) -> EnvironmentFiles {
        let mut all = EnvironmentFiles::default();
        ["a", "b"].into_iter().zip(contents).for_each(|(path, bytes)| all.add(path, bytes));
        all
    }

    #[test]
    fn first_file_and_last_assignment_win() {
        let files = files(&[b"DOMAIN=1\nDOMAIN=2\nnonsense\n", b"DOMAIN=3\nETCD_NAME=\"4\"\n"]);
        let values = ["DOMAIN", "ETCD_NAME", "ETCD_DATA_DIR"].map(|name| files.get(name));
        assert_eq!(values, [Some("2".into()), Some("4".into()), None]);
        let replaced = Warning::note("a:2: DOMAIN replaces the value at a:1".into());
        assert_eq!(files.warnings, [replaced, Warning::mistake("a:3: expected NAME=value".into())]);
    }

    #[test]
    fn invalid_byte_affects_only_the_value_that_contains_it() {
        let files = files(&[b"# gepr\xfcft\nDOMAIN=radio.test\nETCD_NAME=n\xf6de\n"]);
        assert_eq!((files.get("DOMAIN").as_deref(), files.get("ETCD_NAME")), (Some("radio.test"), None));
        let text = "a:3: ETCD_NAME is ignored: the text is not valid UTF-8; save the file as UTF-8";
        assert_eq!(files.warnings, [Warning::mistake(text.into())]);
    }

    #[test]
    fn comment_stays_part_of_a_path_that_exists() {
        let dir = tempfile::tempdir().unwrap();
        let (plain, whole) =
            (format!("{}/data", dir.path().display()), format!("{}/data  # big", dir.path().display()));
        let data_dir = || files(&[format!("ETCD_DATA_DIR={whole}\n").as_bytes()]).get("ETCD_DATA_DIR").unwrap();
        assert_eq!(data_dir(), plain);
        std::fs::create_dir(&whole).unwrap();
        assert_eq!(data_dir(), whole);
    }

    #[test]
    fn oversized_file_or_directory_causes_a_warning_and_a_missing_file_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let large = dir.path().join("large");
        std::fs::write(&large, "#".repeat(usize::try_from(FILE_BYTES_MAX).unwrap() + 1)).unwrap();
        let list = format!("{}:{1}:{1}/absent", large.display(), dir.path().display());
        let files = EnvironmentFiles::read(|_| Some(list.clone()));
        assert_eq!(files.warnings.len(), 2, "{:?}", files.warnings);
        assert_eq!(EnvironmentFiles::read(|_| Some("none".into())), EnvironmentFiles::default());
    }
}
