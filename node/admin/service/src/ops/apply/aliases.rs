//! Plans the aliases of a request.

use std::collections::BTreeSet;

use autoradio_machine::{Catalog, alias::Alias};
use autoradio_placement::{ClusterView, mounts::alias::problem};
use autoradio_proto::admin::{AliasSettings, ApplyMountsRequest, MountChange, SettingChange};
use tonic::Status;

use super::report::{Report, Subject};
use crate::aliases::plan::{self, Step};

fn subject(address: &str) -> Subject<'_> {
    Subject { mount: "", kind: "alias", name: address }
}

/// Describes a step for the reply.
pub(super) fn change(catalog: &Catalog, Step { address, before, after }: &Step) -> MountChange {
    let name = address.to_string();
    if after.is_none() {
        return subject(&name).deleted();
    }
    let read =
        |alias: &Option<Alias>| alias.as_ref().map(|it| plan::settings(catalog, address, it)).unwrap_or_default();
    let (old, new) = (read(before), read(after));
    let settings = [("mount", old.mount, new.mount), ("kind", old.kind, new.kind), ("show", old.show, new.show)];
    let changed = settings.into_iter().filter(|(_, old, new)| old != new);
    let changed = changed.map(|(name, old, new)| SettingChange { name: name.into(), old, new });
    subject(&name).saved(before.is_some(), changed.collect())
}

/// Returns the steps that change something. `view` must already have the request's mounts.
pub(super) fn plan(
    view: &ClusterView,
    request: &ApplyMountsRequest,
    wanted: &[AliasSettings],
    report: &mut Report,
) -> Result<Vec<Step>, Status> {
    let (catalog, mut listed, mut saved) = (&view.catalog, BTreeSet::new(), Vec::new());
    for settings in wanted {
        let name = plan::shown(&settings.address);
        let (address, alias) = plan::wanted(view, settings).map_err(|reason| subject(&name).rejected(reason))?;
        if !listed.insert(address.clone()) {
            return Err(subject(&name).rejected("it is listed twice"));
        }
        let warning = problem(catalog, &address, &alias).map(|problem| subject(&name).about(&problem));
        let step = Step::new(catalog, address, Some(alias));
        if request.only_new && step.before.is_some() {
            report.unchanged += 1;
            continue;
        }
        report.warnings.extend(warning);
        if step.is_change() {
            saved.push(step);
        } else {
            report.unchanged += 1;
        }
    }
    // The deletions come first, to make room.
    let unlisted = catalog.aliases.keys().filter(|address| request.prune && !listed.contains(*address));
    let steps: Vec<_> = unlisted.map(|address| Step::new(catalog, address.clone(), None)).chain(saved).collect();
    plan::check_limits(catalog, &steps).map(|()| steps)
}
