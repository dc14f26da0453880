//! Tests the encoder and the listener against a fake server that forwards bytes between them.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::broadcast,
    time::sleep,
};
use tokio_util::sync::CancellationToken;

use super::{
    audio_loop::{AudioFormat, AudioLoop},
    encoder::{Encoder, Progress},
    listener::{ListenerStats, listen},
    tally::Tally,
};

/// A fake server. Audio from a source on any server goes to the listeners of all servers.
async fn fake_server(listener: TcpListener, audio: broadcast::Sender<Vec<u8>>, death: CancellationToken) {
    while let Some(Ok((stream, _))) = death.run_until_cancelled(listener.accept()).await {
        let (audio, death) = (audio.clone(), death.clone());
        tokio::spawn(async move { death.run_until_cancelled(connection(stream, audio)).await });
    }
}

async fn connection(mut stream: TcpStream, audio: broadcast::Sender<Vec<u8>>) -> Option<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await.ok()?);
    }
    stream.write_all(b"HTTP/1.0 200 OK\r\n\r\n").await.ok()?;
    if head.starts_with(b"GET /_stream/") {
        let mut audio = audio.subscribe();
        loop {
            stream.write_all(&audio.recv().await.ok()?).await.ok()?;
        }
    }
    let mut chunk = vec![0; 16 * 1024];
    loop {
        let length = stream.read(&mut chunk).await.ok().filter(|length| *length > 0)?;
        // It is fine if no listener has connected yet.
        let _ = audio.send(chunk[..length].to_vec());
    }
}

#[tokio::test]
async fn encoder_fails_over_and_listener_measures_the_loss() {
    for form in [AudioFormat::Mp3, AudioFormat::Opus] {
        let (audio, _) = broadcast::channel(1_000);
        let (mut nodes, mut deaths) = (Vec::new(), Vec::new());
        for _ in 0..3 {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            nodes.push(listener.local_addr().unwrap());
            deaths.push(CancellationToken::new());
            tokio::spawn(fake_server(listener, audio.clone(), deaths[deaths.len() - 1].clone()));
        }
        let sound = AudioLoop::new(form);
        let stats = ListenerStats::new(Tally::new(sound.clone()));
        let listening = tokio::spawn(listen(vec![nodes[2]], "/demo".into(), stats.clone()));
        let began = Instant::now();
        let until = |time: Duration| {
            let stats = stats.clone();
            async move {
                while stats.counts().0.heard < time {
                    assert!(began.elapsed() < Duration::from_secs(20), "{:?}", stats.counts());
                    sleep(Duration::from_millis(20)).await;
                }
            }
        };
        let progress = Arc::new(Progress::default());
        let login = ("source".into(), "secret".into());
        let encoder = Encoder { sound, mount: "/demo".into(), login, nodes, progress: progress.clone() };
        let encoding = tokio::spawn(encoder.run());

        let half = Duration::from_millis(500);
        until(half).await;
        let (before, connections) = stats.counts();
        let none = Duration::ZERO;
        assert_eq!((before.lost, before.repeated, connections), (none, none, 1), "{before:?}");
        // The encoder must send in real time, at most one batch ahead.
        assert!(before.heard < began.elapsed() + half, "{:?} in {:?}", before.heard, began.elapsed());

        deaths[0].cancel();
        until(before.heard + half).await;
        let (after, connections) = stats.counts();
        assert_eq!((after.repeated, connections), (none, 1), "{after:?}");
        assert!(after.lost <= half, "only audio in transit is lost: {after:?}");
        assert_eq!(progress.connections.load(Ordering::Relaxed), 2);
        encoding.abort();
        listening.abort();
    }
}
