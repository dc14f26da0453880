//! Sources that connect to the local Icecast.
//!
//! Icecast sends each login here (its URL authentication). If the login is valid, the node reads the stream from
//! Icecast as a listener and treats it like a direct source. When that source ends for any reason, the node makes
//! Icecast disconnect the encoder.

use std::{
    io,
    net::{Shutdown, SocketAddr},
    time::Duration,
};

use autoradio_icecast::{
    IcecastResponse, Inlet, Inlets,
    rules::{Login, Verdict},
};
use autoradio_icy::{
    head::{RequestHead, basic_authorization},
    response_heads::RefusalReason,
};
use autoradio_machine::MountName;
use autoradio_placement::takeover::SOURCE_STALLED_MS;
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
/// How long a login waits for the mount's inlet. This is enough for the previous encoder to be detected as stalled and
/// disconnected.
const INLET_TIMEOUT: Duration = Duration::from_millis(SOURCE_STALLED_MS + 3_000);
const INLET_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Icecast forwards an encoder's last bytes with at most this delay.
const FORWARDING_DELAY: Duration = Duration::from_millis(500);
/// Icecast's placeholders for stream details that the encoder did not send.
const PLACEHOLDERS: [&str; 4] = ["no name", "Unspecified name", "Unspecified description", "various"];

/// Responds to Icecast's authentication request, then serves the source that logged in.
pub(crate) async fn serve(front: ServerState, mut request: Request) -> Result<(), ConnectionError> {
    let (user, password) = request.head.basic_auth().unwrap_or_default();
    let Some(inlets) = front.redirects().inlets.clone().filter(|inlets| inlets.is_icecast(&user, &password)) else {
        return request.refuse(&RefusalReason::Unauthorized).await;
    };
    let (mut form, length) = (Vec::new(), request.head.content_length().unwrap_or(0).min(FORM_BYTES_MAX));
    let mut body = request.rest.chain(&mut request.stream).take(length);
    timeout(IO_TIMEOUT, body.read_to_end(&mut form)).await.map_err(io::Error::from)??;
    let Some(login) = Login::parse(&request.head, &form) else {
        return request.refuse(&RefusalReason::Other(400, "not an Icecast source authentication request".into())).await;
    };
    if inlets.is_feed(&login.password) {
        return request.respond_http1(Verdict::Granted.response().as_bytes()).await;
    }
    (request.head.headers, request.from) = (headers(&login), SocketAddr::new(login.from, 0));
    let (mount, _in_flight) = (&login.mount, request.permit.begin_request());
    let inlet = match admit(&front, &inlets, &request, &login).await {
        Ok(Some(inlet)) => inlet,
        Ok(None) => return request.respond_http1(Verdict::Granted.response().as_bytes()).await,
        Err(refuse) => {
            front.context().metrics.sources_refused_total.inc();
            tracing::info!(%mount, from = %login.from, "source refused at Icecast: {}", refuse.text());
            return request.respond_http1(Verdict::Refused.response().as_bytes()).await;
        }
    };
    let served = async {
        let answer = Verdict::Source(mount).response();
        timeout(IO_TIMEOUT, request.stream.write_all(answer.as_bytes())).await.map_err(io::Error::from)??;
        let answered = inlet.listen().await?;
        describe(&mut request.head, &answered);
        (request.stream, request.rest) = (Transport::Plain(Socket::Registered(answered.stream)), answered.rest);
        source::serve(front.clone(), request, mount.clone()).await
    };
    let served = served.await;
    if let Some(Err(error)) = front.context().stop.run_until_cancelled(inlet.clear()).await {
        tracing::warn!(%mount, %error, "cannot make the local Icecast disconnect a source; the source is off the air");
    }
    served
}

/// The headers that the encoder would have sent to this node directly.
fn headers(login: &Login) -> Vec<(String, String)> {
    let basic = basic_authorization(&login.user, &login.password);
    let agent = login.agent.clone().unwrap_or_else(|| "an encoder at Icecast".into());
    vec![("authorization".into(), basic), ("user-agent".into(), agent)]
}

/// Adds the stream details that Icecast reports to the request's headers.
fn describe(head: &mut RequestHead, answered: &IcecastResponse) {
    let details = answered.head.ice().into_iter().filter(|(_, text)| !PLACEHOLDERS.contains(&text.as_str()));
    head.headers.extend(details.map(|(name, text)| (format!("ice-{name}"), text)));
    head.headers.push(("content-type".into(), answered.head.content_type()));
    head.headers.extend(answered.head.metaint_bytes().map(|bytes| ("icy-metaint".into(), bytes.to_string())));
}

/// Checks a login. Returns the inlet for a source, or `None` for a permitted title update. `Ingest::publish` makes the
/// final decision later. These early checks let Icecast reject an encoder at login, instead of accepting it and then
/// disconnecting it.
async fn admit(
    front: &ServerState,
    inlets: &Inlets,
    request: &Request,
    login: &Login,
) -> Result<Option<Inlet>, RefusalReason> {
    let (ingest, mount, from) = (&front.context().ingest, &login.mount, login.from);
    let credentials = auth::basic_credentials(&request.head);
    let identity = ingest.authenticate(mount, &credentials, from).await.map_err(auth::rejection)?;
    let present = inlets.holder(mount);
    if login.is_title.unwrap_or(present.is_some()) {
        return if present.is_some_and(|holder| holder.user != login.user) {
            Err(RefusalReason::MountInUse)
        } else {
            Ok(None)
        };
    }
    ingest.check_remote_holder(mount, &identity, from).await.map_err(auth::rejection)?;
    let inlet = timeout(INLET_TIMEOUT, free_inlet(inlets, mount, &login.user))
        .await
        .ok()
        .flatten()
        .ok_or(RefusalReason::MountInUse)?;
    // Disconnect any encoder that is still on the inlet, so that it does not go on air under this login.
    inlet.clear().await.map_err(|error| RefusalReason::Busy(format!("the local Icecast does not respond: {error}")))?;
    Ok(Some(inlet))
}

/// Waits for the previous encoder to leave the inlet, and disconnects that encoder if it has stalled. Returns `None` as
/// soon as the encoder is seen sending. Waiting longer would block the node's own listener request, because Icecast 2.4
/// handles one authentication request at a time.
async fn free_inlet(inlets: &Inlets, mount: &MountName, user: &str) -> Option<Inlet> {
    let started = Instant::now();
    loop {
        if let Some(inlet) = inlets.take(mount, user) {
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
