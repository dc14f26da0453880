//! Signs requests: those for which `object_store` has no method or hides the response, and its uploads.

use std::{sync::Arc, time::Duration};

use autoradio_placement::settings::KeyPair;
use bytes::Bytes;
use data_encoding::{BASE64, HEXLOWER};
use hyper::{
    Method, Request, Response,
    header::{AUTHORIZATION, HeaderValue},
};
use object_store::{
    ClientOptions,
    aws::{AwsAuthorizer, AwsCredential},
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpService,
    },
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

#[derive(Clone, Debug)]
pub(crate) struct Signer {
    transport: Transport,
    credential: Arc<AwsCredential>,
    region: String,
}

impl Signer {
    pub(crate) fn new(transport: Transport, key: &KeyPair, region: &str) -> Self {
        let credential = AwsCredential { key_id: key.id.clone(), secret_key: key.secret.clone(), token: None };
        Self { transport, credential: Arc::new(credential), region: region.to_owned() }
    }

    /// How long a request is repeated while the store is busy.
    pub(crate) fn busy_timeout(&self) -> Duration {
        self.transport.busy_timeout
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
        let limit = CALL_TIMEOUT + self.busy_timeout();
        let response = timeout(limit, Box::pin(attempts)).await;
        response.map_err(|_| ArchiveError::TimedOut(limit))?.map_err(|it| ArchiveError::Failed(it.to_string()))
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

impl HttpConnector for Signer {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Signer {
    /// Adds `Content-MD5` to an upload. A bucket with Object Lock demands it, and `object_store` cannot send it. The
    /// signature must cover the header.
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let hexadecimal = |name| HEXLOWER.decode(request.headers().get(name)?.as_bytes()).ok();
        if let Some(md5) = hexadecimal("x-amz-meta-md5") {
            let sha256 = hexadecimal("x-amz-content-sha256");
            let value = HeaderValue::try_from(BASE64.encode(&md5)).expect("Base64 is valid in a header");
            request.headers_mut().insert("content-md5", value);
            request.headers_mut().remove(AUTHORIZATION);
            let signed =
                AwsAuthorizer::new(&self.credential, "s3", &self.region).try_authorize(&mut request, sha256.as_deref());
            signed.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;
        }
        self.transport.call(request).await
    }
}
