//! Icecast's `manageauth`, with which a station's website lists, adds and deletes listener accounts.

use autoradio_cluster::caller::Requester;
use autoradio_http::panel::rules::icecast;
use autoradio_machine::MountName;
use autoradio_proto::{admin::NewListener, failure};
use autoradio_text::shell;
use tonic::{Code, Status};

use super::{PanelRequest, missing};
use crate::listening::accounts;

/// Applies the request's `action=`, and lists the accounts. The messages are Icecast's, because scripts match them.
pub(super) async fn manage(call: &PanelRequest, asker: &Requester, mount: &MountName) -> Result<String, Status> {
    // Adding the first account turns on `require_account`, which locks out all other listeners. Require the setting to
    // be on already, so that a panel cannot do this by accident.
    if call.view.catalog.mounts.get(mount).is_none_or(|settings| !settings.require_account) {
        let command = format!("radioctl edit-mount {} --require-account", shell::quote(mount));
        return Err(failure::conflict(format!("no such auth facility; to use listener accounts, run {command}")));
    }
    let raft = &call.context.raft;
    let required = |name| call.head.parameter(name).filter(|value| !value.is_empty()).ok_or_else(|| missing(name));
    let message = match call.head.parameter("action") {
        Some("add") => {
            call.may_change()?;
            let (name, password) = (required("username")?.to_owned(), required("password")?.to_owned());
            let listener = NewListener { name, password, ..NewListener::default() };
            let reply = accounts::add(&call.context, asker, mount, vec![listener], false).await?;
            Some(match reply.rejected.first() {
                Some(rejected) => format!("User add failed: {}", rejected.reason),
                None if reply.added.is_empty() => "User already exists - not added".to_owned(),
                None => "User added".to_owned(),
            })
        }
        Some("delete") => {
            call.may_change()?;
            Some(match accounts::delete(raft, asker, mount, required("username")?).await {
                Ok(()) => "User deleted".to_owned(),
                Err(status) if status.code() == Code::NotFound => "User delete failed: no such user".to_owned(),
                Err(status) => return Err(status),
            })
        }
        None | Some("list") => None,
        Some(_) => return Err(failure::invalid("action= must be list, add or delete")),
    };
    let listed = accounts::list(raft, mount).await?.listeners;
    Ok(icecast::accounts(call.format, mount, listed.iter().map(|it| it.name.as_str()), message.as_deref()))
}
