//! `apply` and `import`: from a file to the mounts that are wanted. The node works out the difference.

use std::path::Path;

use autoradio_proto::admin::{ApplyMountsRequest, MountChange, SettingChange};
use serde_json::{Value, json};

use super::{Ops, import, mounts_file};
use crate::{
    command::{Outcome, Session},
    error::{CliError, Effect},
    exit::Exit,
    input,
    mount_settings::SETTINGS,
    render,
};

impl Session {
    pub(super) async fn apply(&self, file: &Path, prune: bool, dry_run: bool) -> Result<Outcome, CliError> {
        let mounts = mounts_file::read(&input::read(file)?).map_err(unfit(file))?;
        let known_settings = SETTINGS.map(String::from).into();
        self.send("apply", ApplyMountsRequest { mounts, known_settings, prune, dry_run, only_new: false }, &[]).await
    }

    pub(super) async fn import(
        &self,
        file: &Path,
        more: &[String],
        except: &[String],
        dry_run: bool,
    ) -> Result<Outcome, CliError> {
        let import::Imported { mounts, notes } =
            import::read(&input::read(file)?, more, except).map_err(unfit(file))?;
        self.send("import", ApplyMountsRequest { mounts, dry_run, only_new: true, ..Default::default() }, &notes).await
    }

    async fn send(&self, what: &str, request: ApplyMountsRequest, notes: &[String]) -> Result<Outcome, CliError> {
        let dry_run = request.dry_run;
        let effect = if dry_run { Effect::Reads } else { Effect::Changes };
        let reply = self.ask_ops(what, effect, async |mut ops: Ops| ops.apply_mounts(request).await).await?;
        let written = || {
            let (changes, failure) = (reply.changes.iter().map(object).collect::<Vec<_>>(), some(&reply.failure));
            json!({"dry_run": dry_run, "changes": changes, "unchanged": reply.unchanged, "notes": notes, "failure": failure})
        };
        let exit = if reply.failure.is_empty() { Exit::Ok } else { Exit::Failed };
        Ok(Outcome { exit, ..self.done(|| render::applied(&reply, notes, dry_run, self.look), written) })
    }
}

fn unfit(file: &Path) -> impl Fn(String) -> CliError {
    move |reason| CliError::Usage(format!("{}: {reason}", file.display()))
}

fn object(change: &MountChange) -> Value {
    let setting = |it: &SettingChange| json!({"name": it.name, "old": some(&it.old), "new": some(&it.new)});
    let settings: Vec<_> = change.settings.iter().map(setting).collect();
    json!({"mount": change.name, "action": change.action, "settings": settings, "password": some(&change.password)})
}

fn some(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
