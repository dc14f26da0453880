//! RTMP sources. [`autoradio_rtmp`] speaks the protocol, and this module passes its credentials and media to `Ingest`.

use std::{net::SocketAddr, sync::Arc};

use autoradio_events::RequestRecord;
use autoradio_icy::{
    forwarded::is_trusted,
    head::{RequestHead, Version},
    proxy_protocol::{Preamble, preamble},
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
use bytes::{Buf, BytesMut};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncReadExt;

use super::{
    ConnectionError, auth, carry_over, short_responses::with_timeout, socket_buffers, source, state::ServerState,
    transport::Transport,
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

/// Serves a connection to the RTMP port until it ends.
pub(crate) async fn serve(
    state: ServerState,
    mut stream: Transport,
    from: SocketAddr,
    permit: Arc<ConnectionPermit>,
) -> Result<(), ConnectionError> {
    let ctx = state.context();
    source::prepare_socket(&stream)?;
    let (from, read) =
        with_timeout(STEP_TIMEOUT, "receiving the PROXY header", client(ctx, &mut stream, from)).await??;
    let (mut connection, mut target) = (Connection::new(stream, Session::default()), UNKNOWN_TARGET.to_owned());
    let handshake = async {
        let key = connection.stream_key(&read).await?;
        let mount = MountName::parse(&key.mount).map_err(|_| RtmpError::InvalidKey)?;
        target = mount.to_string();
        let _in_flight = permit.begin_request().ok_or(IngestError::Evicted)?;
        let credentials = log_in(ctx, &mount, &key, from).await?;
        // Claim the mount only when the codecs are known, so that an unsupported stream interrupts nothing.
        let content_type = Some(connection.accept().await?.to_owned());
        let user_agent = format!("{} over RTMP", sanitize::line(connection.encoder()));
        Ok(PublishRequest { content_type, user_agent, ..PublishRequest::new(mount, from, credentials) })
    };
    let request = match handshake.await {
        Ok(request) => request,
        Err(Rejection::Protocol(RtmpError::Closed)) => return Ok(()),
        Err(Rejection::Protocol(RtmpError::Io(error))) => return Err(error.into()),
        Err(rejection) => {
            let reason = rejection.to_string();
            auth::report_reason(ctx, &target, from.ip(), &reason);
            return Ok(connection.close(Some(&reason)).await?);
        }
    };
    let _tuning = socket_buffers::follow_source(connection.stream())?;
    let (mount, head) = (request.mount.clone(), access_log_head(&request));
    match ctx.ingest.publish(request, &permit).await {
        Ok(publisher) => {
            let mut visit = RequestRecord::begin(&ctx.reporter, from.ip(), &head);
            visit.record_response(200, 0);
            ctx.metrics.sources_total.inc();
            run(ctx, (mount, from), connection, publisher.start().await).await
        }
        Err(error) => {
            ctx.metrics.sources_refused_total.inc();
            Ok(connection.close(Some(&error.to_string())).await?)
        }
    }
}

/// Reads a trusted proxy's optional PROXY header. Returns the encoder's address, and the bytes after the header.
async fn client(ctx: &Context, stream: &mut Transport, from: SocketAddr) -> std::io::Result<(SocketAddr, BytesMut)> {
    let mut read = BytesMut::new();
    while is_trusted(&ctx.config.trusted_proxies, from.ip()) && stream.read_buf(&mut read).await? > 0 {
        match preamble(&read) {
            Preamble::Incomplete => {}
            // The RTMP handshake rejects a malformed header.
            Preamble::None | Preamble::Bad => break,
            Preamble::Header(length, client) => {
                read.advance(length);
                return Ok((client.map_or(from, |client| client.address), read));
            }
        }
    }
    Ok((from, read))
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

/// The state of an RTMP source that is passed to the next process. A release without RTMP cannot decode it as an HTTP
/// source, and therefore closes the connection.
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
    run(ctx, (mount, saved.from), Connection::new(stream, saved.rtmp), publication).await
}

/// Plays the source until it ends or is handed over.
async fn run(
    ctx: &Context,
    (mount, from): (MountName, SocketAddr),
    mut connection: Connection<Transport>,
    publication: Publication,
) -> Result<(), ConnectionError> {
    let counted = ctx.handover.stream();
    // An unframed body holds no bytes between reads, so a handover need not save it.
    let mut body = Body::framed(false, None, BytesMut::new());
    let stopped = publication.run(&mut connection, &mut body, &ctx.handover.frozen).await;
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
                return Ok(());
            };
            let saved = SavedSource { from, rtmp, pump: stopped.into_saved() };
            return Ok(carry_over::park(ctx, (Role::Source, mount), socket, &saved, None)?);
        }
    };
    stopped.finish();
    drop(counted);
    Ok(connection.close(rejection.as_deref()).await?)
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
