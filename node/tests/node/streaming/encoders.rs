//! The behaviour of real encoders and automation systems.

use super::*;

const TITLE: &str = "/admin/metadata?mode=updinfo&mount=/live";
const OPUS: &[u8] = include_bytes!("../../../demo/src/assets/loop.opus");

/// Waits until the node's log has a frame that ends with `mark`, and the mount has this title.
async fn wait_for_title(context: &Context, mark: &str, title: &str) {
    eventually(&format!("the title is {title:?}"), async || {
        let live = context.http.logs.all().into_iter().next()?;
        let has_come = live.with_log(|log| log.frames().any(|frame| frame.data.ends_with(mark.as_bytes())));
        (has_come && live.load().title.text() == title).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unplayable_format_is_refused_with_the_reason() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", MountSettings::default()).await;
    let mut sender = send(context, &format!("PUT /live HTTP/1.1\r\nAuthorization: {}\r\n\r\n", mounted.login)).await;
    sender.write_all(b"RIFF\0\0\0\0WAVEfmt ").await.unwrap();
    let answer = read_to(&mut sender, "never").await;
    assert!(answer.contains(" 415 ") && answer.contains("the source sends WAV"), "{answer}");
    wait_for_page(context, &mounted, "/status.json", r#""refused":"the last source was rejected"#).await;
    wait_for_page(context, &mounted, "/live", " 404 ").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn inline_and_admin_titles_use_the_mounts_charset() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted =
        create(context, "/live", MountSettings { charset: Some("CP1251".into()), ..Default::default() }).await;
    let mut sender = source(context, &mounted, "/live", "icy-metaint: 3\r\n").await;
    sender.write_all(b"abc\x01StreamTitle='\xdf';def\0g;").await.unwrap();
    wait_for_title(context, "g;", "Я").await;
    let _stream = hearing(context, "/live", "abcdefg;").await;
    get_as(context, &mounted, &format!("{TITLE}&song=%c6")).await;
    wait_for_title(context, "", "Ж").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn title_waits_for_its_source_and_is_cleared_for_another() {
    let cluster = Cluster::start_without_elections(2).await;
    let (context, other) = (cluster.context(0), cluster.context(1));
    let mounted = create(context, "/live", MountSettings::default()).await;
    cluster.settle(Settled::Writes).await;
    for update in ["song=Before", "song=First&url=http://a/b.jpg", "album=nothing"] {
        assert!(get_as(other, &mounted, &format!("{TITLE}&{update}")).await.contains("successful"));
    }
    for (mark, program, title) in [("one", "butt", "First"), ("two", "butt", "First"), ("three", "Mixxx", "")] {
        let mut sender = source(context, &mounted, "/live", &format!("User-Agent: {program}\r\n")).await;
        sender.write_all(&mp3(mark).repeat(50)).await.unwrap();
        wait_for_title(context, mark, title).await;
        if mark == "one" {
            let (mut stream, _) = listener(context, "/live", "Icy-MetaData: 1\r\n").await;
            assert!(read_to(&mut stream, "jpg';").await.ends_with("StreamTitle='First';StreamUrl='http://a/b.jpg';"));
        }
        drop(sender);
        eventually("the claim is given back", async || context.raft.catalog().origins.is_empty().then_some(())).await;
    }
    cluster.shutdown().await;
}

/// The listeners connect while the mount log holds only the Ogg headers. With silence in a lossless codec, that state
/// can last half a minute.
#[tokio::test(flavor = "multi_thread")]
async fn ogg_players_get_titles_and_browsers_get_one_chain() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", MountSettings::default()).await;
    let pages: Vec<usize> = (0..OPUS.len()).filter(|at| OPUS[*at..].starts_with(b"OggS")).collect();
    let mut sender = sending(context, &mounted, "/live", &OPUS[..pages[2]]).await;
    let (mut player, head) = listener(context, "/live", "").await;
    assert!(head.contains("Content-Type: application/ogg"), "{head}");
    let (browser, _) = listener(context, "/live", "Sec-Fetch-Dest: audio\r\n").await;
    let (mplayer, _) = listener(context, "/live", "User-Agent: MPlayer 1.5\r\n").await;
    get_as(context, &mounted, &format!("{TITLE}&song=Fresh")).await;
    wait_for_title(context, "", "Fresh").await;
    sender.write_all(&OPUS[pages[2]..pages[4]]).await.unwrap();
    assert_eq!(read_to(&mut player, "TITLE=Fresh").await.matches("OpusHead").count(), 2);
    for mut stream in [browser, mplayer] {
        // The page after the title is split in two, which adds one page header.
        let mut heard = vec![0; pages[4] + 27];
        timeout(TIMEOUT, stream.read_exact(&mut heard)).await.unwrap().unwrap();
        assert_eq!(String::from_utf8_lossy(&heard).matches("OpusHead").count(), 1);
        assert!(heard.ends_with(&OPUS[pages[4] - 10..pages[4]]));
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_source_times_out_and_all_pages_show_it() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let settings = MountSettings { source_timeout_ms: Some(2_000), hold_ms: Some(600_000), ..Default::default() };
    let (mounted, mut sender) = start_mount(context, "/live", settings, b"one;").await;
    assert_eq!(read_to(&mut sender, "never").await, "");
    eventually("nobody says that it is on air", async || {
        let is_listed = get_as(context, &mounted, "/status-json.xsl").await.contains("listenurl");
        (!is_listed && round_trip(context, "HEAD /live HTTP/1.0\r\n\r\n").await.contains(" 404 ")).then_some(())
    })
    .await;
    assert!(get_as(context, &mounted, "/live").await.contains(" 404 "));
    wait_for_page(context, &mounted, "/status.json", r#""state":"silent""#).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn aac_rate_change_disconnects_only_players_that_cannot_follow() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", MountSettings::default()).await;
    let aac = |rate: u8, fill: u8| [&[0xff, 0xf1, rate, 0x80, 0x25, 0x9f, 0xfc][..], &[fill; 293]].concat().repeat(9);
    let mut sender = sending(context, &mounted, "/live", &aac(0x50, b'a')).await;
    let (mut browser, _) = listener(context, "/live", "Sec-Fetch-Dest: audio\r\n").await;
    let (mut ffmpeg, _) = listener(context, "/live", "User-Agent: Lavf/59.27.100\r\n").await;
    let [vlc, vlc_with_titles] = ["User-Agent: VLC/3.0.24\r\n", "User-Agent: VLC/3.0.24\r\nIcy-MetaData: 1\r\n"];
    let (mut former, _) = listener(context, "/live", vlc_with_titles).await;
    sender.write_all(&aac(0x5c, b'b')).await.unwrap();
    assert!(read_to(&mut former, "bbb").await.ends_with("aaa"));
    let again = format!("GET /live HTTP/1.0\r\n{vlc_with_titles}\r\n");
    assert!(round_trip(context, &again).await.contains(" 404 "), "it would go on with the decoder that it had");
    for anew in [vlc, vlc_with_titles] {
        assert!(listener(context, "/live", anew).await.1.contains(" 200 "));
    }
    assert!(read_to(&mut browser, "bbb").await.ends_with("aaa") && read_to(&mut ffmpeg, "bbb").await.ends_with("bbb"));
    cluster.shutdown().await;
}
