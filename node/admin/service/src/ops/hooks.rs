//! Adds, tests and deletes webhooks.

use autoradio_cluster::caller::Requester;
use autoradio_events::rules::hook_url;
use autoradio_machine::{Catalog, HOOKS_KEY, Hook, Topic};
use autoradio_proto::{admin::HookInfo, failure};
use autoradio_text::{Action, advise, redact};
use tonic::Status;

use super::receivers::{delivery_info, edit_list, existing_mount, unused_id};
use crate::{
    context::Context,
    mounts::latest,
    service::view_now,
    settings::{parse_variant, word},
};

/// Stands for a part of a URL that may be secret.
pub(super) const OMITTED: char = '…';

/// Describes a webhook without the secrets in its URL.
pub(super) fn info(context: &Context, hook: &Hook) -> HookInfo {
    let last_delivery = context.http.reporter.ledger.now().hooks.get(&hook.id).map(|it| delivery_info(context, it));
    HookInfo { url: hook_url::shown(&hook.url), last_delivery, ..exported(hook) }
}

/// Describes a webhook for a file. Any part of a path may be secret, so the URL has only its origin.
pub(super) fn exported(hook: &Hook) -> HookInfo {
    let origin = redact::origin(&hook.url);
    HookInfo {
        id: hook.id,
        event: word(&hook.event),
        url: if hook.url.trim_end_matches('/') == origin { hook.url.clone() } else { format!("{origin}/{OMITTED}") },
        method: if hook.uses_get { "get" } else { "post" }.into(),
        mount: hook.mount.as_ref().map(ToString::to_string),
        last_delivery: None,
    }
}

/// The webhook that a request describes. The caller checks that its mount exists.
pub(super) fn parse(id: u64, wanted: &HookInfo) -> Result<Hook, Status> {
    let event = parse_variant(&wanted.event).map_err(failure::invalid)?;
    let (url, is_template) = hook_url::parse(&wanted.url).map_err(failure::invalid)?;
    let uses_get = match wanted.method.as_str() {
        "" => is_template,
        "get" => true,
        "post" => false,
        _ => return Err(failure::invalid("the method must be get or post")),
    };
    if wanted.mount.is_some() && matches!(event, Topic::NodeDown | Topic::NodeUp) {
        return Err(failure::invalid("the events of nodes belong to no mount; leave the mount out"));
    }
    let mount = wanted.mount.as_deref().map(crate::service::parse).transpose()?;
    Ok(Hook { id, event, url, is_template, uses_get, mount })
}

/// Whether two webhooks send the same events to the same URL.
pub(super) fn is_duplicate(hook: &Hook, other: &Hook) -> bool {
    (&hook.event, &hook.url, &hook.mount) == (&other.event, &other.url, &other.mount)
}

pub(super) async fn add(context: &Context, asker: &Requester, wanted: &HookInfo) -> Result<HookInfo, Status> {
    let add = |catalog: &Catalog| {
        let hook = parse(unused_id(catalog, catalog.hooks.iter().map(|hook| hook.id)), wanted)?;
        wanted.mount.as_ref().map(|name| existing_mount(catalog, name)).transpose()?;
        if let Some(same) = catalog.hooks.iter().find(|other| is_duplicate(&hook, other)) {
            return Err(failure::exists(format!("hook {} already has this event and URL", same.id)));
        }
        Ok((Hook::list_to_json(&[&catalog.hooks, std::slice::from_ref(&hook)].concat()), hook))
    };
    Ok(info(context, &edit_list(&context.raft, asker, HOOKS_KEY, add).await?))
}

pub(super) async fn test(context: &Context, id: u64) -> Result<HookInfo, Status> {
    let hook = find(&latest(&context.raft).await, id)?;
    Box::pin(autoradio_events::test_hook(&context.raft, &view_now(context), &context.http.reporter.ledger, &hook))
        .await;
    Ok(info(context, &hook))
}

pub(super) async fn delete(context: &Context, asker: &Requester, id: u64) -> Result<HookInfo, Status> {
    let delete = |catalog: &Catalog| {
        let others: Vec<_> = catalog.hooks.iter().filter(|hook| hook.id != id).cloned().collect();
        Ok((Hook::list_to_json(&others), find(catalog, id)?))
    };
    Ok(info(context, &edit_list(&context.raft, asker, HOOKS_KEY, delete).await?))
}

fn find(catalog: &Catalog, id: u64) -> Result<Hook, Status> {
    let hook = catalog.hooks.iter().find(|hook| hook.id == id).cloned();
    hook.ok_or_else(|| failure::not_found(advise!(Action::ListHooks, "no hook {id}")))
}
