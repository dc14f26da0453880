//! Applies a [`Plan`] to the cluster, or previews it.
//!
//! The steps are ordered so that a protected mount never accepts unauthorized listeners. Bans are added first, then
//! each mount together with its rules, then the accounts. The ports are opened last, when the mounts and accounts are
//! ready.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use autoradio_machine::{BanTarget, Setting};
use autoradio_proto::admin::{
    ApplyMountsReply, ApplyMountsRequest, BanInfo, ListBansRequest, ListFilesRequest, ListListenersRequest,
    ListMountsRequest, ListSettingsRequest, MountSettings, NewListener, SetSettingRequest, SettingChange, WantedMount,
};
use autoradio_text::{redact, shell};
use serde_json::{Value, json};
use tokio::time::Instant;
use tonic::{Code, Response, Status};

use super::{
    disk::AudioFile,
    mount::{self, PlannedMount},
    plan::Plan,
    render::{self, ImportReport},
    uploads::FileNames,
};
use crate::{
    apply,
    base::{
        error::{CliError, Effect},
        exit::Exit,
        input,
        session::{Admin, Connection, Ops, Outcome, RESPONSE_BYTES_MAX, Session},
    },
};

const COMMAND: &str = "import";

impl Session {
    pub(super) async fn import_icecast(
        &self,
        file: &Path,
        more: &[String],
        except: &[String],
        dry_run: bool,
    ) -> Result<Outcome, CliError> {
        let (bytes, folder) = (input::read(file, apply::FILE_BYTES_MAX)?, file.parent().unwrap_or(Path::new("")));
        let plan = Plan::read(&bytes, folder, more, except).map_err(apply::invalid_file(file))?;
        let connection = self.connect(Instant::now() + self.timeout).await?;
        let report = ImportReport { source: "Icecast", dry_run, ..ImportReport::default() };
        let mut import =
            Import { session: self, connection, plan, report, existing: BTreeMap::new(), settings: BTreeMap::new() };
        Box::pin(import.run()).await?;
        let report = import.into_report();
        let exit = if report.reply.failure.is_empty() { Exit::Ok } else { Exit::Failed };
        Ok(Outcome { exit, ..self.format_outcome(|| render::imported(&report, self.style), || to_json(&report)) })
    }
}

struct Import<'a> {
    session: &'a Session,
    connection: Connection,
    plan: Plan,
    report: ImportReport,
    /// The mounts that the cluster had before the import.
    existing: BTreeMap<String, MountSettings>,
    /// The cluster settings by name.
    settings: BTreeMap<String, String>,
}

impl Import<'_> {
    async fn run(&mut self) -> Result<(), CliError> {
        self.read_cluster().await?;
        self.reject_unusable_mounts().await?;
        self.add_bans().await?;
        self.create_mounts().await?;
        if self.report.reply.failure.is_empty() {
            // Put any later error into the report instead of returning it, because the report must still show the
            // passwords of the new mounts.
            let rest = async {
                self.add_accounts().await?;
                self.set_directory().await?;
                self.open_ports().await
            };
            self.report.reply.failure = match rest.await {
                Ok(()) => self.open_mounts().join(" "),
                Err(error) => format!("{error}; import again to continue"),
            };
        }
        Ok(())
    }

    fn admin(&self) -> Admin {
        Admin::new(self.connection.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    async fn wait<T>(
        &self,
        effect: Effect,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, CliError> {
        self.session.await_response(COMMAND, effect, Instant::now() + self.session.timeout, call).await
    }

    async fn read_cluster(&mut self) -> Result<(), CliError> {
        let settings = self.wait(Effect::Reads, self.admin().list_settings(ListSettingsRequest {})).await?.settings;
        self.settings = settings.into_iter().map(|it| (it.name, it.value)).collect();
        let mounts = self.wait(Effect::Reads, self.admin().list_mounts(ListMountsRequest {})).await?.mounts;
        self.existing = mounts.into_iter().map(|it| (it.name, it.settings.unwrap_or_default())).collect();
        Ok(())
    }

    /// Names the mounts that Icecast restricts, and that the cluster already has without a restriction.
    fn open_mounts(&self) -> Vec<String> {
        let is_open = |name: &String| self.existing.get(name).is_some_and(|existing| !is_protected(existing));
        let open = self.plan.mounts.iter().filter(|it| is_protected(&it.settings) && is_open(&it.name));
        let describe = |PlannedMount { name, .. }: &PlannedMount| {
            format!(
                "{name} exists already and is open to everyone, although Icecast restricts it. To import its rules, run radioctl delete-mount {}, and import again.",
                shell::quote(name)
            )
        };
        open.map(describe).collect()
    }

    /// Removes the mounts that the cluster would reject from the import. The dry run is repeated, because each run
    /// reports only one such mount.
    async fn reject_unusable_mounts(&mut self) -> Result<(), CliError> {
        loop {
            let available = self.plan.mounts.iter().map(|it| &it.name).chain(self.existing.keys()).cloned().collect();
            mount::drop_missing_fallbacks(&mut self.plan.mounts, &available);
            let error = match self.apply(self.plan.mounts.iter().map(wanted).collect(), true).await {
                Ok(preview) => {
                    self.report.reply = preview;
                    return Ok(());
                }
                Err(error) => error,
            };
            let Some((index, reason)) = rejected_mount(&error, &self.plan.mounts) else { return Err(error) };
            let mount = &mut self.plan.mounts[index];
            if mount.settings.fallback.pop_if(|other| reason.contains(other.as_str())).is_some() {
                mount.remarks.notes.push(format!("{}: the fallback is not imported: {reason}.", mount.name));
            } else {
                let mount = self.plan.mounts.remove(index);
                self.plan.leave_out(&mount.name, mount.line, &reason);
            }
        }
    }

    async fn apply(&self, mounts: Vec<WantedMount>, dry_run: bool) -> Result<ApplyMountsReply, CliError> {
        let request = ApplyMountsRequest { mounts, dry_run, only_new: true, ..ApplyMountsRequest::default() };
        apply::check_size(COMMAND, &request)?;
        self.session.apply_mounts(COMMAND, Ops::new(self.connection.clone()), request).await
    }

    async fn add_bans(&mut self) -> Result<(), CliError> {
        let mut missing = std::mem::take(&mut self.plan.bans);
        if missing.is_empty() {
            return Ok(());
        }
        let stored = self.wait(Effect::Reads, self.admin().list_bans(ListBansRequest {})).await?.bans;
        for target in stored.iter().filter_map(|ban| BanTarget::network(&ban.network).ok()) {
            missing.remove(&target);
        }
        let networks: Vec<_> = missing.iter().map(ToString::to_string).collect();
        if !self.report.dry_run && !networks.is_empty() {
            let ban = |network: &String| BanInfo {
                network: network.clone(),
                reason: "imported from Icecast".into(),
                ..BanInfo::default()
            };
            if let Err(error) = self.session.add_bans(networks.iter().map(ban).collect(), false).await {
                self.plan.remarks.notes.push(format!("<deny-ip> is not imported completely: {}.", rejection(error)?));
                return Ok(());
            }
        }
        self.report.bans = networks;
        Ok(())
    }

    /// Uploads the files of the new mounts, and creates the mounts.
    async fn create_mounts(&mut self) -> Result<(), CliError> {
        let names = self.upload_files().await?;
        let reference = |file: Option<&AudioFile>| names.get(&file?.path).map(|name| format!("file:{name}"));
        for mount in self.plan.mounts.iter_mut().filter(|it| !self.existing.contains_key(&it.name)) {
            mount.settings.intro = reference(mount.intro.as_ref());
            mount.settings.fallback.extend(reference(mount.fallback_file.as_ref()));
        }
        if self.report.dry_run {
            show_files(&mut self.report.reply, &self.plan.mounts);
        } else if !self.report.reply.changes.is_empty() {
            self.report.reply = self.apply(self.plan.mounts.iter().map(wanted).collect(), false).await?;
        }
        Ok(())
    }

    /// Uploads the files, and returns the name under which the cluster stores each file that the new mounts can use.
    async fn upload_files(&mut self) -> Result<BTreeMap<PathBuf, String>, CliError> {
        let new = self.plan.mounts.iter().filter(|it| !self.existing.contains_key(&it.name));
        let files: BTreeMap<_, _> =
            new.flat_map(|it| it.intro.iter().chain(&it.fallback_file)).map(|it| (&it.path, it)).collect();
        let mut usable = BTreeMap::new();
        if files.is_empty() {
            return Ok(usable);
        }
        let mut names =
            FileNames::new(self.wait(Effect::Reads, self.admin().list_files(ListFilesRequest {})).await?.files);
        for (path, file) in files {
            let (name, is_new) = names.choose(file);
            if is_new
                && !self.report.dry_run
                && let Err(error) = self.session.put_file(path, &name).await
            {
                let (path, reason) = (path.display(), rejection(error)?);
                self.plan.remarks.notes.push(format!("{path} is not imported, so no mount plays it: {reason}."));
                continue;
            }
            if is_new {
                self.report.files.push((name.clone(), path.display().to_string()));
            } else {
                self.plan
                    .remarks
                    .notes
                    .push(format!("{} is not uploaded: the cluster's file {name} has the same size.", path.display()));
            }
            usable.insert(path.clone(), name);
        }
        Ok(usable)
    }

    /// Adds the missing listener accounts. An existing mount gets them only if it already requires accounts, because
    /// adding an account would make the mount require a login.
    async fn add_accounts(&mut self) -> Result<(), CliError> {
        for mount in self.plan.mounts.iter().filter(|it| it.settings.require_account()) {
            let mut known = BTreeSet::new();
            if let Some(existing) = self.existing.get(&mount.name) {
                if !existing.require_account() {
                    continue;
                }
                let request = ListListenersRequest { mount: mount.name.clone() };
                let stored = self.wait(Effect::Reads, self.admin().list_listeners(request)).await?.listeners;
                known.extend(stored.into_iter().map(|it| it.name));
            }
            let missing: Vec<_> = listeners(mount).filter(|it| known.insert(it.name.clone())).collect();
            let mut count = missing.len();
            if count > 0 && !self.report.dry_run {
                let reply = self.session.add_listeners(&mount.name, missing, false).await?;
                count = reply.added.len();
                self.plan.remarks.must_change.extend(reply.rejected.iter().map(|it| {
                    format!(
                        "{}: the listener {} needs a new password (set one with radioctl listener add): {}.",
                        mount.name, it.name, it.reason
                    )
                }));
            }
            self.report.accounts.extend((count > 0).then(|| (mount.name.clone(), count)));
        }
        Ok(())
    }

    async fn set_directory(&mut self) -> Result<(), CliError> {
        let Some(url) = self.plan.directory.take() else { return Ok(()) };
        let rejected = match self.settings.get(Setting::Directory.name()).filter(|stored| !stored.is_empty()) {
            Some(stored) if redact::url(stored) == redact::url(&url) => None,
            Some(stored) => Some(format!("the cluster already uses {}", redact::url(stored))),
            None => self.set(Setting::Directory, &url).await?.err(),
        };
        self.plan
            .remarks
            .notes
            .extend(rejected.map(|why| format!("The directory {} is not imported: {why}.", redact::url(&url))));
        Ok(())
    }

    /// Adds the ports one by one, so that a port which the nodes reject does not stop the others.
    async fn open_ports(&mut self) -> Result<(), CliError> {
        for port in std::mem::take(&mut self.plan.http_ports) {
            let stored = self.settings.get(Setting::ExtraHttpPorts.name()).cloned().unwrap_or_default();
            if stored.split(',').any(|it| it.parse() == Ok(port)) {
                continue;
            }
            if let Err(reason) =
                self.set(Setting::ExtraHttpPorts, format!("{stored},{port}").trim_start_matches(',')).await?
            {
                self.plan.remarks.lost_port(port, &reason);
            }
        }
        Ok(())
    }

    /// Changes a cluster setting. The inner error is the reason why the value is rejected.
    async fn set(&mut self, setting: Setting, value: &str) -> Result<Result<(), String>, CliError> {
        let value = match setting.parse(value) {
            Ok(value) => value,
            Err(error) => return Ok(Err(error.to_string())),
        };
        let (name, request) =
            (setting.name().to_owned(), SetSettingRequest { name: setting.name().into(), value: value.clone() });
        if !self.report.dry_run
            && let Err(error) = self.wait(Effect::Changes, self.admin().set_setting(request)).await
        {
            return rejection(error).map(Err);
        }
        let new = redact::urls_in(&value);
        let before = self.settings.insert(name.clone(), value).unwrap_or_default();
        let old = self.report.settings.pop_if(|earlier| earlier.name == name).map_or(before, |earlier| earlier.old);
        self.report.settings.push(SettingChange { name, old, new });
        Ok(Ok(()))
    }

    fn into_report(self) -> ImportReport {
        let Plan { mounts, left_out, aliases, mut remarks, dropped, next_step, .. } = self.plan;
        let served = mounts.iter().map(|it| &it.name).chain(self.existing.keys()).map(String::as_str).collect();
        remarks.must_change.extend(aliases.iter().map(|alias| alias.required_change(&served)));
        for mut mount in mounts {
            remarks.notes.append(&mut mount.remarks.notes);
            remarks.must_change.append(&mut mount.remarks.must_change);
        }
        let notes = dropped.into_iter().chain(remarks.notes).collect();
        ImportReport { notes, left_out, must_change: remarks.must_change, next_step, ..self.report }
    }
}

fn is_protected(settings: &MountSettings) -> bool {
    settings.private() || settings.require_account() || settings.auth_url.is_some()
}

fn wanted(mount: &PlannedMount) -> WantedMount {
    let (name, username, password) = (mount.name.clone(), mount.username.clone(), mount.password.clone());
    WantedMount { name, username, password, settings: Some(mount.settings.clone()), ..WantedMount::default() }
}

fn listeners(mount: &PlannedMount) -> impl Iterator<Item = NewListener> {
    let named = |name: &String| NewListener { name: name.clone(), ..NewListener::default() };
    let logins =
        mount.logins.iter().map(move |(name, password)| NewListener { password: password.clone(), ..named(name) });
    let hashes = mount.password_files.iter().flat_map(|file| &file.hashes);
    logins.chain(hashes.map(move |(name, hash)| NewListener { password_hash: hash.clone(), ..named(name) }))
}

/// The index of the mount that the node's error names, and the reason.
fn rejected_mount(error: &CliError, mounts: &[PlannedMount]) -> Option<(usize, String)> {
    let CliError::Rejected { status, .. } = error else { return None };
    let (name, reason) = status.message().split_once(": ")?;
    let index = mounts.iter().position(|mount| mount.name == name)?;
    Some((index, reason.trim_end_matches("; nothing was changed").to_owned()))
}

/// If `error` concerns only one imported item, returns the reason for the rejection. An error that would also affect
/// the next item is returned as `Err`.
fn rejection(error: CliError) -> Result<String, CliError> {
    const ABOUT_THE_ITEM: [Code; 3] = [Code::InvalidArgument, Code::ResourceExhausted, Code::FailedPrecondition];
    match error {
        CliError::Rejected { status, .. } if ABOUT_THE_ITEM.contains(&status.code()) => Ok(status.message().into()),
        CliError::File { reason, .. } => Ok(reason),
        other => Err(other),
    }
}

/// Adds the files to a preview. The node's dry run could not include them, because they are not uploaded.
fn show_files(preview: &mut ApplyMountsReply, mounts: &[PlannedMount]) {
    let by_name: BTreeMap<_, _> = mounts.iter().map(|mount| (&mount.name, &mount.settings)).collect();
    for change in &mut preview.changes {
        let Some(settings) = by_name.get(&change.name) else { continue };
        for (name, new) in [("fallback", settings.fallback.join(", ")), ("intro", settings.intro().into())] {
            change.settings.retain(|it| it.name != name);
            change.settings.extend((!new.is_empty()).then(|| SettingChange {
                name: name.into(),
                old: String::new(),
                new,
            }));
        }
        change.settings.sort_by(|one, other| one.name.cmp(&other.name));
    }
}

fn to_json(report: &ImportReport) -> Value {
    let mut json = apply::reply_to_json(&report.reply, &report.notes, report.dry_run);
    json["files"] = report.files.iter().map(|(name, path)| json!({"name": name, "path": path})).collect();
    json["accounts"] = report.accounts.iter().map(|(mount, added)| json!({"mount": mount, "added": added})).collect();
    json["bans"] = json!(report.bans);
    json["cluster_settings"] = report.settings.iter().map(apply::setting_to_json).collect();
    json["left_out"] = json!(report.left_out);
    json["must_change"] = json!(report.must_change);
    json
}
