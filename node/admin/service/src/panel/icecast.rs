//! Icecast's commands below `/admin`.

use autoradio_cluster::caller::Requester;
use autoradio_http::panel::rules::icecast;
use autoradio_machine::{MountName, Right};
use autoradio_placement::{failover::fallback, mounts::visibility::is_hidden};
use autoradio_proto::{failure, peer::listeners_request::Action};
use tonic::{Code, Status};

use super::{Page, PanelRequest, accounts, listeners, login::login, missing, no_source};
use crate::{djs, error::from_refusal, mounts};

/// The commands that only read, unless a parameter such as `action=` requests a change.
const READ_COMMANDS: [&str; 8] =
    ["stats", "listmounts", "listclients", "streamlist", "streamlist.txt", "updatemetadata", "buildm3u", "manageauth"];
const WRITE_COMMANDS: [&str; 4] = ["killsource", "killclient", "moveclients", "fallbacks"];

pub(super) async fn serve(call: &PanelRequest, command: &str) -> Page {
    // Without a destination, `moveclients` only lists the possible destinations.
    let lists_destinations = command == "moveclients" && call.head.parameter("destination").is_none();
    if WRITE_COMMANDS.contains(&command) && !lists_destinations {
        call.may_change()?;
    } else if !READ_COMMANDS.contains(&command) && !lists_destinations {
        let known = [&READ_COMMANDS[..], &WRITE_COMMANDS].concat().join(", ");
        return Err(failure::invalid(format!("Unrecognised command; supported commands: metadata, {known}")));
    }
    let mount = call.head.parameter("mount").map(MountName::parse).transpose().map_err(|_| no_source())?;
    let (login, format) = (login(call, mount.as_ref()).await?, call.format);
    let body = match (command, &mount) {
        ("stats", _) => icecast::stats(format, &call.server(), &call.stations(&login.mounts)),
        ("listmounts" | "streamlist", _) => icecast::mounts(format, &call.stations(&login.mounts), None),
        ("streamlist.txt", _) => return Ok(stream_list(call, login.mounts)),
        (_, None) => return Err(missing("mount")),
        ("listclients", Some(mount)) => {
            icecast::clients(format, &call.station(mount)?, &listeners::list(call, mount).await)
        }
        ("updatemetadata", Some(mount)) => icecast::title_form(format, &call.station(mount)?),
        ("buildm3u", Some(mount)) => return playlist_with_login(call, mount),
        ("manageauth", Some(mount)) => accounts::manage(call, &login.asker, mount).await?,
        ("killsource", Some(mount)) => kill_source(call, &login.asker, mount).await?,
        ("killclient", Some(mount)) => kill_client(call, mount, "id").await?,
        ("moveclients", Some(mount)) if lists_destinations => destinations(call, mount).await?,
        ("moveclients", Some(mount)) => move_clients(call, &login.asker, mount).await?,
        (_, Some(mount)) => set_fallback(call, &login.asker, mount).await?,
    };
    Ok((format.mime(), body))
}

/// Serves `streamlist.txt`. Omits hidden mounts, because an Icecast that relays the listed mounts would show them
/// publicly.
fn stream_list(call: &PanelRequest, mut mounts: Vec<MountName>) -> (&'static str, String) {
    mounts.retain(|mount| !is_hidden(&call.view.catalog, mount));
    ("text/plain; charset=utf-8", icecast::stream_list(&call.stations(&mounts)))
}

fn playlist_with_login(call: &PanelRequest, mount: &MountName) -> Page {
    let required = |name| call.head.parameter(name).ok_or_else(|| missing(name));
    let (user, password) = (required("username")?, required("password")?);
    Ok(("audio/x-mpegurl", icecast::playlist_with_login((call.client.scheme(), call.host()), mount, user, password)))
}

/// Lists the possible destinations of `moveclients`: the mounts that the request's login controls.
async fn destinations(call: &PanelRequest, mount: &MountName) -> Result<String, Status> {
    let mounts = match login(call, None).await {
        Ok(login) => login.mounts,
        // The password of an imported mount may be checked only when the request names that mount.
        Err(status) if status.code() == Code::Unauthenticated => vec![mount.clone()],
        Err(status) => return Err(status),
    };
    Ok(icecast::mounts(call.format, &call.stations(&mounts), Some(mount)))
}

pub(super) async fn kill_source(call: &PanelRequest, asker: &Requester, mount: &MountName) -> Result<String, Status> {
    djs::kick(&call.context, asker, mount).await?;
    Ok(call.format.response("Source Removed", true))
}

/// Disconnects the listener whose id is in this parameter.
pub(super) async fn kill_client(call: &PanelRequest, mount: &MountName, parameter: &str) -> Result<String, Status> {
    let id = call.head.parameter(parameter).and_then(|id| id.parse().ok()).ok_or_else(|| missing(parameter))?;
    let is_done = listeners::apply_action(call, mount, Action::Kill(id)).await? > 0;
    Ok(call.format.response(&format!("Client {id} {}", if is_done { "removed" } else { "not found" }), is_done))
}

async fn move_clients(call: &PanelRequest, asker: &Requester, mount: &MountName) -> Result<String, Status> {
    let other = call.head.parameter("destination").ok_or_else(|| missing("destination"))?;
    let other = MountName::parse(other).map_err(failure::invalid)?;
    let destination = call.station(&other).map_err(|_| failure::invalid("No such destination"))?;
    let permitted = call.context.raft.permit_right(asker, mount, &Right::UseMount(other.to_string())).await;
    permitted.map_err(|refusal| from_refusal(&refusal))?;
    if let Some(why) = call.station(mount)?.cannot_move_to(&destination) {
        return Err(failure::conflict(why));
    }
    listeners::apply_action(call, mount, Action::MoveTo(other.to_string())).await?;
    Ok(call.format.response(&format!("Clients moved from {mount} to {other}"), true))
}

/// Works like `radioctl edit-mount --fallback`. An empty value clears the fallback.
async fn set_fallback(call: &PanelRequest, asker: &Requester, name: &MountName) -> Result<String, Status> {
    let asked = call.head.parameter("fallback").ok_or_else(|| missing("fallback"))?;
    let changed = mounts::change(&call.context, asker, name, |mount| {
        mount.fallback = asked.split_terminator(',').map(str::parse).collect::<Result<_, _>>()?;
        crate::files::check(&call.context.raft, mount)?;
        fallback::check(&call.view, name, mount)
    });
    changed.await?;
    Ok(call.format.response("Fallback configured", true))
}
