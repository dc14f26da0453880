use std::net::Ipv4Addr;

use autoradio_placement::settings::{ArchiveSettings, KeyPair};
use bytes::Bytes;

use crate::{ArchiveError, Archives, Listing, Object, garage::Garage};

#[tokio::test]
async fn objects_are_stored_listed_and_deleted_across_an_outage() {
    let Some(mut garage) = Garage::start(Ipv4Addr::LOCALHOST.into()) else { return };
    let archive = Archives::default().get(&garage.settings()).await.unwrap();
    let (key, data) = ("rec/%2Fü+a&b/1.bin", Bytes::from_iter((0..100_000_u32).map(|n| n as u8)));
    archive.put(key, data.clone()).await.unwrap();

    garage.stop();
    assert!(matches!(archive.get(key).await, Err(ArchiveError::Failed(_))));
    garage.restart();

    assert_eq!(archive.get(key).await.unwrap(), data);
    assert!(archive.has_valid_checksum(key).await.unwrap());
    assert_eq!(archive.get_range(key, 5..9).await.unwrap(), data[5..9]);
    assert_eq!(archive.list("rec").await.unwrap(), Listing { objects: vec![], folders: vec!["%2Fü+a&b".into()] });
    assert_eq!(archive.list("rec/%2Fü+a&b").await.unwrap().objects, [Object { name: "1.bin".into(), bytes: 100_000 }]);
    archive.delete(key).await.unwrap();
    archive.delete(key).await.unwrap();
    assert_eq!(archive.size(key).await.unwrap(), None);
    assert!(matches!(archive.get(key).await, Err(ArchiveError::NotFound)));
    assert!(matches!(archive.get("a/../../b").await, Err(ArchiveError::InvalidKey(_))));
}

#[tokio::test]
async fn wrong_settings_are_explained_without_the_credentials() {
    let Some(garage) = Garage::start(Ipv4Addr::LOCALHOST.into()) else { return };
    let (good, archives) = (garage.settings(), Archives::default());
    let key = good.credentials.clone().unwrap();
    let with_key = |id: &str, secret: &str| ArchiveSettings {
        credentials: Some(KeyPair { id: id.into(), secret: secret.into() }),
        ..good.clone()
    };
    for (settings, advice) in [
        (ArchiveSettings { credentials: None, ..good.clone() }, "cluster set archive-credentials"),
        (with_key(&key.id, "wrongsecret"), "check archive-credentials"),
        (with_key("GKwrongid", &key.secret), "check archive-credentials"),
        (ArchiveSettings { url: "s3://other".into(), ..good.clone() }, "bucket does not exist"),
        (ArchiveSettings { region: "us-east-1".into(), ..good.clone() }, "archive-region"),
    ] {
        let put = async { archives.get(&settings).await?.put("a", Bytes::from("a")).await };
        let error = put.await.unwrap_err();
        let shown = format!("{error} {error:?} {archives:?}");
        assert!(shown.contains(advice), "{shown}");
        assert!([&key.id, &key.secret, "wrongsecret", "GKwrongid"].iter().all(|it| !shown.contains(it)), "{shown}");
    }
}

#[tokio::test]
async fn endpoint_that_contains_the_bucket_reaches_the_same_objects() {
    let Some(garage) = Garage::start(Ipv4Addr::LOCALHOST.into()) else { return };
    let settings = garage.settings();
    let with_bucket = ArchiveSettings { endpoint: format!("{}/radio", settings.endpoint), ..settings.clone() };
    let archive = Archives::default().get(&with_bucket).await.unwrap();
    archive.put("a/b", Bytes::from("c")).await.unwrap();
    assert_eq!(Archives::default().get(&settings).await.unwrap().get("a/b").await.unwrap(), "c");
    archive.delete("a/b").await.unwrap();
    assert!(archive.list("a").await.unwrap().objects.is_empty() && !archive.keeps_versions());
}

/// Answers the first requests with `503`, and the next one with `404`. Returns its URL, and the requests' heads.
async fn busy_store(refusals: usize) -> (String, tokio::task::JoinHandle<Vec<String>>) {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let serve = async move {
        let mut heads = Vec::new();
        while heads.len() <= refusals {
            let (mut socket, mut head) = (listener.accept().await.unwrap().0, Vec::new());
            while !head.ends_with(b"\r\n\r\n") {
                head.push(socket.read_u8().await.unwrap());
            }
            let status = if heads.len() < refusals { "503 Slow Down" } else { "404 Not Found" };
            let response = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
            socket.write_all(response.as_bytes()).await.unwrap();
            heads.push(String::from_utf8(head).unwrap());
        }
        heads
    };
    (url, tokio::spawn(serve))
}

#[tokio::test]
async fn backup_waits_for_a_store_that_is_busy_for_longer_than_the_usual_retries() {
    let refusals = crate::archive::RETRIES + 1;
    let (endpoint, server) = busy_store(refusals).await;
    let credentials = Some(KeyPair { id: "id".into(), secret: "secret".into() });
    let settings = ArchiveSettings { url: "s3://radio".into(), endpoint, region: "here".into(), credentials };
    assert_eq!(crate::Archive::for_backup(settings).await.unwrap().size("a").await.unwrap(), None);
    assert_eq!(server.await.unwrap().len(), refusals + 1);
}
