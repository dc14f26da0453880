//! Sums up an import, as text or JSON.

use autoradio_proto::admin::{ApplyMountsReply, MountChange, SettingChange};
use autoradio_text::{plural, size};
use serde::Serialize;
use serde_json::json;

use super::Import;
use crate::{
    apply,
    base::{error::CliError, exit::Exit, session::Outcome},
    import::{
        azuracast::item::{Id, Kind},
        render::{self, ImportReport},
    },
};

/// The work on files that was done, or that a dry run would do.
#[derive(Debug, Default, Serialize)]
pub(super) struct Files {
    tracks: usize,
    track_bytes: u64,
    /// The tracks from an earlier import whose tags, cues or path change.
    pub(super) edited_tracks: usize,
    episodes: usize,
    episode_bytes: u64,
    pub(super) edited_episodes: usize,
    pub(super) covers: usize,
    /// The tracks and episodes whose audio is neither in the backup nor in the cluster.
    pub(super) missing: usize,
}

impl Files {
    pub(super) fn add_track(&mut self, bytes: u64) {
        self.tracks += 1;
        self.track_bytes += bytes;
    }

    pub(super) fn add_episode(&mut self, bytes: u64) {
        self.episodes += 1;
        self.episode_bytes += bytes;
    }

    fn steps(&self) -> impl Iterator<Item = String> {
        let with_size = |bytes| format!(" ({})", size::show(bytes));
        let steps = [
            ("upload", self.tracks, "track", with_size(self.track_bytes)),
            ("change", self.edited_tracks, "track", String::new()),
            ("upload", self.episodes, "episode", with_size(self.episode_bytes)),
            ("change", self.edited_episodes, "episode", String::new()),
            ("upload", self.covers, "cover", String::new()),
            ("leave out", self.missing, "missing file", String::new()),
        ];
        let steps = steps.into_iter().filter(|(_, count, ..)| *count > 0);
        steps.map(|(verb, count, noun, size)| format!("{verb} {}{size}", plural(count, noun)))
    }
}

#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) changes: Vec<MountChange>,
    pub(super) unchanged: u32,
    pub(super) bans: Vec<String>,
    pub(super) settings: Vec<SettingChange>,
    /// The items that a node has rejected.
    pub(super) left_out: Vec<Id>,
    /// The rules that cannot be enforced.
    pub(super) refused: Vec<String>,
    pub(super) files: Files,
}

impl Report {
    /// The numbers of changes and of bans so far.
    pub(super) fn count_new(&self) -> (usize, usize) {
        (self.changes.len(), self.bans.len())
    }

    /// Shows each of the first mounts, which were created before their tracks, in one change. Those mounts and the first
    /// bans no longer count as unchanged.
    pub(super) fn merge_into_new_mounts(&mut self, (changes, mut counted_twice): (usize, usize)) {
        let mut later = self.changes.split_off(changes);
        for created in &mut self.changes {
            let Some(at) = later.iter().position(|it| it.kind.is_empty() && it.name == created.name) else {
                counted_twice += 1;
                continue;
            };
            for setting in later.remove(at).settings {
                created.settings.retain(|it| it.name != setting.name);
                created.settings.push(SettingChange { old: String::new(), ..setting });
            }
        }
        self.changes.append(&mut later);
        self.unchanged = self.unchanged.saturating_sub(u32::try_from(counted_twice).unwrap_or(u32::MAX));
    }
}

/// Puts a new alias on one line, because a station has dozens.
fn shortened(mut change: MountChange) -> MountChange {
    if change.kind == Kind::Alias.word() && change.action == "create" {
        let mount = std::mem::take(&mut change.settings).into_iter().find(|it| it.name == "mount");
        change.name = mount.map(|it| it.new).unwrap_or_default();
    }
    change
}

impl Import<'_> {
    pub(super) fn outcome(&self, error: Option<CliError>) -> Outcome {
        let (Report { changes, unchanged, bans, settings, mut left_out, refused, files }, notes) =
            (self.report.take(), self.notes.take());
        let error = error.map(|error| self.session.final_error(error));
        let exit = match error.as_ref().map(CliError::exit) {
            None => Exit::Ok,
            Some(Exit::Usage) => Exit::Failed,
            Some(exit) => exit,
        };
        let failure = error.map(|error| format!("{error}; import again to continue")).unwrap_or_default();
        let folders =
            self.job.backup.media_folders.values().map(|folder| format!("read files from {}", folder.display()));
        left_out.sort();
        left_out.dedup();
        let lost = left_out.iter().filter(|id| matches!(id.kind, Kind::Mount | Kind::Alias | Kind::Dj));
        let mut must_change = Vec::from_iter(lost.map(|id| format!("The {id} is not imported; see its note.")));
        must_change.extend(refused);
        must_change.extend(self.job.standby.iter().map(|_| {
            "Listeners use this cluster's name instead of \
            AzuraCast's, with the same paths. DJs stay with AzuraCast."
                .into()
        }));
        let report = ImportReport {
            source: "AzuraCast",
            dry_run: self.job.dry_run,
            reply: ApplyMountsReply { changes, unchanged, failure, ..ApplyMountsReply::default() },
            steps: folders.chain(files.steps()).collect(),
            bans,
            settings,
            notes: notes.lines(),
            left_out: left_out.iter().map(ToString::to_string).collect(),
            must_change,
            next_step: self.next_step(files.missing > 0),
            ..ImportReport::default()
        };
        let to_text = || {
            let changes = report.reply.changes.iter().cloned().map(shortened).collect();
            let reply = ApplyMountsReply { changes, ..report.reply.clone() };
            render::imported(&ImportReport { reply, ..report.clone() }, self.session.style)
        };
        let to_json = || {
            let mut json = apply::reply_to_json(&report.reply, &report.notes, report.dry_run);
            json["note_items"] = json!(notes);
            json["media"] = json!(files);
            json["bans"] = json!(report.bans);
            json["cluster_settings"] = report.settings.iter().map(apply::setting_to_json).collect();
            json["left_out"] = json!(report.left_out);
            json["must_change"] = json!(report.must_change);
            json
        };
        Outcome { exit, ..self.session.format_outcome(to_text, to_json) }
    }

    fn next_step(&self, lacks_files: bool) -> String {
        match &self.job.standby {
            _ if self.job.dry_run => "To import, run the command again without --dry-run.".into(),
            Some(standby) => format!(
                "Check the relays with radioctl status. {} must go on leading to \
                AzuraCast. To move in, import again without --standby.",
                standby.url.host_str().unwrap_or_default()
            ),
            None if lacks_files => {
                "Some files are missing; see the notes. Bring those that you need before you stop AzuraCast.".into()
            }
            None => "Check the day with radioctl programme MOUNT. Then point AzuraCast's name at the nodes, \
            and stop AzuraCast."
                .into(),
        }
    }
}
