//! The messages that the server sends.

use bytes::BytesMut;
use rml_rtmp::{
    chunk_io::{ChunkSerializationError, ChunkSerializer},
    messages::{PeerBandwidthLimitType, RtmpMessage, UserControlEventType},
    rml_amf0::Amf0Value,
    time::RtmpTimestamp,
};
use serde::{Deserialize, Serialize};

use crate::{
    RtmpError,
    amf::{object, text},
};

/// The server's chunk size, which ffmpeg adopts for its own chunks. Every response fits into one chunk.
const CHUNK_BYTES: u32 = 4096;
/// The longest reason for a rejection that is sure to fit into one chunk.
const REASON_CHARS_MAX: usize = 900;
/// How much an encoder may send without an acknowledgement: two seconds at the highest bit rate.
pub(crate) const WINDOW_BYTES: u32 = 5_000_000;
/// The maximum size of the unsent responses. A whole session needs about 4 KiB.
const UNSENT_BYTES_MAX: usize = 64 * 1024;
const CONTROL_STREAM: u32 = 0;
/// The id of a connection's only media stream.
const MEDIA_STREAM: u32 = 1;

/// The bytes that are waiting to be sent to the encoder.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Responses(pub(crate) BytesMut);

impl Responses {
    pub(crate) fn connected(&mut self, transaction_id: f64) -> Result<(), RtmpError> {
        self.control(RtmpMessage::WindowAcknowledgement { size: WINDOW_BYTES })?;
        self.control(RtmpMessage::SetPeerBandwidth {
            size: WINDOW_BYTES,
            limit_type: PeerBandwidthLimitType::Dynamic,
        })?;
        self.control(RtmpMessage::SetChunkSize { size: CHUNK_BYTES })?;
        let server = object([("fmsVer", text("FMS/3,0,1,123")), ("capabilities", Amf0Value::Number(31.0))]);
        let status = status("status", "NetConnection.Connect.Success", "Connected.");
        self.control(command("_result", transaction_id, server, status))
    }

    pub(crate) fn stream_created(&mut self, transaction_id: f64) -> Result<(), RtmpError> {
        self.control(command("_result", transaction_id, Amf0Value::Null, Amf0Value::Number(MEDIA_STREAM.into())))
    }

    /// Confirms a command that has no effect here.
    pub(crate) fn confirmed(&mut self, transaction_id: f64) -> Result<(), RtmpError> {
        self.control(command("_result", transaction_id, Amf0Value::Null, Amf0Value::Undefined))
    }

    /// The response to `FCPublish`, for which some encoders wait. The stream key is checked later.
    pub(crate) fn may_publish(&mut self) -> Result<(), RtmpError> {
        let status = status("status", "NetStream.Publish.Start", "Ready to publish.");
        self.control(command("onFCPublish", 0.0, Amf0Value::Null, status))
    }

    pub(crate) fn accepted(&mut self) -> Result<(), RtmpError> {
        let (event_type, stream_id) = (UserControlEventType::StreamBegin, Some(MEDIA_STREAM));
        self.control(RtmpMessage::UserControl { event_type, stream_id, buffer_length: None, timestamp: None })?;
        let status = status("status", "NetStream.Publish.Start", "Publishing.");
        self.push(MEDIA_STREAM, command("onStatus", 0.0, Amf0Value::Null, status))
    }

    /// The code does not blame the stream key, so an encoder may retry after a temporary error.
    pub(crate) fn rejected(&mut self, reason: &str) -> Result<(), RtmpError> {
        let status = status("error", "NetStream.Failed", &reason.chars().take(REASON_CHARS_MAX).collect::<String>());
        self.push(MEDIA_STREAM, command("onStatus", 0.0, Amf0Value::Null, status))
    }

    pub(crate) fn control(&mut self, message: RtmpMessage) -> Result<(), RtmpError> {
        self.push(CONTROL_STREAM, message)
    }

    fn push(&mut self, stream_id: u32, message: RtmpMessage) -> Result<(), RtmpError> {
        if self.0.len() > UNSENT_BYTES_MAX {
            return Err(RtmpError::Malformed("the encoder does not read the responses"));
        }
        // Every message has a full header, so the serializer has no state that a handover would have to save.
        let (mut serializer, time) = (ChunkSerializer::new(), RtmpTimestamp::new(0));
        serializer.set_max_chunk_size(CHUNK_BYTES, time)?;
        let payload = message.into_message_payload(time, stream_id).map_err(ChunkSerializationError::from)?;
        self.0.extend_from_slice(&serializer.serialize(&payload, true, false)?.bytes);
        Ok(())
    }
}

fn command(name: &str, transaction_id: f64, command_object: Amf0Value, argument: Amf0Value) -> RtmpMessage {
    let (command_name, additional_arguments) = (name.to_owned(), vec![argument]);
    RtmpMessage::Amf0Command { command_name, transaction_id, command_object, additional_arguments }
}

fn status(level: &str, code: &str, description: &str) -> Amf0Value {
    object([("level", text(level)), ("code", text(code)), ("description", text(description))])
}
