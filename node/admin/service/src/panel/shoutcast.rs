//! SHOUTcast's status pages and `admin.cgi`. The HTTP server handles the `updinfo` mode itself.

use autoradio_http::panel::rules::shoutcast;
use autoradio_icy::xml::XML;
use autoradio_machine::MountName;
use autoradio_placement::mounts::{alias, visibility::is_listed};
use autoradio_proto::failure;
use tonic::{Code, Status};

use super::{Page, PanelRequest, icecast, listeners, login::login};

const JSON: &str = "application/json";
/// The `viewjson` page that contains only the listeners.
const LISTENERS_PAGE: &str = "3";

fn no_mount() -> Status {
    failure::not_found(
        "select a mount with mount=/PATH, or assign this stream id to a mount: radioctl edit-mount /PATH --sid 1",
    )
}

pub(super) async fn serve(call: &PanelRequest) -> Page {
    let catalog = &call.view.catalog;
    let mount = alias::selected_mount(catalog, &call.head).ok_or_else(no_mount)?;
    if call.head.path == "/admin.cgi" {
        return admin(call, &mount).await;
    }
    if !is_listed(catalog, &mount) {
        // Without a login, a hidden or protected mount gets the same response as a mount that does not exist.
        let hide = |status: Status| match status.code() {
            Code::Unavailable | Code::DeadlineExceeded => status,
            _ => no_mount(),
        };
        login(call, Some(&mount)).await.map_err(hide)?;
    }
    let station = call.station(&mount)?;
    let station = if is_listed(catalog, &mount) { station.into_public(catalog) } else { station };
    Ok(match call.head.path.as_str() {
        "/7.html" => ("text/html; charset=utf-8", shoutcast::seven_html(&station)),
        "/currentsong" => ("text/plain; charset=utf-8", station.title().to_owned()),
        _ if call.head.parameter("json") == Some("1") => (JSON, shoutcast::json(&station, None).to_string()),
        _ => (XML, shoutcast::xml(&station, None)),
    })
}

async fn admin(call: &PanelRequest, mount: &MountName) -> Page {
    let login = login(call, Some(mount)).await?;
    Ok(match call.head.parameter("mode") {
        Some("viewxml") => (XML, shoutcast::xml(&call.station(mount)?, Some(&listeners::list(call, mount).await))),
        Some("viewjson") => {
            let all = shoutcast::json(&call.station(mount)?, Some(&listeners::list(call, mount).await));
            let page = if call.head.parameter("page") == Some(LISTENERS_PAGE) { &all["listeners"] } else { &all };
            (JSON, page.to_string())
        }
        Some("kicksrc") => {
            call.may_change()?;
            (XML, icecast::kill_source(call, &login.asker, mount).await?)
        }
        Some("kickdst") => {
            call.may_change()?;
            (XML, icecast::kill_client(call, mount, "kickdst").await?)
        }
        _ => return Err(failure::invalid("mode= must be updinfo, viewxml, viewjson, kicksrc or kickdst")),
    })
}
