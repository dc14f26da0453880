//! Calls any gRPC method with arbitrary bytes.

use std::{collections::BTreeMap, fmt, time::Duration};

use bytes::{Buf, BufMut, Bytes};
use prost_reflect::{DescriptorPool, MessageDescriptor, MethodDescriptor};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{
    Code, Request, Status,
    client::Grpc,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    metadata::AsciiMetadataValue,
    transport::Channel,
};

/// The protobuf packages of etcd's services.
const PACKAGES: [&str; 3] = ["etcdserverpb", "v3lockpb", "v3electionpb"];
/// Calls need a timeout, because lock and election requests may never complete.
const CALL_TIMEOUT: Duration = Duration::from_secs(4);

/// A gRPC method of the etcd API.
pub(crate) struct Method {
    pub(crate) path: String,
    pub(crate) input: MessageDescriptor,
    /// Whether the method is client-streaming.
    pub(crate) streams: bool,
}

impl Method {
    pub(crate) fn all() -> Vec<Self> {
        let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).expect("the build made the descriptors");
        let services = pool.services().filter(|service| PACKAGES.contains(&service.package_name()));
        let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
        let one = |method: MethodDescriptor| Self {
            path: format!("/{}/{}", method.parent_service().full_name(), method.name()),
            input: method.input(),
            streams: method.is_client_streaming(),
        };
        methods.map(one).collect()
    }
}

/// A generated call.
pub(crate) struct Call {
    pub(crate) method: String,
    /// The request messages. The fuzzer occasionally sends none to a unary method.
    pub(crate) messages: Vec<Bytes>,
    /// How many responses the client reads before it disconnects.
    pub(crate) reads: usize,
    /// Whether the request stream stays open until the client disconnects.
    pub(crate) open: bool,
    /// How long the client stays connected after its last read.
    pub(crate) linger: Duration,
}

/// A codec that passes bytes through unchanged.
#[derive(Clone, Copy, Debug, Default)]
struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(item);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}

/// Makes a call and returns its status code. The code is `Ok` if the client disconnected first.
pub(crate) async fn make(channel: Channel, call: &Call, token: Option<String>) -> Code {
    let asked = async {
        let mut grpc = Grpc::new(channel).max_decoding_message_size(usize::MAX);
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let (sender, request) = mpsc::channel(call.messages.len().max(1));
        for message in &call.messages {
            sender.try_send(message.clone()).map_err(|error| Status::internal(error.to_string()))?;
        }
        // Dropping the sender ends the request stream, so only streaming calls keep it.
        let open = call.open.then_some(sender);
        let mut request = Request::new(ReceiverStream::new(request));
        if let Some(token) = token.and_then(|token| AsciiMetadataValue::try_from(token).ok()) {
            request.metadata_mut().insert("token", token);
        }
        let path = call.method.parse().map_err(|_| Status::internal("a path"))?;
        let mut answers = grpc.streaming(request, path, Raw).await?.into_inner();
        for _ in 0..call.reads {
            if answers.message().await?.is_none() {
                break;
            }
        }
        // Stay connected without reading further responses.
        tokio::time::sleep(call.linger).await;
        drop(open);
        Ok::<_, Status>(())
    };
    match timeout(CALL_TIMEOUT, asked).await {
        Ok(Err(status)) => status.code(),
        Ok(Ok(())) | Err(_) => Code::Ok,
    }
}

/// Counts calls by method and status code.
#[derive(Default)]
pub(crate) struct StatusCounts(BTreeMap<String, BTreeMap<String, usize>>);

impl StatusCounts {
    pub(crate) fn count(&mut self, method: &str, code: Code) {
        *self.0.entry(method.to_owned()).or_default().entry(format!("{code:?}")).or_default() += 1;
    }
}

impl fmt::Display for StatusCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (method, codes) in &self.0 {
            let codes: Vec<_> = codes.iter().map(|(code, count)| format!("{code} {count}")).collect();
            writeln!(f, "{method}: {}", codes.join(", "))?;
        }
        let all: usize = self.0.values().flat_map(BTreeMap::values).sum();
        write!(f, "{all} requests")
    }
}
