//! Interns the few distinct strings of a scan, so that each row needs no allocation.

use std::collections::BTreeMap;

/// The size of the cache in front of the tree. It is several times the number of countries.
const RECENT_SLOTS: usize = 1024;

/// An interned string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name(u32);

pub(crate) struct Names {
    by_text: BTreeMap<String, Name>,
    texts: Vec<String>,
    /// The last name with each hash. A scan interns four strings per row, and a hit needs only one comparison.
    recent: Vec<Name>,
}

impl Default for Names {
    fn default() -> Self {
        Self { by_text: BTreeMap::new(), texts: Vec::new(), recent: vec![Name(0); RECENT_SLOTS] }
    }
}

impl Names {
    pub(crate) fn intern(&mut self, text: &str) -> Name {
        let slot = text.bytes().fold(0, |hash, byte| (hash * 31 + usize::from(byte)) % RECENT_SLOTS);
        if self.texts.get(self.recent[slot].0 as usize).is_none_or(|recent| recent != text) {
            self.recent[slot] = self.find_or_add(text);
        }
        self.recent[slot]
    }

    fn find_or_add(&mut self, text: &str) -> Name {
        if let Some(name) = self.by_text.get(text) {
            return *name;
        }
        let name = Name(self.texts.len() as u32);
        self.texts.push(text.to_owned());
        self.by_text.insert(text.to_owned(), name);
        name
    }

    pub(crate) fn text(&self, name: Name) -> &str {
        self.texts.get(name.0 as usize).map_or("", String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_that_share_a_cache_slot_keep_their_names() {
        let texts: Vec<String> = (0..3 * RECENT_SLOTS).map(|number| number.to_string()).collect();
        let mut names = Names::default();
        let first: Vec<Name> = texts.iter().map(|text| names.intern(text)).collect();
        for (text, name) in texts.iter().zip(first) {
            assert_eq!((names.intern(text), names.text(name)), (name, text.as_str()));
        }
    }
}
