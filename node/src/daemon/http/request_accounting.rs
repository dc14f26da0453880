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
use autoradio_runtime::{connection_limits::Guest, response_guard::UntilTaken};
use axum::{Router, body::Body, http::Request, response::Response};
use hyper::body::{Body as HttpBody, Bytes, Frame, Incoming, SizeHint};
use tower::ServiceExt;

use super::{
    overload,
    request_deadline::{Arriving, is_answered_on},
    request_limits::{Requests, UnderWay},
    transport::{Encrypted, Opened},
    unread_answers::{PIECE_BYTES, Untaken},
};

/// The hyper service of one connection.
pub(super) struct Visit {
    router: Router,
    address: Option<PeerAddress>,
    name: Option<PeerCommonName>,
    user: Option<SocketUser>,
    encrypted: Option<Encrypted>,
    guest: Arc<Guest>,
    requests: Arc<Requests>,
    untaken: Arc<Untaken>,
    /// Timeout for receiving a complete request.
    arrival: Duration,
}

impl Visit {
    pub(super) fn new(
        router: Router,
        opened: &Opened,
        (guest, requests, untaken): (Arc<Guest>, Arc<Requests>, Arc<Untaken>),
        arrival: Duration,
    ) -> Self {
        let (address, name, user) = (opened.address.map(PeerAddress), opened.name.clone(), opened.user.clone());
        Self { router, address, name, user, encrypted: opened.encrypted, guest, requests, untaken, arrival }
    }
}

impl hyper::service::Service<Request<Incoming>> for Visit {
    type Response = Response<Counted>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn call(&self, mut request: Request<Incoming>) -> Self::Future {
        let under_way = match self.requests.begin(&self.guest) {
            Ok(under_way) => Arc::new(under_way),
            Err(reason) => {
                let answer = overload::answer(&request, &reason).map(|body| Counted::new(body, None, None, None));
                return Box::pin(std::future::ready(Ok(answer)));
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
        let (head, body) = request.into_parts();
        let untaken = (!is_answered_on(head.uri.path())).then(|| self.untaken.clone());
        let body = Body::new(Arriving::new(body, head.uri.path(), self.arrival, under_way.clone()));
        let answering = self.router.clone().oneshot(Request::from_parts(head, body));
        Box::pin(async move {
            let mut answer = answering.await?;
            let held = answer.extensions_mut().remove::<UntilTaken>();
            Ok(answer.map(|body| Counted::new(body, Some(under_way), untaken, held)))
        })
    }
}

/// A response body sent in chunks. The request stays in flight until all chunks are sent.
pub(super) struct Counted {
    body: Body,
    /// `None` for streaming responses such as watches. Their clients may read at any pace, and their queues are
    /// bounded.
    watched: Option<(Arc<Untaken>, Arc<UnderWay>)>,
    rest: Bytes,
    _held: (Option<Arc<UnderWay>>, Option<UntilTaken>),
}

impl Counted {
    fn new(
        body: Body,
        under_way: Option<Arc<UnderWay>>,
        untaken: Option<Arc<Untaken>>,
        held: Option<UntilTaken>,
    ) -> Self {
        let watched = untaken.zip(under_way.clone());
        Self { body, watched, rest: Bytes::new(), _held: (under_way, held) }
    }

    fn piece(&mut self) -> Bytes {
        let piece = self.rest.split_to(self.rest.len().min(PIECE_BYTES));
        match &self.watched {
            Some((untaken, under_way)) => untaken.watch(piece, under_way),
            None => piece,
        }
    }
}

impl HttpBody for Counted {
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
        Poll::Ready(Some(Ok(Frame::data(self.piece()))))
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

//~ Visit>ConnectionService Counted>TrackedBody guest>permit under_way>in_flight untaken>unread arrival>request_timeout piece>chunk answer>response
