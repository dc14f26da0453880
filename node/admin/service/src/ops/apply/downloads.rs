//! Plans and writes the downloads of a request. The cluster fetches their files afterwards.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    Catalog, MountName, UniqueId,
    library::{DOWNLOADS_MAX, Download},
};
use autoradio_proto::{
    admin::{DownloadSettings, MountChange, SettingChange, WantedDownload},
    failure,
};
use autoradio_settings::{Resource, omitted};
use autoradio_text::unicode;
use tonic::Status;

use super::{
    difference,
    report::{Report, Subject},
};
use crate::{
    context::Context,
    downloads::edit,
    library::{self, Visible, existing_owner},
};

/// The planned change to one download.
#[derive(Clone)]
pub(super) struct DownloadStep {
    id: UniqueId,
    mount: Option<MountName>,
    /// `None` deletes the download.
    settings: Option<DownloadSettings>,
    pub(super) change: MountChange,
}

fn subject<'a>(mount: &'a str, path: &'a str) -> Subject<'a> {
    Subject { mount, kind: "download", name: path }
}

impl DownloadStep {
    /// Applies the settings to the current download, because a check may have changed its state since the plan.
    pub(super) async fn write(&self, context: &Context, caller: &Requester) -> Result<(), Status> {
        let Self { id, mount, settings, .. } = self.clone();
        let build = move |Visible { catalog, .. }: &Visible| {
            let before = catalog.library.downloads.get(&id).map(Arc::as_ref);
            let after = settings.as_ref().map(|it| edit::wanted(catalog, before, mount.clone(), it, &omitted(it)));
            Ok((edit::write(catalog, id, after.transpose()?.as_ref()), ()))
        };
        library::change(context, caller, build).await
    }
}

fn settings_difference(before: Option<&Download>, after: &Download) -> Vec<SettingChange> {
    let (old, new) = (before.map(Download::read).unwrap_or_default(), after.read());
    let mut changes = difference::of_settings(&old, &new);
    changes.retain(|change| change.name != "path");
    // Two URLs that differ only in their secrets read the same.
    if before.is_some_and(|before| before.url != after.url) && old.url == new.url {
        changes.push(SettingChange { name: "url".into(), old: old.url().into(), new: new.url().into() });
    }
    changes
}

/// Plans the downloads, and changes `catalog` accordingly. It must already have the request's mounts.
pub(super) fn plan(
    catalog: &mut Catalog,
    wanted: &[WantedDownload],
    prune: bool,
    report: &mut Report,
) -> Result<Vec<DownloadStep>, Status> {
    let key = |mount: &str, path: &str| (mount.to_owned(), unicode::composed(path.trim()).into_owned());
    let owner = |download: &Download| download.mount.as_ref().map(ToString::to_string).unwrap_or_default();
    let path = |wanted: &WantedDownload| wanted.settings.as_ref().map(|it| it.path().to_owned()).unwrap_or_default();
    let mut listed = BTreeSet::new();
    if let Some(twice) = wanted.iter().find(|it| !listed.insert(key(&it.mount, &path(it)))) {
        return Err(subject(&twice.mount, &path(twice)).rejected("it is listed twice"));
    }
    // The deletions come first, to make room.
    let (stored, mut steps) = (catalog.library.downloads.clone(), Vec::new());
    for (id, download) in stored.iter().filter(|(_, it)| prune && !listed.contains(&key(&owner(it), &it.path))) {
        catalog.library.downloads.remove(id);
        let change = subject(&owner(download), &download.path).deleted();
        steps.push(DownloadStep { id: *id, mount: download.mount.clone(), settings: None, change });
    }
    for item in wanted {
        let settings = item.settings.clone().unwrap_or_default();
        let (subject, own_key) = (subject(&item.mount, settings.path()), key(&item.mount, settings.path()));
        let rejected = |status: Status| subject.rejected(failure::message(&status));
        let found = stored.iter().find(|(_, it)| key(&owner(it), &it.path) == own_key);
        let (before, mount) = match found {
            Some((_, before)) => (Some(&**before), before.mount.clone()),
            None => (None, existing_owner(catalog, &item.mount).map_err(rejected)?),
        };
        let after = edit::wanted(catalog, before, mount.clone(), &settings, &omitted(&settings)).map_err(rejected)?;
        let changes = settings_difference(before, &after);
        if changes.is_empty() {
            report.unchanged += 1;
            continue;
        }
        if before.is_none() && after.state.track.is_some() {
            report.warnings.push(subject.about("fetched files will replace the audio of the track at this path"));
        }
        let new_id = UniqueId(getrandom::u64().map_err(|error| Status::internal(error.to_string()))?);
        let id = found.map_or(new_id, |(id, _)| *id);
        catalog.library.downloads.insert(id, Arc::new(after));
        if catalog.library.downloads.len() > DOWNLOADS_MAX {
            return Err(subject.rejected(format!("there may be at most {DOWNLOADS_MAX} downloads")));
        }
        let change = subject.saved(before.is_some(), changes);
        steps.push(DownloadStep { id, mount, settings: Some(settings), change });
    }
    Ok(steps)
}
