//! Calls a service.

use std::marker::PhantomData;

use bytes::Bytes;
use prost::Message;
use tonic::{
    Request, Response, Result, Status, Streaming,
    client::{Grpc, GrpcService},
    codegen::{Body, InterceptedService, StdError, http::uri::PathAndQuery, tokio_stream::Stream},
    service::Interceptor,
    transport::{self, Channel, Endpoint},
};

use crate::codec::{AnyMessage, FittingCodec, UnaryCodec, decode};

/// A connection, such as a [`Channel`].
pub trait Transport:
    GrpcService<tonic::body::Body, ResponseBody: Body<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static>
{
}

impl<T> Transport for T where
    T: GrpcService<tonic::body::Body, ResponseBody: Body<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static>
{
}

/// A client of the service `S`.
pub struct Client<S, T> {
    grpc: Grpc<T>,
    service: PhantomData<S>,
}

impl<S, T: Clone> Clone for Client<S, T> {
    fn clone(&self) -> Self {
        Self::from_grpc(self.grpc.clone())
    }
}

impl<S, T> std::fmt::Debug for Client<S, T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Client")
    }
}

impl<S> Client<S, Channel> {
    pub async fn connect(url: impl TryInto<Endpoint, Error: Into<StdError>>) -> Result<Self, transport::Error> {
        Ok(Self::new(Endpoint::new(url)?.connect().await?))
    }
}

impl<S, T> Client<S, T> {
    fn from_grpc(grpc: Grpc<T>) -> Self {
        Self { grpc, service: PhantomData }
    }

    pub fn new(transport: T) -> Self {
        Self::from_grpc(Grpc::new(transport))
    }

    pub fn with_interceptor<F: Interceptor>(transport: T, interceptor: F) -> Client<S, InterceptedService<T, F>> {
        Client::new(InterceptedService::new(transport, interceptor))
    }

    #[must_use]
    pub fn max_decoding_message_size(self, bytes: usize) -> Self {
        Self::from_grpc(self.grpc.max_decoding_message_size(bytes))
    }

    #[must_use]
    pub fn max_encoding_message_size(self, bytes: usize) -> Self {
        Self::from_grpc(self.grpc.max_encoding_message_size(bytes))
    }
}

impl<S, T: Transport> Client<S, T> {
    pub(crate) async fn unary<Q, R>(&mut self, request: Request<Q>, path: &'static str) -> Result<Response<R>>
    where
        Q: Message + 'static,
        R: Message + Default,
    {
        let request = request.map(|message| Box::new(message) as Box<dyn AnyMessage>);
        let (metadata, bytes, extensions) = Box::pin(exchange(&mut self.grpc, request, path)).await?.into_parts();
        Ok(Response::from_parts(metadata, decode(bytes)?, extensions))
    }

    pub(crate) async fn server_streaming<Q, R>(
        &mut self,
        request: Request<Q>,
        path: &'static str,
    ) -> Result<Response<Streaming<R>>>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        ready(&mut self.grpc).await?;
        self.grpc.server_streaming(request, PathAndQuery::from_static(path), FittingCodec::default()).await
    }

    pub(crate) async fn client_streaming<Q, R>(
        &mut self,
        request: Request<Q>,
        path: &'static str,
    ) -> Result<Response<R>>
    where
        Q: Stream<Item: Message + 'static> + Send + 'static,
        R: Message + Default + 'static,
    {
        ready(&mut self.grpc).await?;
        self.grpc.client_streaming(request, PathAndQuery::from_static(path), FittingCodec::default()).await
    }

    pub(crate) async fn streaming<Q, R>(
        &mut self,
        request: Request<Q>,
        path: &'static str,
    ) -> Result<Response<Streaming<R>>>
    where
        Q: Stream<Item: Message + 'static> + Send + 'static,
        R: Message + Default + 'static,
    {
        ready(&mut self.grpc).await?;
        self.grpc.streaming(request, PathAndQuery::from_static(path), FittingCodec::default()).await
    }
}

async fn exchange<T: Transport>(
    grpc: &mut Grpc<T>,
    request: Request<Box<dyn AnyMessage>>,
    path: &'static str,
) -> Result<Response<Bytes>> {
    ready(grpc).await?;
    grpc.unary(request, PathAndQuery::from_static(path), UnaryCodec).await
}

async fn ready<T: Transport>(grpc: &mut Grpc<T>) -> Result<()> {
    grpc.ready().await.map_err(|error| Status::unknown(format!("the connection is not ready: {}", error.into())))
}
