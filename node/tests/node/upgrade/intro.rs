//! A restart in the middle of an intro, and another one after it.

use autoradio_media::{Cut, FrameKind, Parser};
use autoradio_proto::admin::{EditMountRequest, PutFileRequest};

use super::*;

/// The serial, sequence number and granule position of an Ogg page.
fn counters(page: &[u8]) -> (u32, u32, u64) {
    let field = |at: usize| u32::from_le_bytes(page[at..at + 4].try_into().expect("four bytes"));
    (field(14), field(18), u64::from(field(10)) << 32 | u64::from(field(6)))
}

struct OggListener {
    stream: TcpStream,
    parser: Parser,
    audio: Vec<Cut>,
}

impl OggListener {
    async fn start(service: &Service, agent: &str) -> Self {
        let request = format!("GET /a.opus?chain=0 HTTP/1.0\r\nUser-Agent: {agent}\r\n\r\n");
        let mut stream = connect(service.http, &request).await;
        assert!(is_ok(&mut stream).await);
        Self { stream, parser: Parser::new("audio/ogg"), audio: Vec::new() }
    }

    async fn receive_until(&mut self, seconds: u32) {
        while self.audio.iter().map(|cut| cut.duration_us).sum::<u32>() < seconds * 1_000_000 {
            let mut read = BytesMut::with_capacity(1 << 16);
            let count = timeout(TIMEOUT, self.stream.read_buf(&mut read)).await.expect("more comes").expect("no reset");
            assert!(count > 0, "the listener was disconnected");
            self.audio.extend(self.parser.push(&read.freeze()).into_iter().filter(|cut| cut.kind != FrameKind::Header));
        }
    }
}

/// Whether an Ogg page holds the source's audio. The intro is the same song, but it is re-encoded, so its bytes differ.
fn is_live(cut: &Cut) -> bool {
    let tail = &cut.data[cut.data.len().saturating_sub(24)..];
    SONG.windows(tail.len()).any(|bytes| bytes == tail)
}

#[tokio::test]
async fn listener_keeps_the_intro_and_its_timeline_across_restarts() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let mut services = Service::cluster(1);
    let Source(mut socket, rest) = Source::start(&services[0], "/a.opus", "audio/ogg", &SONG.repeat(12).into()).await;
    let sending = tokio::spawn(async move { (socket.write_all(&rest).await, socket) });
    let mut admin = services[0].admin().await;
    let (name, total_bytes) = ("jingle.opus".into(), SONG.len() as u64);
    admin.put_file(PutFileRequest { name, total_bytes, data: SONG.into(), ..Default::default() }).await.unwrap();
    let settings =
        MountSettings { intro: Some("file:jingle.opus".into()), burst_ms: Some(6_000), ..Default::default() };
    let edit = EditMountRequest { name: "/a.opus".into(), settings: Some(settings), ..Default::default() };
    admin.edit_mount(edit).await.unwrap();
    let mut attempt = 0;
    let mut listener = eventually("the intro is ready", async || {
        attempt += 1;
        let mut listener = OggListener::start(&services[0], &format!("player {attempt}")).await;
        listener.receive_until(1).await;
        (!is_live(&listener.audio[0])).then_some(listener)
    })
    .await;
    restart_all(&mut services, &mut []).await;
    listener.receive_until(14).await;
    restart_all(&mut services, &mut []).await;
    listener.receive_until(19).await;
    let OggListener { parser, audio, .. } = listener;
    assert_eq!(parser.skipped_bytes(), 0, "every page has a valid checksum");
    let intro_us: u32 = audio.iter().take_while(|cut| !is_live(cut)).map(|cut| cut.duration_us).sum();
    assert_eq!(intro_us / 1_000_000, 12, "the whole intro plays once");
    for pair in audio.windows(2) {
        let (before, after) = (counters(&pair[0].data), counters(&pair[1].data));
        let is_next = after.0 == before.0 && after.1 == before.1 + 1;
        assert!(is_next && (before.2..before.2 + 60_000).contains(&after.2), "{before:?}, then {after:?}");
    }
    sending.abort();
}
