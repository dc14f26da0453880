//! The gRPC interface of a running node: what reflection describes, and which methods are routed.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_proto::codec::FittingCodec;
use prost_reflect::{
    prost::Message,
    prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto},
};
use tokio::runtime::Runtime;
use tonic::{
    Code, Request,
    transport::{Channel, Endpoint},
};
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};

use super::http::CLIENT_PORT;
use crate::{Cluster, TIMEOUT};

/// Signatures by subject: `rpc SERVICE/METHOD`, `message NAME` or `enum NAME`.
pub(super) type Schema = BTreeMap<String, BTreeSet<String>>;

/// A client of the client port and the admin socket of host 1.
pub(super) struct Grpc {
    client_port: Endpoint,
    admin_socket: Endpoint,
    runtime: Runtime,
}

impl Grpc {
    pub(super) fn new(cluster: &Cluster) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let endpoint =
            |url: String| Endpoint::from_shared(url).expect("a valid URL").timeout(TIMEOUT).connect_timeout(TIMEOUT);
        let client_port = endpoint(format!("http://{CLIENT_PORT}"));
        let admin_socket = endpoint(format!("unix://{}", cluster.socket(1).display()));
        Self { client_port, admin_socket, runtime }
    }

    /// The endpoints (client port, admin socket) that serve a method. The probing call carries no message, so it has no
    /// effect.
    pub(super) fn served_at(&self, method: &str) -> Vec<String> {
        let is_served = async |endpoint: &Endpoint| {
            let mut client = tonic::client::Grpc::new(connect(endpoint).await);
            client.ready().await.expect("the connection is open");
            let (request, path) = (Request::new(tokio_stream::empty::<()>()), format!("/{method}"));
            let call = client.streaming(request, path.parse().expect("a path"), FittingCodec::<(), ()>::default());
            !call.await.is_err_and(|status| status.code() == Code::Unimplemented)
        };
        let endpoints = [("client-port", &self.client_port), ("admin-socket", &self.admin_socket)];
        let served = endpoints.into_iter().filter(|(_, endpoint)| self.runtime.block_on(is_served(endpoint)));
        served.map(|(name, _)| name.to_owned()).collect()
    }

    pub(super) fn schema(&self) -> Schema {
        let MessageResponse::ListServicesResponse(list) = self.reflect(MessageRequest::ListServices(String::new()))
        else {
            panic!("reflection lists no services")
        };
        let mut pending: Vec<_> =
            list.service.into_iter().map(|it| MessageRequest::FileContainingSymbol(it.name)).collect();
        let (mut schema, mut seen) = (Schema::new(), BTreeSet::new());
        while let Some(request) = pending.pop() {
            let MessageResponse::FileDescriptorResponse(files) = self.reflect(request.clone()) else {
                panic!("reflection has no file for {request:?}")
            };
            for file in files.file_descriptor_proto {
                let file = FileDescriptorProto::decode(&file[..]).expect("a file descriptor");
                if seen.insert(file.name().to_owned()) {
                    pending.extend(file.dependency.iter().cloned().map(MessageRequest::FileByFilename));
                    add_file(&mut schema, &file);
                }
            }
        }
        schema
    }

    fn reflect(&self, request: MessageRequest) -> MessageResponse {
        let request = ServerReflectionRequest { host: String::new(), message_request: Some(request) };
        let mut client = ServerReflectionClient::new(self.runtime.block_on(connect(&self.client_port)));
        let call =
            async { client.server_reflection_info(tokio_stream::once(request)).await?.into_inner().message().await };
        let response = self.runtime.block_on(async { tokio::time::timeout(TIMEOUT, call).await });
        let response = response.expect("reflection responds in time").expect("reflection is served");
        response.and_then(|response| response.message_response).expect("a response")
    }
}

/// Opens a connection. Each call needs its own, because the runtime is not driven between calls and would miss HTTP/2
/// pings.
async fn connect(endpoint: &Endpoint) -> Channel {
    endpoint.connect().await.expect("the node accepts connections")
}

fn add_file(schema: &mut Schema, file: &FileDescriptorProto) {
    let stream = |is_stream: bool| if is_stream { "stream:" } else { "" };
    for service in &file.service {
        for method in &service.method {
            let signature = [
                format!("request={}{}", stream(method.client_streaming()), method.input_type()),
                format!("response={}{}", stream(method.server_streaming()), method.output_type()),
            ];
            schema.insert(format!("rpc {}.{}/{}", file.package(), service.name(), method.name()), signature.into());
        }
    }
    add_types(schema, file.package(), &file.message_type, &file.enum_type);
}

fn add_types(schema: &mut Schema, scope: &str, messages: &[DescriptorProto], enums: &[EnumDescriptorProto]) {
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        let fields = message.field.iter().map(|field| {
            format!("{}={}:{:?}:{:?}{}", field.number(), field.name(), field.label(), field.r#type(), field.type_name())
        });
        schema.insert(format!("message {name}"), fields.collect());
        add_types(schema, &name, &message.nested_type, &message.enum_type);
    }
    for item in enums {
        let values = item.value.iter().map(|value| format!("{}={}", value.number(), value.name()));
        schema.insert(format!("enum {scope}.{}", item.name()), values.collect());
    }
}
