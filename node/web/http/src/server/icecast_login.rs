//! Authenticates the clients of the local Icecast, and ingests the streams of its sources.
//!
//! Icecast sends each encoder's login here (its URL authentication). If the login is valid, the node reads the stream from
//! Icecast as a listener and treats it like a direct source. When that source ends for any reason, the node makes
//! Icecast disconnect the encoder.

use std::{
    io,
    net::{Shutdown, SocketAddr},
    time::Duration,
};

use autoradio_icecast::{
    IcecastResponse, Inlet, Inlets,
    rules::{AuthRequest, Login, Verdict},
};
use autoradio_icy::{
    head::{RequestHead, basic_authorization},
    response_heads::RefusalReason,
};
use autoradio_machine::MountName;
use autoradio_placement::failover::takeover::SOURCE_STALLED_MS;
use autoradio_stream::ingest::IngestError;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, timeout},
};

use super::{
    ConnectionError, auth, liveness, request::Request, socket::Socket, source, state::ServerState, transport::Transport,
};

/// The maximum size of Icecast's authentication form: Icecast's own request limit, tripled for percent-encoding.
const FORM_BYTES_MAX: u64 = 3 * 4_096;
/// How long reading the form or writing the response may take. Icecast runs on this machine.
const IO_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a login waits for the mount's inlet (the hidden Icecast mount that encoders send to) to become free. This
/// is long enough to detect that the previous encoder has stalled and to disconnect it.
const INLET_TIMEOUT: Duration = Duration::from_millis(SOURCE_STALLED_MS + 3_000);
const INLET_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Icecast forwards an encoder's last bytes with at most this delay.
const FORWARDING_DELAY: Duration = Duration::from_millis(500);
/// Icecast's placeholders for stream details that the encoder did not send.
const PLACEHOLDERS: [&str; 3] = ["Unspecified name", "Unspecified description", "various"];

/// Why an encoder's login is rejected.
#[derive(Debug, thiserror::Error)]
enum LoginError {
    #[error(transparent)]
    Ingest(#[from] IngestError),
    #[error("the local Icecast does not respond: {0}")]
    Icecast(#[from] io::Error),
}

/// Responds to Icecast's authentication request. If the request is a successful source login, also serves that source.
pub(crate) async fn serve(front: ServerState, mut request: Request) -> Result<(), ConnectionError> {
    let (user, password) = request.head.basic_auth().unwrap_or_default();
    let Some(inlets) = front.redirects().inlets.clone().filter(|inlets| inlets.is_icecast(&user, &password)) else {
        return request.refuse(&RefusalReason::Unauthorized).await;
    };
    let (mut form, length) = (Vec::new(), request.head.content_length().unwrap_or(0).min(FORM_BYTES_MAX));
    let mut body = request.rest.chain(&mut request.stream).take(length);
    timeout(IO_TIMEOUT, body.read_to_end(&mut form)).await.map_err(io::Error::from)??;
    let is_granted = match AuthRequest::parse(&request.head, &form) {
        None => {
            return request.refuse(&RefusalReason::Other(400, "not an Icecast authentication request".into())).await;
        }
        Some(AuthRequest::Encoder(login)) if inlets.is_feed(&login.password) => true,
        Some(AuthRequest::Encoder(login)) => return encoder(&front, &inlets, request, &login).await,
        Some(AuthRequest::Listener { from, agent }) => !front.context().access.is_banned(from, &agent),
        // Reject a request for an inlet (an Icecast mount that receives an encoder's stream). Only the daemon may read
        // an inlet, and it uses a secret path.
        Some(AuthRequest::Path(mount)) => mount.is_none_or(|mount| inlets.holder(&mount).is_none()),
        Some(AuthRequest::Status(mount)) => {
            let prepared = inlets.icecast().prepare_status(mount.as_deref()).await;
            if let Err(error) = &prepared
                && front.limit_warning().is_due()
            {
                tracing::warn!(%error, "cannot prepare /status-json.xsl for the local Icecast");
            }
            prepared.is_ok()
        }
    };
    let verdict = if is_granted { Verdict::Granted } else { Verdict::Refused };
    request.respond_http1(verdict.response().as_bytes()).await
}

/// Responds to an encoder's login. If the encoder is a source, serves it until it ends.
async fn encoder(
    front: &ServerState,
    inlets: &Inlets,
    mut request: Request,
    login: &Login,
) -> Result<(), ConnectionError> {
    let ctx = front.context();
    (request.head.headers, request.from) = (headers(login), SocketAddr::new(login.from, 0));
    let _in_flight = request.permit.begin_request();
    let (mount, inlet) = match admit(front, inlets, &request, login).await {
        Ok(Some(source)) => source,
        Ok(None) => return request.respond_http1(Verdict::Granted.response().as_bytes()).await,
        Err(error) => {
            match error {
                _ if login.is_title == Some(true) => {
                    tracing::debug!(from = %login.from, %error, "title update rejected at the local Icecast");
                }
                LoginError::Ingest(error) => auth::report_target(ctx, &login.path, login.from, &error),
                LoginError::Icecast(_) => auth::report_reason(ctx, &login.path, login.from, &error.to_string()),
            }
            return request.respond_http1(Verdict::Refused.response().as_bytes()).await;
        }
    };
    let served = async {
        let answer = Verdict::Source(&mount).response();
        timeout(IO_TIMEOUT, request.stream.write_all(answer.as_bytes())).await.map_err(io::Error::from)??;
        let answered = inlet.listen().await.inspect_err(|error| {
            let reason = format!(
                "the local Icecast forwarded no audio after the encoder logged in ({error}); check that the \
                 encoder sends a Content-Type header, or connect it to the node's HTTP port"
            );
            auth::report_reason(ctx, &login.path, login.from, &reason);
        })?;
        describe(&mut request.head, &answered);
        (request.stream, request.rest) = (Transport::Plain(Socket::Registered(answered.stream)), answered.rest);
        source::serve(front.clone(), request, mount.clone()).await
    };
    let served = served.await;
    if let Some(Err(error)) = ctx.stop.run_until_cancelled(inlet.clear()).await
        // An Icecast that has exited has no encoders left.
        && error.kind() != io::ErrorKind::ConnectionRefused
    {
        tracing::warn!(%mount, %error, "the source is off the air, but the local Icecast could not be made to disconnect it");
    }
    served
}

/// The headers that the encoder would have sent to this node directly.
fn headers(login: &Login) -> Vec<(String, String)> {
    let basic = basic_authorization(&login.user, &login.password);
    let agent = login.agent.clone().unwrap_or_else(|| "an encoder at Icecast".into());
    vec![("authorization".into(), basic), ("user-agent".into(), agent)]
}

/// Copies the stream details from Icecast's response into the request's headers.
fn describe(head: &mut RequestHead, answered: &IcecastResponse) {
    let details = answered.head.ice().into_iter().filter(|(_, text)| !PLACEHOLDERS.contains(&text.as_str()));
    head.headers.extend(details.map(|(name, text)| (format!("ice-{name}"), text)));
    head.headers.push(("content-type".into(), answered.head.content_type()));
    head.headers.extend(answered.head.metaint_bytes().map(|bytes| ("icy-metaint".into(), bytes.to_string())));
}

/// Checks a login. For a source, returns the mount and its inlet (the Icecast path that receives the audio). For a
/// permitted title update, returns `None`. `Ingest::publish` makes the final decision later. These early checks let
/// Icecast reject an encoder at login, instead of accepting it and then disconnecting it.
async fn admit(
    front: &ServerState,
    inlets: &Inlets,
    request: &Request,
    login: &Login,
) -> Result<Option<(MountName, Inlet)>, LoginError> {
    let (ingest, from) = (&front.context().ingest, login.from);
    let mount = MountName::parse(&login.path).map_err(|_| IngestError::UnknownMount)?;
    let identity = ingest.authenticate(&mount, &auth::basic_credentials(&request.head), from).await?;
    let present = inlets.holder(&mount);
    if login.is_title.unwrap_or(present.is_some()) {
        let is_another = present.is_some_and(|holder| holder.account != identity.account());
        return if is_another { Err(IngestError::MountInUse.into()) } else { Ok(None) };
    }
    ingest.check_remote_holder(&mount, &identity, from).await?;
    let inlet = timeout(INLET_TIMEOUT, free_inlet(inlets, &mount, identity.account())).await;
    let inlet = inlet.ok().flatten().ok_or(IngestError::MountInUse)?;
    // Disconnect any encoder that is still on the inlet, so that it does not go on air under this login.
    inlet.clear().await?;
    Ok(Some((mount, inlet)))
}

/// Waits for the previous encoder to leave the inlet, and disconnects that encoder if it has stalled. Returns `None` as
/// soon as that encoder sends data. Icecast 2.4 handles one authentication request at a time, so waiting longer would
/// block the node's own request to read the inlet.
async fn free_inlet(inlets: &Inlets, mount: &MountName, account: &str) -> Option<Inlet> {
    let started = Instant::now();
    loop {
        if let Some(inlet) = inlets.take(mount, account) {
            return Some(inlet);
        }
        if let Some(holder) = inlets.holder(mount) {
            let socket = holder.socket?;
            let idle = liveness::idle(&*socket).filter(|idle| *idle + FORWARDING_DELAY >= started.elapsed())?;
            if idle >= Duration::from_millis(SOURCE_STALLED_MS) {
                let _already_closed = socket.shutdown(Shutdown::Both);
            }
        }
        sleep(INLET_POLL_INTERVAL).await;
    }
}
