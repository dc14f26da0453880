//! Intros, checked by decoding what a listener receives with ffmpeg.

use std::{os::unix::fs::PermissionsExt, process::Stdio, time::Duration};

use autoradio_machine::MountName;
use autoradio_media::{
    Parser,
    icy::{IcyExtractor, Part},
};
use bytes::{Bytes, BytesMut};
use futures_util::future::join_all;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::Command,
};
use tokio_util::task::AbortOnDropHandle;

use super::{widgets::Icecast, *};

/// The jingle and the programme are loud tones. The jingle ends at its peak, so a transition without a fade causes a
/// jump in the samples.
const JINGLE: &str = "aevalsrc=0.5*cos(2*PI*400*t):d=3";
const PROGRAMME: &str = "sine=150:r=48000:d=90,volume=4";
const MP3: &str = "-b:a 128k -compression_level 9 -write_xing 0 -id3v2_version 0 -f mp3";
const RATE_HZ: usize = 48_000;
/// The largest allowed jump between consecutive samples. Within the jingle, they differ by up to 0.027.
const STEP_MAX: f32 = 0.08;

/// Runs ffmpeg, which must report nothing, and returns its output.
pub(super) async fn ffmpeg(options: &str, input: &[u8]) -> Vec<u8> {
    let mut command = Command::new("ffmpeg");
    command.args(format!("-v warning {options} pipe:1").split(' ')).kill_on_drop(true);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("ffmpeg");
    let mut stdin = child.stdin.take().expect("it is piped");
    let (written, output) = tokio::join!(async move { stdin.write_all(input).await }, child.wait_with_output());
    let output = output.expect("ffmpeg ends");
    let log = String::from_utf8_lossy(&output.stderr);
    let is_clean =
        log.lines().all(|line| line.contains("Guessed Channel Layout") || line.contains("Estimating duration"));
    assert!(output.status.success() && written.is_ok() && is_clean, "ffmpeg {options}: {log}");
    output.stdout
}

pub(super) async fn encode(signal: &str, options: &str) -> Vec<u8> {
    ffmpeg(&format!("-v error -f lavfi -i {signal} {options}"), &[]).await
}

async fn decode(stream: &[u8], options: &str) -> Vec<f32> {
    let bytes = ffmpeg(&format!("{options}-i pipe:0 -f f32le"), stream).await;
    bytes.as_chunks().0.iter().map(|sample| f32::from_le_bytes(*sample)).collect()
}

/// Describes each second as `j` for the jingle or `p` for the programme, by the zero crossings in its middle.
fn seconds(samples: &[f32]) -> String {
    let kind = |second: &[f32; RATE_HZ]| {
        let middle = &second[RATE_HZ / 2..RATE_HZ * 6 / 10];
        match middle.windows(2).filter(|pair| pair[0] < 0.0 && pair[1] >= 0.0).count() {
            39..=41 => 'j',
            14..=16 => 'p',
            _ => '?',
        }
    };
    samples.as_chunks::<RATE_HZ>().0.iter().map(kind).collect()
}

async fn upload_jingle(context: &Context) {
    upload(context, "jingle.flac", encode(JINGLE, "-f flac").await).await;
}

/// Sends `stream` to a server in the background. The server reads it at its own pace.
async fn play(server: SocketAddr, mount: &str, (login, mime): (&str, &str), stream: Vec<u8>) -> AbortOnDropHandle<()> {
    let request = format!("PUT {mount} HTTP/1.1\r\nHost: a\r\nAuthorization: {login}\r\nContent-Type: {mime}\r\n\r\n");
    let mut socket = connect(server, &request).await;
    assert!(head_of(&mut socket).await.contains(" 200 "));
    AbortOnDropHandle::new(tokio::spawn(async move {
        // Icecast does not pace a source, so send at most four times as fast as real time at 128 kbit/s.
        for part in stream.chunks(6_400) {
            socket.write_all(part).await.expect("the source stays connected");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        std::future::pending().await
    }))
}

/// Creates a mount with the jingle as its intro, and starts its source.
async fn on_air(context: &Context, mount: &str, mime: &str, stream: Vec<u8>) -> AbortOnDropHandle<()> {
    let intro = Some("file:jingle.flac".into());
    let mounted = create(context, mount, MountSettings { intro, burst_ms: Some(3_000), ..Default::default() }).await;
    play(http_addr(context), mount, (&mounted.login, mime), stream).await
}

async fn wait_for_intro(context: &Context, mount: &str) {
    let mount = MountName::parse(mount).expect("the path is valid");
    eventually(&format!("the intro of {mount} is ready"), async || {
        let (intro, live) = (context.http.intros.get(&mount)?, context.http.logs.get(&mount)?);
        live.with_log(|log| log.join_point(0).and(intro.audio.check(log).ok()))
    })
    .await;
}

/// Listens until `seconds` of audio have arrived. Returns whole frames without ICY metadata, and the connection.
async fn listen(server: SocketAddr, target: &str, headers: &str, seconds: u32) -> (Vec<u8>, TcpStream) {
    let (mut stream, head) = open(server, target, headers).await;
    let mime = head.lines().find_map(|line| line.strip_prefix("Content-Type: ")).unwrap_or_else(|| panic!("{head}"));
    let (mut parser, mut icy) = (Parser::new(mime), head.contains("icy-metaint: ").then(|| IcyExtractor::new(16_000)));
    let (mut heard, mut heard_us) = (Vec::new(), 0);
    while heard_us < seconds * 1_000_000 + 100_000 {
        let mut read = BytesMut::with_capacity(1 << 16);
        assert!(timeout(TIMEOUT, stream.read_buf(&mut read)).await.expect("audio arrives").expect("no reset") > 0);
        let read: Bytes = read.freeze();
        for part in icy.as_mut().map_or_else(|| vec![Part::Audio(read.clone())], |icy| icy.push(&read)) {
            let Part::Audio(audio) = part else { continue };
            for cut in parser.push(&audio) {
                heard.extend_from_slice(&cut.data);
                heard_us += cut.duration_us;
            }
        }
    }
    assert!(head.contains("Icecast") || parser.skipped_bytes() == 0, "{target} has bytes outside its frames");
    (heard, stream)
}

/// Reads the numbered stream until `seconds` of audio have arrived. Returns each segment's JSON line and bytes.
async fn segments(context: &Context, target: &str, seconds: f64) -> Vec<(serde_json::Value, Vec<u8>)> {
    let (stream, head) = listener(context, target, "").await;
    assert!(head.contains(" 200 "), "{target}: {head}");
    let (mut stream, mut segments, mut end_s) = (BufReader::new(stream), Vec::new(), 0.0);
    while end_s < seconds {
        let mut line = String::new();
        timeout(TIMEOUT, stream.read_line(&mut line)).await.expect("a line arrives").expect("no reset");
        let fields: serde_json::Value = serde_json::from_str(&line).expect("the line is JSON");
        let Some(bytes) = fields["bytes"].as_u64() else { continue };
        let mut data = vec![0; usize::try_from(bytes).expect("the segment is small")];
        timeout(TIMEOUT, stream.read_exact(&mut data)).await.expect("audio arrives").expect("no reset");
        assert!((fields["start_s"].as_f64().expect("a start") - end_s).abs() < 1e-6, "{target} has a gap: {line}");
        end_s += fields["duration_s"].as_f64().expect("a duration");
        segments.push((fields, data));
    }
    segments
}

#[tokio::test(flavor = "multi_thread")]
async fn web_player_gets_the_intro_on_request_and_resumes_it_on_another_node() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let cluster = Cluster::start(2).await;
    let (origin, other) = (cluster.context(0), cluster.context(1));
    upload_jingle(origin).await;
    let formats = [
        ("/a.mp3", "audio/mpeg", MP3),
        ("/a.opus", "audio/ogg", "-c:a libopus -compression_level 0 -f ogg"),
        ("/a.flac", "audio/ogg", "-c:a flac -sample_fmt s16 -f ogg"),
    ];
    join_all(formats.map(async |(mount, mime, options)| {
        let _source = on_air(origin, mount, mime, encode(PROGRAMME, &format!("-t 60 {options}")).await).await;
        wait_for_intro(origin, mount).await;
        wait_for_intro(other, mount).await;
        let heard = segments(origin, &format!("{mount}?after=now&_intro=0"), 6.1).await;
        let audio: Vec<u8> = heard.iter().flat_map(|(_, data)| data.clone()).collect();
        let samples = decode(&audio, "-v error ").await;
        assert!(seconds(&samples).starts_with("jjjppp"), "{mount}: {}", seconds(&samples));
        let step = samples.windows(2).map(|pair| (pair[1] - pair[0]).abs()).fold(0.0, f32::max);
        assert!(step < STEP_MAX, "{mount} has a step of {step}");
        let starts = heard.iter().filter(|(fields, _)| fields["content_type"].is_string()).count();
        assert_eq!(starts, 1, "{mount} resets the decoder");

        let live = heard.iter().find(|(fields, _)| fields["intro"].is_null()).expect("live audio follows");
        let resumed = format!("after={}&_intro=0", live.0["after"].as_str().expect("a position"));
        for (query, expected) in [
            ("after=now&_intro=2", Some(3)),
            ("after=now&_intro=99", None),
            ("after=now", None),
            ("after=now&_intro=0&intro=0", None),
            (resumed.as_str(), None),
        ] {
            let first = segments(other, &format!("{mount}?{query}"), 0.001).await.remove(0).0;
            assert_eq!((first["intro"].as_u64(), first["after"] == "now"), (expected, expected.is_some()), "{query}");
        }
    }))
    .await;
    assert!(listener(origin, "/a.mp3?after=now&_intro=x", "").await.1.contains(" 400 "));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn intro_joins_the_live_stream_without_a_click_in_every_format() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    upload_jingle(context).await;
    let formats = [
        ("/a.mp3", "audio/mpeg", MP3, "Icy-MetaData: 1\r\n"),
        ("/a.aac", "audio/aac", "-aac_coder fast -b:a 128k -f adts", "Icy-MetaData: 1\r\n"),
        ("/a.ogg", "audio/ogg", "-c:a libvorbis -f ogg", ""),
        ("/a.opus", "audio/ogg", "-c:a libopus -compression_level 0 -f ogg", "User-Agent: Mozilla/5.0\r\n"),
        ("/a.flac", "audio/ogg", "-c:a flac -sample_fmt s16 -f ogg", ""),
        ("/native", "audio/flac", "-sample_fmt s16 -f flac", ""),
        ("/a.webm", "audio/webm", "-c:a libopus -compression_level 0 -f webm", ""),
    ];
    join_all(formats.map(async |(mount, mime, options, headers)| {
        let _source = on_air(context, mount, mime, encode(PROGRAMME, &format!("-t 40 {options}")).await).await;
        wait_for_intro(context, mount).await;
        let samples = decode(&listen(http_addr(context), mount, headers, 6).await.0, "").await;
        assert!(seconds(&samples).starts_with("jjjppp"), "{mount}: {}", seconds(&samples));
        let step = samples.windows(2).map(|pair| (pair[1] - pair[0]).abs()).fold(0.0, f32::max);
        assert!(step < STEP_MAX, "{mount} has a step of {step}");
    }))
    .await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_new_listeners_hear_the_intro() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let cluster = Cluster::start(2).await;
    let (origin, context) = (cluster.context(0), cluster.context(1));
    upload_jingle(origin).await;
    let _source = on_air(origin, "/a.mp3", "audio/mpeg", encode(PROGRAMME, MP3).await).await;
    wait_for_intro(context, "/a.mp3").await;
    // A stream that starts live lacks the bit reservoir of its first frames, which ffmpeg may report.
    let first_second = async |target, headers| {
        seconds(&decode(&listen(http_addr(context), target, headers, 1).await.0, "-v fatal ").await).remove(0)
    };
    let (_, regular) = listen(http_addr(context), "/a.mp3", "User-Agent: regular\r\n", 8).await;
    drop(regular);
    eventually("the listener has left", async || {
        (context.http.logs.all().first()?.feeds().listeners() == 0).then_some(())
    })
    .await;
    for (target, headers, expected) in [
        ("/a.mp3", "User-Agent: regular\r\n", 'p'),
        ("/a.mp3", "User-Agent: another\r\n", 'j'),
        ("/a.mp3?intro=0", "", 'p'),
        ("/a.mp3", "Range: bytes=9000-\r\n", 'p'),
        ("/_stream/a.mp3", "User-Agent: autoradio/0.1.0\r\n", 'p'),
    ] {
        assert_eq!(first_second(target, headers).await, expected, "{target} {headers}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn intro_that_cannot_play_is_reported_and_listeners_start_live() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    upload(context, "jingle.flac", b"RIFF, but no audio".to_vec()).await;
    let _source = on_air(context, "/a.mp3", "audio/mpeg", mp3("live").repeat(2_000)).await;
    let is_reported = async |text: &str| {
        let has =
            |problem: &String| problem.contains("file:jingle.flac as the intro of /a.mp3") && problem.contains(text);
        eventually(text, async || context.sources.problems.all().iter().any(has).then_some(())).await;
        assert!(listen(http_addr(context), "/a.mp3", "", 1).await.0.starts_with(&mp3("live")));
    };
    is_reported("has not been transcoded").await;
    let key = "jingle.flac".parse::<autoradio_machine::FileName>().unwrap().key();
    let delete = autoradio_machine::DeleteRequest { key, ..Default::default() };
    context.raft.propose(autoradio_machine::Command::Delete(delete)).await.expect("the file is deleted");
    is_reported("does not exist").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listener_hears_what_icecast_plays() {
    if !autoradio_skip::require_program("ffmpeg") || !autoradio_skip::require_program("icecast2") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::set_permissions(dir.path(), PermissionsExt::from_mode(0o777)).unwrap();
    std::fs::write(dir.path().join("jingle.mp3"), encode(JINGLE, &format!("-ar 48000 {MP3}")).await).unwrap();
    let mount = "<mount><mount-name>/a.mp3</mount-name><intro>/jingle.mp3</intro></mount>";
    let icecast = Icecast::with_web_root(dir.path().to_str().unwrap(), mount).await;
    let cluster = Cluster::start(1).await;
    let (context, programme) = (cluster.context(0), encode(PROGRAMME, MP3).await);
    upload_jingle(context).await;
    let _ours = on_air(context, "/a.mp3", "audio/mpeg", programme.clone()).await;
    wait_for_intro(context, "/a.mp3").await;
    let _theirs = play(icecast.address, "/a.mp3", ("Basic c291cmNlOnB3", "audio/mpeg"), programme).await;
    icecast.server().listen("/a.mp3").await;
    for server in [icecast.address, http_addr(context)] {
        let (heard, _) = listen(server, "/a.mp3", "Icy-MetaData: 1\r\n", 5).await;
        let heard = seconds(&decode(&heard, "-v fatal ").await);
        assert!(heard.starts_with("jjjpp"), "{server}: {heard}");
    }
    cluster.shutdown().await;
}
