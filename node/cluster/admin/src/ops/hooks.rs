//! Adds and deletes webhooks.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{HOOKS_KEY, Hook, Op, PutRequest, TxnRequest};
use autoradio_proto::admin::HookInfo;
use autoradio_text::redact;
use tonic::Status;
use url::Url;

use crate::{
    mounts::{ATTEMPTS_MAX, current, transact, unchanged_since},
    settings::{parse_variant, word},
};

/// Describes a webhook without the secrets in its URL.
pub(super) fn info(hook: &Hook) -> HookInfo {
    HookInfo { id: hook.id, event: word(&hook.event), url: redact::bare_url(&hook.url) }
}

pub(super) async fn add(raft: &RaftHandle, asker: &Requester, wanted: &HookInfo) -> Result<HookInfo, Status> {
    let event = parse_variant(&wanted.event).map_err(Status::invalid_argument)?;
    let no_url = |error| Status::invalid_argument(format!("{error}; write the URL as https://example.org/hook"));
    let url = Url::parse(&wanted.url).map_err(no_url)?.to_string();
    let add = |hooks: &mut Vec<Hook>, id| {
        if let Some(same) = hooks.iter().find(|hook| hook.event == event && hook.url == url) {
            return Err(Status::already_exists(format!("hook {} already has this event and URL", same.id)));
        }
        let hook = Hook { id, event, url: url.clone() };
        hooks.push(hook.clone());
        Ok(hook)
    };
    change(raft, asker, add).await
}

pub(super) async fn delete(raft: &RaftHandle, asker: &Requester, id: u64) -> Result<HookInfo, Status> {
    let delete = |hooks: &mut Vec<Hook>, _| match hooks.iter().position(|hook| hook.id == id) {
        Some(at) => Ok(hooks.remove(at)),
        None => Err(Status::not_found(format!("no hook {id}; list hooks with: radioctl hook list"))),
    };
    change(raft, asker, delete).await
}

/// Edits the webhook list with compare-and-swap. `change` receives the list and an unused id (the store revision).
async fn change(
    raft: &RaftHandle,
    asker: &Requester,
    change: impl Fn(&mut Vec<Hook>, u64) -> Result<Hook, Status>,
) -> Result<HookInfo, Status> {
    for _ in 0..ATTEMPTS_MAX {
        let catalog = current(raft).await?;
        let mut hooks = catalog.hooks.to_vec();
        let changed = change(&mut hooks, catalog.revision.unsigned_abs())?;
        let put = PutRequest { key: HOOKS_KEY.into(), value: Hook::list_to_json(&hooks), ..PutRequest::default() };
        let compare = vec![unchanged_since(HOOKS_KEY.into(), catalog.revision)];
        if transact(raft, asker, TxnRequest { compare, success: vec![Op::Put(put)], failure: vec![] }).await? {
            return Ok(info(&changed));
        }
    }
    Err(Status::aborted("another client changed the hooks at the same time; try again"))
}
