//! Counts gRPC calls by method and status code. It uses the metric names of Go's gRPC servers, which etcd's alert rules
//! query.

use std::{
    collections::HashMap,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll},
};

use axum::{
    body::Body,
    extract::{Request, State},
    http::HeaderMap,
    middleware::Next,
    response::Response,
};
use hyper::body::{Body as HttpBody, Bytes, Frame, SizeHint};
use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::Registry,
};
use prost_reflect::{DescriptorPool, MethodDescriptor};
use tonic::{Code, Status};

use super::{encoded, error_texts};

/// The names of the gRPC status codes, indexed by code.
const CODES: [&str; 17] = [
    "OK",
    "Canceled",
    "Unknown",
    "InvalidArgument",
    "DeadlineExceeded",
    "NotFound",
    "AlreadyExists",
    "PermissionDenied",
    "ResourceExhausted",
    "FailedPrecondition",
    "Aborted",
    "OutOfRange",
    "Unimplemented",
    "Internal",
    "Unavailable",
    "DataLoss",
    "Unauthenticated",
];

type Labels = Vec<(&'static str, String)>;

/// Call counters for every known method. Unknown methods are not counted, which keeps the label set bounded.
#[derive(Debug, Default)]
pub struct CallMetrics {
    methods: HashMap<String, Arc<Counts>>,
}

/// The counters of one method.
#[derive(Debug)]
struct Counts {
    labels: Labels,
    started: AtomicU64,
    handled: [AtomicU64; CODES.len()],
}

impl CallMetrics {
    /// Creates zeroed counters for all methods that clients can call.
    #[must_use]
    pub fn new() -> Self {
        let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the built-in descriptors are valid");
        let methods = pool.services().flat_map(|service| service.methods().collect::<Vec<_>>());
        let counted = methods.map(|method| {
            let service = method.parent_service().full_name().to_owned();
            (format!("/{service}/{}", method.name()), Arc::new(Counts::of(&method, service)))
        });
        Self { methods: counted.collect() }
    }

    /// Adds the counts to a registry. Methods that were never called are omitted.
    pub fn register(&self, registry: &mut Registry) {
        let (started, handled) = (Family::<Labels, Counter>::default(), Family::<Labels, Counter>::default());
        for counts in self.methods.values().filter(|counts| counts.started.load(Relaxed) > 0) {
            started.get_or_create(&counts.labels).inc_by(counts.started.load(Relaxed));
            for (code, count) in CODES.iter().zip(&counts.handled) {
                let count = count.load(Relaxed);
                if count > 0 {
                    let labels = [&counts.labels[..], &[("grpc_code", (*code).to_owned())]].concat();
                    handled.get_or_create(&labels).inc_by(count);
                }
            }
        }
        registry.register("grpc_server_started", "gRPC calls started, by method", started);
        registry.register("grpc_server_handled", "gRPC calls completed, by method and status code", handled);
    }
}

impl Counts {
    fn of(method: &MethodDescriptor, service: String) -> Self {
        let kind = match (method.is_client_streaming(), method.is_server_streaming()) {
            (false, false) => "unary",
            (true, false) => "client_stream",
            (false, true) => "server_stream",
            (true, true) => "bidi_stream",
        };
        let name = method.name().to_owned();
        let labels = vec![("grpc_type", kind.to_owned()), ("grpc_service", service), ("grpc_method", name)];
        Self { labels, started: AtomicU64::new(0), handled: Default::default() }
    }

    fn end(&self, code: Code) {
        let index = usize::try_from(i32::from(code)).unwrap_or(0);
        if let Some(count) = self.handled.get(index) {
            count.fetch_add(1, Relaxed);
        }
    }
}

/// Middleware that counts a gRPC call and rewrites tonic's errors into etcd's wording.
pub async fn count(State(calls): State<Arc<CallMetrics>>, request: Request, next: Next) -> Response {
    let Some(counts) = calls.methods.get(request.uri().path()).cloned() else {
        return finish_response(next.run(request).await);
    };
    counts.started.fetch_add(1, Relaxed);
    let guard = CallGuard { counts, code: None };
    let response = finish_response(next.run(request).await);
    match code_in(response.headers()) {
        Some(code) => {
            guard.finish(code);
            response
        }
        None => response.map(|body| Body::new(CountingBody { body, guard })),
    }
}

/// Reads only the status code, because parsing a whole [`Status`] copies all headers.
fn code_in(headers: &HeaderMap) -> Option<Code> {
    headers.get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes()))
}

fn finish_response(response: Response) -> Response {
    encoded::insert_encoded_body(error_texts::translate(response))
}

/// Counts a call as completed when dropped. A call that has no status code by then counts as cancelled.
struct CallGuard {
    counts: Arc<Counts>,
    code: Option<Code>,
}

impl CallGuard {
    fn finish(mut self, code: Code) {
        self.code = Some(code);
    }
}

impl Drop for CallGuard {
    fn drop(&mut self) {
        self.counts.end(self.code.unwrap_or(Code::Cancelled));
    }
}

/// A response body that reads the call's status code from its trailers.
struct CountingBody {
    body: Body,
    guard: CallGuard,
}

impl HttpBody for CountingBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        if let Poll::Ready(Some(Ok(frame))) = &polled
            && let Some(code) = frame.trailers_ref().and_then(code_in)
        {
            self.guard.code = Some(code);
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;

    use super::*;

    fn rendered(calls: &CallMetrics) -> String {
        let (mut registry, mut text) = (Registry::default(), String::new());
        calls.register(&mut registry);
        encode(&mut text, &registry).expect("writing to a String cannot fail");
        text
    }

    #[test]
    fn calls_are_counted_by_method_and_code() {
        let calls = CallMetrics::new();
        let counts = calls.methods["/etcdserverpb.KV/Range"].clone();
        counts.started.fetch_add(3, Relaxed);
        CallGuard { counts: counts.clone(), code: None }.finish(Code::Ok);
        CallGuard { counts: counts.clone(), code: None }.finish(Code::OutOfRange);
        drop(CallGuard { counts, code: None });
        let text = rendered(&calls);
        let labels = r#"grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Range""#;
        for line in [
            format!("grpc_server_started_total{{{labels}}} 3"),
            format!(r#"grpc_server_handled_total{{{labels},grpc_code="OK"}} 1"#),
            format!(r#"grpc_server_handled_total{{{labels},grpc_code="OutOfRange"}} 1"#),
            format!(r#"grpc_server_handled_total{{{labels},grpc_code="Canceled"}} 1"#),
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
        assert!(!text.contains("LeaseGrant"), "methods that were never called are omitted");
    }
}
