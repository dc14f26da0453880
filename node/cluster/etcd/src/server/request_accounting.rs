//! Counts each request against the limits and attaches the caller's identity before routing it.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use autoradio_cluster::{
    caller::SocketUser,
    tls::{PeerAddress, PeerCommonName},
};
use autoradio_runtime::{connection_limits::ConnectionPermit, response_guard::ResponseGuard};
use axum::{Router, body::Body, http::Request, response::Response};
use hyper::body::{Body as HttpBody, Bytes, Frame, Incoming, SizeHint};
use tower::ServiceExt;

use super::{
    admission::TcpCaller,
    overload,
    request_deadline::{DeadlineBody, has_streaming_response},
    request_limits::{RequestLimiter, RequestPermit},
    transport::{Encrypted, ReadyConnection},
    unread_answers::{CHUNK_BYTES, UnreadTracker},
};

/// The hyper service of one connection.
pub(super) struct ConnectionService {
    router: Router,
    address: Option<PeerAddress>,
    name: Option<PeerCommonName>,
    user: Option<SocketUser>,
    encrypted: Option<Encrypted>,
    tcp: Option<TcpCaller>,
    permit: Arc<ConnectionPermit>,
    requests: Arc<RequestLimiter>,
    unread: Arc<UnreadTracker>,
    /// Timeout for receiving a complete request.
    request_timeout: Duration,
}

impl ConnectionService {
    pub(super) fn new(
        router: Router,
        opened: &ReadyConnection,
        (permit, requests, unread): (Arc<ConnectionPermit>, Arc<RequestLimiter>, Arc<UnreadTracker>),
        request_timeout: Duration,
    ) -> Self {
        let (address, name, user) = (opened.address.map(PeerAddress), opened.name.clone(), opened.user.clone());
        Self {
            router,
            address,
            name,
            user,
            encrypted: opened.encrypted,
            tcp: opened.tcp.clone(),
            permit,
            requests,
            unread,
            request_timeout,
        }
    }
}

impl hyper::service::Service<Request<Incoming>> for ConnectionService {
    type Response = Response<TrackedBody>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn call(&self, mut request: Request<Incoming>) -> Self::Future {
        let in_flight = match self.requests.begin(&self.permit) {
            Ok(in_flight) => Arc::new(in_flight),
            Err(reason) => {
                let response =
                    overload::rejection(&request, &reason).map(|body| TrackedBody::new(body, None, None, None));
                return Box::pin(std::future::ready(Ok(response)));
            }
        };
        if let Some(address) = self.address {
            request.extensions_mut().insert(address);
        }
        if let Some(name) = &self.name {
            request.extensions_mut().insert(name.clone());
        }
        if let Some(user) = &self.user {
            request.extensions_mut().insert(user.clone());
        }
        if let Some(encrypted) = self.encrypted {
            request.extensions_mut().insert(encrypted);
        }
        if let Some(tcp) = &self.tcp {
            request.extensions_mut().insert(tcp.clone());
        }
        let (head, body) = request.into_parts();
        let unread = (!has_streaming_response(head.uri.path())).then(|| self.unread.clone());
        let body = Body::new(DeadlineBody::new(body, head.uri.path(), self.request_timeout, in_flight.clone()));
        let answering = self.router.clone().oneshot(Request::from_parts(head, body));
        Box::pin(async move {
            let mut response = answering.await?;
            let held = response.extensions_mut().remove::<ResponseGuard>();
            Ok(response.map(|body| TrackedBody::new(body, Some(in_flight), unread, held)))
        })
    }
}

/// A response body sent in chunks. The request stays in flight until all chunks are sent.
pub(super) struct TrackedBody {
    body: Body,
    /// Tracks unread chunks. `None` for streaming responses such as watches, whose clients may read at any pace because
    /// their queues are bounded.
    watched: Option<(Arc<UnreadTracker>, Arc<RequestPermit>)>,
    rest: Bytes,
    _held: (Option<Arc<RequestPermit>>, Option<ResponseGuard>),
}

impl TrackedBody {
    fn new(
        body: Body,
        in_flight: Option<Arc<RequestPermit>>,
        unread: Option<Arc<UnreadTracker>>,
        held: Option<ResponseGuard>,
    ) -> Self {
        let watched = unread.zip(in_flight.clone());
        Self { body, watched, rest: Bytes::new(), _held: (in_flight, held) }
    }

    fn chunk(&mut self) -> Bytes {
        let chunk = self.rest.split_to(self.rest.len().min(CHUNK_BYTES));
        match &self.watched {
            Some((unread, in_flight)) => unread.watch(chunk, in_flight),
            None => chunk,
        }
    }
}

impl HttpBody for TrackedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.watched.is_none() {
            return Pin::new(&mut self.body).poll_frame(cx);
        }
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => self.rest = data,
                    Err(other) => return Poll::Ready(Some(Ok(other))),
                },
                end => return Poll::Ready(end),
            }
        }
        Poll::Ready(Some(Ok(Frame::data(self.chunk()))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let (mut hint, rest) = (self.body.size_hint(), self.rest.len() as u64);
        if let Some(upper) = hint.upper() {
            hint.set_upper(upper + rest);
        }
        hint.set_lower(hint.lower() + rest);
        hint
    }
}
