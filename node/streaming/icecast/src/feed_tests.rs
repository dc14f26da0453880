//! Tests the feed against a mock Icecast. `live_tests` uses the real program.

use std::sync::{Arc, Mutex};

use tokio::{net::TcpListener, sync::mpsc};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(10);

/// A log that the test fills.
pub(crate) struct TestTap {
    pub(crate) content_types: Vec<&'static str>,
    pub(crate) next: mpsc::Receiver<FeedItem>,
}

#[async_trait::async_trait]
impl Tap for TestTap {
    async fn begin(&mut self) -> Option<StreamStart> {
        if self.next.is_closed() && self.next.is_empty() {
            return None;
        }
        let content_type = (*self.content_types.first()?).to_owned();
        let ice = vec![("name".into(), "Test".into())];
        Some(StreamStart { content_type, ice, title: "first".into() })
    }

    async fn next(&mut self) -> FeedItem {
        let next = self.next.recv().await.unwrap_or(FeedItem::End);
        if next == FeedItem::NewType {
            self.content_types.remove(0);
        }
        next
    }
}

/// The bytes that the mock received, one entry per connection.
#[derive(Clone, Default)]
struct RequestLog(Arc<Mutex<Vec<String>>>);

impl RequestLog {
    async fn until(&self, what: &str, mut test: impl FnMut(&[String]) -> bool) {
        let began = Instant::now();
        while !test(&self.0.lock().unwrap()) {
            assert!(began.elapsed() < TIMEOUT, "timed out waiting for {what}: {:#?}", self.0.lock().unwrap());
            sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Accepts sources and title updates. Closes a source connection when it receives "hang up".
async fn mock_icecast(listener: TcpListener, requests: RequestLog) {
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let requests = requests.clone();
        tokio::spawn(async move {
            let index = {
                let mut all = requests.0.lock().unwrap();
                all.push(String::new());
                all.len() - 1
            };
            let (mut chunk, mut answered) = ([0; 4_096], false);
            while let Ok(length @ 1..) = stream.read(&mut chunk).await {
                let text = {
                    let mut all = requests.0.lock().unwrap();
                    all[index].push_str(&String::from_utf8_lossy(&chunk[..length]));
                    all[index].clone()
                };
                if !answered && text.contains("\r\n\r\n") {
                    answered = true;
                    stream.write_all(b"HTTP/1.0 200 OK\r\n\r\n").await.unwrap();
                }
                if text.contains("hang up") || text.starts_with("GET") {
                    return;
                }
            }
            requests.0.lock().unwrap()[index].push_str("<closed>");
        });
    }
}

fn audio(text: &'static str) -> FeedItem {
    FeedItem::Audio(vec![Bytes::from_static(text.as_bytes())])
}

#[tokio::test]
async fn feed_reconnects_after_a_disconnect_or_a_new_type() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let requests = RequestLog::default();
    let server = tokio::spawn(mock_icecast(listener, requests.clone()));
    let (log, next) = mpsc::channel(16);
    let tap = TestTap { content_types: vec!["audio/mpeg", "application/ogg"], next };
    let connections = Counter::default();
    let target = Target::new(address, Secrets::random().unwrap(), connections.clone());
    let stop = CancellationToken::new();
    let task = tokio::spawn(feed("/live".into(), tap, target, stop.clone()));

    log.send(audio("one ")).await.unwrap();
    requests.until("the source", |all| all.iter().any(|c| c.starts_with("SOURCE /live ") && c.ends_with("one "))).await;
    requests
        .until("its title", |all| all.iter().any(|c| c.starts_with("GET /admin/metadata?") && c.contains("song=first")))
        .await;
    log.send(FeedItem::Title("second".into())).await.unwrap();
    requests.until("the next title", |all| all.iter().any(|c| c.contains("song=second"))).await;
    log.send(audio("hang up")).await.unwrap();
    requests.until("a new connection", |all| all.iter().filter(|c| c.starts_with("SOURCE")).count() == 2).await;
    log.send(audio("two ")).await.unwrap();
    requests.until("more", |all| all.iter().any(|c| c.ends_with("two "))).await;
    log.send(FeedItem::NewType).await.unwrap();
    log.send(audio("three")).await.unwrap();
    requests
        .until("the other type", |all| {
            all.iter().any(|c| c.contains("Content-Type: application/ogg\r\n") && c.ends_with("\r\n\r\nthree"))
        })
        .await;
    requests.until("the old connection to close", |all| all.iter().any(|c| c.ends_with("two <closed>"))).await;
    log.send(FeedItem::Title("in the stream".into())).await.unwrap();
    drop(log);
    timeout(TIMEOUT, task).await.expect("the feed ends when the log ends").unwrap();
    let last = requests.0.lock().unwrap().pop().unwrap();
    assert!(last.contains("application/ogg"), "Ogg has its own titles, so no request follows its source: {last}");
    assert_eq!(connections.get(), 3);
    server.abort();
}

#[tokio::test]
async fn feed_stops_while_icecast_is_down() {
    let (_log, next) = mpsc::channel(1);
    let tap = TestTap { content_types: vec!["audio/mpeg"], next };
    let closed = autoradio_launcher::free_addr();
    let target = Target::new(closed, Secrets::random().unwrap(), Counter::default());
    let stop = CancellationToken::new();
    let task = tokio::spawn(feed("/live".into(), tap, target, stop.clone()));
    sleep(Duration::from_millis(50)).await;
    stop.cancel();
    timeout(TIMEOUT, task).await.expect("the feed stops").unwrap();
}
