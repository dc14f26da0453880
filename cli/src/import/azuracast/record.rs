//! Remembers what earlier imports brought, and decides which settings a repeated import may change. No IO.
//!
//! For each setting, the record has two fingerprints: of the value that the import sent, and of the value that the
//! cluster then reported. They differ if the cluster tidies a value, or hides its secrets.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_proto::admin::ImportRecordEntry;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::item::{Fields, Id, is_blank};

/// The record of one item. Its JSON is stored in the cluster, so later releases must be able to read it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Entry {
    pub(super) id: Id,
    /// A track's path in the library, as the import chose it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) path: String,
    /// Whether the item has existed. If it is missing now, it was deleted on purpose.
    pub(super) is_created: bool,
    /// The fingerprints of the sent and the reported value. A missing setting had neither.
    fields: BTreeMap<String, (u32, u32)>,
    /// The settings that an import was about to write. It may have been interrupted before or after that.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) pending: BTreeSet<String>,
}

/// The settings in which the backup differs from the last import.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Comparison {
    /// These are written.
    pub(super) changed: Vec<String>,
    /// The cluster already has the new value.
    pub(super) agreed: Vec<String>,
    /// These were also edited in the cluster, and stay as they are.
    pub(super) conflicts: Vec<String>,
}

fn fingerprint(value: Option<&Value>) -> u32 {
    let Some(value) = value.filter(|value| !is_blank(value)) else { return 0 };
    let hash = Sha256::digest(value.to_string());
    hash.iter().take(4).fold(0, |all, byte| (all << 8) | u32::from(*byte)).max(1)
}

impl Comparison {
    /// Resolves a conflict about this setting in AzuraCast's favour.
    pub(super) fn take_theirs(&mut self, name: &str) {
        self.changed.extend(self.conflicts.extract_if(.., |it| it == name));
    }
}

impl Entry {
    pub(super) fn new(id: Id) -> Self {
        Self { id, ..Self::default() }
    }

    /// Whether an import has written this setting.
    pub(super) fn has_setting(&self, name: &str) -> bool {
        self.fields.get(name).is_some_and(|(sent, _)| *sent != 0)
    }

    /// The settings that an import has written.
    pub(super) fn settings(&self) -> impl Iterator<Item = &String> {
        self.fields.keys().chain(&self.pending)
    }

    /// With `overwrite`, edits in the cluster are undone.
    pub(super) fn compare(&self, wanted: &Fields, current: &Fields, overwrite: bool) -> Comparison {
        let mut comparison = Comparison::default();
        let names = BTreeSet::from_iter(wanted.keys().chain(self.fields.keys()).chain(&self.pending));
        for name in names.into_iter().filter(|name| wanted.get(*name) != Some(&Value::Null)) {
            let (sent, reported) = self.fields.get(name).copied().unwrap_or_default();
            let (wanted, current) = (fingerprint(wanted.get(name)), fingerprint(current.get(name)));
            let is_edited = current != reported;
            let may_overwrite = self.pending.contains(name) || (overwrite && is_edited && (wanted, sent) != (0, 0));
            let list = if wanted == sent && !may_overwrite {
                continue;
            } else if wanted == current {
                &mut comparison.agreed
            } else if may_overwrite || !is_edited {
                &mut comparison.changed
            } else {
                &mut comparison.conflicts
            };
            list.push(name.clone());
        }
        comparison
    }

    /// Records that the cluster has the wanted values of these settings, and now reports `current`.
    pub(super) fn settle<'a>(
        &mut self,
        names: impl IntoIterator<Item = &'a String>,
        wanted: &Fields,
        current: &Fields,
    ) {
        for name in names {
            self.pending.remove(name);
            match (fingerprint(wanted.get(name)), fingerprint(current.get(name))) {
                (0, 0) => self.fields.remove(name),
                fingerprints => self.fields.insert(name.clone(), fingerprints),
            };
        }
        self.is_created = true;
    }
}

/// The entries of one installation. They stay encoded, because a large library has many.
#[derive(Debug, Default)]
pub(super) struct Record {
    entries: BTreeMap<String, Bytes>,
    unsaved: BTreeSet<String>,
}

impl Record {
    /// Adds an entry that the cluster has stored. Fails if this release cannot read it.
    pub(super) fn load(&mut self, entry: ImportRecordEntry) -> serde_json::Result<()> {
        serde_json::from_slice::<Entry>(&entry.value)?;
        self.entries.insert(entry.key, entry.value);
        Ok(())
    }

    pub(super) fn get(&self, key: &str) -> Option<Entry> {
        serde_json::from_slice(self.entries.get(key)?).ok()
    }

    pub(super) fn put(&mut self, key: &str, entry: &Entry) {
        let value = Bytes::from(serde_json::to_vec(entry).expect("plain data always serializes"));
        if self.entries.insert(key.into(), value.clone()) != Some(value) {
            self.unsaved.insert(key.into());
        }
    }

    /// The entries whose keys start with `prefix`.
    pub(super) fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, Entry)> {
        let keys = self.entries.range(prefix.to_owned()..).map(|(key, _)| key.as_str());
        keys.take_while(move |key| key.starts_with(prefix)).filter_map(|key| Some((key, self.get(key)?)))
    }

    pub(super) fn unsaved_count(&self) -> usize {
        self.unsaved.len()
    }

    pub(super) fn take_unsaved(&mut self) -> Vec<ImportRecordEntry> {
        let entry = |key: String| Some(ImportRecordEntry { value: self.entries.get(&key)?.clone(), key });
        std::mem::take(&mut self.unsaved).into_iter().filter_map(entry).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{
        super::item::{Kind, Scope, fields_of},
        *,
    };

    /// The entry after an import that sent `a`, which the cluster reported as `A`.
    fn imported() -> Entry {
        let mut entry = Entry::new(Id::of_mount(Kind::Show, "/m", "Jazz"));
        entry.settle([&"x".to_owned()], &fields_of(&json!({"x": "a"})), &fields_of(&json!({"x": "A"})));
        entry
    }

    fn decision(entry: &Entry, wanted: Value, current: &str, overwrite: bool) -> &'static str {
        let wanted = Fields::from_iter([("x".into(), wanted)]);
        let found = entry.compare(&wanted, &fields_of(&json!({"x": current, "own": 1})), overwrite);
        match [found.changed.len(), found.agreed.len(), found.conflicts.len()] {
            [0, 0, 0] => "leave",
            [1, 0, 0] => "write",
            [0, 1, 0] => "agree",
            [0, 0, 1] => "conflict",
            _ => "several",
        }
    }

    #[test]
    fn only_a_setting_that_was_not_edited_follows_the_backup() {
        for (wanted, current, expected) in [
            (json!("a"), "A", "leave"),
            (json!("a"), "edited", "leave"),
            (json!("a"), "", "leave"),
            (json!("b"), "A", "write"),
            (json!(""), "A", "write"),
            (json!("b"), "b", "agree"),
            (json!("b"), "edited", "conflict"),
            (Value::Null, "A", "leave"),
        ] {
            assert_eq!(decision(&imported(), wanted.clone(), current, false), expected, "{wanted} {current}");
        }
        assert_eq!(decision(&Entry::default(), json!("b"), "set here", false), "conflict");
    }

    #[test]
    fn interrupted_write_is_repeated_and_overwriting_undoes_edits() {
        let interrupted = Entry { pending: ["x".into()].into(), ..imported() };
        assert_eq!(decision(&interrupted, json!("b"), "B", false), "write");
        assert_eq!(decision(&imported(), json!("a"), "edited", true), "write");
        assert_eq!(decision(&imported(), json!("a"), "A", true), "leave");
    }

    /// Clusters have stored this form, so neither the keys nor the fingerprints may change.
    #[test]
    fn stored_entry_is_read_and_written_unchanged() {
        const STORED: &str = concat!(
            r#"{"id":{"kind":"show","mount":"/m","name":"Jazz"},"is_created":true,"#,
            r#""fields":{"x":[2894955330,2038841433]}}"#
        );
        let (key, mut record) = (Scope::Station(1).key(Kind::Show, "7"), Record::default());
        assert_eq!(key, "s1/show/7902699be42c8a8e");
        record.load(ImportRecordEntry { key: key.clone(), value: STORED.into() }).unwrap();
        assert_eq!(record.get(&key), Some(imported()));
        record.put(&key, &imported());
        assert_eq!(record.unsaved_count(), 0);
    }
}
