//! Icecast's commands below `/admin`.

use autoradio_cluster::caller::Requester;
use autoradio_http::panel::rules::icecast::{self, Server};
use autoradio_icy::xml::{XML, response};
use autoradio_machine::{MountName, Right};
use autoradio_placement::fallback;
use autoradio_proto::peer::listeners_request::Action;
use jiff::Timestamp;
use tonic::Status;

use super::{Page, PanelRequest, listeners, login::login, no_source};
use crate::{djs, error::from_refusal, mounts};

const READ_COMMANDS: [&str; 3] = ["stats", "listmounts", "listclients"];
const WRITE_COMMANDS: [&str; 4] = ["killsource", "killclient", "moveclients", "fallbacks"];

pub(super) async fn serve(call: &PanelRequest, command: &str) -> Page {
    if WRITE_COMMANDS.contains(&command) {
        call.may_change()?;
    } else if !READ_COMMANDS.contains(&command) {
        let known = [&READ_COMMANDS[..], &WRITE_COMMANDS].concat().join(", ");
        return Err(Status::invalid_argument(format!(
            "Unrecognised command; supported commands (all XML): metadata, {known}"
        )));
    }
    let mount = call.head.parameter("mount").map(MountName::parse).transpose().map_err(|_| no_source())?;
    let login = login(call, mount.as_ref()).await?;
    let body = match (command, &mount) {
        ("stats", _) => stats(call, &login.mounts),
        ("listmounts", _) => icecast::mounts(&call.stations(&login.mounts)),
        (_, None) => return Err(missing("mount")),
        ("listclients", Some(mount)) => icecast::clients(&call.station(mount)?, &listeners::list(call, mount).await),
        ("killsource", Some(mount)) => kill_source(call, &login.asker, mount).await?,
        ("killclient", Some(mount)) => kill_client(call, mount, "id").await?,
        ("moveclients", Some(mount)) => move_clients(call, &login.asker, mount).await?,
        (_, Some(mount)) => set_fallback(call, &login.asker, mount).await?,
    };
    Ok((XML, body))
}

fn missing(parameter: &str) -> Status {
    Status::invalid_argument(format!("Missing parameter: {parameter}="))
}

fn stats(call: &PanelRequest, mounts: &[MountName]) -> String {
    let server = Server {
        scheme: call.client.scheme(),
        host: call.client.host.as_deref().or(call.view.settings.domain()).unwrap_or("localhost"),
        start_ms: call.context.life.started_at().as_millisecond().unsigned_abs(),
        strftime: |ms, format| {
            let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
            time.unwrap_or_default().strftime(format).to_string()
        },
    };
    icecast::stats(&server, &call.stations(mounts))
}

pub(super) async fn kill_source(call: &PanelRequest, asker: &Requester, mount: &MountName) -> Result<String, Status> {
    djs::kick(&call.context.raft, asker, mount).await?;
    Ok(response("Source Removed", true))
}

/// Disconnects the listener whose id is in this parameter.
pub(super) async fn kill_client(call: &PanelRequest, mount: &MountName, parameter: &str) -> Result<String, Status> {
    let id = call.head.parameter(parameter).and_then(|id| id.parse().ok()).ok_or_else(|| missing(parameter))?;
    let is_done = listeners::apply_action(call, mount, Action::Kill(id)).await? > 0;
    Ok(response(&format!("Client {id} {}", if is_done { "removed" } else { "not found" }), is_done))
}

async fn move_clients(call: &PanelRequest, asker: &Requester, mount: &MountName) -> Result<String, Status> {
    let other = call.head.parameter("destination").ok_or_else(|| missing("destination"))?;
    let other = MountName::parse(other).map_err(Status::invalid_argument)?;
    let destination = call.station(&other).map_err(|_| Status::invalid_argument("No such destination"))?;
    let permitted = call.context.raft.permit_right(asker, mount, &Right::UseMount(other.to_string())).await;
    permitted.map_err(|refusal| from_refusal(&refusal))?;
    if let Some(why) = call.station(mount)?.cannot_move_to(&destination) {
        return Err(Status::failed_precondition(why));
    }
    listeners::apply_action(call, mount, Action::MoveTo(other.to_string())).await?;
    Ok(response(&format!("Clients moved from {mount} to {other}"), true))
}

/// Works like `radioctl edit-mount --fallback`. An empty value clears the fallback.
async fn set_fallback(call: &PanelRequest, asker: &Requester, name: &MountName) -> Result<String, Status> {
    let asked = call.head.parameter("fallback").ok_or_else(|| missing("fallback"))?;
    let changed = mounts::change(&call.context.raft, asker, name, |mount| {
        mount.fallback = asked.split_terminator(',').map(str::parse).collect::<Result<_, _>>()?;
        crate::files::check(&call.context.raft, mount)?;
        fallback::check(&call.view, name, mount)
    });
    changed.await?;
    Ok(response("Fallback configured", true))
}
