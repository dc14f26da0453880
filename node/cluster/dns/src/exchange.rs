//! Runs a hickory-server request handler on an encoded request, on the calling thread.

use std::{
    net::SocketAddr,
    pin::pin,
    sync::{Arc, OnceLock},
    task::{Context, Waker},
};

use async_trait::async_trait;
use hickory_proto::{
    op::{Header, Metadata, OpCode, ResponseCode},
    rr::Record,
    serialize::binary::{BinDecodable, BinDecoder, BinEncoder, NameEncoding},
};
use hickory_server::{
    net::{NetError, runtime::TokioTime, xfer::Protocol},
    server::{Request, RequestHandler, ResponseHandler, ResponseInfo},
    zone_handler::{MessageResponse, MessageResponseBuilder, Queries},
};

use crate::handler::MIN_UDP_PAYLOAD;

/// Returns the handler's encoded response, or `None` if nothing should be sent.
pub(super) fn exchange(
    handler: &impl RequestHandler,
    request: &[u8],
    client: SocketAddr,
    protocol: Protocol,
    names: NameEncoding,
) -> Option<Vec<u8>> {
    let Ok(request) = Request::from_bytes(request.to_vec(), client, protocol) else {
        return reject_malformed(request);
    };
    let output = Output { bytes: Arc::default(), protocol, names };
    // The handlers do no IO, so one poll completes them.
    let handling = pin!(handler.handle_request::<_, TokioTime>(&request, output.clone()));
    let is_done = handling.poll(&mut Context::from_waker(Waker::noop())).is_ready();
    output.bytes.get().filter(|_| is_done).cloned()
}

/// The response to a request of which only the header can be parsed. An unknown opcode may have another format, so it
/// gets NOTIMP instead of FORMERR.
fn reject_malformed(request: &[u8]) -> Option<Vec<u8>> {
    let mut decoder = BinDecoder::new(request);
    let metadata: Metadata = Header::read(&mut decoder).ok()?.metadata;
    let code = if metadata.op_code == OpCode::Query { ResponseCode::FormErr } else { ResponseCode::NotImp };
    let (no_queries, mut bytes) = (Queries::read(&mut decoder, 0).ok()?, Vec::new());
    let response = MessageResponseBuilder::new(&no_queries, None).error_msg(&metadata, code);
    response.destructive_emit(&mut BinEncoder::new(&mut bytes)).ok()?;
    Some(bytes)
}

/// Encodes a response into memory. hickory sets TC=1 if a UDP response exceeds the negotiated payload size.
#[derive(Clone)]
struct Output {
    bytes: Arc<OnceLock<Vec<u8>>>,
    protocol: Protocol,
    names: NameEncoding,
}

#[async_trait]
impl ResponseHandler for Output {
    async fn send_response<'a>(
        &mut self,
        response: MessageResponse<
            '_,
            'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
            impl Iterator<Item = &'a Record> + Send + 'a,
        >,
    ) -> Result<ResponseInfo, NetError> {
        let mut bytes = Vec::with_capacity(MIN_UDP_PAYLOAD.into());
        let mut encoder = BinEncoder::new(&mut bytes);
        encoder.set_max_size(match self.protocol {
            Protocol::Udp => response.edns().map_or(MIN_UDP_PAYLOAD, |edns| edns.max_payload()),
            _ => u16::MAX,
        });
        encoder.set_name_encoding(self.names);
        let info = response.destructive_emit(&mut encoder)?;
        self.bytes.set(bytes).map_err(|_| NetError::from("a request has only one response"))?;
        Ok(info)
    }
}
