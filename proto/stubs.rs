//! Generates each service's trait and the methods of its client. `src/grpc` has all that the services share.

use prost_build::{Method, Service, ServiceGenerator};

pub(crate) struct Stubs;

impl ServiceGenerator for Stubs {
    fn generate(&mut self, service: Service, code: &mut String) {
        let (name, module) = (&service.name, service.name.to_lowercase());
        let full_name = format!("{}.{}", service.package, service.proto_name);
        let each = |part: fn(&Rpc<'_>) -> String| -> String {
            let path = |method: &Method| format!("/{full_name}/{}", method.proto_name);
            service.methods.iter().map(|method| part(&Rpc { method, path: path(method) })).collect()
        };
        let (declarations, routes, calls) = (each(declaration), each(route), each(call));
        let mut docs = String::new();
        service.comments.append_with_indent(0, &mut docs);
        code.push_str(&format!(
            r#"
pub mod {module}_server {{
{docs}#[tonic::async_trait]
pub trait {name}: Send + Sync + 'static {{
{declarations}}}
pub enum Service {{}}
pub type {name}Server<T> = crate::grpc::Server<Service, T>;
impl<T: {name}> crate::grpc::Dispatch for {name}Server<T> {{
    const NAME: &'static str = "{full_name}";
    fn dispatch(&self, request: crate::grpc::HttpRequest) -> crate::grpc::HttpReply {{
        match request.uri().path() {{
{routes}            _ => crate::grpc::unknown_method(),
        }}
    }}
}}
}}
pub mod {module}_client {{
pub type {name}Client<T> = crate::grpc::Client<super::{module}_server::Service, T>;
impl<T: crate::grpc::Transport> {name}Client<T> {{
{calls}}}
}}
"#
        ));
    }
}

struct Rpc<'a> {
    method: &'a Method,
    path: String,
}

impl Rpc<'_> {
    /// The method of `Client` and `Server` that makes this kind of call.
    fn kind(&self) -> &'static str {
        match (self.method.client_streaming, self.method.server_streaming) {
            (false, false) => "unary",
            (false, true) => "server_streaming",
            (true, false) => "client_streaming",
            (true, true) => "streaming",
        }
    }

    fn docs(&self) -> String {
        let mut docs = String::new();
        self.method.comments.append_with_indent(1, &mut docs);
        docs
    }
}

fn received(message: &str, is_stream: bool) -> String {
    if is_stream { format!("tonic::Streaming<super::{message}>") } else { format!("super::{message}") }
}

fn declaration(rpc: &Rpc<'_>) -> String {
    let Method { name, proto_name, input_type, output_type, .. } = rpc.method;
    let (mut code, mut reply) = (String::new(), format!("super::{output_type}"));
    if rpc.method.server_streaming {
        let stream = format!("tonic::codegen::tokio_stream::Stream<Item = tonic::Result<{reply}>>");
        code = format!("    type {proto_name}Stream: {stream} + Send + 'static;\n");
        reply = format!("Self::{proto_name}Stream");
    }
    let (docs, request) = (rpc.docs(), received(input_type, rpc.method.client_streaming));
    format!(
        "{code}{docs}    async fn {name}(&self, request: tonic::Request<{request}>) \
         -> tonic::Result<tonic::Response<{reply}>>;\n"
    )
}

fn route(rpc: &Rpc<'_>) -> String {
    let (path, kind, name) = (&rpc.path, rpc.kind(), &rpc.method.name);
    format!("            {path:?} => self.{kind}(request, |service, request| service.{name}(request)),\n")
}

fn call(rpc: &Rpc<'_>) -> String {
    let Method { name, input_type, output_type, .. } = rpc.method;
    let (request, convert) = if rpc.method.client_streaming {
        (format!("IntoStreamingRequest<Message = super::{input_type}>"), "into_streaming_request")
    } else {
        (format!("IntoRequest<super::{input_type}>"), "into_request")
    };
    let (docs, path, kind) = (rpc.docs(), &rpc.path, rpc.kind());
    let reply = received(output_type, rpc.method.server_streaming);
    format!(
        "{docs}    pub fn {name}(&mut self, request: impl tonic::{request}) \
         -> impl Future<Output = tonic::Result<tonic::Response<{reply}>>> {{\n        \
         self.{kind}(request.{convert}(), {path:?})\n    }}\n"
    )
}
