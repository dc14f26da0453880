//! Sends the requests for which `object_store` has no method, or hides the response.

use autoradio_placement::settings::KeyPair;
use bytes::Bytes;
use hyper::{Method, Request, Response};
use object_store::{
    aws::{AwsAuthorizer, AwsCredential},
    client::{HttpRequestBody, HttpService},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::timeout;

use crate::{
    ArchiveError,
    archive::{CALL_TIMEOUT, RETRIES},
    transport::Transport,
};

/// The characters that AWS Signature Version 4 requires to be encoded.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Encodes a path segment or a query value.
pub(crate) fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) struct Signer {
    transport: Transport,
    credential: AwsCredential,
    region: String,
}

impl Signer {
    pub(crate) fn new(transport: Transport, key: &KeyPair, region: &str) -> Self {
        let credential = AwsCredential { key_id: key.id.clone(), secret_key: key.secret.clone(), token: None };
        Self { transport, credential, region: region.to_owned() }
    }

    /// Sends an idempotent request without a body, and returns the response, whatever its status.
    pub(crate) async fn send(&self, method: Method, url: &str) -> Result<Response<Bytes>, ArchiveError> {
        let attempts = async {
            for _ in 0..RETRIES {
                if let Ok(response) = self.attempt(&method, url).await {
                    return Ok(response);
                }
            }
            self.attempt(&method, url).await
        };
        let response = timeout(CALL_TIMEOUT, Box::pin(attempts)).await;
        response.map_err(|_| ArchiveError::TimedOut(CALL_TIMEOUT))?.map_err(|it| ArchiveError::Failed(it.to_string()))
    }

    async fn attempt(
        &self,
        method: &Method,
        url: &str,
    ) -> Result<Response<Bytes>, Box<dyn std::error::Error + Send + Sync>> {
        let mut request = Request::builder().method(method).uri(url).body(HttpRequestBody::empty())?;
        AwsAuthorizer::new(&self.credential, "s3", &self.region).try_authorize(&mut request, None)?;
        let (head, body) = self.transport.call(request).await?.into_parts();
        Ok(Response::from_parts(head, body.bytes().await?))
    }
}
