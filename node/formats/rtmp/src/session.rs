//! The server's side of one RTMP connection, without IO.

use bytes::BytesMut;
use rml_rtmp::{
    handshake::{Handshake, HandshakeProcessResult, PeerType},
    messages::{MessagePayload, RtmpMessage, UserControlEventType},
    rml_amf0::Amf0Value::{self, Number, Object, Utf8String},
};
use serde::{Deserialize, Serialize};

use crate::{
    RtmpError, StreamKey, amf,
    chunks::ChunkReader,
    flv::Tag,
    remux::Remuxer,
    responses::{Responses, WINDOW_BYTES},
};

/// The maximum size of an accepted encoder's incomplete messages. A key frame at the highest bit rate is smaller.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The longest encoder name that is kept for the log and the status.
const ENCODER_CHARS_MAX: usize = 200;

const SET_CHUNK_SIZE: u8 = 1;
const USER_CONTROL: u8 = 4;
const WINDOW_SIZE: u8 = 5;
pub(crate) const AUDIO: u8 = 8;
pub(crate) const VIDEO: u8 = 9;
const AMF3_DATA: u8 = 15;
const AMF3_COMMAND: u8 = 17;
pub(crate) const DATA: u8 = 18;
pub(crate) const COMMAND: u8 = 20;
const AGGREGATE: u8 = 22;

#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
enum Stage {
    #[default]
    Handshake,
    AwaitingConnect,
    Connected {
        application: String,
    },
    /// The caller is checking the stream key.
    Requested,
    Publishing,
    Ended,
}

/// Turns an encoder's bytes into a stream key, responses and media. After an error, only [`Session::reject`] and the
/// two output buffers are of use.
///
/// A session that is publishing can be serialized for a handover. Other releases read that form.
#[derive(Default, Serialize, Deserialize)]
pub struct Session {
    stage: Stage,
    #[serde(skip)]
    handshake: Option<Box<Handshake>>,
    input: BytesMut,
    chunks: ChunkReader,
    responses: Responses,
    remuxer: Remuxer,
    encoder: String,
    /// The encoder expects an acknowledgement after this many bytes.
    window_bytes: Option<u32>,
    /// Both counters wrap, as in the protocol.
    received_bytes: u32,
    acknowledged_bytes: u32,
}

impl Session {
    /// Processes the encoder's next bytes. If the result is a stream key, call [`Session::accept`] or
    /// [`Session::reject`] before passing more bytes.
    ///
    /// # Errors
    /// The input is malformed, exceeds a limit or has an unsupported codec.
    pub fn receive(&mut self, bytes: &[u8]) -> Result<Option<StreamKey>, RtmpError> {
        self.received_bytes = self.received_bytes.wrapping_add(bytes.len() as u32);
        match self.stage {
            Stage::Handshake => self.shake_hands(bytes)?,
            Stage::Ended => return Ok(None),
            _ => self.input.extend_from_slice(bytes),
        }
        while !matches!(self.stage, Stage::Requested | Stage::Ended) {
            let bytes_max = if self.stage == Stage::Publishing { MESSAGE_BYTES_MAX } else { amf::BYTES_MAX };
            let Some(message) = self.chunks.next(&mut self.input, bytes_max)? else { break };
            if let Some(key) = self.handle(&message)? {
                return Ok(Some(key));
            }
        }
        // Some encoders announce no window, and still stop at the end of the server's.
        let window_bytes = self.window_bytes.unwrap_or(u32::MAX).min(WINDOW_BYTES / 2);
        if self.received_bytes.wrapping_sub(self.acknowledged_bytes) >= window_bytes {
            self.acknowledged_bytes = self.received_bytes;
            self.responses.control(RtmpMessage::Acknowledgement { sequence_number: self.received_bytes })?;
        }
        Ok(None)
    }

    /// Lets the encoder publish, and processes the bytes that followed its stream key.
    ///
    /// # Errors
    /// As for [`Session::receive`].
    pub fn accept(&mut self) -> Result<(), RtmpError> {
        self.stage = Stage::Publishing;
        self.responses.accepted()?;
        self.receive(&[]).map(drop)
    }

    /// Ends the session with a reason for the encoder to show.
    ///
    /// # Errors
    /// The encoder does not read its responses.
    pub fn reject(&mut self, reason: &str) -> Result<(), RtmpError> {
        match std::mem::replace(&mut self.stage, Stage::Ended) {
            Stage::Handshake | Stage::AwaitingConnect => Ok(()),
            _ => self.responses.rejected(reason),
        }
    }

    /// Ends the stream, and releases any media that was held back.
    ///
    /// # Errors
    /// That media is malformed.
    pub fn finish(&mut self) -> Result<(), RtmpError> {
        self.stage = Stage::Ended;
        self.remuxer.start()
    }

    /// The bytes to send to the encoder. The caller removes what it has sent.
    pub fn responses(&mut self) -> &mut BytesMut {
        &mut self.responses.0
    }

    /// The stream as MPEG-TS, ADTS or MP3. The caller removes what it has read.
    pub fn media(&mut self) -> &mut BytesMut {
        self.remuxer.output()
    }

    /// Whether the stream continues in another format once [`Session::media`] is empty.
    #[must_use]
    pub fn is_changing_format(&self) -> bool {
        self.remuxer.is_changing_format()
    }

    /// Continues [`Session::media`] after a change of format. Returns the new MIME type, if there was a change.
    pub fn next_format(&mut self) -> Option<&'static str> {
        self.content_type().filter(|_| self.remuxer.follow_change())
    }

    /// The MIME type of [`Session::media`], once the tracks are known.
    #[must_use]
    pub fn content_type(&self) -> Option<&'static str> {
        self.remuxer.content_type()
    }

    /// The encoder's name and version, as received.
    #[must_use]
    pub fn encoder(&self) -> &str {
        if self.encoder.is_empty() { "unnamed encoder" } else { &self.encoder }
    }

    /// Whether no more media will be added.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.stage == Stage::Ended
    }

    fn shake_hands(&mut self, bytes: &[u8]) -> Result<(), RtmpError> {
        let handshake = self.handshake.get_or_insert_with(|| Box::new(Handshake::new(PeerType::Server)));
        let response = match handshake.process_bytes(bytes).map_err(|_| RtmpError::NotRtmp)? {
            HandshakeProcessResult::InProgress { response_bytes } => response_bytes,
            HandshakeProcessResult::Completed { response_bytes, remaining_bytes } => {
                (self.stage, self.handshake) = (Stage::AwaitingConnect, None);
                self.input.extend_from_slice(&remaining_bytes);
                response_bytes
            }
        };
        self.responses.0.extend_from_slice(&response);
        Ok(())
    }

    fn handle(&mut self, message: &MessagePayload) -> Result<Option<StreamKey>, RtmpError> {
        let (data, time_ms) = (&message.data, message.timestamp.value);
        // The AMF3 messages of encoders hold AMF0 after a zero byte.
        let values = || amf::decode(data.strip_prefix(&[0]).unwrap_or(data));
        match message.type_id {
            SET_CHUNK_SIZE..=WINDOW_SIZE => self.handle_control(message)?,
            COMMAND | AMF3_COMMAND => return self.handle_command(&values().unwrap_or_default()),
            // Metadata is only a hint, so a stream with unreadable metadata still plays.
            DATA | AMF3_DATA => self.handle_metadata(&values().unwrap_or_default()),
            AUDIO | VIDEO if self.stage != Stage::Publishing => {
                return Err(RtmpError::Malformed("media arrived before the stream key"));
            }
            AUDIO => Tag::audio(data)?.map_or(Ok(()), |tag| self.remuxer.push(time_ms, tag))?,
            VIDEO => Tag::video(data)?.map_or(Ok(()), |tag| self.remuxer.push(time_ms, tag))?,
            AGGREGATE => return Err(RtmpError::Malformed("aggregate messages are not supported")),
            _ => {}
        }
        Ok(None)
    }

    fn handle_control(&mut self, message: &MessagePayload) -> Result<(), RtmpError> {
        match message.to_rtmp_message() {
            Ok(RtmpMessage::SetChunkSize { size }) => self.chunks.set_chunk_size(size)?,
            Ok(RtmpMessage::Abort { stream_id }) => self.chunks.abort(stream_id),
            Ok(RtmpMessage::WindowAcknowledgement { size }) => self.window_bytes = Some(size).filter(|size| *size > 0),
            Ok(RtmpMessage::UserControl { event_type: UserControlEventType::PingRequest, timestamp, .. }) => {
                let event_type = UserControlEventType::PingResponse;
                let pong = RtmpMessage::UserControl { event_type, timestamp, stream_id: None, buffer_length: None };
                self.responses.control(pong)?;
            }
            // Vendors have added their own user control events.
            Err(_) if message.type_id != USER_CONTROL => {
                return Err(RtmpError::Malformed("a control message is unreadable"));
            }
            Ok(_) | Err(_) => {}
        }
        Ok(())
    }

    /// Takes the decoded values, because `rml_rtmp`'s command parser panics if there are fewer than three.
    fn handle_command(&mut self, values: &[Amf0Value]) -> Result<Option<StreamKey>, RtmpError> {
        let [Utf8String(name), Number(id), arguments @ ..] = values else {
            return Err(RtmpError::Malformed("a command is unreadable"));
        };
        match (name.as_str(), &self.stage, arguments) {
            ("connect", Stage::AwaitingConnect, [Object(properties), ..]) => {
                let application = properties.get("app").cloned().and_then(Amf0Value::get_string).unwrap_or_default();
                self.stage = Stage::Connected { application };
                self.set_encoder(properties.get("flashVer"));
                self.responses.connected(*id)?;
            }
            ("releaseStream" | "FCPublish", Stage::Connected { .. }, _) => {
                if *id != 0.0 {
                    self.responses.confirmed(*id)?;
                }
                if name == "FCPublish" {
                    self.responses.may_publish()?;
                }
            }
            ("createStream", Stage::Connected { .. }, _) => self.responses.stream_created(*id)?,
            ("publish", Stage::Connected { application }, [_, rest @ ..]) => {
                let name = if let [Utf8String(name), ..] = rest { name } else { "" };
                let key = StreamKey::parse(application, name).ok_or(RtmpError::InvalidKey)?;
                self.stage = Stage::Requested;
                return Ok(Some(key));
            }
            ("FCUnpublish" | "closeStream" | "deleteStream", Stage::Publishing, _) => self.finish()?,
            ("play", ..) => return Err(RtmpError::Playback),
            ("connect" | "createStream" | "publish", ..) => {
                return Err(RtmpError::Malformed("a command is incomplete or out of order"));
            }
            _ => {}
        }
        Ok(None)
    }

    fn handle_metadata(&mut self, values: &[Amf0Value]) {
        if let [.., Utf8String(name), Object(properties)] = values
            && name == "onMetaData"
        {
            let has_track = |kind| properties.keys().any(|name| name.starts_with(kind));
            self.remuxer.announce(has_track("video") || properties.contains_key("width"), has_track("audio"));
            self.set_encoder(properties.get("encoder"));
        }
    }

    fn set_encoder(&mut self, name: Option<&Amf0Value>) {
        if let Some(Utf8String(name)) = name {
            self.encoder = name.chars().take(ENCODER_CHARS_MAX).collect();
        }
    }
}
