//! Announcements to a mock YP directory, compared with those of a real Icecast.

use std::collections::BTreeMap;

use autoradio_icy::target::percent_decode;
use autoradio_proto::admin::{SetSettingRequest, StatusRequest};
use autoradio_runtime::watched::WatchExt;
use tokio::{net::TcpListener, sync::watch};
use tokio_util::task::AbortOnDropHandle;

use super::{
    widgets::{ICECAST_MOUNT, Icecast, Server, settings},
    *,
};

type Form = BTreeMap<String, String>;

/// A directory that records its requests. It refuses the station name `Refused`.
struct Directory {
    url: String,
    requests: watch::Sender<Vec<Form>>,
    _server: AbortOnDropHandle<()>,
}

impl Directory {
    async fn start() -> Self {
        let port = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
        let url = format!("http://{}/yp-cgi", port.local_addr().expect("the port is bound"));
        let requests = watch::Sender::new(Vec::new());
        let recorded = requests.clone();
        let server = tokio::spawn(async move {
            while let Ok((mut stream, _)) = port.accept().await {
                let Some(form) = read_form(&mut stream).await else { continue };
                let headers = match form.get("sn").map(String::as_str) {
                    Some("Refused") => "YPResponse: 0\r\nYPMessage: Choose another name",
                    _ => "YPResponse: 1\r\nSID: entry-1\r\nTouchFreq: 600",
                };
                let response = format!("HTTP/1.0 200 OK\r\n{headers}\r\nContent-Length: 0\r\n\r\n");
                let _closed = stream.write_all(response.as_bytes()).await;
                recorded.send_modify(|all| all.push(form));
            }
        });
        Self { url, requests, _server: AbortOnDropHandle::new(server) }
    }

    fn all(&self, action: &str) -> Vec<Form> {
        self.requests.value().into_iter().filter(|form| form["action"] == action).collect()
    }

    /// Waits for request number `index` among the requests with this action.
    async fn wait_for(&self, action: &str, index: usize) -> Form {
        eventually(&format!("{action} {index}"), async || self.all(action).get(index).cloned()).await
    }
}

async fn read_form(stream: &mut TcpStream) -> Option<Form> {
    let head = head_of(stream).await.to_lowercase();
    let mut body = vec![0; head.split("content-length: ").nth(1)?.lines().next()?.parse().ok()?];
    assert!(head.starts_with("post /yp-cgi ") && head.contains("application/x-www-form-urlencoded"), "{head}");
    stream.read_exact(&mut body).await.ok()?;
    let decode = |text: &str| String::from_utf8(percent_decode(text.as_bytes())?).ok();
    // Icecast 2.4 ends the form with a line break, and with `ice-audio-info` as a name without a value.
    let body = String::from_utf8(body).ok()?;
    let fields = body.trim_end().split('&').filter_map(|field| field.split_once('='));
    fields.map(|(name, value)| Some((name.to_owned(), decode(value)?))).collect()
}

async fn set(context: &Context, name: &str, value: &str) {
    let request = SetSettingRequest { name: name.into(), value: value.into() };
    admin(context).await.set_setting(request).await.expect("the setting is stored");
}

async fn wait_for_problem(context: &Context, text: &str) {
    let status = async || admin(context).await.status(StatusRequest::default()).await.ok();
    eventually(text, async || status().await?.into_inner().problems.concat().contains(text).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_equal_icecasts_and_the_entry_outlives_its_announcer() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let (icecast, mut cluster) = tokio::join!(Icecast::start(ICECAST_MOUNT), Cluster::start(3));
    let (theirs, ours, survivor) = (Directory::start().await, Directory::start().await, cluster.follower().await);
    let context = cluster.context(survivor);
    let node = Server::of(context, &create(context, "/a", settings()).await);
    let mut connections = Vec::new();
    for server in [&icecast.server(), &node] {
        connections.push((server.broadcast("/a").await, server.listen("/a").await));
        server.set_title().await;
        server.wait_for("/a", "listeners", 1).await;
    }
    // Icecast announces a new source only after a minute, but announces existing sources to a new directory at once. So
    // add the directory after the source has connected.
    icecast.reload(&format!("{ICECAST_MOUNT}<directory><yp-url>{}</yp-url></directory>", theirs.url));
    set(context, "directory", &ours.url).await;
    wait_for_problem(context, "the cluster has no domain").await;
    set(context, "domain", "radio.test").await;

    let (mut expected, added) = (theirs.wait_for("add", 0).await, ours.wait_for("add", 0).await);
    let port = context.raft.catalog().members.values().next().expect("a member").public.http_port;
    let url = |port: u16| format!("http://radio.test:{port}/a");
    assert_eq!(expected.insert("listenurl".into(), url(port)), Some(url(icecast.server().address.port())));
    // Icecast 2.5 sends these two fields as well.
    expected.extend([("samplerate".into(), "44100".into()), ("channels".into(), "1".into())]);
    assert_eq!(added, expected);
    let touch = theirs.wait_for("touch", 0).await;
    assert_eq!(ours.wait_for("touch", 0).await, touch);

    let leader = cluster.leader().await;
    if leader == survivor {
        // The leader is the node that has the source, so transfer the leadership instead of stopping that node.
        let other = cluster.context(cluster.follower().await).raft.node_id();
        cluster.context(leader).raft.transfer_leadership(Some(other), TIMEOUT).await.expect("the leadership moves");
    } else {
        cluster.stop(leader).await;
    }
    assert_eq!(ours.wait_for("touch", 1).await, touch);
    drop(connections.remove(0));
    edit(cluster.context(survivor), "/a", MountSettings { hidden: Some(true), ..Default::default() }).await;
    assert_eq!(ours.wait_for("remove", 0).await, theirs.wait_for("remove", 0).await);
    assert_eq!(ours.all("add").len(), 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refusal_is_shown_and_only_open_public_mounts_are_announced() {
    let (directory, cluster) = tokio::join!(Directory::start(), Cluster::start(1));
    let (context, mut connections) = (cluster.context(0), Vec::new());
    for (mount, settings, flag) in [
        ("/plain", MountSettings::default(), "icy-pub:0"),
        ("/hidden", MountSettings { hidden: Some(true), ..settings() }, "icy-pub:0"),
        ("/private", MountSettings { private: Some(true), ..settings() }, ""),
        ("/refused", MountSettings { title: Some("Refused".into()), ..settings() }, "icy-pub:1"),
    ] {
        let node = Server::of(context, &create(context, mount, settings).await);
        connections.push(node.broadcast(mount).await);
        assert!(flag.is_empty() || node.listen(mount).await.1.contains(flag), "{mount}");
    }
    create(context, "/off-air", settings()).await;
    set(context, "domain", "radio.test").await;
    set(context, "directory", &directory.url).await;
    wait_for_problem(context, "cannot announce /refused").await;
    wait_for_problem(context, "Choose another name").await;
    directory.wait_for("add", 0).await;
    assert_eq!(directory.requests.value().len(), 1);
    cluster.shutdown().await;
}
