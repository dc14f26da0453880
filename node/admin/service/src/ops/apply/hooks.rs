//! Plans the webhooks.

use autoradio_machine::{Catalog, Hook};
use autoradio_proto::{admin::HookInfo, failure};
use autoradio_text::redact;
use tonic::Status;

use super::{
    report::{Subject, changed, stays_beside},
    writes::{Write, Writes},
};
use crate::ops::{
    hooks::{OMITTED, exported, is_duplicate, parse},
    receivers::{existing_mount, unused_id},
};

fn label(hook: &HookInfo) -> String {
    format!("{} to {}", hook.event, redact::origin(&hook.url))
}

fn subject(name: &str) -> Subject<'_> {
    Subject { mount: "", kind: "hook", name }
}

/// `catalog` has the final mounts.
pub(super) fn plan(catalog: &Catalog, wanted: &[HookInfo], prune: bool, writes: &mut Writes) -> Result<(), Status> {
    let (mut unmatched, mut all, mut changes) = (catalog.hooks.to_vec(), catalog.hooks.to_vec(), Vec::new());
    let mut take_named = |wanted: &HookInfo| {
        let is_named = |hook: &Hook| hook.id == wanted.id && exported(hook).event == wanted.event;
        unmatched.iter().position(is_named).map(|at| unmatched.remove(at))
    };
    let named = Vec::from_iter(wanted.iter().map(&mut take_named));
    for (wanted, named) in wanted.iter().zip(named) {
        let name = label(wanted);
        let mut hook = resolve(wanted, named.as_ref()).map_err(|status| subject(&name).failed(&status))?;
        let find_same = || unmatched.iter().position(|it| is_duplicate(it, &hook)).map(|at| unmatched.remove(at));
        let before = named.or_else(find_same);
        let ids = all.iter().map(|other| other.id);
        hook.id = match &before {
            Some(before) => before.id,
            None if wanted.id != 0 && ids.clone().all(|id| id != wanted.id) => wanted.id,
            None => unused_id(catalog, ids),
        };
        if before.as_ref() == Some(&hook) {
            writes.unchanged += 1;
            continue;
        }
        if all.iter().any(|other| other.id != hook.id && is_duplicate(other, &hook)) {
            return Err(subject(&name).rejected("another webhook has this event and URL"));
        }
        if let Some(mount) = hook.mount.as_ref().filter(|_| before.as_ref().is_none_or(|it| it.mount != hook.mount)) {
            existing_mount(catalog, mount.as_str()).map_err(|status| subject(&name).failed(&status))?;
        }
        let (old, new) = (before.as_ref().map(exported).unwrap_or_default(), exported(&hook));
        let has_new_secret = old.url == new.url && before.as_ref().is_some_and(|before| before.url != hook.url);
        let settings = [
            changed("url", old.url, if has_new_secret { "(changed)".into() } else { new.url }),
            changed("method", old.method, new.method),
            changed("mount", old.mount.unwrap_or_default(), new.mount.unwrap_or_default()),
        ];
        changes.push(subject(&name).saved(before.is_some(), settings.into_iter().flatten().collect()));
        match all.iter_mut().find(|other| other.id == hook.id) {
            Some(stored) => *stored = hook,
            None => all.push(hook),
        }
    }
    for hook in &unmatched {
        let name = label(&exported(hook));
        if prune {
            changes.push(subject(&format!("{name}, id {}", hook.id)).deleted());
            all.retain(|other| other.id != hook.id);
        } else if changes.iter().any(|change| change.action == "create" && change.item == name) {
            writes.warnings.push(subject(&name).about(&stays_beside(hook.id)));
        }
    }
    if !changes.is_empty() {
        let checked = Hook::list_from_json(&Hook::list_to_json(&all));
        checked.map_err(|reason| failure::invalid(format!("hooks: {reason}; nothing was changed")))?;
        writes.push(Write::Hooks(all), changes);
    }
    Ok(())
}

/// The wanted webhook. If its URL is as an export shows that of `named`, it keeps the stored one.
fn resolve(wanted: &HookInfo, named: Option<&Hook>) -> Result<Hook, Status> {
    match named.filter(|stored| exported(stored).url == wanted.url) {
        Some(stored) => {
            // The stored URL is not parsed again, because braces in that of an older webhook are plain text.
            let stand_in = if stored.is_template { "http://host/{title}" } else { "http://host/" };
            let hook = parse(stored.id, &HookInfo { url: stand_in.into(), ..wanted.clone() })?;
            Ok(Hook { url: stored.url.clone(), ..hook })
        }
        None if wanted.url.contains(OMITTED) => Err(failure::invalid("its URL is redacted; give the complete URL")),
        None => parse(wanted.id, wanted),
    }
}
