//! Collects the notes of an import. A note that concerns many things appears once, with their names.

use std::{collections::BTreeSet, fmt::Display};

use serde::Serialize;

/// The most names that the text of a note has. The JSON output has all.
const NAMES_SHOWN_MAX: usize = 10;

#[derive(Debug, Serialize)]
pub(super) struct Note {
    note: String,
    items: BTreeSet<String>,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Notes(Vec<Note>);

impl Notes {
    fn entry(&mut self, text: &str) -> &mut Note {
        let at = self.0.iter().position(|it| it.note == text).unwrap_or_else(|| {
            self.0.push(Note { note: text.into(), items: BTreeSet::new() });
            self.0.len() - 1
        });
        &mut self.0[at]
    }

    pub(super) fn add(&mut self, text: impl AsRef<str>) {
        self.entry(text.as_ref());
    }

    /// `text` is one or more sentences that hold for every item.
    pub(super) fn about(&mut self, item: impl Display, text: impl AsRef<str>) {
        self.entry(text.as_ref()).items.insert(item.to_string());
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let line = |Note { note, items }: &Note| {
            let names = Vec::from_iter(items.iter().take(NAMES_SHOWN_MAX).map(String::as_str)).join("; ");
            match items.len() {
                0 => note.clone(),
                1..=NAMES_SHOWN_MAX => format!("{names}: {note}"),
                count => format!("{names} and {} more (-o json lists all): {note}", count - NAMES_SHOWN_MAX),
            }
        };
        self.0.iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn note_about_many_items_appears_once() {
        let mut notes = Notes::default();
        notes.add("Alone.");
        for n in 10..22 {
            notes.about(n, "Missing.");
            notes.add("Alone.");
        }
        let many = "10; 11; 12; 13; 14; 15; 16; 17; 18; 19 and 2 more (-o json lists all): Missing.";
        assert_eq!(notes.lines(), ["Alone.", many]);
    }
}
