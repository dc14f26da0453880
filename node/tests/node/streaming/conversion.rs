//! `--convert-sources`, checked by decoding what a listener receives.

use autoradio_machine::MountName;
use autoradio_media::{
    Cut, EpochSource, FormatTracker, FrameKind, Parser,
    icy::{IcyExtractor, Part},
};
use autoradio_placement::failover::epoch;
use autoradio_proto::admin::{CreateDjRequest, DjInfo};
use bytes::BytesMut;
use futures_util::future::join_all;

use super::{
    intro::{encode, ffmpeg},
    sender::{Studio, frames, read_numbers},
    *,
};

/// The station plays a low tone for two seconds, and the DJ then plays a high one.
const STATION: &str = "sine=200:d=2";
const DJ: &str = "sine=1000:d=1";
const MP3: &str = "-ac 2 -b:a 320k -write_xing 0 -id3v2_version 0 -f mp3";
const AAC: &str = "-ar 32000 -f adts";

fn converting() -> MountSettings {
    MountSettings { convert_sources: Some(true), hold_ms: Some(60_000), ..MountSettings::default() }
}

/// Connects a source and sends its audio. Like ffmpeg, it declares every format as MP3.
pub(super) async fn play(context: &Context, mounted: &MountLogin, mount: &str, audio: &[u8]) -> TcpStream {
    let login = &mounted.login;
    let request = format!("SOURCE {mount} HTTP/1.0\r\nAuthorization: {login}\r\nContent-Type: audio/mpeg\r\n\r\n");
    let mut stream = send(context, &request).await;
    assert_eq!(head_of(&mut stream).await, "HTTP/1.0 200 OK\r\n\r\n");
    stream.write_all(audio).await.expect("the node reads the audio");
    stream
}

/// A listener that parses what it receives.
pub(super) struct Player {
    stream: TcpStream,
    icy: Option<IcyExtractor>,
    parser: Parser,
    tracker: FormatTracker,
    pub(super) formats: Vec<String>,
    cuts: Vec<Cut>,
    pub(super) titles: String,
}

impl Player {
    pub(super) async fn connect(context: &Context, mount: &str) -> Self {
        let (stream, head) = wait_for_stream(http_addr(context), mount, "Icy-MetaData: 1\r\n").await;
        let header = |name| head.lines().find_map(|line| line.strip_prefix(name));
        let content_type = header("Content-Type: ").expect("a stream has a content type");
        let icy = header("icy-metaint: ").map(|bytes| IcyExtractor::new(bytes.parse().expect("a number")));
        let (parser, tracker) = (Parser::new(content_type), FormatTracker::new(content_type, None));
        Self { stream, icy, parser, tracker, formats: Vec::new(), cuts: Vec::new(), titles: String::new() }
    }

    pub(super) fn received_ms(&self) -> u32 {
        self.cuts.iter().map(|cut| cut.duration_us).sum::<u32>() / 1_000
    }

    pub(super) async fn read_until(&mut self, total_ms: u32) {
        while self.received_ms() < total_ms {
            let mut bytes = BytesMut::with_capacity(4_096);
            let Ok(count) = timeout(TIMEOUT, self.stream.read_buf(&mut bytes)).await else {
                panic!("only {} of {total_ms} ms of {:?} arrived", self.received_ms(), self.formats);
            };
            assert!(count.is_ok_and(|count| count > 0), "the listener was disconnected: {:?}", self.formats);
            let bytes = bytes.freeze();
            for part in self.icy.as_mut().map_or_else(|| vec![Part::Audio(bytes.clone())], |icy| icy.push(&bytes)) {
                match part {
                    Part::Block(block) => self.titles += &String::from_utf8_lossy(&block),
                    Part::Audio(audio) => {
                        for cut in self.parser.push(&audio) {
                            if self.tracker.push(&cut) {
                                self.formats.extend(self.tracker.format().map(|format| format.describe().to_string()));
                            }
                            self.cuts.push(cut);
                        }
                    }
                }
            }
        }
    }

    /// Whether the audio at 2.3 s is the DJ's tone, by its zero crossings in 100 ms.
    async fn hears_dj(&self) -> bool {
        let stream: Vec<u8> = self.cuts.iter().flat_map(|cut| cut.data.to_vec()).collect();
        let samples = ffmpeg("-v error -i pipe:0 -ac 1 -ar 8000 -f u8", &stream).await;
        let crossings = samples[18_400..19_200].windows(2).filter(|pair| pair[0] < 128 && pair[1] >= 128).count();
        (95..=105).contains(&crossings)
    }
}

pub(super) async fn wait_until_free(cluster: &Cluster, mount: &str) {
    let is_free = |context: &Context| context.raft.catalog().origins.keys().all(|name| name.as_str() != mount);
    eventually("the source has ended", async || cluster.running().all(is_free).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listener_keeps_its_format_when_a_source_at_another_node_sends_another() {
    let cluster = Cluster::start(2).await;
    let (first, second) = (cluster.context(0), cluster.context(1));
    let song = |number| format!("-c:a libopus -metadata title=Song{number} -serial_offset {number} -f ogg");
    let webm = "-c:a libopus -cluster_time_limit 200 -live 1 -f webm";
    let cases = [
        ("/a.mp3", MP3, vec![song(1), song(2), song(3)], "mp3 44100 Hz stereo"),
        ("/a.ogg", "-c:a libvorbis -q:a 5 -page_duration 100000 -f ogg", vec![MP3.into()], "ogg vorbis 44100 Hz mono"),
        ("/a.webm", webm, vec![AAC.into()], "webm opus 48000 Hz mono"),
    ];
    join_all(cases.map(|(mount, station, songs, format)| {
        let cluster = &cluster;
        async move {
            let mounted = create(first, mount, converting()).await;
            let station = encode(STATION, station).await;
            let show = join_all(songs.iter().map(|options| encode(DJ, options))).await.concat();
            let source = play(first, &mounted, mount, &station).await;
            let mut player = Player::connect(first, mount).await;
            drop(source);
            wait_until_free(cluster, mount).await;
            let (dj, count) = (play(second, &mounted, mount, &show).await, u32::try_from(songs.len()).unwrap());
            // Each song needs its own ffmpeg, and a source that has ended has only 3 s left. So stay for the last start.
            player.read_until(2_200 + 1_000 * (count - 1)).await;
            drop(dj);
            player.read_until(1_900 + 950 * count).await;
            assert_eq!(player.formats, [format]);
            assert!(player.cuts.iter().filter(|cut| cut.kind == FrameKind::Header).count() <= 1, "{mount}");
            assert!(player.hears_dj().await, "{mount}");
            assert!(songs.len() == 1 || player.titles.contains("StreamTitle='Song3'"), "{}", player.titles);
        }
    }))
    .await;
    cluster.shutdown().await;
}

/// The first node's log gets the state that a very short source leaves behind if that node's clock is ahead.
#[tokio::test(flavor = "multi_thread")]
async fn source_is_heard_after_a_higher_epoch_that_its_node_has_not_seen() {
    let cluster = Cluster::start(2).await;
    let (first, second) = (cluster.context(0), cluster.context(1));
    let mounted = create(first, "/live", converting()).await;
    cluster.settle(Settled::Writes).await;
    let (station, show) = (encode(STATION, MP3).await, encode("sine=1000:d=2", AAC).await);
    let cuts = Parser::new("audio/mpeg").push(&station.into());
    let live = first.sources.logs.open(&MountName::parse("/live").unwrap(), &first.raft.catalog());

    // The DJ must connect before the next load report shows the epoch.
    let report_number = || second.view.now().loads[&first.raft.node_id()].load.sequence;
    let before = report_number();
    eventually("a load report arrives", async || (report_number() > before).then_some(())).await;
    let ahead = epoch::later(epoch::by_clock(first.clock.now_ms()), 60);
    let mut splicer = live.begin_own_epoch(ahead, "audio/mpeg", EpochSource::default(), false);
    live.append(cuts.into_iter().flat_map(|cut| splicer.push(cut)).collect(), None).unwrap();
    let dj = play(second, &mounted, "/live", &show).await;

    let mut player = Player::connect(first, "/live").await;
    player.read_until(2_900).await;
    assert_eq!(player.formats, ["mp3 44100 Hz stereo"]);
    assert!(player.hears_dj().await);
    drop(dj);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn matching_source_is_untouched_and_unconvertible_source_is_rejected() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live.mp3", converting()).await;
    let first = play(context, &mounted, "/live.mp3", &frames(0..10)).await;
    let (mut stream, _) = listener(context, "/live.mp3", "").await;
    drop(first);
    wait_until_free(&cluster, "/live.mp3").await;

    let mut unknown = source(context, &mounted, "/live.mp3", "").await;
    unknown.write_all(b"not a known container").await.unwrap();
    let response = read_to(&mut unknown, "can be converted").await;
    assert!(response.contains(" 415 ") && response.contains("cannot convert application/x-test"), "{response}");
    wait_until_free(&cluster, "/live.mp3").await;

    drop(play(context, &mounted, "/live.mp3", &frames(10..20)).await);
    assert_eq!(read_numbers(&mut stream, 19).await, Vec::from_iter(0..20));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sender_is_converted() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", converting()).await;
    let source = play(context, &mounted, "/live", &encode(STATION, AAC).await).await;
    let mut player = Player::connect(context, "/live").await;
    drop(source);
    wait_until_free(&cluster, "/live").await;
    let studio = Studio::start(&http_addr(context).to_string(), &mounted, Vec::new()).await;
    let (mut encoder, _) = studio.ask("PUT /live", &mounted.login).await;
    encoder.write_all(&encode(DJ, MP3).await).await.unwrap();
    drop(encoder);
    player.read_until(2_900).await;
    assert_eq!(player.formats, ["aac 32000 Hz mono"]);
    assert!(player.hears_dj().await);
    studio.finish().await.unwrap();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn quiet_dj_is_levelled_and_the_mounts_encoder_is_not() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let settings = MountSettings { level_djs: Some(true), ..MountSettings::default() };
    let encoder = create(context, "/a.mp3", settings.clone()).await;
    create(context, "/b.mp3", settings).await;
    let dj = DjInfo { name: "anna".into(), ..DjInfo::default() };
    let request = CreateDjRequest { mount: "/b.mp3".into(), dj: Some(dj), ..Default::default() };
    let password = admin(context).await.create_dj(request).await.expect("the DJ is created").into_inner().password;
    let dj = MountLogin { login: basic_authorization("anna", password) };
    let quiet = encode("sine=1000:d=12,volume=0.3", "-ac 2 -b:a 64k -write_xing 0 -id3v2_version 0 -f mp3").await;
    for (mount, login, expected) in [("/a.mp3", &encoder, 1..=6), ("/b.mp3", &dj, 10..=40)] {
        let _source = play(context, login, mount, &quiet).await;
        let mut player = Player::connect(context, mount).await;
        player.read_until(5_500).await;
        let stream: Vec<u8> = player.cuts.iter().flat_map(|cut| cut.data.to_vec()).collect();
        let samples = ffmpeg("-v error -i pipe:0 -ac 1 -ar 8000 -f u8", &stream).await;
        let peak = samples[40_000..40_800].iter().map(|sample| sample.abs_diff(128)).max().unwrap();
        assert!(expected.contains(&peak), "{mount} has the peak {peak}");
    }
    cluster.shutdown().await;
}

#[test]
fn saved_format_of_a_converted_source_is_readable() {
    let saved = r#"{"content_type":"audio/ogg","header":{"kind":"Header","duration_us":0,"data":[79,103]}}"#;
    let tracker: FormatTracker = serde_json::from_str(saved).unwrap();
    assert_eq!((tracker.content_type(), &tracker.header().unwrap().data[..]), ("audio/ogg", &b"Og"[..]));
}
