//! Converts HTTP credentials for [`Ingest`](autoradio_stream::ingest::Ingest), and converts its errors to HTTP
//! responses.

use autoradio_icy::{head::RequestHead, response_heads::RefusalReason};
use autoradio_sources::TranscoderOutput;
use autoradio_stream::ingest::{Credentials, IngestError};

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
        IngestError::Unauthorized => RefusalReason::Unauthorized,
        IngestError::MountInUse => RefusalReason::MountInUse,
        IngestError::PasswordChecksBusy(_)
        | IngestError::Evicted
        | IngestError::Drained
        | IngestError::SenderNeedsMajority
        | IngestError::ClusterNeedsMajority
        | IngestError::AlreadyOnAir
        | IngestError::ClaimNotRecorded(_) => RefusalReason::Busy(error.to_string()),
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
