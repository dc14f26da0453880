//! The crate's error type.

use std::io;

/// Why an RTMP connection failed. No message quotes the encoder's input, which contains a password.
#[derive(Debug, thiserror::Error)]
pub enum RtmpError {
    /// The client closed the connection before it sent a stream, as port scanners do.
    #[error("the encoder closed the connection before it sent a stream")]
    Closed,
    /// Reading from the connection failed.
    #[error("the connection broke: {0}")]
    Io(#[from] io::Error),
    /// A step before the start of the stream took too long.
    #[error("the encoder did not send {what} within {seconds} s; check the encoder's input and its network")]
    TimedOut {
        /// What the server was waiting for.
        what: &'static str,
        /// The timeout.
        seconds: u64,
    },
    /// The first byte is not that of RTMP.
    #[error("the client does not speak RTMP; use a server URL that starts with rtmp://")]
    NotRtmp,
    /// The input violates the protocol or exceeds a limit.
    #[error("invalid RTMP stream: {0}; restart or update the encoder")]
    Malformed(&'static str),
    /// The incomplete messages exceed this many bytes.
    #[error("an RTMP message exceeds the limit of {} KiB; lower the encoder's bit rate", .0 / 1024)]
    TooLarge(usize),
    /// The server URL or the stream key has the wrong form.
    #[error("set the server to rtmp://HOST/live and the stream key to MOUNT?user=USER&pass=PASSWORD")]
    InvalidKey,
    /// The client is a player.
    #[error("RTMP is only for encoders; play the mount's HTTP or HLS URL")]
    Playback,
    /// The video has the named codec, which is not H.264.
    #[error("{0} is not supported over RTMP; set the video encoder to H.264 (OBS: x264; ffmpeg: -c:v libx264)")]
    VideoCodec(&'static str),
    /// The audio has the named codec, which is neither AAC nor MP3.
    #[error("{0} is not supported over RTMP; set the audio encoder to stereo AAC (ffmpeg: -c:a aac -ac 2) or MP3")]
    AudioCodec(&'static str),
    /// A response could not be encoded.
    #[error("cannot encode an RTMP response: {0}")]
    Response(#[from] rml_rtmp::chunk_io::ChunkSerializationError),
}
