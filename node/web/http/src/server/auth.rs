//! Converts HTTP credentials for [`Ingest`](autoradio_stream::ingest::Ingest), and converts its errors to HTTP
//! responses. Reports the sources that are rejected before they reach `Ingest::publish`.

use std::net::IpAddr;

use autoradio_icy::{
    head::{RequestHead, source_path},
    response_heads::RefusalReason,
};
use autoradio_sources::TranscoderOutput;
use autoradio_stream::ingest::{Credentials, IngestError};

use crate::context::Context;

/// The credentials in a request's `Authorization` header.
pub(crate) fn basic_credentials(head: &RequestHead) -> Credentials {
    head.basic_auth().map_or(Credentials::Missing, |(user, password)| Credentials::User { user, password })
}

/// The credentials of a transcoder that this node has recognized.
pub(crate) fn transcoder_credentials(transcoder: &TranscoderOutput) -> Credentials {
    Credentials::Transcoder { input: transcoder.source().clone(), stop: transcoder.stop_token() }
}

/// The response to a rejected source or title.
pub(crate) fn rejection(error: IngestError) -> RefusalReason {
    match error {
        IngestError::UnknownMount => RefusalReason::UnknownMount,
        IngestError::NoCredentials | IngestError::Unauthorized => RefusalReason::Unauthorized,
        IngestError::OutsideSlot(slot) => RefusalReason::OutsideSlot(slot.to_string()),
        IngestError::MountInUse => RefusalReason::MountInUse,
        IngestError::PasswordChecksBusy(_)
        | IngestError::Throttled(_)
        | IngestError::Evicted
        | IngestError::Drained
        | IngestError::SenderNeedsMajority
        | IngestError::ClusterNeedsMajority
        | IngestError::UnknownTimeZone(_)
        | IngestError::ClaimNotRecorded(_) => RefusalReason::Busy(error.to_string()),
    }
}

/// Counts and logs a rejected source, and shows it in `radioctl status`. `target` is the path or the port that the
/// source connected to.
pub(crate) fn report_target(ctx: &Context, target: &str, from: IpAddr, error: &IngestError) {
    ctx.metrics.sources_refused_total.inc();
    ctx.ingest.report(target, from, error);
}

/// Like [`report_target`], but takes the reason as text. The reason must not contain a password.
pub(crate) fn report_reason(ctx: &Context, target: &str, from: IpAddr, reason: &str) {
    ctx.metrics.sources_refused_total.inc();
    ctx.ingest.report_reason(target, from, reason);
}

/// Reports a rejected source if the request with the invalid head came from a source.
pub(crate) fn report_bad_head(ctx: &Context, head_bytes: &[u8], from: IpAddr, reason: &str) {
    if let Some(path) = source_path(head_bytes) {
        report_reason(ctx, &path, from, reason);
    }
}

#[cfg(test)]
mod tests {
    use autoradio_cluster::password;

    use super::*;

    #[test]
    fn only_final_errors_get_a_status_that_stops_encoders() {
        for (error, status) in [
            (IngestError::Unauthorized, 401),
            (IngestError::MountInUse, 403),
            (IngestError::UnknownMount, 404),
            (password::Busy.into(), 503),
            (IngestError::Drained, 503),
        ] {
            assert_eq!(rejection(error).status(), status);
        }
    }
}
