//! RTMP sources. [`autoradio_rtmp`] speaks the protocol, and this module passes its credentials and media to `Ingest`.

use std::{net::SocketAddr, sync::Arc};

use autoradio_events::RequestRecord;
use autoradio_icy::{
    forwarded::Client,
    head::{RequestHead, Version},
};
use autoradio_machine::MountName;
use autoradio_rtmp::{Connection, RtmpError, STEP_TIMEOUT, Session, StreamKey};
use autoradio_runtime::connection_limits::ConnectionPermit;
use autoradio_stream::{
    ingest::{Credentials, IngestError, Publication, PublishRequest},
    logs::LiveMount,
    origin::{Body, EndReason, SavedPump},
};
use autoradio_text::sanitize;
use serde::{Deserialize, Serialize};

use super::{
    ConnectionError, auth, carry_over, short_responses::with_timeout, socket::Socket, socket_buffers, source,
    state::ServerState, tls, tls_detection, transport::Transport,
};
use crate::{context::Context, handover::Role};

/// The name under which a rejection is reported until the mount is known. A malformed key may be a bare password, so
/// no part of it is reported.
const UNKNOWN_TARGET: &str = "the RTMP port";

/// Why a source was not admitted.
#[derive(Debug, thiserror::Error)]
enum Rejection {
    #[error(transparent)]
    Protocol(#[from] RtmpError),
    #[error(transparent)]
    Login(#[from] IngestError),
}

/// Serves a connection to the RTMP port until it ends. Its first byte shows whether it uses TLS.
pub(crate) async fn serve(
    state: ServerState,
    stream: std::net::TcpStream,
    from: SocketAddr,
    permit: Arc<ConnectionPermit>,
) -> Result<(), ConnectionError> {
    let ctx = state.context();
    let (stream, from) = with_timeout(STEP_TIMEOUT, "starting the connection", open(ctx, stream, from)).await??;
    source::prepare_socket(&stream)?;
    let (mut connection, mut target) = (Connection::new(stream, Session::default()), UNKNOWN_TARGET.to_owned());
    let handshake = async {
        let key = connection.stream_key(&[]).await?;
        let mount = MountName::parse(&key.mount).map_err(|_| RtmpError::InvalidKey)?;
        target = mount.to_string();
        let _in_flight = permit.begin_request().ok_or(IngestError::Evicted)?;
        let credentials = log_in(ctx, &mount, &key, from).await?;
        // Claim the mount only when the codecs are known, so that an unsupported stream interrupts nothing.
        Ok((mount, credentials, connection.accept().await?))
    };
    let (mount, credentials, mut content_type) = match handshake.await {
        Ok(admitted) => admitted,
        Err(Rejection::Protocol(RtmpError::Closed)) => return Ok(()),
        Err(Rejection::Protocol(RtmpError::Io(error))) => return Err(error.into()),
        Err(rejection) => {
            let reason = rejection.to_string();
            auth::report_reason(ctx, &target, from.ip(), &reason);
            return Ok(connection.close(Some(&reason)).await?);
        }
    };
    let _tuning = socket_buffers::follow_source(connection.stream())?;
    loop {
        let request = PublishRequest {
            content_type: Some(content_type.to_owned()),
            user_agent: format!("{} over RTMP", sanitize::line(connection.encoder())),
            ..PublishRequest::new(mount.clone(), from, credentials.clone())
        };
        let head = access_log_head(&request);
        let publisher = match ctx.ingest.publish(request, &permit).await {
            Ok(publisher) => publisher,
            Err(error) => {
                ctx.metrics.sources_refused_total.inc();
                return Ok(connection.close(Some(&error.to_string())).await?);
            }
        };
        let mut visit = RequestRecord::begin(&ctx.reporter, from.ip(), &head);
        visit.record_response(200, 0);
        ctx.metrics.sources_total.inc();
        match run(ctx, (mount.clone(), from), connection, publisher.start().await).await? {
            Some(next) => (connection, content_type) = next,
            None => return Ok(()),
        }
    }
}

/// Reads a trusted proxy's optional PROXY header, and any TLS handshake. Returns the encoder's address.
async fn open(
    ctx: &Context,
    stream: std::net::TcpStream,
    from: SocketAddr,
) -> std::io::Result<(Transport, SocketAddr)> {
    let mut client = Client::at(from);
    let (stream, is_tls) = tls_detection::detect(ctx, stream, &mut client).await?;
    let from = client.address;
    if !is_tls {
        return Ok((Transport::Plain(Socket::new(stream)), from));
    }
    let secured = tls::handshake(ctx, ctx.certificate.server_config(), stream, client).await.inspect_err(|error| {
        let reason = format!("the TLS handshake failed: {error}; check the HTTPS certificate, or use rtmp://");
        auth::report_reason(ctx, UNKNOWN_TARGET, from.ip(), &reason);
    });
    Ok((Transport::Tls(secured?.0), from))
}

/// Checks that the key's account may send to the mount now, and returns its credentials.
async fn log_in(
    ctx: &Context,
    mount: &MountName,
    key: &StreamKey,
    from: SocketAddr,
) -> Result<Credentials, IngestError> {
    for password in key.passwords() {
        let credentials = match &key.user {
            Some(user) => Credentials::User { user: user.clone(), password },
            None => Credentials::Password(password),
        };
        match ctx.ingest.authenticate(mount, &credentials, from.ip()).await {
            Err(IngestError::Unauthorized) => {}
            identity => return ctx.ingest.check_in_advance(mount, &identity?, from.ip()).await.map(|()| credentials),
        }
    }
    Err(IngestError::Unauthorized)
}

/// The state of an RTMP source that is passed to the next process.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedSource {
    from: SocketAddr,
    rtmp: Session,
    pump: SavedPump,
}

/// Serves a source that the previous process handed over, until it ends.
pub(crate) async fn resume(
    state: ServerState,
    live: Arc<LiveMount>,
    stream: Transport,
    saved: SavedSource,
) -> Result<(), ConnectionError> {
    let (ctx, mount) = (state.context(), live.name().clone());
    let publication = ctx.ingest.resume(live, saved.from, saved.pump).await;
    // The password is not handed over, so this source cannot claim the mount again.
    match run(ctx, (mount, saved.from), Connection::new(stream, saved.rtmp), publication).await? {
        Some((connection, _)) => Ok(connection.close(Some("the stream's tracks have changed; connect again")).await?),
        None => Ok(()),
    }
}

/// Plays the source until it ends or is handed over. Returns the connection if its stream continues in another format.
async fn run(
    ctx: &Context,
    (mount, from): (MountName, SocketAddr),
    mut connection: Connection<Transport>,
    publication: Publication,
) -> Result<Option<(Connection<Transport>, &'static str)>, ConnectionError> {
    let counted = ctx.handover.stream();
    // An unframed body holds no bytes between reads, so a handover need not save it.
    let mut body = Body::unbatched();
    let stopped = publication.run(&mut connection, |_| None, &mut body, &ctx.handover.frozen).await;
    let rejection = match (connection.failure().map(ToString::to_string), stopped.reason()) {
        (Some(failure), _) => {
            auth::report_reason(ctx, mount.as_str(), from.ip(), &failure);
            Some(failure)
        }
        (None, Some(EndReason::Unplayable(why))) => {
            ctx.metrics.sources_refused_total.inc();
            Some(why.to_string())
        }
        (None, Some(EndReason::Closed)) => None,
        (None, Some(reason)) => Some(reason.to_string()),
        (None, None) => {
            let (stream, rtmp) = connection.into_parts();
            let Ok(socket) = stream.into_plain() else {
                stopped.finish();
                return Ok(None);
            };
            let saved = SavedSource { from, rtmp, pump: stopped.into_saved() };
            carry_over::park(ctx, (Role::Source, mount), socket, &saved, None)?;
            return Ok(None);
        }
    };
    stopped.finish();
    drop(counted);
    if let Some(content_type) = connection.next_format().filter(|_| rejection.is_none()) {
        return Ok(Some((connection, content_type)));
    }
    connection.close(rejection.as_deref()).await?;
    Ok(None)
}

/// Describes the source as a request for the access log, without its stream key.
fn access_log_head(request: &PublishRequest) -> RequestHead {
    RequestHead {
        method: "SOURCE".into(),
        target: request.mount.to_string(),
        path: request.mount.to_string(),
        query: Vec::new(),
        version: Version::Http10,
        headers: vec![("user-agent".into(), request.user_agent.clone())],
    }
}
