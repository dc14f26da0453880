//! Collects what a request changes, for its reply.

use autoradio_proto::admin::{MountChange, SettingChange};
use autoradio_text::Message;
use tonic::Status;

/// One DJ, show, playlist, download, alert or alias of a request.
#[derive(Clone, Copy)]
pub(super) struct Subject<'a> {
    /// The mount of a DJ, a show or a download.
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

    pub(super) fn rejected(self, reason: impl Into<Message>) -> Status {
        let reason: Message = reason.into();
        let text = self.about(&format!("nothing was changed, because {}", reason.reason));
        autoradio_proto::failure::invalid(Message { reason: text, ..reason })
    }
}

/// The changes that one write makes, and the number of listed items that stay as they are.
#[derive(Default)]
pub(super) struct Report {
    pub(super) changes: Vec<MountChange>,
    pub(super) unchanged: usize,
    pub(super) warnings: Vec<String>,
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
