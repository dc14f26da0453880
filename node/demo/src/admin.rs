//! The demo's calls to the administration API at a node's admin socket.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use autoradio_proto::admin::{
    CreateConsoleLinkRequest, CreateMountRequest, SetDrainedRequest, admin_client::AdminClient,
    logins_client::LoginsClient,
};
use autoradio_text::MountName;
use tokio::time::sleep;
use tonic::{
    Code,
    transport::{Channel, Endpoint},
};

use crate::DemoError;

/// How long a new cluster may take to support logins.
const LOGINS_TIMEOUT: Duration = Duration::from_secs(20);
const LOGINS_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Creates a mount through a node, as radioctl does. Returns the source's user name and password.
pub(crate) async fn create_mount(socket: &Path, name: &MountName) -> Result<(String, String), DemoError> {
    let mut admin = AdminClient::new(channel(socket).await?);
    let request = CreateMountRequest { name: name.to_string(), ..CreateMountRequest::default() };
    let reply = admin.create_mount(request).await.map_err(DemoError::refused)?.into_inner();
    let mount = reply.mount.ok_or_else(|| DemoError::Admin("the response has no mount".into()))?;
    Ok((mount.username, reply.password))
}

/// Drains a node, or puts it back into service.
pub(crate) async fn set_drained(socket: &Path, node: &str, drained: bool) -> Result<(), DemoError> {
    let request = SetDrainedRequest { node: node.to_owned(), drained };
    AdminClient::new(channel(socket).await?).set_drained(request).await.map_err(DemoError::refused)?;
    Ok(())
}

/// Creates a link that logs in to a node's console once. Waits until the new cluster supports logins.
pub(crate) async fn console_link(socket: &Path) -> Result<String, DemoError> {
    let (mut logins, began) = (LoginsClient::new(channel(socket).await?), Instant::now());
    loop {
        match logins.create_console_link(CreateConsoleLinkRequest {}).await {
            Err(status) if status.code() == Code::FailedPrecondition && began.elapsed() < LOGINS_TIMEOUT => {
                sleep(LOGINS_POLL_INTERVAL).await;
            }
            result => return result.map(|reply| reply.into_inner().url).map_err(DemoError::refused),
        }
    }
}

pub(crate) async fn channel(socket: &Path) -> Result<Channel, DemoError> {
    let url = format!("unix://{}", socket.display());
    let endpoint = Endpoint::from_shared(url).map_err(|e| DemoError::Admin(e.to_string()))?;
    let endpoint = endpoint.connect_timeout(Duration::from_secs(2)).timeout(Duration::from_secs(10));
    endpoint.connect().await.map_err(|e| DemoError::Admin(e.to_string()))
}
