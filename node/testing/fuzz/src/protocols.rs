//! Passes bytes to the parsers of network protocols.

use autoradio_icy::{
    chunked::ChunkedDecoder,
    head::{HeadResult, parse_head},
    proxy_protocol::preamble,
    response::{parse_response, parse_title},
    shoutcast,
};
use autoradio_media::icy::IcyExtractor;
use autoradio_rtmp::Session;
use bytes::Bytes;

use crate::media;

/// The version byte and the client's two handshake packets.
const RTMP_HANDSHAKE_BYTES: usize = 1 + 2 * 1536;

/// The input is what follows the handshake. It is also tried as a handshake.
pub(crate) fn rtmp(data: &[u8]) -> bool {
    drop(Session::default().receive(data));
    let (mut session, mut handshake) = (Session::default(), [0; RTMP_HANDSHAKE_BYTES]);
    handshake[0] = 3;
    let mut reads = std::iter::once(&handshake[..]).chain(data.chunks(500));
    let result = reads.try_for_each(|read| if session.receive(read)?.is_some() { session.accept() } else { Ok(()) });
    let is_valid = result.and_then(|()| session.finish()).is_ok();
    session.content_type().is_some_and(|content_type| media::stream(content_type, session.media())) && is_valid
}

pub(crate) fn http(data: &[u8]) -> bool {
    let _results = (
        (parse_response(data), parse_title(data, None), preamble(data)),
        (shoutcast::parse_password(data), shoutcast::parse_headers(data, None)),
        (ChunkedDecoder::default().push(data), IcyExtractor::new(4).push(&Bytes::copy_from_slice(data))),
    );
    let HeadResult::Head { head, .. } = parse_head(data) else { return false };
    drop((head.basic_auth(), head.ice(), head.content_type(), head.metaint_bytes(), head.content_length()));
    true
}

#[cfg(feature = "relay")]
pub(crate) fn relay(data: &[u8]) -> bool {
    use autoradio_sources::relay::rules::{classify, decode_text, hls::Demuxer, read_playlist, repair_head};

    let _results = (classify(data, true), repair_head(data));
    let base = url::Url::parse("http://radio.example.org/live").expect("the URL is valid");
    let mut mp4 = Demuxer::default();
    let is_mp4 = mp4.initialize(data).is_ok() && mp4.read(data, 0).is_ok();
    read_playlist(&decode_text(data, None), &base).is_ok() | Demuxer::default().read(data, 0).is_ok() | is_mp4
}
