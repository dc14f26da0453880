//! Many listeners at once, and idle connections that use up the connection limit.

use super::*;

/// The HTTP server's connection limit.
const CONNECTIONS_MAX: usize = 2_048 + LISTENERS as usize;
const LISTENERS: u32 = 4;
/// How long the HTTP server keeps a connection that sends no complete request.
const HEAD_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(15);

async fn crowded() -> Cluster {
    Cluster::start_with(1, |_, config| config.max_clients = LISTENERS).await
}

/// Regression test: 3,048 idle connections blocked port 80 for everyone.
#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_do_not_block_sources_or_listeners() {
    let cluster = crowded().await;
    let context = cluster.context(0);
    let (_, mut sender) = start_live(context, b"one;").await;
    let (mut first, _) = listener(context, "/live", "").await;
    let (mut idle, began) = (Vec::new(), std::time::Instant::now());
    for number in 0..CONNECTIONS_MAX + 100 {
        let mut stream = TcpStream::connect(http_addr(context)).await.expect("the HTTP port is open");
        // Half of the connections send an incomplete request.
        if number % 2 == 0 {
            stream.write_all(b"GET /live HTTP/1.1\r\n").await.expect("it is taken");
        }
        idle.push(stream);
    }
    let (mut second, _) = listener(context, "/live", "").await;
    let other = create(context, "/other", MountSettings::default()).await;
    source(context, &other, "/other", "").await;
    assert!(began.elapsed() < HEAD_TIMEOUT, "served only after idle connections timed out: {:?}", began.elapsed());
    // Existing connections are not evicted.
    assert_eq!(read_to(&mut first, ";").await, "one;");
    assert_eq!(read_to(&mut second, ";").await, "one;");
    sender.write_all(b"two;").await.unwrap();
    assert_eq!(read_to(&mut first, ";").await, "two;");
    drop(idle);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listener_over_the_limit_is_refused_with_the_reason() {
    let cluster = crowded().await;
    let context = cluster.context(0);
    let (_, _sender) = start_live(context, b"one;").await;
    let mut listeners = Vec::new();
    for _ in 0..LISTENERS {
        let (stream, head) = listener(context, "/live", "").await;
        assert!(head.starts_with("HTTP/1.0 200 OK"), "{head}");
        listeners.push(stream);
    }
    let refused = round_trip(context, "GET /live HTTP/1.0\r\n\r\n").await;
    assert!(refused.starts_with("HTTP/1.0 503 ") && refused.contains("reached its listener limit"), "{refused}");
    drop(listeners.pop());
    eventually("a place comes back", async || {
        let (_, head) = listener(context, "/live", "").await;
        head.starts_with("HTTP/1.0 200 OK").then_some(())
    })
    .await;
    cluster.shutdown().await;
}

/// A plain listener is served without a task of its own. A listener that sends data gets a task briefly, and must still
/// receive every byte once.
#[tokio::test(flavor = "multi_thread")]
async fn plain_listeners_need_no_tasks_and_get_every_byte_once() {
    const MANY: usize = 300;
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (_, mut sender) = start_live(context, b"one;").await;
    let (before, mut listeners) = (context.http.tasks.len(), Vec::new());
    for _ in 0..MANY {
        listeners.push(listener(context, "/live", "").await.0);
    }
    for (sent, heard) in [("two;", "one;two;"), ("three;", "three;")] {
        eventually("they are rows", async || (context.http.tasks.len() < before + MANY / 10).then_some(())).await;
        for stream in listeners.iter_mut().step_by(2) {
            stream.write_all(b"\r\n").await.unwrap();
        }
        // A listener that has sent something gets a task, and becomes a row again only with the next chunk.
        eventually("half have tasks", async || (context.http.tasks.len() > before + MANY / 2 - 10).then_some(())).await;
        sender.write_all(sent.as_bytes()).await.unwrap();
        for stream in &mut listeners {
            assert_eq!(read_to(stream, sent).await, heard);
        }
    }
    drop(listeners);
    eventually("all have gone", async || (context.metrics.http.listeners.get() == 0).then_some(())).await;
    cluster.shutdown().await;
}
