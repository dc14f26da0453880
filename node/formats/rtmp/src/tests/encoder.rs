//! Builds the bytes that an encoder sends.

use autoradio_media::{
    AudioCodec,
    video::{AacConfig, AvcConfig, TsMuxer},
};
use rml_rtmp::rml_amf0::{Amf0Value, serialize};

use crate::{
    RtmpError, Session,
    amf::{object, text},
    session::{AUDIO, COMMAND, DATA, VIDEO},
};

pub(super) const KEY: &str = "a?pass=b";
/// x264's parameter sets for 160x90.
const AVC_CONFIG: &[u8] = &[
    0x01, 0x64, 0x00, 0x0b, 0xff, 0xe1, 0x00, 0x19, 0x67, 0x64, 0x00, 0x0b, 0xac, 0xd9, 0x42, 0x8d, 0xf9, 0x30, 0x11,
    0x00, 0x00, 0x03, 0x00, 0x01, 0x00, 0x00, 0x03, 0x00, 0x32, 0x0f, 0x14, 0x29, 0x96, 0x01, 0x00, 0x04, 0x68, 0xef,
    0x8f, 0xcb, 0xfd, 0xf8, 0xf8, 0x00,
];
/// AAC-LC, 48 kHz, stereo.
const AAC_CONFIG: &[u8] = &[0x11, 0x90];
const AAC_FRAME: &[u8] = &[0x21; 40];
const SHOW_TIMES_MS: [u32; 4] = [0, 40, 80, 120];

/// One message in chunks of the default size. `repeats_time` puts an extended time stamp into every chunk.
pub(super) fn chunks(id: u16, type_id: u8, time_ms: u32, data: &[u8], repeats_time: bool) -> Vec<Vec<u8>> {
    let start = |format: u8| match id {
        ..64 => vec![format << 6 | id as u8],
        64..320 => vec![format << 6, (id - 64) as u8],
        _ => [&[format << 6 | 1], &(id - 64).to_le_bytes()[..]].concat(),
    };
    let extended = if time_ms >= 0xff_ffff { time_ms.to_be_bytes().to_vec() } else { Vec::new() };
    let [time, length] = [time_ms.min(0xff_ffff), data.len() as u32].map(|it| it.to_be_bytes()[1..].to_vec());
    let first = [start(0), time, length, vec![type_id, 1, 0, 0, 0], extended.clone()].concat();
    let later = [start(3), if repeats_time { extended } else { Vec::new() }].concat();
    data.chunks(128)
        .enumerate()
        .map(|(index, part)| [if index == 0 { &first } else { &later }, part].concat())
        .collect()
}

pub(super) fn message(type_id: u8, time_ms: u32, data: &[u8]) -> Vec<u8> {
    chunks(type_id.max(2).into(), type_id, time_ms, data, true).concat()
}

pub(super) fn command(name: &str, arguments: &[Amf0Value]) -> Vec<u8> {
    message(COMMAND, 0, &serialize(&[&[text(name), Amf0Value::Number(1.0)], arguments].concat()).unwrap())
}

pub(super) fn metadata(names: &[&str]) -> Vec<u8> {
    let properties = Amf0Value::Object(names.iter().map(|name| (name.to_string(), Amf0Value::Number(1.0))).collect());
    message(DATA, 0, &serialize(&vec![text("@setDataFrame"), text("onMetaData"), properties]).unwrap())
}

pub(super) fn handshake() -> Vec<u8> {
    vec![3; 1 + 2 * 1536]
}

pub(super) fn login(application: &str, name: &str) -> Vec<u8> {
    let connect = command("connect", &[object([("app", text(application))])]);
    [handshake(), connect, command("createStream", &[]), command("publish", &[Amf0Value::Null, text(name)])].concat()
}

pub(super) fn avc_config() -> Vec<u8> {
    message(VIDEO, 0, &[b"\x17\0\0\0\0", AVC_CONFIG].concat())
}

fn key_frame() -> Vec<u8> {
    [&300_u32.to_be_bytes()[..], &[0x65], &[0x88; 299]].concat()
}

/// A key frame that is shown 80 ms after `time_ms`.
pub(super) fn picture(time_ms: u32) -> Vec<u8> {
    message(VIDEO, time_ms, &[vec![0x17, 1, 0, 0, 80], key_frame()].concat())
}

pub(super) fn aac_config() -> Vec<u8> {
    message(AUDIO, 0, &[b"\xaf\0", AAC_CONFIG].concat())
}

pub(super) fn aac(time_ms: u32) -> Vec<u8> {
    message(AUDIO, time_ms, &[b"\xaf\x01", AAC_FRAME].concat())
}

/// A short stream of video and audio.
pub(super) fn show(start_ms: u32) -> Vec<u8> {
    let frames = SHOW_TIMES_MS.map(|ms| start_ms.wrapping_add(ms)).map(|ms| [picture(ms), aac(ms)].concat());
    [avc_config(), aac_config(), frames.concat()].concat()
}

/// The MPEG-TS that [`show`] must become.
pub(super) fn expected_show(start_ms: u32) -> Vec<u8> {
    let (mut muxer, config) = (TsMuxer::new(Some(AudioCodec::Aac)), AvcConfig::parse(AVC_CONFIG).unwrap());
    let adts = AacConfig::parse(AAC_CONFIG).unwrap().adts(AAC_FRAME).unwrap();
    let both = |ms| [muxer.picture(&config, ms, ms + 80, &key_frame()).unwrap(), muxer.audio(ms, &adts)].concat();
    SHOW_TIMES_MS.map(|ms| i64::from(start_ms) + i64::from(ms)).map(both).concat()
}

/// Passes bytes to a session, accepts any key, and takes the media.
pub(super) fn feed(session: &mut Session, input: &[u8]) -> Result<Vec<u8>, RtmpError> {
    if session.receive(input)?.is_some() {
        session.accept()?;
    }
    Ok(session.media().split().to_vec())
}

pub(super) fn publishing() -> Session {
    let mut session = Session::default();
    feed(&mut session, &login("live", KEY)).unwrap();
    session
}
