//! Fetched tracks, with a mock server whose file changes.

use autoradio_machine::library::Track;
use autoradio_node::context::Context;
use autoradio_proto::admin::{
    DownloadInfo, DownloadRequest, DownloadSettings, PutDownloadRequest, downloads_client::DownloadsClient,
};
use autoradio_runtime::watched::WatchExt;
use tokio::{io::AsyncWriteExt, net::TcpListener, sync::watch};
use tokio_util::task::AbortOnDropHandle;
use tonic::transport::Channel;

use crate::{
    connection::head_of,
    support::{Cluster, eventually},
};

const PATH: &str = "News/latest.wav";

/// A square wave at 8 kHz.
fn wave(seconds: u32) -> Vec<u8> {
    let bytes = seconds * 8_000;
    let format = [16, 1 << 16 | 1, 8_000, 8_000, 8 << 16 | 1].map(u32::to_le_bytes).concat();
    let samples = [[96; 10], [160; 10]].concat().repeat(bytes as usize / 20);
    [&b"RIFF"[..], &(bytes + 36).to_le_bytes(), b"WAVEfmt ", &format, b"data", &bytes.to_le_bytes(), &samples].concat()
}

fn response(body: &[u8]) -> Vec<u8> {
    [format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len()).as_bytes(), body].concat()
}

/// Starts a server that sends the current value of `response` for every request.
async fn server(response: watch::Receiver<Vec<u8>>) -> (String, AbortOnDropHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url = format!("http://ann:secret@{}/{{yyyy}}.wav", listener.local_addr().expect("it is bound"));
    let task = tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            head_of(&mut stream).await;
            let _sent = stream.write_all(&response.value()).await;
        }
    });
    (url, AbortOnDropHandle::new(task))
}

async fn client(context: &Context) -> DownloadsClient<Channel> {
    DownloadsClient::connect(context.config.client_urls[0].clone()).await.expect("the client port answers")
}

async fn put(context: &Context, download: &str, settings: DownloadSettings) -> Result<DownloadInfo, tonic::Status> {
    let request = PutDownloadRequest { download: download.into(), settings: Some(settings), ..Default::default() };
    Ok(client(context).await.put_download(request).await?.into_inner().download.expect("the reply has the download"))
}

/// Checks twice, because the first call may join a check that the leader began earlier.
async fn run(context: &Context) -> DownloadInfo {
    let (mut client, request) = (client(context).await, DownloadRequest { download: PATH.into() });
    client.run_download(request.clone()).await.expect("the download exists");
    let reply = client.run_download(request).await;
    reply.expect("the download exists").into_inner().download.expect("the reply has the download")
}

fn only_track(context: &Context) -> Track {
    let tracks = context.raft.catalog().library.tracks;
    assert_eq!(tracks.len(), 1);
    Track::clone(tracks.values().next().expect("there is one"))
}

#[tokio::test(flavor = "multi_thread")]
async fn track_gets_each_new_file_and_keeps_it_if_the_next_is_bad() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let (cluster, (file, served)) = (Cluster::start(1).await, watch::channel(response(&wave(2))));
    let (context, (url, _server)) = (cluster.context(0), server(served).await);
    let settings = DownloadSettings { path: Some(PATH.into()), url: Some(url), ..DownloadSettings::default() };
    let refusal = put(context, "", settings.clone()).await.unwrap_err().message().to_owned();
    assert!(refusal.contains("allow private addresses") && !refusal.contains("secret"), "{refusal}");
    let first = put(context, "", DownloadSettings { allow_private: Some(true), ..settings }).await.unwrap();
    assert!(first.state == "fresh" && !format!("{first:?}").contains("secret"), "{first:?}");
    assert_eq!(only_track(context).expires_ms, first.published_ms.map(|ms| ms + 86_400_000));
    assert_eq!(run(context).await, first, "the same file does not become younger");

    let (kept, audit_length) = (only_track(context), context.raft.read(|machine| machine.audit().count()));
    for bad in
        [response(b"<html>Later</html>"), response(&[]), response(&[7; 9_000]), response(&wave(3))[..9_000].to_vec()]
    {
        file.send_replace(bad);
        assert_ne!(run(context).await.error, "");
        assert_eq!(only_track(context), kept);
    }
    file.send_replace(response(&wave(3)));
    let second = run(context).await;
    assert_eq!((second.error.as_str(), &second.track), ("", &first.track));
    assert_eq!(only_track(context).levels.length_us, 3_000_000);
    let catalog = context.raft.catalog();
    assert!(catalog.bin.entries.is_empty());
    assert!(catalog.library.discarded.contains_key(&kept.audio(first.track.parse().unwrap())));
    assert_eq!(context.raft.read(|machine| machine.audit().count()), audit_length);

    put(context, PATH, DownloadSettings { max_age_s: Some(600), ..second.settings.unwrap() }).await.unwrap();
    assert_eq!(only_track(context).expires_ms, second.published_ms.map(|ms| ms + 600_000));
    client(context).await.delete_download(DownloadRequest { download: first.id }).await.unwrap();
    assert_eq!(only_track(context).expires_ms, None);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_fetches_after_the_leader_has_stopped() {
    if !autoradio_skip::require_program("ffmpeg") {
        return;
    }
    let (mut cluster, (file, served)) = (Cluster::start(3).await, watch::channel(response(&wave(2))));
    let (url, _server) = server(served).await;
    let leader =
        eventually("there is a leader", async || (0..3).find(|at| cluster.context(*at).raft.is_leader())).await;
    let (path, other) = (Some(PATH.into()), (leader + 1) % 3);
    let settings = DownloadSettings { path, url: Some(url), allow_private: Some(true), ..DownloadSettings::default() };
    assert_eq!(put(cluster.context(other), "", settings).await.unwrap().state, "fresh");
    file.send_replace(response(&wave(3)));
    cluster.stop(leader).await;
    let has_new_file = async || (only_track(cluster.context(other)).levels.length_us == 3_000_000).then_some(());
    eventually("the new file arrives", has_new_file).await;
    cluster.shutdown().await;
}
