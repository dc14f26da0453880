//! Collects what a request changes, for its reply.

use autoradio_machine::MountName;
use autoradio_proto::admin::{MountChange, SettingChange};
use autoradio_text::Message;
use tonic::Status;

/// An item of a request, other than a mount.
#[derive(Clone, Copy)]
pub(super) struct Subject<'a> {
    /// The mount that it belongs to, if any.
    pub(super) mount: &'a str,
    pub(super) kind: &'static str,
    pub(super) name: &'a str,
}

impl Subject<'_> {
    pub(super) fn saved(self, exists: bool, settings: Vec<SettingChange>) -> MountChange {
        MountChange { action: if exists { "change" } else { "create" }.into(), settings, ..self.deleted() }
    }

    pub(super) fn deleted(self) -> MountChange {
        let (name, kind, item) = (self.mount.into(), self.kind.into(), self.name.into());
        MountChange { name, action: "delete".into(), kind, item, ..MountChange::default() }
    }

    /// Begins a text with the subject.
    pub(super) fn about(self, text: &str) -> String {
        let Self { mount, kind, name } = self;
        let place = if mount.is_empty() { String::new() } else { format!("{mount}: ") };
        format!("{place}{kind} {name:?}: {text}")
    }

    /// Like [`Self::rejected`], for the error of a check that a command shares.
    pub(super) fn failed(self, status: &Status) -> Status {
        self.rejected(autoradio_proto::failure::message(status))
    }

    pub(super) fn rejected(self, reason: impl Into<Message>) -> Status {
        let reason: Message = reason.into();
        let text = self.about(&format!("nothing was changed, because {}", reason.reason));
        autoradio_proto::failure::invalid(Message { reason: text, ..reason })
    }
}

/// A change of one value, or nothing if both are equal.
pub(super) fn changed(name: &str, old: String, new: String) -> Option<SettingChange> {
    (old != new).then(|| SettingChange { name: name.into(), old, new })
}

/// The warning about a new alert or webhook that may be meant to replace one with another secret in its URL.
pub(super) fn stays_beside(id: u64) -> String {
    format!("another one with this server stays; to replace that instead, write id = {id}, or use --prune")
}

pub(super) fn changed_password() -> SettingChange {
    SettingChange { name: "password".into(), old: String::new(), new: "(changed)".into() }
}

/// The changes that one write makes, and the number of listed items that stay as they are.
#[derive(Default)]
pub(super) struct Report {
    pub(super) changes: Vec<MountChange>,
    pub(super) unchanged: usize,
    pub(super) warnings: Vec<String>,
}

impl Report {
    /// Adds a setting to the change of the mount itself, which comes first.
    pub(super) fn change_mount(&mut self, name: &MountName, setting: SettingChange) {
        match self.changes.first_mut().filter(|change| change.kind.is_empty()) {
            Some(change) => change.settings.push(setting),
            None => {
                let (name, action) = (name.to_string(), "change".into());
                self.changes.insert(0, MountChange { name, action, settings: vec![setting], ..MountChange::default() });
                self.unchanged = self.unchanged.saturating_sub(1);
            }
        }
    }
}

/// Rejects a list in which two items have the same name.
pub(super) fn check_unique<'a>(
    subjects: impl Iterator<Item = Subject<'a>>,
    fold: fn(&str) -> String,
) -> Result<(), Status> {
    let mut seen = std::collections::BTreeSet::new();
    for subject in subjects {
        if !seen.insert(fold(subject.name)) {
            return Err(subject.rejected("it is listed twice"));
        }
    }
    Ok(())
}
