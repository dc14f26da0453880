//! The JSON gateway, `/v3/*` (and `/v3beta/*`): HTTP requests turned into gRPC calls of the same router that gRPC
//! clients use, so that checks, bounds and answers are the same, and back.
//!
//! Behaviour was recorded from etcd 3.4's (<https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/>); error bodies and
//! codes are 3.5's. Unlike etcd, bodies of other types than JSON are refused: see `is_json`.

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

use autoradio_process::response_guard::UntilTaken;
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

use self::{answer::failed, conversions::Conversions, lines::Lines, method::Method, requests::Requests};
use super::limits::REQUEST_MAX_BYTES;

/// What a body may have: a request of the largest size, whose bytes are written in base64, and its words.
const BODY_MAX_BYTES: usize = REQUEST_MAX_BYTES / 3 * 4 + (512 << 10);

/// What an answer may have that is to be shown as JSON, which takes ten times as much while it is made.
const ANSWER_MAX_BYTES: usize = 16 << 20;

/// Versions that paths begin with: etcd 3.5 serves both.
const PREFIXES: [&str; 2] = ["/v3", "/v3beta"];

/// The gateway's paths, which call `grpc`.
pub fn router(grpc: &Router) -> Router {
    let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the build made the descriptors");
    let (mut router, conversions) = (Router::new(), Conversions::default());
    for (path, name) in paths::PATHS {
        let method = Arc::new(Method::find(&pool, name).expect("the table names methods that there are"));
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
        let text = "autoradio: this path takes JSON: say so with Content-Type: application/json\n";
        return (StatusCode::UNSUPPORTED_MEDIA_TYPE, text).into_response();
    }
    let called = if method.client_streaming {
        stream_in(grpc, method, request).await
    } else {
        single_in(grpc, method, &conversions, request).await
    };
    called.unwrap_or_else(|status| failed(&status))
}

/// Whether a body is JSON, or what `curl -d` says of any body. A form of a web page can send neither JSON nor, as that type,
/// anything that reads like it.
fn is_json(headers: &HeaderMap) -> bool {
    let Some(kind) = headers.get(header::CONTENT_TYPE) else { return true };
    let kind = kind.to_str().unwrap_or_default().split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    ["", "application/json", "application/x-www-form-urlencoded"].contains(&&*kind) || kind.ends_with("+json")
}

/// A call with one message.
async fn single_in(
    grpc: Router,
    method: Arc<Method>,
    conversions: &Conversions,
    request: Request,
) -> Result<Response, Status> {
    let (parts, body) = request.into_parts();
    let json = body::read(body, BODY_MAX_BYTES).await?;
    let asked = method.clone();
    let message = conversions.run(json.len(), move || asked.parse(&json)).await?;
    let call = metadata::call(&method, &parts, Body::from(frame::of(&message)));
    let Ok(answer) = grpc.oneshot(call).await;
    if method.server_streaming {
        stream_out(method, answer, None).await
    } else {
        single_out(method, conversions, answer).await
    }
}

/// A call with a stream of messages; all of these answer with a stream, too.
async fn stream_in(grpc: Router, method: Arc<Method>, request: Request) -> Result<Response, Status> {
    let (parts, body) = request.into_parts();
    let (requests, fault) = Requests::new(method.clone(), body, BODY_MAX_BYTES);
    let call = metadata::call(&method, &parts, Body::new(requests));
    let Ok(answer) = grpc.oneshot(call).await;
    stream_out(method, answer, Some(fault)).await
}

/// An answer of one message.
async fn single_out(method: Arc<Method>, conversions: &Conversions, mut answer: Response) -> Result<Response, Status> {
    refused(&answer)?;
    // What is kept for the answer is kept until its JSON is taken.
    let held = answer.extensions_mut().remove::<UntilTaken>();
    let collected = Limited::new(answer.into_body(), ANSWER_MAX_BYTES).collect().await;
    let collected = collected.map_err(|error| match error.downcast_ref::<LengthLimitError>() {
        Some(_) => Status::resource_exhausted(format!(
            "the answer has more than {ANSWER_MAX_BYTES} bytes: ask for a part of it at a time, by limit or range, or by gRPC"
        )),
        None => Status::internal(format!("the answer broke off: {error}")),
    })?;
    if let Some(status) = collected.trailers().and_then(Status::from_header_map)
        && status.code() != tonic::Code::Ok
    {
        return Err(status);
    }
    let mut bytes = bytes::BytesMut::from(&collected.to_bytes()[..]);
    let Some(message) = frame::take(&mut bytes)? else { return Err(Status::internal("the answer has no message")) };
    let json = conversions.run(message.len(), move || method.show(&message)).await?;
    let mut found = answer::found(Body::from(json));
    held.map(|held| found.extensions_mut().insert(held));
    Ok(found)
}

/// An answer of a stream of messages: a line each.
async fn stream_out(method: Arc<Method>, answer: Response, fault: Option<requests::Fault>) -> Result<Response, Status> {
    refused(&answer)?;
    Ok(answer::found(Body::new(Lines::new(method, answer.into_body(), fault))))
}

/// A refusal that comes in place of an answer.
fn refused(answer: &Response) -> Result<(), Status> {
    match Status::from_header_map(answer.headers()) {
        Some(status) if status.code() != tonic::Code::Ok => Err(status),
        _ => Ok(()),
    }
}

/// A message from its bytes.
fn decode(descriptor: prost_reflect::MessageDescriptor, bytes: &[u8]) -> Result<DynamicMessage, Status> {
    DynamicMessage::decode(descriptor, bytes).map_err(|error| Status::internal(error.to_string()))
}

/// A message's bytes.
fn encode(message: &DynamicMessage) -> Vec<u8> {
    message.encode_to_vec()
}
