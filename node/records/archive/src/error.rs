//! The errors of the archive. No message contains the credentials.

use std::{error::Error, iter, time::Duration};

use autoradio_http_client::tls::TlsError;
use autoradio_placement::settings::KeyPair;
use autoradio_text::{redact::HIDDEN, sanitize};

/// Maximum length of a store's own error text. A proxy may respond with a whole web page.
const REASON_CHARS_MAX: usize = 200;

/// Why a call to the archive failed.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The cluster setting `archive-credentials` is empty.
    #[error(
        "the archive has no credentials; put KEY_ID:SECRET into a file and run: \
         radioctl cluster set archive-credentials - < FILE"
    )]
    NoCredentials,
    /// The machine has no usable CA certificates.
    #[error(transparent)]
    Certificates(TlsError),
    /// The key cannot name an object.
    #[error("{0:?} is not a valid name for an object in the archive")]
    InvalidKey(String),
    /// The object does not exist.
    #[error("the archive has no such object")]
    NotFound,
    /// The bucket does not exist.
    #[error("the archive's bucket does not exist; create it, or correct the cluster setting archive")]
    NoBucket,
    /// The store rejected the credentials.
    #[error("the archive denied access ({0}); check archive-credentials, archive-region and the key's permissions")]
    Denied(String),
    /// The store is unreachable, or returned another error.
    #[error("the request to the archive failed ({0}); check the store, archive-endpoint and archive-region")]
    Failed(String),
    /// The call did not finish in time.
    #[error("the archive did not respond within {0:?}; check the store and the network")]
    TimedOut(Duration),
    /// The store accepted an upload, but does not hold all of it.
    #[error("the archive holds {stored} bytes of an upload of {sent} bytes; check the store")]
    Incomplete {
        /// The size of the upload.
        sent: u64,
        /// The size that the store reports.
        stored: u64,
    },
}

impl ArchiveError {
    pub(crate) fn from_store(error: &object_store::Error, key: Option<&KeyPair>) -> Self {
        let causes = iter::successors(Some(error as &dyn Error), |cause| (*cause).source());
        let cause = causes.last().map(ToString::to_string).unwrap_or_default();
        // Prefer S3's error code, because the rest of an error document can quote the request's signature.
        let code = cause.split_once("<Code>").and_then(|(_, rest)| rest.split_once("</Code>")).map(|(code, _)| code);
        let secrets = key.into_iter().flat_map(|key| [&key.secret, &key.id]);
        let reason = secrets.fold(code.unwrap_or(&cause).to_owned(), |text, secret| text.replace(secret, HIDDEN));
        let reason = sanitize::line(&reason).chars().take(REASON_CHARS_MAX).collect();
        match error {
            _ if code == Some("NoSuchBucket") => Self::NoBucket,
            _ if matches!(code, Some("AccessDenied" | "InvalidAccessKeyId" | "SignatureDoesNotMatch")) => {
                Self::Denied(reason)
            }
            object_store::Error::NotFound { .. } => Self::NotFound,
            object_store::Error::PermissionDenied { .. } | object_store::Error::Unauthenticated { .. } => {
                Self::Denied(reason)
            }
            _ => Self::Failed(reason),
        }
    }
}
