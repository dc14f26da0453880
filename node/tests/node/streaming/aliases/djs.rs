//! DJs keep their port, their mount `/` and their password.

use autoradio_launcher::free_port_pair;
use autoradio_proto::admin::{
    AddUserRequest, ApplyMountsRequest, SetAuthRequest, WantedDj, WantedDjs, WantedMount, ops_client::OpsClient,
};

use super::*;

const PASSWORD: &str = "tulip,lantern";
/// The hash of [`PASSWORD`], made by the reference implementation with PHP's default cost.
const HASH: &str = "$argon2id$v=19$m=65536,t=4,p=1$c2l4dGVlbiBieXRlIHNsdA$VP4YSxImUExbJuMXiBLVzcT2xKUhnZOEee48THJv6wk";

/// Creates a mount with the DJ anna. Returns the DJs' port, after which comes the one for SHOUTcast encoders.
async fn station(context: &Context, mount: &str) -> SocketAddr {
    let port = free_port_pair();
    let shoutcast =
        MountSettings { shoutcast: Some(true), shoutcast_port: Some(u32::from(port.port()) + 1), ..lasting() };
    create(context, mount, shoutcast).await;
    let items = vec![WantedDj { name: "anna".into(), password_hash: HASH.into(), ..Default::default() }];
    let mounts = vec![WantedMount { name: mount.into(), djs: Some(WantedDjs { items }), ..Default::default() }];
    let request = ApplyMountsRequest { mounts, ..Default::default() };
    let reply = OpsClient::new(channel(context).await).apply_mounts(request).await.expect("the DJ is created");
    assert!(reply.get_ref().changes.iter().all(|change| change.password.is_empty()), "{reply:?}");
    add(context, &[&format!(":{}/ {mount}", port.port())]).await;
    wait_until_open(port).await;
    port
}

fn login(user: &str, password: &str) -> String {
    format!("Authorization: {}\r\n", basic_authorization(user, password))
}

async fn encoder(port: SocketAddr, login: &str) -> (TcpStream, u16) {
    let mut stream = connect(port, &format!("SOURCE / HTTP/1.0\r\n{login}Content-Type: audio/mpeg\r\n\r\n")).await;
    let status = status_of(&head_of(&mut stream).await);
    (stream, status)
}

/// Sets a title, and waits until a listener of the mount gets it.
async fn assert_title_arrives(context: &Context, mount: &str, port: SocketAddr, target: &str, login: &str) {
    let (mut listener, _) = wait_for_stream(http_addr(context), mount, "Icy-MetaData: 1\r\n").await;
    let title = format!("Title{}", target.len() + login.len());
    let head = open(port, &format!("{target}&song={title}"), login).await.1;
    assert_eq!(status_of(&head), 200, "{target}: {head}");
    let expected = format!("StreamTitle='{title}'");
    assert!(read_to(&mut listener, &expected).await.ends_with(&expected), "{target}");
}

#[tokio::test(flavor = "multi_thread")]
async fn dj_sends_audio_and_titles_to_the_root_of_their_stations_port() {
    let cluster = Cluster::start(1).await;
    let (context, mut senders) = (cluster.context(0), tokio::task::JoinSet::new());
    let (jazz, rock) = (station(context, "/jazz").await, station(context, "/rock").await);
    assert_eq!(encoder(jazz, &login("anna", "wrong")).await.1, 401);
    assert_eq!(encoder(http_addr(context), &login("anna", PASSWORD)).await.1, 403);
    for (port, mount, login) in
        [(jazz, "/jazz", login("anna", PASSWORD)), (rock, "/rock", login("source", &format!("anna,{PASSWORD}")))]
    {
        let (stream, status) = encoder(port, &login).await;
        assert_eq!(status, 200, "{mount}");
        senders.spawn(keep_sending(stream, mp3(mount).repeat(4), 104));
        assert!(read_to(&mut wait_for_stream(http_addr(context), mount, "").await.0, mount).await.ends_with(mount));
        for target in ["/admin/metadata?mode=updinfo&mount=%2F", "/admin/metadata?mode=updinfo"] {
            assert_title_arrives(context, mount, port, target, &login).await;
        }
    }
    let refused = open(jazz, "/admin/metadata?mode=updinfo&mount=/&song=No", &login("anna", "wrong")).await.1;
    assert_eq!(status_of(&refused), 401);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shoutcast_encoder_uses_the_next_port() {
    let cluster = Cluster::start(1).await;
    let (context, mut senders) = (cluster.context(0), tokio::task::JoinSet::new());
    let (_, rock) = (station(context, "/jazz").await, station(context, "/rock").await);
    let next = SocketAddr::new(rock.ip(), rock.port() + 1);
    wait_until_open(next).await;
    let mut stream = connect(next, &format!("anna:{PASSWORD}\r\n")).await;
    assert!(head_of(&mut stream).await.starts_with("OK2"));
    stream.write_all(b"content-type:audio/mpeg\r\n\r\n").await.unwrap();
    senders.spawn(keep_sending(stream, mp3("").repeat(4), 104));
    for password in [format!("anna:{PASSWORD}"), PASSWORD.to_owned()] {
        assert_title_arrives(context, "/rock", rock, &format!("/admin.cgi?mode=updinfo&pass={password}"), "").await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn user_logs_in_with_the_password_of_an_existing_hash() {
    let cluster = Cluster::start(1).await;
    let (context, name) = (cluster.context(0), "anna@radio.test");
    let mut people = PeopleClient::new(channel(context).await);
    let user = |hash: &str| AddUserRequest {
        name: name.into(),
        role: "owner".into(),
        password_hash: hash.into(),
        ..Default::default()
    };
    assert!(people.add_user(user(PASSWORD)).await.unwrap_err().message().contains("is not a password hash"));
    assert_eq!(people.add_user(user(HASH)).await.unwrap().into_inner().password, "");
    people.set_auth(SetAuthRequest { enabled: true }).await.unwrap();
    for (password, expected) in [(PASSWORD, 200), ("wrong", 401)] {
        assert_eq!(status_of(&listener(context, "/admin/stats", &login(name, password)).await.1), expected);
    }
    cluster.shutdown().await;
}
