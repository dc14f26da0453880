//! Accepts and discards a transcoder's audio for a mount that was edited, deleted or taken over. If the node refused
//! the connection instead, liquidsoap would reconnect every three seconds, and each attempt would stall its other
//! outputs until the node responded.

use std::time::Duration;

use autoradio_icy::response_heads::SOURCE_OK;
use tokio::{
    io::{copy, sink},
    time::timeout,
};

use super::{ConnectionError, request::Request};
use crate::context::Context;

/// How long writing the response may take.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Reads and discards the stream until liquidsoap exits. Liquidsoap is a child of this process, and is killed when its
/// job ends.
pub(crate) async fn discard(ctx: &Context, mut request: Request) -> Result<(), ConnectionError> {
    if !request.permit.pin() {
        return Ok(());
    }
    let response = timeout(RESPONSE_TIMEOUT, request.stream.accept_source(SOURCE_OK)).await;
    response.map_err(|_| ConnectionError::TimedOut { what: "sending the response" })??;
    ctx.stop.run_until_cancelled(copy(&mut request.stream, &mut sink())).await.transpose()?;
    Ok(())
}
