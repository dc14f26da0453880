//! `radioctl send` when nodes fail.

use std::sync::Arc;

use autoradio_machine::MountName;
use autoradio_runtime::watched::WatchExt;
use autoradio_send::{Input, Options, SendError, State, Status, send};
use futures_util::{StreamExt, stream::FuturesUnordered};
use rustls::pki_types::CertificateDer;
use tokio::{net::TcpListener, sync::watch, task::JoinHandle};
use tokio_util::sync::CancellationToken;

use super::*;

/// A sender that accepts encoders on a local port.
pub(super) struct Studio {
    pub(super) at: std::net::SocketAddr,
    status: Arc<watch::Sender<Status>>,
    stop: CancellationToken,
    task: JoinHandle<Result<(), SendError>>,
}

impl Studio {
    pub(super) async fn start(to: &str, mounted: &MountLogin, ca: Vec<CertificateDer<'static>>) -> Self {
        let options = Options::new("/live", to, ("source".into(), mounted.password()), ca).expect("they make sense");
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let (at, status, stop) = (listener.local_addr().expect("it has one"), Arc::default(), CancellationToken::new());
        let own = (Arc::clone(&status), stop.clone());
        let task = tokio::spawn(async move { send(options, Input::Listen(listener), &own.0, &own.1).await });
        Self { at, status, stop, task }
    }

    /// Sends a request. Returns the connection and the response's status code.
    pub(super) async fn ask(&self, request: &str, login: &str) -> (TcpStream, String) {
        let head = format!("{request} HTTP/1.0\r\nAuthorization: {login}\r\nIce-Name: Night\r\n\r\n");
        let mut stream = connect(self.at, &head).await;
        let status = head_of(&mut stream).await[9..12].to_owned();
        (stream, status)
    }

    pub(super) async fn finish(self) -> Result<(), SendError> {
        self.stop.cancel();
        self.task.await.expect("it does not panic")
    }
}

pub(super) fn frames(numbers: std::ops::Range<u32>) -> Vec<u8> {
    numbers.flat_map(|number| mp3(&format!("<{number}>"))).collect()
}

/// Reads up to frame `last`, and returns the frame numbers.
pub(super) async fn read_numbers(stream: &mut TcpStream, last: u32) -> Vec<u32> {
    let text = read_to(stream, &format!("<{last}>")).await;
    text.split('<').skip(1).filter_map(|rest| rest.split('>').next()?.parse().ok()).collect()
}

pub(super) async fn wait_for_frames(context: &Context) {
    let has = async || context.http.logs.all().first()?.newest();
    eventually("frames have come", has).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sender_resumes_at_a_discovered_node_with_the_missing_frames() {
    let mut cluster = Cluster::start(3).await;
    let mounted = create(cluster.context(0), "/live", MountSettings::default()).await;
    // A proxy in front of the first node. Later it stops forwarding without closing the connection.
    let line = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let studio = Studio::start(&line.local_addr().unwrap().to_string(), &mounted, Vec::new()).await;
    assert_eq!(studio.ask("PUT /live", "Basic c291cmNlOndyb25n").await.1, "401");
    assert_eq!(studio.ask("PUT /other", &mounted.login).await.1, "404");
    let (mut encoder, _) = studio.ask("PUT /live", &mounted.login).await;
    encoder.write_all(&frames(0..10)).await.unwrap();
    let (first, mut carried) = (http_addr(cluster.context(0)), FuturesUnordered::new());
    let carry = async |mut near: TcpStream| {
        tokio::io::copy_bidirectional(&mut near, &mut TcpStream::connect(first).await?).await
    };
    let carries = async {
        loop {
            tokio::select! {
                near = line.accept() => carried.push(carry(near.unwrap().0)),
                Some(_ended) = carried.next() => {}
            }
        }
    };
    let listens = async {
        wait_for_frames(cluster.context(2)).await;
        let (mut stream, head) = listener(cluster.context(2), "/live", "").await;
        assert!(head.contains("icy-name: Night"), "{head}");
        assert_eq!(read_numbers(&mut stream, 8).await, Vec::from_iter(0..=8));
        stream
    };
    let mut stream = tokio::select! {
        stream = listens => stream,
        never = carries => never,
    };
    encoder.write_all(&frames(10..20)).await.unwrap();
    assert_eq!(studio.ask("GET /admin/metadata?mode=updinfo&mount=/live&song=Moved", &mounted.login).await.1, "200");
    assert_eq!(read_numbers(&mut stream, 18).await, Vec::from_iter(9..=18));
    wait_for_page(cluster.context(2), &mounted, "/status-json.xsl", "Moved").await;

    let status = studio.status.value();
    assert!(status.state == State::OnAir && status.reconnects > 0, "{status}");
    // Never stop the listener's node, even if the sender has moved there.
    cluster.stop(if status.node == "n0" { 0 } else { 1 }).await;
    encoder.write_all(&frames(20..30)).await.unwrap();
    drop(encoder);
    assert_eq!(read_numbers(&mut stream, 29).await, Vec::from_iter(19..=29));
    let is_over = async || cluster.context(2).raft.catalog().origins.is_empty().then_some(());
    eventually("the mount is given back with the encoder's end", is_over).await;
    let (mut encoder, _) = studio.ask("SOURCE /live", &mounted.login).await;
    encoder.write_all(&frames(30..40)).await.unwrap();
    assert_eq!(read_numbers(&mut stream, 38).await, Vec::from_iter(30..=38));
    assert_eq!(studio.status.value().left_out_ms, 0);
    studio.finish().await.unwrap();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn permanent_error_ends_the_sender_before_an_encoder_connects() {
    let cluster = Cluster::start(1).await;
    let (to, wrong) =
        (http_addr(cluster.context(0)).to_string(), MountLogin { login: "Basic c291cmNlOndyb25n".into() });
    let ended = async || {
        let studio = Studio::start(&to, &wrong, Vec::new()).await;
        tokio::time::timeout(crate::support::TIMEOUT, studio.task).await.unwrap().unwrap()
    };
    assert!(matches!(ended().await, Err(SendError::NoMount(_))));
    create(cluster.context(0), "/live", MountSettings::default()).await;
    assert!(matches!(ended().await, Err(SendError::Unauthorized(_))));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sender_tries_the_other_readings_of_its_password() {
    let cluster = Cluster::start(1).await;
    let mounted = create(cluster.context(0), "/live", MountSettings::default()).await;
    let to = http_addr(cluster.context(0)).to_string();
    for (other, is_accepted) in [(mounted.password(), true), ("wrong too".to_owned(), false)] {
        let options = Options::new("/live", &to, ("source".into(), "wrong".into()), Vec::new()).unwrap();
        let audio = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&audio, frames(0..10)).unwrap();
        let (status, stop) = (watch::Sender::default(), CancellationToken::new());
        let sent =
            send(options.with_other_passwords(&[other]), Input::File(audio.reopen().unwrap()), &status, &stop).await;
        assert!(if is_accepted { sent.is_ok() } else { matches!(sent, Err(SendError::Unauthorized(_))) }, "{sent:?}");
    }
}

/// Only a new connection resumes a file where the log ends. `select!` polls in a random order, so this needs many rounds.
#[tokio::test(flavor = "multi_thread")]
async fn displaced_sender_is_always_disconnected() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    for round in 0..40 {
        let mount = format!("/live{round}");
        let mut sender = untrusted::connect(context, &mount, "audio/mpeg", untrusted::SEND_PROTOCOL).await;
        read_to(&mut sender, "\n").await;
        let live = context.http.logs.get(&MountName::parse(&mount).unwrap()).unwrap();
        assert!(live.slot().displace(|_| true));
        until_closed(sender).await;
    }
    cluster.shutdown().await;
}
