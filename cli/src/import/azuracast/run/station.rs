//! Writes one station's mounts, DJs, shows, playlists, downloads and aliases with one `apply`.

use std::collections::BTreeSet;

use autoradio_machine::MountName;
use autoradio_proto::admin::{
    ApplyMountsReply, ApplyMountsRequest, MountChange, SettingChange, WantedDjs, WantedMount,
};
use autoradio_text::plural;
use serde_json::Value;

use super::{Import, rejection};
use crate::{
    apply,
    base::{
        error::CliError,
        session::{Ops, RpcClient},
    },
    import::azuracast::{
        COMMAND,
        changes::{self, Change, PLACEHOLDER_FOLDER},
        cluster::Cluster,
        item::{Id, Item, Kind, is_blank},
        notes::Notes,
        plan::LONG_AGO_MS,
    },
};

/// The settings without which an item still does its job, and admits no more than it did in AzuraCast.
const DISPENSABLE: [&str; 12] = [
    "title",
    "description",
    "genre",
    "url",
    "cover",
    "shortcode",
    "sid",
    "fallback",
    "author",
    "email",
    "language",
    "category",
];

impl Import<'_> {
    /// Returns the station's items that the cluster has afterwards. Updates `cluster`.
    pub(super) async fn bring_station(
        &self,
        mut items: Vec<Item>,
        cluster: &mut Cluster,
        track_ids: &BTreeSet<String>,
    ) -> Result<BTreeSet<Id>, CliError> {
        self.planned.borrow_mut().extend(items.iter().map(|item| item.key.clone()));
        let overwrite = self.job.overwrite;
        let misnamed = items.iter().filter(|it| it.id.kind == Kind::Mount && it.id.name.parse::<MountName>().is_err());
        self.report.borrow_mut().left_out.extend(misnamed.map(|it| it.id.clone()));
        let mounts = Vec::from_iter(items.iter().filter(|it| it.id.kind == Kind::Mount).map(|it| it.id.clone()));
        // A node reports only one rejected item at a time.
        let (request, mut reply) = loop {
            let changes = changes::decide(&items, cluster, &self.record.borrow(), overwrite, &mut Notes::default());
            let request = changes::request(&changes, cluster, track_ids)?;
            match self.apply(ApplyMountsRequest { dry_run: true, ..request.clone() }).await {
                Ok(preview) => break (request, preview),
                Err(error) => self.leave_out(&mut items, &changes, error)?,
            }
        };
        if let Some(first) =
            mounts.first().filter(|_| mounts.iter().all(|id| self.report.borrow().left_out.contains(id)))
        {
            return Err(CliError::Usage(format!(
                "neither the {first} nor another of its station can be imported; see the notes"
            )));
        }
        let mut changes =
            changes::decide(&items, cluster, &self.record.borrow(), overwrite, &mut self.notes.borrow_mut());
        let is_written = changes.iter().any(|change| change.is_written);
        if self.job.dry_run {
            show_awaited_tracks(&mut reply, &changes);
        } else if is_written {
            for Change { item, entry, changed, .. } in &mut changes {
                entry.pending.extend(changed.iter().cloned());
                self.record.borrow_mut().put(&item.key, entry);
            }
            self.save_record().await?;
            reply = self.apply(request).await?;
        }
        let failure = std::mem::take(&mut reply.failure);
        reply.unchanged +=
            u32::try_from(changes.iter().filter(|change| !change.is_written).count()).unwrap_or_default();
        self.add_reply(reply, &changes);
        if !failure.is_empty() {
            return Err(CliError::Usage(failure));
        }
        if !self.job.dry_run {
            if is_written {
                *cluster = Box::pin(Cluster::read(self.session)).await?;
            }
            self.settle(&mut changes, cluster).await?;
        }
        Ok(changes.into_iter().map(|change| change.item.id).collect())
    }

    /// Gives AzuraCast's source password to the mounts of earlier imports. The node keeps one that was generated here.
    pub(super) async fn follow_source_passwords(&self, items: &[Item], cluster: &Cluster) -> Result<(), CliError> {
        let is_imported = |item: &&Item| {
            item.id.kind == Kind::Mount
                && cluster.items.contains_key(&item.id)
                && self.record.borrow().get(&item.key).is_some()
        };
        // With a list of DJs and without settings, a mount keeps its settings.
        let mounts = Vec::from_iter(items.iter().filter(is_imported).map(|item| WantedMount {
            name: item.id.name.clone(),
            password: item.secret.clone(),
            follows_password: true,
            djs: Some(WantedDjs::default()),
            ..WantedMount::default()
        }));
        if mounts.is_empty() {
            return Ok(());
        }
        let reply = self.apply(ApplyMountsRequest { mounts, dry_run: self.job.dry_run, ..Default::default() }).await?;
        self.report.borrow_mut().changes.extend(reply.changes);
        if reply.failure.is_empty() { Ok(()) } else { Err(CliError::Usage(reply.failure)) }
    }

    async fn apply(&self, request: ApplyMountsRequest) -> Result<ApplyMountsReply, CliError> {
        apply::check_size(COMMAND, &request)?;
        self.session.apply_mounts(COMMAND, Ops::on(self.connection.clone()), request).await
    }

    /// Removes the setting or the item that the node has rejected.
    fn leave_out(&self, items: &mut Vec<Item>, changes: &[Change], error: CliError) -> Result<(), CliError> {
        let details = error.details();
        let Some((rejected, reason)) = changes::rejected(changes, &details.reason) else { return Err(error) };
        rejection(error)?;
        let has = |name: &str| rejected.fields.get(name).filter(|value| !value.is_null());
        let settings = match details.field.as_deref().filter(|name| DISPENSABLE.contains(name) && has(name).is_some()) {
            Some(name) => vec![name],
            None if has("shoutcast_port").is_some_and(|port| reason.contains(&format!("port {port}"))) => {
                vec!["shoutcast", "shoutcast_port"]
            }
            None if has("fallback").is_some_and(|it| !is_blank(it)) && reason.contains("fallback") => vec!["fallback"],
            None => {
                self.note(&rejected.id, format!("It is not imported, because {reason}."));
                self.report.borrow_mut().left_out.push(rejected.id.clone());
                items.retain(|item| item.key != rejected.key);
                self.end_access(items, rejected);
                return Ok(());
            }
        };
        self.note(&rejected.id, format!("Its setting {} is not imported, because {reason}.", settings[0]));
        for item in items.iter_mut().filter(|item| item.key == rejected.key) {
            item.fields.extend(settings.iter().map(|name| ((*name).to_owned(), Value::Null)));
        }
        Ok(())
    }

    /// Ends the access of the DJs who had no other show than the rejected one. They could otherwise send at any time.
    fn end_access(&self, items: &mut [Item], rejected: &Item) {
        let with_show = BTreeSet::from_iter(items.iter().flat_map(djs_of));
        let without_show = Vec::from_iter(djs_of(rejected).into_iter().filter(|dj| !with_show.contains(dj)));
        for dj in items.iter_mut().filter(|item| without_show.contains(&item.id)) {
            dj.fields.insert("until_ms".into(), LONG_AGO_MS.into());
            self.note(
                &dj.id,
                "The show that limits their times is not imported, so their access has ended. To restore it, give \
                them a show, and run radioctl dj edit MOUNT NAME --clear until.",
            );
        }
    }

    fn add_reply(&self, reply: ApplyMountsReply, changes: &[Change]) {
        let awaits_tracks =
            self.job.dry_run || changes.iter().any(|it| it.is_written && it.item.id.kind == Kind::Download);
        for warning in reply.warnings.iter().filter(|it| !(awaits_tracks && it.contains("no tracks"))) {
            self.notes.borrow_mut().add(format!("{warning}."));
        }
        let mut report = self.report.borrow_mut();
        report.changes.extend(reply.changes);
        report.unchanged += reply.unchanged;
    }

    async fn settle(&self, changes: &mut [Change], cluster: &Cluster) -> Result<(), CliError> {
        for Change { item, entry, changed, agreed, is_written, .. } in changes {
            let Some(current) = cluster.items.get(&item.id) else { continue };
            // The defaults of a new item are recorded too, so that they do not count as edits later.
            let defaults = current.keys().filter(|name| !entry.is_created && !item.fields.contains_key(*name));
            let names = Vec::from_iter(changed.iter().chain(&*agreed).chain(defaults));
            entry.settle(names, &item.fields, current);
            self.record.borrow_mut().put(&item.key, entry);
            if let Some(problem) = cluster.alias_problems.get(&item.id.name).filter(|_| !*is_written) {
                self.note(&item.id, format!("It does not work: {problem}."));
            }
        }
        self.save_record().await
    }
}

/// The DJs of a show.
fn djs_of(show: &Item) -> Vec<Id> {
    let names = show.fields.get("djs").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    names.map(|name| Id::of_mount(Kind::Dj, &show.id.mount, name)).collect()
}

/// Adds the tracks to a preview. The node's dry run could not include them, because they are not uploaded.
fn show_awaited_tracks(preview: &mut ApplyMountsReply, changes: &[Change]) {
    for (change, count) in changes.iter().filter_map(|change| Some((change, change.awaited_track_count()?))) {
        let (kind, item) = (Kind::Playlist.word().to_owned(), change.item.id.name.clone());
        let at = preview.changes.iter().position(|it| it.kind == kind && it.item == item).unwrap_or_else(|| {
            preview.unchanged = preview.unchanged.saturating_sub(1);
            preview.changes.push(MountChange { action: "change".into(), kind, item, ..MountChange::default() });
            preview.changes.len() - 1
        });
        let settings = &mut preview.changes[at].settings;
        settings.retain(|it| it.name != "track" && !it.new.starts_with(PLACEHOLDER_FOLDER));
        settings.push(SettingChange { name: "track".into(), old: String::new(), new: plural(count, "track") });
    }
}
