//! Serves a service.

use std::{
    convert::Infallible,
    marker::PhantomData,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use prost::Message;
use tonic::{
    Request, Response, Result, Status, Streaming,
    codec::Codec,
    codegen::{Body, BoxFuture, Service, StdError, http, tokio_stream::Stream},
    server::{Grpc, NamedService, UnaryService},
};

use crate::codec::{AnyMessage, FittingCodec, UnaryCodec, decode};

pub type HttpRequest = http::Request<tonic::body::Body>;
pub type HttpReply = BoxFuture<http::Response<tonic::body::Body>, Infallible>;

/// A method of a service's trait.
type Method<T, Q, R> = for<'a> fn(&'a T, Request<Q>) -> Pin<Box<dyn Future<Output = Result<Response<R>>> + Send + 'a>>;

/// Chooses the method by the request's path.
pub trait Dispatch {
    const NAME: &'static str;

    fn dispatch(&self, request: HttpRequest) -> HttpReply;
}

/// Serves `T`, which implements the service `S`.
pub struct Server<S, T> {
    implementation: Arc<T>,
    limits: Limits,
    service: PhantomData<S>,
}

/// Maximum sizes of a message. `None` is tonic's default.
#[derive(Clone, Copy, Default)]
struct Limits {
    request_bytes: Option<usize>,
    reply_bytes: Option<usize>,
}

impl Limits {
    fn grpc<C: Codec>(self, codec: C) -> Grpc<C> {
        Grpc::new(codec).apply_max_message_size_config(self.request_bytes, self.reply_bytes)
    }
}

impl<S, T> Clone for Server<S, T> {
    fn clone(&self) -> Self {
        Self { implementation: Arc::clone(&self.implementation), ..*self }
    }
}

impl<S, T: Send + Sync + 'static> Server<S, T> {
    pub fn new(implementation: T) -> Self {
        Self { implementation: Arc::new(implementation), limits: Limits::default(), service: PhantomData }
    }

    #[must_use]
    pub fn max_decoding_message_size(mut self, bytes: usize) -> Self {
        self.limits.request_bytes = Some(bytes);
        self
    }

    #[must_use]
    pub fn max_encoding_message_size(mut self, bytes: usize) -> Self {
        self.limits.reply_bytes = Some(bytes);
        self
    }

    pub(crate) fn unary<Q, R>(&self, request: HttpRequest, method: Method<T, Q, R>) -> HttpReply
    where
        Q: Message + Default + 'static,
        R: Message + 'static,
    {
        let implementation = Arc::clone(&self.implementation);
        let handler = UnaryHandler(Box::new(move |request| {
            let implementation = Arc::clone(&implementation);
            Box::pin(async move {
                let (metadata, extensions, bytes) = request.into_parts();
                let reply = method(&implementation, Request::from_parts(metadata, extensions, decode(bytes)?)).await?;
                Ok(reply.map(|message| Box::new(message) as Box<dyn AnyMessage>))
            })
        }));
        handler.serve(self.limits, request)
    }

    pub(crate) fn server_streaming<Q, R, M>(&self, request: HttpRequest, method: Method<T, Q, R>) -> HttpReply
    where
        Q: Message + Default + 'static,
        R: Stream<Item = Result<M>> + Send + 'static,
        M: Message + 'static,
    {
        let (mut grpc, handler) = (self.limits.grpc(FittingCodec::default()), self.stream_handler(method));
        Box::pin(async move { Ok(grpc.server_streaming(handler, request).await) })
    }

    pub(crate) fn client_streaming<Q, R>(&self, request: HttpRequest, method: Method<T, Streaming<Q>, R>) -> HttpReply
    where
        Q: Message + Default + 'static,
        R: Message + 'static,
    {
        let (mut grpc, handler) = (self.limits.grpc(FittingCodec::default()), self.stream_handler(method));
        Box::pin(async move { Ok(grpc.client_streaming(handler, request).await) })
    }

    pub(crate) fn streaming<Q, R, M>(&self, request: HttpRequest, method: Method<T, Streaming<Q>, R>) -> HttpReply
    where
        Q: Message + Default + 'static,
        R: Stream<Item = Result<M>> + Send + 'static,
        M: Message + 'static,
    {
        let (mut grpc, handler) = (self.limits.grpc(FittingCodec::default()), self.stream_handler(method));
        Box::pin(async move { Ok(grpc.streaming(handler, request).await) })
    }

    fn stream_handler<Q, R>(&self, method: Method<T, Q, R>) -> StreamHandler<T, Q, R> {
        StreamHandler { implementation: Arc::clone(&self.implementation), method }
    }
}

impl<S, T> NamedService for Server<S, T>
where
    Self: Dispatch,
{
    const NAME: &'static str = <Self as Dispatch>::NAME;
}

impl<S, T, B> Service<http::Request<B>> for Server<S, T>
where
    Self: Dispatch,
    B: Body<Data = Bytes, Error: Into<StdError>> + Send + 'static,
{
    type Response = http::Response<tonic::body::Body>;
    type Error = Infallible;
    type Future = HttpReply;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> HttpReply {
        self.dispatch(request.map(tonic::body::Body::new))
    }
}

pub(crate) fn unknown_method() -> HttpReply {
    Box::pin(async { Ok(Status::unimplemented("").into_http()) })
}

type UnaryReply = BoxFuture<Response<Box<dyn AnyMessage>>, Status>;

struct UnaryHandler(Box<dyn Fn(Request<Bytes>) -> UnaryReply + Send>);

impl UnaryHandler {
    fn serve(self, limits: Limits, request: HttpRequest) -> HttpReply {
        Box::pin(async move { Ok(limits.grpc(UnaryCodec).unary(self, request).await) })
    }
}

impl UnaryService<Bytes> for UnaryHandler {
    type Response = Box<dyn AnyMessage>;
    type Future = UnaryReply;

    fn call(&mut self, request: Request<Bytes>) -> UnaryReply {
        (self.0)(request)
    }
}

/// tonic accepts such a [`Service`] for each kind of streaming call.
struct StreamHandler<T, Q, R> {
    implementation: Arc<T>,
    method: Method<T, Q, R>,
}

impl<T: Send + Sync + 'static, Q: Send + 'static, R: 'static> Service<Request<Q>> for StreamHandler<T, Q, R> {
    type Response = Response<R>;
    type Error = Status;
    type Future = BoxFuture<Response<R>, Status>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Q>) -> Self::Future {
        let (implementation, method) = (Arc::clone(&self.implementation), self.method);
        Box::pin(async move { method(&implementation, request).await })
    }
}
