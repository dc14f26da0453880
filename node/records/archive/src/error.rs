//! The errors of the archive. No message contains the credentials.

use std::{error::Error, iter, time::Duration};

use autoradio_http_client::tls::TlsError;
use autoradio_placement::settings::KeyPair;
use autoradio_text::{Action, redact::HIDDEN, sanitize};

/// Maximum length of a store's own error text. A proxy may respond with a whole web page.
const REASON_CHARS_MAX: usize = 200;

/// Why a call to a store failed. It is displayed as a failure of the archive.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.explain("archive"))]
pub enum ArchiveError {
    /// No key is set.
    NoCredentials,
    /// The machine has no usable CA certificates.
    Certificates(TlsError),
    /// The key cannot name an object.
    InvalidKey(String),
    /// The object does not exist.
    NotFound,
    /// The bucket does not exist.
    NoBucket,
    /// The store rejected the credentials.
    Denied(String),
    /// The store is unreachable, or returned another error.
    Failed(String),
    /// The call did not finish in time.
    TimedOut(Duration),
    /// The store accepted an upload, but holds other data.
    Altered,
}

impl ArchiveError {
    /// The message for the store that the cluster setting `name` describes: `archive` or `backup`.
    #[must_use]
    pub fn explain(&self, name: &str) -> String {
        match self {
            Self::NoCredentials => format!(
                "the {name} has no credentials; set them as KEY_ID:SECRET{}",
                Action::SetClusterSetting.with(format!("{name}-credentials - < FILE"))
            ),
            Self::Certificates(error) => error.to_string(),
            Self::InvalidKey(key) => format!("{key:?} is not a valid name for an object in the {name}"),
            Self::NotFound => format!("the {name} has no such object"),
            Self::NoBucket => {
                format!("the {name}'s bucket does not exist; create it, or correct the cluster setting {name}")
            }
            Self::Denied(reason) => format!(
                "the {name} denied access ({reason}); check {name}-credentials, {name}-region and the key's permissions"
            ),
            Self::Failed(reason) => {
                format!(
                    "the request to the {name} failed ({reason}); check the store, {name}-endpoint and {name}-region"
                )
            }
            Self::TimedOut(limit) => {
                format!("the {name} did not respond within {limit:?}; check the store and the network")
            }
            Self::Altered => format!("the {name} returns other data than was uploaded; check the store"),
        }
    }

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
