//! The requests of real players, old links and reverse proxies.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn probes_do_not_count_as_listeners_and_old_links_play() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (_, _sender) = start_live(context, &mp3("a").repeat(50)).await;
    let (mut probe, head) = listener(context, "/live", "Range: bytes=0-1\r\nIcy-MetaData: 1\r\n").await;
    for line in [
        " 200 OK",
        "Accept-Ranges: none",
        "icy-br: 128",
        "icy-name: /live",
        "icy-metaint: ",
        "Access-Control-Expose-Headers",
    ] {
        assert!(head.contains(line), "{line} in {head}");
    }
    read_to(&mut probe, "a").await;
    assert_eq!(context.http.logs.all()[0].load().listeners, 0, "the probe is not counted");
    let (mut person, _) = listener(context, "/live", "Range: bytes=0-1073741822\r\n").await;
    read_to(&mut person, "a").await;
    eventually("one listener is counted", async || (context.http.logs.all()[0].load().listeners == 1).then_some(()))
        .await;
    for link in ["/live;", "/live/", "/live/;stream.mp3", "/;stream.nsv"] {
        let head = head_of(&mut send(context, &format!("GET {link} HTTP/1.1\r\n\r\n")).await).await;
        assert!(head.contains("Content-Type: audio/mpeg"), "{link}: {head}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_player_affects_no_others_and_skips_ahead() {
    /// The number of writes of `WRITE_BYTES` each. Their total exceeds what the node and the kernel buffer for a
    /// listener, while each write fits into the mount log.
    const WRITES: usize = 9;
    const WRITE_BYTES: usize = 6 << 20;
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (_, mut sender) = start_live(context, b"a").await;
    let (mut paused, _) = listener(context, "/live", "").await;
    socket2::SockRef::from(&paused).set_recv_buffer_size(256 << 10).unwrap();
    let (mut quick, _) = listener(context, "/live", "").await;
    let mut piece = vec![b'a'; WRITE_BYTES];
    for _ in 0..WRITES {
        sender.write_all(&piece).await.unwrap();
        timeout(TIMEOUT, quick.read_exact(&mut piece)).await.unwrap().unwrap();
    }
    sender.write_all(b"!").await.unwrap();
    assert_eq!(read_to(&mut quick, "!").await, "a!");
    let mut heard = Vec::new();
    while !heard.ends_with(b"!") {
        assert!(timeout(TIMEOUT, paused.read_buf(&mut heard)).await.unwrap().unwrap() > 0, "it stays connected");
    }
    assert!(heard.len() < WRITE_BYTES, "{} bytes", heard.len());
    assert_eq!(context.metrics.http.slow_listeners_total.get(), 1);
    assert_eq!(context.http.logs.audience().slow_count(&"/live".parse().unwrap()), 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarded_headers_are_honoured_only_from_trusted_proxies() {
    let proxies = ["127.0.0.1", "10.0.0.0/8"];
    let cluster =
        Cluster::start_with(2, |index, config| config.trusted_proxies = vec![proxies[index].parse().unwrap()]).await;
    let (trusting, other) = (cluster.context(0), cluster.context(1));
    let (mounted, _sender) = start_live(trusting, b"one;").await;
    let forwarded = "X-Forwarded-For: 192.0.2.1\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: radio.example\r\n";
    for page in ["/live.m3u", "/status-json.xsl"] {
        let is_outside = async |context| {
            round_trip(context, &format!("GET {page} HTTP/1.0\r\n{forwarded}\r\n"))
                .await
                .contains("https://radio.example/live")
        };
        eventually(page, async || is_outside(trusting).await.then_some(())).await;
        assert!(!is_outside(other).await);
    }
    let by_protocol = format!("PROXY TCP4 192.0.2.2 10.0.0.1 9 80\r\nGET /live HTTP/1.0\r\n{forwarded}\r\n");
    assert!(round_trip(other, &by_protocol).await.contains(" 400 "));
    let _all = (
        listener(trusting, "/live", forwarded).await,
        send(trusting, &by_protocol).await,
        listener(other, "/live", forwarded).await,
    );
    for ip in ["192.0.2.1", "192.0.2.2", "127.0.0.1"] {
        wait_for_page(trusting, &mounted, "/admin/listclients?mount=/live", &format!("<IP>{ip}</IP>")).await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listener_who_does_not_read_is_listed_with_a_lag_on_any_node() {
    use autoradio_proto::admin::{ListConnectedRequest, ops_client::OpsClient};

    let cluster = Cluster::start(2).await;
    let context = cluster.context(0);
    let (_, mut sender) = start_live(context, &mp3("a").repeat(40)).await;
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4_096).unwrap();
    let mut paused = socket.connect(http_addr(context)).await.unwrap();
    paused.write_all(b"GET /live HTTP/1.0\r\nUser-Agent: Paused\r\n\r\n").await.unwrap();
    let (mut quick, _) = listener(context, "/live", "User-Agent: Quick\r\n").await;
    sender.write_all(&[mp3("a").repeat(300), mp3("!")].concat()).await.unwrap();
    read_to(&mut quick, "!").await;
    let channel = autoradio_cluster::peer::endpoint(&cluster.context(1).config.client_urls[0]).unwrap().connect_lazy();
    let mut ops = OpsClient::new(channel);
    let shows_lag = async || {
        let all = ops.list_connected(ListConnectedRequest { mount: "/live".into() }).await.unwrap().into_inner();
        let lag_ms = |agent: &str| all.listeners.iter().find(|it| it.user_agent == agent && it.node == "n0")?.lag_ms;
        (lag_ms("Paused")? > 3_000 && lag_ms("Quick")? < 500).then_some(())
    };
    eventually("only the paused listener lags", shows_lag).await;
    cluster.shutdown().await;
}
