//! Finds the items that a user has named. This module does no IO.

use std::collections::BTreeSet;

use autoradio_machine::bin::Item;

use super::{Candidate, Content, Kind};
use crate::BackupError;

/// The most names in one request, besides ids. Each is compared with every item.
const PATTERNS_MAX: usize = 100;

/// A kind, a name, or both.
struct Pattern {
    kind: Option<Kind>,
    /// In lower case, and without a slash at its end.
    name: String,
}

fn kind_named(word: &str) -> Option<Kind> {
    let word = word.to_ascii_lowercase();
    Kind::NAMES
        .into_iter()
        .find(|(_, name)| word == *name || matches!(word.strip_prefix(*name), Some("s" | "es")))
        .map(|(kind, _)| kind)
}

impl Pattern {
    fn new(text: &str) -> Self {
        let with_kind = text.split_once(':').and_then(|(kind, name)| Some((kind_named(kind)?, name)));
        let (kind, name) = with_kind.or_else(|| Some((kind_named(text)?, ""))).unzip();
        Self { kind, name: name.unwrap_or(text).trim().trim_end_matches('/').to_lowercase() }
    }

    fn matches(&self, item: &Candidate) -> bool {
        let is_name = |name: &str| name.to_lowercase() == self.name;
        let is_inside = |path: &str| path.to_lowercase().strip_prefix(&self.name).is_some_and(|it| it.starts_with('/'));
        let mount = item.mount.as_ref().map_or("", |mount| mount.as_str());
        match (self.kind, &item.content) {
            (Some(kind), _) if kind != item.kind => false,
            (kind, _) if self.name.is_empty() => kind.is_some(),
            // A mount's name alone must not bring back a DJ who was deleted from it on purpose.
            (Some(_), _) if is_name(mount) => true,
            (_, Content::Item(Item::Track { id, track })) => {
                let is_file = |path: &str| path.rsplit('/').next().is_some_and(is_name);
                is_name(&id.to_string())
                    || track.paths.iter().any(|path| is_name(path) || is_inside(path) || is_file(path))
            }
            _ => {
                let has_folder = matches!(item.kind, Kind::Episode | Kind::Upload);
                let names = [item.name.clone(), format!("{mount}/{}", item.name)];
                names.iter().take(1 + usize::from(!mount.is_empty())).any(|name| {
                    is_name(name) || (has_folder && name.rsplit_once('/').is_some_and(|(show, _)| is_name(show)))
                })
            }
        }
    }
}

/// The positions of the chosen items in a list.
#[derive(Debug, Default)]
pub struct Selection {
    pub all: BTreeSet<usize>,
    /// Those that were chosen by their ids.
    pub by_id: BTreeSet<usize>,
}

impl Selection {
    /// The positions of the mounts and DJs that `texts` give by their own name or id, and not only by their kind or their mount.
    #[must_use]
    pub fn named(items: &[Candidate], texts: &[String]) -> BTreeSet<usize> {
        let (ids, patterns) = (BTreeSet::from_iter(texts), Vec::from_iter(texts.iter().map(|text| Pattern::new(text))));
        let is_named = |item: &Candidate| {
            let names =
                |it: &Pattern| !it.name.is_empty() && it.name.ends_with(&item.name.to_lowercase()) && it.matches(item);
            matches!(item.kind, Kind::Mount | Kind::Dj) && (ids.contains(&item.id()) || patterns.iter().any(names))
        };
        (0..items.len()).filter(|at| is_named(&items[*at])).collect()
    }

    /// `place` completes the sentence "nothing in … is named".
    ///
    /// # Errors
    /// A text matches no item, which is probably a typing mistake.
    pub fn of(items: &[Candidate], texts: &[String], place: &str) -> Result<Self, BackupError> {
        let (wanted, mut unknown) = (BTreeSet::from_iter(texts), BTreeSet::from_iter(texts));
        let mut by_id = BTreeSet::new();
        for (index, item) in items.iter().enumerate().filter(|_| !texts.is_empty()) {
            let id = item.id();
            if wanted.contains(&id) {
                unknown.remove(&id);
                by_id.insert(index);
            }
        }
        if unknown.len() > PATTERNS_MAX {
            return Err(BackupError::invalid(format!("give at most {PATTERNS_MAX} names at a time, or give ids")));
        }
        let mut all = by_id.clone();
        for text in unknown {
            let pattern = Pattern::new(text);
            let matching = |it: &Pattern| Vec::from_iter((0..items.len()).filter(|index| it.matches(&items[*index])));
            let found = matching(&pattern);
            if kind_named(text).is_some() {
                let named = matching(&Pattern { kind: None, name: text.to_lowercase() });
                if let Some(first) = named.first().filter(|_| named != found) {
                    let (kind, word) = (items[*first].kind.name(), text.to_lowercase());
                    return Err(BackupError::invalid(format!(
                        "{text:?} is both a name and a kind of items; write {kind}:{text} for the name, or {word}: for \
                         the kind"
                    )));
                }
            }
            if found.is_empty() && !(pattern.kind.is_some() && pattern.name.is_empty()) {
                return Err(BackupError::not_found(format!(
                    "nothing in {place} is named {text:?}; nothing was changed"
                )));
            }
            all.extend(found);
        }
        Ok(Self { all, by_id })
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::library::{Track, TrackId};

    use super::*;

    #[test]
    fn names_kinds_and_folders_choose_items() {
        let track = |id, path: &str| {
            let track = Track { paths: vec![path.into()], ..Track::default() }.into();
            Candidate::of_item(Item::Track { id: TrackId(id), track })
        };
        let inside = |kind, name| Candidate { mount: "/a".parse().ok(), ..Candidate::new(kind, name, Content::None) };
        let items = [
            Candidate::new(Kind::Mount, "/a", Content::None),
            inside(Kind::Dj, "anna"),
            inside(Kind::Show, "Jazz"),
            inside(Kind::Episode, "Jazz/20270105-2000"),
            track(1, "Jazz/Öl: live.mp3"),
            track(2, "Jazzy/shows"),
            Candidate::new(Kind::Mount, "/a/b", Content::None),
        ];
        let chosen = |text: &str| Selection::of(&items, &[text.into()], "the bin").map(|it| Vec::from_iter(it.all));
        for (text, expected) in [
            ("/a", &[0][..]),
            ("dj:/a", &[1]),
            ("DJs", &[1]),
            ("jazz", &[2, 3, 4]),
            ("show:/a/Jazz", &[2]),
            ("episodes:Jazz", &[3]),
            ("track:Jazz/", &[4]),
            ("öl: live.mp3", &[4]),
            ("0000000000000002", &[5]),
            ("track:shows", &[5]),
            ("playlists", &[]),
            ("shows:", &[2]),
        ] {
            assert_eq!(chosen(text).unwrap(), expected, "{text}");
        }
        assert!(matches!(chosen("Shows"), Err(BackupError::Invalid(_))));
        for text in ["", "/", "Jaz", "dj:Jazz", "song:Jazz"] {
            assert!(matches!(chosen(text), Err(BackupError::NotFound(_))), "{text}");
        }
    }
}
