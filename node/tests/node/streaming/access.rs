//! Who may listen: signed links, accounts, bans and time limits, on every way of listening.

use autoradio_access::link::LinkKey;
use autoradio_cluster::trust::now_ms;
use autoradio_launcher::Settled;
use autoradio_proto::admin::{
    AddBansRequest, AddListenersRequest, BanInfo, DeleteListenerRequest, LinkSecretRequest, NewListener,
    SetDrainedRequest,
};

use super::{sender::frames, widgets::Icecast, *};
use crate::connection::status_of;

mod backend;
mod countries;

/// The MD5 and bcrypt hashes of `secret`.
const MD5_HASH: &str = "5ebe2294ecd0e0f08eab7690d2a6ee69";
const BCRYPT_HASH: &str = "$2y$10$S4qcH5d5hCzO1VhfqclxqOGzfV9HTe1KPQ5qqTUkA.o6K5e5AjzoK";

fn login(user: &str, password: &str) -> String {
    format!("Authorization: {}\r\n", basic_authorization(user, password))
}

async fn status(context: &Context, target: &str, headers: &str) -> u16 {
    status_of(&listener(context, target, headers).await.1)
}

async fn wait_for_status(context: &Context, target: &str, headers: &str, wanted: u16) {
    let has_status = async || (status(context, target, headers).await == wanted).then_some(());
    eventually(&format!("{target} with {headers:?} gets {wanted}"), has_status).await;
}

/// Connects a listener who must be admitted.
async fn admitted(context: &Context, target: &str, headers: &str) -> TcpStream {
    let (stream, head) = listener(context, target, headers).await;
    assert_eq!(status_of(&head), 200, "{target}: {head}");
    stream
}

async fn body(context: &Context, target: &str, headers: &str) -> String {
    until_closed(admitted(context, target, headers).await).await
}

/// The path and query of the last segment in a playlist of a mount at the top level.
async fn last_segment(context: &Context, playlist: &str, headers: &str) -> String {
    format!("/{}", body(context, playlist, headers).await.lines().last().expect("the playlist has a segment"))
}

/// Creates a mount whose listeners stay connected without audio, and sends `count` frames. 470 frames make two segments.
async fn on_air(cluster: &Cluster, mount: &str, settings: MountSettings, count: u32) -> (MountLogin, TcpStream) {
    let settings = MountSettings { hold_ms: Some(120_000), source_timeout_ms: Some(120_000), ..settings };
    let (mounted, sender) = start_mount(cluster.context(0), mount, settings, &frames(0..count)).await;
    wait_for_claim(cluster, mount).await;
    (mounted, sender)
}

async fn add_account(context: &Context, mount: &str, name: &str, hash: &str) {
    let listeners = vec![NewListener { name: name.into(), password_hash: hash.into(), ..Default::default() }];
    let request = AddListenersRequest { mount: mount.into(), listeners, replace: false };
    let reply = admin(context).await.add_listeners(request).await.expect("the request is accepted").into_inner();
    assert_eq!(reply.added.len(), 1, "{reply:?}");
}

/// Replaces the link secret, and waits until every node has the new one.
async fn new_link_key(cluster: &Cluster) -> LinkKey {
    let mut admin = admin(cluster.running().next().expect("a node runs")).await;
    let reply = admin.link_secret(LinkSecretRequest { replace: true, secret: String::new() }).await;
    let secret = reply.expect("the secret is replaced").into_inner().secret;
    cluster.settle(Settled::Writes).await;
    LinkKey::new(&secret)
}

/// Drains a node, and returns the URL to which it then redirects this request.
async fn redirect_from(context: &Context, target: &str, headers: &str) -> String {
    let request = SetDrainedRequest { node: context.config.name.clone(), drained: true };
    admin(context).await.set_drained(request).await.expect("the node is drained");
    let is_drained = || context.view.now().catalog.members.values().any(|member| member.drained);
    eventually("the node knows that it is drained", async || is_drained().then_some(())).await;
    let head = listener(context, target, headers).await.1;
    head.lines().find_map(|line| line.strip_prefix("Location: ")).expect(&head).to_owned()
}

/// Opens a URL without credentials, as most players do after a redirect to another host.
async fn follow(url: &str) -> (TcpStream, String) {
    let url = url.strip_prefix("http://").expect(url);
    let (address, target) = url.split_at(url.find('/').expect(url));
    open(address.parse().expect(address), target, "").await
}

/// Waits until the node's status has a problem with this text, or until it has none.
async fn wait_for_problem(context: &Context, text: &str, is_shown: bool) {
    let shows = || context.problems.all().iter().any(|problem| problem.contains(text));
    eventually(text, async || (shows() == is_shown).then_some(())).await;
}

fn private() -> MountSettings {
    MountSettings { private: Some(true), ..Default::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn private_mount_needs_a_valid_link_on_every_path() {
    let cluster = Cluster::start(2).await;
    let _air = on_air(&cluster, "/live", MountSettings { sid: Some(1), ..private() }, 470).await;
    let (there, key, later) = (cluster.context(1), new_link_key(&cluster).await, now_ms() / 1_000 + 600);
    let link = key.sign("/live", later);
    let segment = last_segment(there, &format!("/live.m3u8?{link}"), "").await;
    let segment = segment.strip_suffix(&link).expect("segments carry the link");
    let paths = "/live? /_stream/live? /live;? /;? /stream/1? /live.m3u? /live.pls? /live.xspf? /listen.pls? \
                 /live?after=now& /live.m3u8? /live.hls/variants.m3u8?";
    for path in paths.split(' ').chain([segment]) {
        for wrong in [String::new(), key.sign("/other", later), key.sign("/live", 1), link.replace("s=", "s=1")] {
            assert_eq!(status(there, &format!("{path}{wrong}"), "").await, 403, "{path}{wrong}");
        }
        let head = listener(there, &format!("{path}{link}"), "").await.1;
        assert!(status_of(&head) == 200 && !head.contains("public"), "{path}: {head}");
    }
    assert_eq!(status(there, "/live.hls/7.mp4", "").await, 403);
    for playlist in ["/live.m3u", "/live.hls/variants.m3u8"] {
        let text = body(there, &format!("{playlist}?{link}"), "").await;
        assert!(text.lines().filter(|line| !line.starts_with('#')).all(|url| url.ends_with(&link)), "{text}");
    }
    assert!(page(there, "/metrics").await.contains("autoradio_access_rejected_total{reason=\"expired_link\"} 13"));

    // The copy has no transcoder, so a listener who passes the rules finds no source.
    edit(cluster.context(0), "/live", MountSettings { hls_aac: Some(true), ..Default::default() }).await;
    wait_for_status(there, "/live.aac", "", 403).await;
    let own_link = key.sign("/live.aac", later);
    for (target, expected) in [("/live.aac", &link, 404), ("/live.aac", &own_link, 404), ("/live", &own_link, 403)]
        .map(|(path, link, expected)| (format!("{path}?{link}"), expected))
    {
        assert_eq!(status(there, &target, "").await, expected, "{target}");
    }

    let stream = admitted(there, &format!("/live?{link}"), "").await;
    new_link_key(&cluster).await;
    until_closed(stream).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admitted_players_outlive_their_link_and_their_node() {
    let mut cluster = Cluster::start(3).await;
    let (_, mut sender) = on_air(&cluster, "/live", private(), 470).await;
    let key = new_link_key(&cluster).await;
    body(cluster.context(1), &format!("/live.m3u8?{}", key.sign("/live", u64::MAX)), "").await;
    // Retry, because a busy machine may miss a link that is valid so briefly.
    let (link, mut plain) = eventually("the players are admitted", async || {
        // A player cannot join a mount that has stalled meanwhile.
        sender.write_all(&frames(469..470)).await.unwrap();
        let link = key.sign("/live", now_ms() / 1_000 + 2);
        let (plain, head) = listener(cluster.context(2), &format!("/live?{link}"), "").await;
        let hls = status(cluster.context(1), &format!("/live.m3u8?{link}"), "").await;
        let web = status(cluster.context(1), &format!("/live?after=now&_player=a&{link}"), "").await;
        ([status_of(&head), hls, web] == [200; 3]).then_some((link, plain))
    })
    .await;
    wait_for_status(cluster.context(2), &format!("/live.m3u?{link}"), "", 403).await;
    cluster.stop(1).await;
    let context = cluster.context(2);
    assert_eq!(status(context, &last_segment(context, &format!("/live.m3u8?{link}"), "").await, "").await, 200);
    assert_eq!(status(context, &format!("/live?after=now&_player=a&{link}"), "").await, 200);
    assert_eq!(status(context, &format!("/live?after=now&_player=b&{link}"), "").await, 403);
    assert_eq!(status(context, &format!("/live.m3u8?{link}"), "User-Agent: another\r\n").await, 403);
    sender.write_all(&frames(470..480)).await.unwrap();
    assert!(read_to(&mut plain, "<475>").await.ends_with("<475>"));
    cluster.shutdown().await;
}

/// Puts `/live` on air on a real Icecast. The returned task keeps sending, because Icecast responds to a listener only
/// when audio arrives.
async fn icecast_on_air(authentication: &str) -> (Icecast, tokio_util::task::AbortOnDropHandle<()>) {
    let icecast = Icecast::start(&format!("<mount><mount-name>/live</mount-name>{authentication}</mount>")).await;
    let request = format!("SOURCE /live HTTP/1.0\r\n{}Content-Type: audio/mpeg\r\n\r\n", login("source", "pw"));
    let mut sender = connect(icecast.server().address, &request).await;
    assert_eq!(status_of(&head_of(&mut sender).await), 200);
    let sending = tokio::spawn(keep_sending(sender, frames(0..4), 100));
    let is_live = async || {
        let status = until_closed(open(icecast.server().address, "/status-json.xsl", "").await.0).await;
        status.contains("stream_start").then_some(())
    };
    eventually("Icecast plays", is_live).await;
    (icecast, tokio_util::task::AbortOnDropHandle::new(sending))
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_admit_the_same_logins_as_icecasts_htpasswd() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("anna:{MD5_HASH}\n")).unwrap();
    std::fs::set_permissions(&file, std::os::unix::fs::PermissionsExt::from_mode(0o644)).unwrap();
    let option = format!(r#"<option name="filename" value="{}"/>"#, file.path().display());
    let (icecast, _sending) =
        icecast_on_air(&format!(r#"<authentication type="htpasswd">{option}</authentication>"#)).await;
    let cluster = Cluster::start(1).await;
    let _air = on_air(&cluster, "/live", MountSettings::default(), 50).await;
    add_account(cluster.context(0), "/live", "anna", MD5_HASH).await;
    wait_for_status(cluster.context(0), "/live", "", 401).await;
    for (headers, expected) in [
        (String::new(), 401),
        (login("anna", "Secret"), 401),
        (login("Anna", "secret"), 401),
        (login("anna", MD5_HASH), 401),
        (login("anna", "secret"), 200),
    ] {
        for address in [icecast.server().address, http_addr(cluster.context(0))] {
            let head = open(address, "/live", &headers).await.1;
            assert_eq!(status_of(&head), expected, "{headers} at {address}");
            assert_eq!(head.contains("WWW-Authenticate: Basic"), expected == 401, "{head}");
        }
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn login_survives_playlists_and_redirects_until_the_account_is_deleted() {
    let cluster = Cluster::start(2).await;
    let (here, there) = (cluster.context(0), cluster.context(1));
    let (_, mut sender) = on_air(&cluster, "/live", MountSettings::default(), 470).await;
    let anonymous = admitted(there, "/live", "").await;
    add_account(here, "/live", "anna", BCRYPT_HASH).await;
    add_account(here, "/live", "ben", MD5_HASH).await;
    until_closed(anonymous).await;
    new_link_key(&cluster).await;
    let (anna, mut ben) = (login("anna", "secret"), admitted(here, "/live", &login("ben", "secret")).await);
    assert_eq!([status(there, "/live.m3u", "").await, status(there, "/live", &login("anna", "x")).await], [401; 2]);

    let playlist = body(there, "/live.m3u", &anna).await;
    let (segment, redirect) =
        (last_segment(there, "/live.m3u8", &anna).await, redirect_from(there, "/live", &anna).await);
    let segment = format!("http://{}{segment}", http_addr(here));
    let listed = playlist.lines().find(|url| url.contains(&http_addr(here).to_string())).expect(&playlist);
    let (urls, mut streams) = ([listed, &redirect, &segment], Vec::new());
    for url in urls {
        let (stream, head) = follow(url).await;
        assert!(status_of(&head) == 200 && !url.contains("secret") && !url.contains("anna"), "{url}: {head}");
        streams.push(stream);
    }

    let request = DeleteListenerRequest { mount: "/live".into(), name: "anna".into() };
    admin(here).await.delete_listener(request).await.unwrap();
    for (url, stream) in urls.into_iter().zip(streams) {
        until_closed(stream).await;
        eventually("the login is rejected", async || (status_of(&follow(url).await.1) == 401).then_some(())).await;
    }
    sender.write_all(&frames(470..480)).await.unwrap();
    assert!(read_to(&mut ben, "<475>").await.ends_with("<475>"), "other accounts are not affected");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn panel_moves_only_the_listeners_whom_the_destination_admits() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (panel, _a) = on_air(&cluster, "/a", MountSettings::default(), 50).await;
    let (other_panel, _b) = on_air(&cluster, "/b", MountSettings::default(), 50).await;
    for (mount, name) in [("/a", "anna"), ("/a", "ben"), ("/b", "anna")] {
        add_account(context, mount, name, MD5_HASH).await;
    }
    wait_for_status(context, "/b", "", 401).await;
    let mut streams = Vec::new();
    for name in ["anna", "ben"] {
        streams.push(admitted(context, "/a", &format!("{}User-Agent: {name}\r\n", login(name, "secret"))).await);
    }
    wait_for_page(context, &panel, "/admin/moveclients?mount=/a&destination=/b", "Clients moved").await;
    wait_for_page(context, &other_panel, "/admin/listclients?mount=/b", ">anna<").await;
    let left = get_as(context, &panel, "/admin/listclients?mount=/a").await;
    assert!(left.contains(">ben<") && !left.contains(">anna<"), "{left}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ban_disconnects_on_all_nodes_and_uses_the_address_from_a_trusted_proxy() {
    let trust_loopback = |index, config: &mut autoradio_node::config::Config| {
        config.trusted_proxies = if index == 1 { vec!["127.0.0.1".parse().unwrap()] } else { Vec::new() };
    };
    let cluster = Cluster::start_with(2, trust_loopback).await;
    let (direct, proxied) = (cluster.context(0), cluster.context(1));
    let (_, mut sender) = on_air(&cluster, "/live", MountSettings::default(), 470).await;
    let (banned, ripper) = ("X-Forwarded-For: 203.0.113.9\r\n", "User-Agent: StreamRipper/1.64\r\n");
    let segment = last_segment(proxied, "/live.m3u8", banned).await;
    let ending = [admitted(proxied, "/live", banned).await, admitted(direct, "/live", ripper).await];
    let web = admitted(proxied, "/live?after=now", banned).await;
    let staying = [
        admitted(direct, "/live", banned).await,
        admitted(proxied, "/live", "X-Forwarded-For: 203.0.114.9\r\n").await,
        admitted(direct, "/_stream/live", "User-Agent: Icecast 2.4.4\r\n").await,
    ];
    let agent = |text: &str| BanInfo { user_agent: text.into(), ..Default::default() };
    let network = BanInfo { network: "203.0.113.0/24".into(), ..Default::default() };
    let bans = vec![network.clone(), agent("ripper"), agent("icecast")];
    admin(direct).await.add_bans(AddBansRequest { bans, replace: false }).await.unwrap();
    for stream in ending {
        until_closed(stream).await;
    }
    assert!(until_closed(web).await.ends_with("{\"end\":\"kicked\"}\n"));
    for path in ["/live", "/live.m3u", "/live.m3u8", "/live?after=now", &segment] {
        assert_eq!([status(proxied, path, banned).await, status(direct, path, ripper).await], [403; 2], "{path}");
    }
    sender.write_all(&frames(470..480)).await.unwrap();
    for mut stream in staying {
        assert!(read_to(&mut stream, "<475>").await.ends_with("<475>"));
    }
    assert!(page(proxied, "/metrics").await.contains("autoradio_access_disconnected_total{reason=\"banned\"} 2"));

    let bans = vec![BanInfo { until_ms: Some(now_ms() + 2_000), ..network }];
    admin(direct).await.add_bans(AddBansRequest { bans, replace: true }).await.unwrap();
    wait_for_status(proxied, "/live.m3u", banned, 200).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn maximum_listening_time_ends_every_kind_of_listener_on_every_node() {
    let cluster = Cluster::start(2).await;
    let (here, there) = (cluster.context(0), cluster.context(1));
    let _air =
        on_air(&cluster, "/live", MountSettings { max_listen_time_ms: Some(600_000), ..Default::default() }, 470).await;
    let segment = last_segment(here, "/live.m3u8", "").await;
    let earlier = admitted(there, "/live", "").await;
    edit(here, "/live", MountSettings { max_listen_time_ms: Some(2_000), ..Default::default() }).await;
    let (plain, web) = (admitted(here, "/live", "").await, admitted(here, "/live?after=now&_player=a", "").await);
    until_closed(earlier).await;
    until_closed(plain).await;
    assert!(until_closed(web).await.ends_with("{\"end\":\"kicked\"}\n"));
    for path in ["/live.m3u8", &segment, "/live?after=now&_player=a"] {
        assert_eq!([status(there, path, "").await, status(here, path, "").await], [403; 2], "{path}");
    }
    assert_eq!(status(there, "/live", "").await, 200, "a new connection starts a new time");
    cluster.shutdown().await;
}
