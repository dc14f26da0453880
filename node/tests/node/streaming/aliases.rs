//! The addresses that stations had on AzuraCast, kept working by aliases.

use autoradio_access::link::LinkKey;
use autoradio_cluster::trust::now_ms;
use autoradio_proto::admin::{
    AddBansRequest, AliasInfo, AliasSettings, AuditRequest, BanInfo, BinRequest, DeleteAliasesRequest,
    LinkSecretRequest, ListAliasesRequest, PutAliasesRequest, aliases_client::AliasesClient, bin_client::BinClient,
    people_client::PeopleClient,
};
use tonic::transport::Channel;

use super::{sender::frames, *};
use crate::{connection::status_of, support::free_addr};

mod djs;
mod pages;

async fn channel(context: &Context) -> Channel {
    let endpoint = Channel::from_shared(context.config.client_urls[0].clone()).expect("it is a URL");
    endpoint.connect().await.expect("the client port answers")
}

/// Each line is `ADDRESS MOUNT KIND SHOW`, of which the last ones may be missing.
async fn add(context: &Context, lines: &[&str]) {
    let alias = |line: &&str| {
        let mut words = line.split(' ').map(str::to_owned);
        let [address, mount, kind, show] = std::array::from_fn(|_| words.next().unwrap_or_default());
        AliasSettings { address, mount, kind, show }
    };
    let request = PutAliasesRequest { aliases: lines.iter().map(alias).collect(), ..Default::default() };
    AliasesClient::new(channel(context).await).put_aliases(request).await.expect("the aliases are stored");
}

async fn listed(context: &Context) -> Vec<AliasInfo> {
    let reply = AliasesClient::new(channel(context).await).list_aliases(ListAliasesRequest::default()).await;
    reply.expect("the aliases are listed").into_inner().aliases
}

/// Requires a redirect with this status, and returns its target.
async fn redirect(address: SocketAddr, target: &str, status: u16) -> String {
    let head = open(address, target, "").await.1;
    assert_eq!(status_of(&head), status, "{target}: {head}");
    // A player on the station's website follows only a redirect that allows its origin.
    assert!(head.contains("Access-Control-Allow-Origin: *\r\n"), "{head}");
    head.lines().find_map(|line| line.strip_prefix("Location: ")).expect(&head).to_owned()
}

async fn wait_for_file(address: SocketAddr, target: &str, headers: &str) -> (TcpStream, String) {
    let found = async || Some(open(address, target, headers).await).filter(|(_, head)| status_of(head) == 200);
    eventually(&format!("{target} is served"), found).await
}

/// The text that a mount's audio begins with, up to its first semicolon.
async fn first_heard(address: SocketAddr, target: &str, headers: &str) -> String {
    read_to(&mut wait_for_stream(address, target, headers).await.0, ";").await
}

fn lasting() -> MountSettings {
    MountSettings { hold_ms: Some(120_000), source_timeout_ms: Some(120_000), ..Default::default() }
}

#[tokio::test(flavor = "multi_thread")]
async fn same_path_leads_to_each_ports_own_station() {
    let cluster = Cluster::start(1).await;
    let (context, jazz, rock) = (cluster.context(0), free_addr(), free_addr());
    let _jazz = start_mount(context, "/jazz", lasting(), b"jazz;").await;
    let (_, mut sender) = start_mount(context, "/rock", lasting(), b"rock;").await;
    let (main, jazz_address, rock_address) =
        (http_addr(context), format!(":{}/radio.mp3", jazz.port()), format!(":{}/radio.mp3", rock.port()));
    let by_port = [format!("{jazz_address} /jazz"), format!("{rock_address} /rock")];
    add(context, &[&by_port[0], &by_port[1], "/listen/jazz/radio.mp3 /jazz", "/radio/8010/radio.mp3 /rock"]).await;
    wait_until_open(jazz).await;
    wait_until_open(rock).await;
    for (address, target, expected) in [
        (jazz, "/radio.mp3", "jazz;"),
        (rock, "/radio.mp3?1712345678", "rock;"),
        (rock, "/radio.mp3/;", "rock;"),
        (main, "/listen/jazz/radio.mp3", "jazz;"),
        (main, "/radio/8010/radio.mp3", "rock;"),
    ] {
        assert_eq!(first_heard(address, target, "").await, expected, "{address}{target}");
    }
    assert_eq!(status_of(&open(main, "/radio.mp3", "").await.1), 404);
    let forwarded = format!("Host: radio.test:{}\r\n", rock.port());
    assert_eq!(first_heard(main, "/radio.mp3", &forwarded).await, "rock;");
    assert!(until_closed(open(rock, "/radio.mp3.m3u", "").await.0).await.contains("/rock"));

    let (mut connected, _) = wait_for_stream(rock, "/radio.mp3", "").await;
    let request = DeleteAliasesRequest { addresses: vec![rock_address.clone()] };
    AliasesClient::new(channel(context).await).delete_aliases(request).await.unwrap();
    eventually("the port is closed", async || TcpStream::connect(rock).await.err()).await;
    sender.write_all(b"more;").await.unwrap();
    assert_eq!(read_to(&mut connected, "more;").await, "rock;more;");
    let audit = PeopleClient::new(channel(context).await).audit(AuditRequest::default()).await.unwrap().into_inner();
    let of_rock = audit.entries.iter().filter(|entry| entry.target == rock_address);
    let mut actions: Vec<_> = of_rock.map(|entry| entry.action.as_str()).collect();
    actions.sort_unstable();
    assert_eq!(actions, ["alias created", "alias deleted"]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn later_mount_comes_first_and_a_restored_mount_has_its_aliases_again() {
    let cluster = Cluster::start(2).await;
    let (context, other) = (cluster.context(0), http_addr(cluster.context(1)));
    let (jazz, _sender) = start_mount(context, "/jazz", lasting(), b"jazz;").await;
    add(context, &["/old /jazz", "/radio.mp3 /jazz"]).await;
    assert_eq!(first_heard(other, "/radio.mp3", "").await, "jazz;");

    let _later = start_mount(context, "/radio.mp3", lasting(), b"later;").await;
    cluster.settle(Settled::Writes).await;
    assert_eq!(first_heard(other, "/radio.mp3", "").await, "later;");
    assert!(listed(context).await[1].problem.contains("a mount always comes first"));

    admin(context).await.delete_mount(DeleteMountRequest { name: "/jazz".into() }).await.unwrap();
    assert_eq!(status_of(&listener(context, "/old", "").await.1), 404);
    assert!(listed(context).await[0].problem.contains("/jazz was deleted"));
    let request = BinRequest { items: vec!["/jazz".into()], ..Default::default() };
    BinClient::new(channel(context).await).restore_from_bin(request).await.unwrap();
    let _again = sending(context, &jazz, "/old", b"again;").await;
    assert_eq!(first_heard(http_addr(context), "/old", "").await, "again;");
    assert_eq!(listed(context).await[0].problem, "");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hls_addresses_lead_to_a_playlist_whose_segments_load() {
    let cluster = Cluster::start(1).await;
    let (context, main) = (cluster.context(0), http_addr(cluster.context(0)));
    let _air = start_mount(context, "/jazz", lasting(), &frames(0..470)).await;
    add(context, &["/hls/jazz/* /jazz hls"]).await;
    for old in ["/hls/jazz/live.m3u8", "/hls/jazz/aac_hifi.m3u8"] {
        let playlist = until_closed(wait_for_file(main, &redirect(main, old, 302).await, "").await.0).await;
        let (segment, _) = wait_for_file(main, &format!("/{}", playlist.lines().last().unwrap()), "").await;
        assert!(playlist.starts_with("#EXTM3U") && until_closed(segment).await.len() > 10_000, "{playlist}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn links_and_bans_apply_through_every_alias() {
    let cluster = Cluster::start(1).await;
    let (context, port) = (cluster.context(0), free_addr());
    let _air = start_mount(context, "/live", MountSettings { private: Some(true), ..lasting() }, &frames(0..470)).await;
    let by_port = format!(":{}/ /live", port.port());
    add(context, &[&by_port, "/old /live", "/hls/* /live hls", "/list /live m3u", "/tune /live pls"]).await;
    wait_until_open(port).await;
    let reply = admin(context).await.link_secret(LinkSecretRequest { replace: true, secret: String::new() }).await;
    let (key, later) = (LinkKey::new(&reply.unwrap().into_inner().secret), now_ms() / 1_000 + 600);
    let link = key.sign("/live", later);
    let status = async |target: String, headers: &str| {
        let target = if target.contains(".m3u8") { redirect(port, &target, 302).await } else { target };
        status_of(&open(port, &target, headers).await.1)
    };
    let paths = "/;? /old? /old?after=now& /old.m3u? /old.pls? /old.xspf? /old.m3u8? /hls/live.m3u8? /list? /tune?";
    for path in paths.split(' ') {
        for wrong in [String::new(), key.sign("/old", later), key.sign("/live", 1)] {
            assert_eq!(status(format!("{path}{wrong}"), "").await, 403, "{path}{wrong}");
        }
        assert_eq!(status(format!("{path}{link}"), "").await, 200, "{path}");
    }
    let bans = vec![BanInfo { user_agent: "ripper".into(), ..Default::default() }];
    admin(context).await.add_bans(AddBansRequest { bans, replace: false }).await.unwrap();
    for path in paths.split(' ') {
        let is_banned = async || (status(format!("{path}{link}"), "User-Agent: Ripper\r\n").await == 403).then_some(());
        eventually(path, is_banned).await;
    }
    let unauthorized = connect(port, "SOURCE / HTTP/1.0\r\nContent-Type: audio/mpeg\r\n\r\n").await;
    assert_eq!(status_of(&until_closed(unauthorized).await), 401);
    cluster.shutdown().await;
}
