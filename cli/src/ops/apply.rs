//! `apply` and `import`: read the wanted mounts from a file and send them. The node computes the changes.

use std::{collections::BTreeSet, path::Path, time::Duration};

use autoradio_proto::admin::{APPLY_BYTES_MAX, ApplyMountsRequest, MountChange, SettingChange};
use autoradio_runtime::input::size;
use prost::Message;
use serde_json::{Value, json};

use super::{Ops, import, mounts_file};
use crate::{
    command::{Outcome, Session},
    error::{CliError, Effect},
    exit::Exit,
    input, render,
};

/// Maximum size of a mounts file or an `icecast.xml`. It allows for 10,000 mounts of 1,600 bytes each.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// Added to the request timeout for each mount. A slow disk takes a third of a second to commit a transaction of 64
/// mounts.
const TIME_PER_MOUNT: Duration = Duration::from_millis(5);
/// Added to the timeout for each distinct password, because password hashing is deliberately slow.
const TIME_PER_PASSWORD: Duration = Duration::from_millis(200);

impl Session {
    pub(super) async fn apply(&self, file: &Path, prune: bool, dry_run: bool) -> Result<Outcome, CliError> {
        let mounts = mounts_file::read(&input::read(file, FILE_BYTES_MAX)?).map_err(invalid_file(file))?;
        let known_settings = autoradio_settings::clearable().map(String::from).collect();
        self.send("apply", ApplyMountsRequest { mounts, known_settings, prune, dry_run, only_new: false }, &[]).await
    }

    pub(super) async fn import(
        &self,
        file: &Path,
        extra_mounts: &[String],
        except: &[String],
        dry_run: bool,
    ) -> Result<Outcome, CliError> {
        let import::Import { mounts, notes } =
            import::read(&input::read(file, FILE_BYTES_MAX)?, extra_mounts, except).map_err(invalid_file(file))?;
        self.send("import", ApplyMountsRequest { mounts, dry_run, only_new: true, ..Default::default() }, &notes).await
    }

    async fn send(&self, command: &str, request: ApplyMountsRequest, notes: &[String]) -> Result<Outcome, CliError> {
        if request.encoded_len() > APPLY_BYTES_MAX {
            let limit = size(APPLY_BYTES_MAX as u64);
            return Err(CliError::Usage(format!(
                "{command}: the mounts' settings exceed the limit of {limit}; split the file"
            )));
        }
        let dry_run = request.dry_run;
        let effect = if dry_run { Effect::Reads } else { Effect::Changes };
        let session = Self { timeout: self.timeout + extra_time(&request), ..self.clone() };
        let reply = session.call_ops(command, effect, async |mut ops: Ops| ops.apply_mounts(request).await).await?;
        let to_json = || {
            let (changes, failure) =
                (reply.changes.iter().map(change_to_json).collect::<Vec<_>>(), non_empty(&reply.failure));
            json!({"dry_run": dry_run, "changes": changes, "unchanged": reply.unchanged, "notes": notes, "failure": failure})
        };
        let exit = if reply.failure.is_empty() { Exit::Ok } else { Exit::Failed };
        Ok(Outcome { exit, ..self.format_outcome(|| render::applied(&reply, notes, dry_run, self.style), to_json) })
    }
}

fn extra_time(request: &ApplyMountsRequest) -> Duration {
    let given = request.mounts.iter().map(|mount| &mount.password).filter(|password| !password.is_empty());
    let times = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    TIME_PER_MOUNT * times(request.mounts.len()) + TIME_PER_PASSWORD * times(given.collect::<BTreeSet<_>>().len())
}

fn invalid_file(file: &Path) -> impl Fn(String) -> CliError {
    move |reason| CliError::Usage(format!("{}: {reason}", file.display()))
}

fn change_to_json(change: &MountChange) -> Value {
    let setting = |it: &SettingChange| json!({"name": it.name, "old": non_empty(&it.old), "new": non_empty(&it.new)});
    let settings: Vec<_> = change.settings.iter().map(setting).collect();
    json!({"mount": change.name, "action": change.action, "settings": settings, "password": non_empty(&change.password)})
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
