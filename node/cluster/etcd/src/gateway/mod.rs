//! The JSON gateway at `/v3/*` and `/v3beta/*`. It converts HTTP requests into calls on the router that gRPC clients
//! use, so both get the same checks, limits and responses.
//!
//! Its behaviour was recorded from etcd 3.4 (<https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/>). Error bodies and
//! codes follow etcd 3.5. Unlike etcd, it rejects content types other than JSON; see `is_json`.

mod answer;
mod body;
mod conversions;
mod frame;
mod lines;
mod metadata;
mod method;
mod objects;
mod paths;
mod requests;

use std::sync::Arc;

use autoradio_runtime::response_guard::ResponseGuard;
use axum::{
    Router,
    body::Body,
    extract::Request,
    http::{HeaderMap, Method as Verb, StatusCode, header},
    response::{IntoResponse, Response},
    routing::any,
};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use prost_reflect::{DescriptorPool, DynamicMessage, prost::Message};
use tonic::Status;
use tower::ServiceExt;

pub(crate) use self::answer::error_response;
use self::{conversions::Conversions, lines::JsonLines, method::Method, requests::RequestStream};
use super::limits::REQUEST_MAX_BYTES;

/// Maximum size of a request body: the largest request in base64, plus room for the JSON syntax.
const BODY_MAX_BYTES: usize = REQUEST_MAX_BYTES / 3 * 4 + (512 << 10);

/// Maximum size of a response to convert. The conversion to JSON temporarily needs ten times as much memory.
const RESPONSE_MAX_BYTES: usize = 16 << 20;

/// The path prefixes of the gateway. etcd 3.5 serves both.
const PREFIXES: [&str; 2] = ["/v3", "/v3beta"];

/// The gateway's routes, which forward to the `grpc` router.
pub fn router(grpc: &Router) -> Router {
    let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the built-in descriptors are valid");
    let (mut router, conversions) = (Router::new(), Conversions::default());
    for (path, name) in paths::PATHS {
        let method = Arc::new(Method::find(&pool, name).expect("every method in the path table exists"));
        for prefix in PREFIXES {
            let (grpc, method, conversions) = (grpc.clone(), method.clone(), conversions.clone());
            let handler = move |request: Request| handle(grpc.clone(), method.clone(), conversions.clone(), request);
            router = router.route(&format!("{prefix}/{path}"), any(handler));
        }
    }
    router
}

async fn handle(grpc: Router, method: Arc<Method>, conversions: Conversions, request: Request) -> Response {
    if request.method() != Verb::POST {
        return (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, "POST")], "Method Not Allowed\n").into_response();
    }
    if !is_json(request.headers()) {
        let text = "autoradio: this path takes JSON: set Content-Type: application/json\n";
        return (StatusCode::UNSUPPORTED_MEDIA_TYPE, text).into_response();
    }
    let called = if method.client_streaming {
        streaming_request(grpc, method, request).await
    } else {
        unary_request(grpc, method, &conversions, request).await
    };
    called.unwrap_or_else(|status| error_response(&status))
}

/// Whether the content type is JSON, or the form encoding that `curl -d` sends by default.
/// An HTML form cannot send JSON, and its form-encoded body never parses as JSON, so this blocks cross-site requests.
fn is_json(headers: &HeaderMap) -> bool {
    let Some(kind) = headers.get(header::CONTENT_TYPE) else { return true };
    let kind = kind.to_str().unwrap_or_default().split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    ["", "application/json", "application/x-www-form-urlencoded"].contains(&&*kind) || kind.ends_with("+json")
}

/// Handles a method with a single request message.
async fn unary_request(
    grpc: Router,
    method: Arc<Method>,
    conversions: &Conversions,
    request: Request,
) -> Result<Response, Status> {
    let (parts, body) = request.into_parts();
    let json = body::read(body, BODY_MAX_BYTES).await?;
    let parser = method.clone();
    let message = conversions.run(json.len(), move || parser.parse(&json)).await?;
    let call = metadata::call(&method, &parts, Body::from(frame::encode(&message)));
    let Ok(answer) = grpc.oneshot(call).await;
    if method.server_streaming {
        streaming_response(method, answer, None).await
    } else {
        unary_response(method, conversions, answer).await
    }
}

/// Handles a client-streaming method. All such methods also stream their responses.
async fn streaming_request(grpc: Router, method: Arc<Method>, request: Request) -> Result<Response, Status> {
    let (parts, body) = request.into_parts();
    let (requests, fault) = RequestStream::new(method.clone(), body, BODY_MAX_BYTES);
    let call = metadata::call(&method, &parts, Body::new(requests));
    let Ok(answer) = grpc.oneshot(call).await;
    streaming_response(method, answer, Some(fault)).await
}

/// Converts a response with a single message.
async fn unary_response(
    method: Arc<Method>,
    conversions: &Conversions,
    mut answer: Response,
) -> Result<Response, Status> {
    check_status(&answer)?;
    // Keep the response's memory reservation until the client has read the JSON.
    let reservation = answer.extensions_mut().remove::<ResponseGuard>();
    let collected = Limited::new(answer.into_body(), RESPONSE_MAX_BYTES).collect().await;
    let collected = collected.map_err(|error| match error.downcast_ref::<LengthLimitError>() {
        Some(_) => Status::resource_exhausted(format!(
            "the response has more than {RESPONSE_MAX_BYTES} bytes: request less at a time with a limit or a smaller range, or use gRPC"
        )),
        None => Status::internal(format!("the response was interrupted: {error}")),
    })?;
    if let Some(status) = collected.trailers().and_then(Status::from_header_map)
        && status.code() != tonic::Code::Ok
    {
        return Err(status);
    }
    let mut bytes = bytes::BytesMut::from(&collected.to_bytes()[..]);
    let Some(message) = frame::take(&mut bytes)? else { return Err(Status::internal("the response has no message")) };
    let json = conversions.run(message.len(), move || method.to_json(&message)).await?;
    let mut json_response = answer::json_response(Body::from(json));
    reservation.map(|reservation| json_response.extensions_mut().insert(reservation));
    Ok(json_response)
}

/// Converts a streaming response into one line per message.
async fn streaming_response(
    method: Arc<Method>,
    answer: Response,
    fault: Option<requests::Fault>,
) -> Result<Response, Status> {
    check_status(&answer)?;
    Ok(answer::json_response(Body::new(JsonLines::new(method, answer.into_body(), fault))))
}

/// Returns the error of a response that has a failure status in its headers.
fn check_status(answer: &Response) -> Result<(), Status> {
    match Status::from_header_map(answer.headers()) {
        Some(status) if status.code() != tonic::Code::Ok => Err(status),
        _ => Ok(()),
    }
}

fn decode(descriptor: prost_reflect::MessageDescriptor, bytes: &[u8]) -> Result<DynamicMessage, Status> {
    DynamicMessage::decode(descriptor, bytes).map_err(|error| Status::internal(error.to_string()))
}

fn encode(message: &DynamicMessage) -> Vec<u8> {
    message.encode_to_vec()
}
