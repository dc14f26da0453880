//! The cache of responses that handlers have marked as [`SharedResponse`](crate::SharedResponse).

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use autoradio_icy::{forwarded::Client, head::RequestHead, response_heads::Response};

/// The cache's size. Clients choose the host in the key, so the number of keys has no other bound.
const BYTES_MAX: usize = 8 << 20;
/// The minimum interval between two scans for expired entries.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

struct Entry {
    expires: Instant,
    response: Arc<Response>,
    bytes: usize,
}

#[derive(Default)]
struct Table {
    entries: HashMap<String, Entry>,
    bytes: usize,
    last_sweep: Option<Instant>,
}

/// Responses that many clients share. While the cache is full, new responses are not stored.
#[derive(Default)]
pub(super) struct SharedResponses(Mutex<Table>);

impl SharedResponses {
    /// Returns the unexpired response for a request, or 304 if the client already has it.
    pub(super) fn get(&self, client: &Client, head: &RequestHead, now: Instant) -> Option<Arc<Response>> {
        let key = key(client, head)?;
        let response = self.table().entries.get(&key).filter(|entry| now < entry.expires)?.response.clone();
        let is_known = |known: &str| response.headers.iter().any(|(name, value)| name == "etag" && value == known);
        Some(if head.header("if-none-match").is_some_and(is_known) { not_modified(&response) } else { response })
    }

    pub(super) fn insert(
        &self,
        client: &Client,
        head: &RequestHead,
        response: Arc<Response>,
        now: Instant,
        max_age: Duration,
    ) {
        if let Some(key) = key(client, head).filter(|_| response.status == 200) {
            let entry = Entry { expires: now + max_age, bytes: key.len() + response.http1_len(), response };
            self.table().insert(key, entry, now);
        }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Table {
    fn insert(&mut self, key: String, entry: Entry, now: Instant) {
        if self.last_sweep.is_none_or(|at| now >= at + SWEEP_INTERVAL) {
            self.entries.retain(|_, entry| now < entry.expires);
            self.bytes = self.entries.values().map(|entry| entry.bytes).sum();
            self.last_sweep = Some(now);
        }
        self.bytes -= self.entries.remove(&key).map_or(0, |old| old.bytes);
        if self.bytes + entry.bytes <= BYTES_MAX {
            self.bytes += entry.bytes;
            self.entries.insert(key, entry);
        }
    }
}

fn key(client: &Client, head: &RequestHead) -> Option<String> {
    let path = head.target.split('?').next().filter(|_| head.method == "GET")?;
    let host = client.host.as_deref().unwrap_or_default();
    Some([client.scheme(), host, head.header("accept-encoding").unwrap_or_default(), path].join("\n"))
}

fn not_modified(response: &Response) -> Arc<Response> {
    let describes_body = |name: &str| matches!(name, "content-length" | "content-type" | "content-encoding");
    let headers = response.headers.iter().filter(|(name, _)| !describes_body(name)).cloned().collect();
    Arc::new(Response { version: response.version, status: 304, phrase: "Not Modified", headers, body: Vec::new() })
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};

    use super::*;

    const MAX_AGE: Duration = Duration::from_secs(2);

    fn request(text: &str) -> (Client, RequestHead) {
        let text = format!("{text}||").replace('|', "\r\n");
        let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
        (Client::at(([192, 0, 2, 1], 9).into()).with_head(&head, &[]), head)
    }

    fn insert(shared: &SharedResponses, text: &str, now: Instant) {
        let (client, head) = request(text);
        let mut response = Response { body: vec![0; 200_000], ..Response::new(200, "OK") };
        response.add_header("etag", "\"1\"");
        shared.insert(&client, &head, Arc::new(response), now, MAX_AGE);
    }

    fn status(shared: &SharedResponses, text: &str, now: Instant) -> Option<u16> {
        let (client, head) = request(text);
        shared.get(&client, &head, now).map(|response| response.status)
    }

    #[test]
    fn response_is_shared_by_equivalent_requests_until_it_expires() {
        let (shared, now) = (SharedResponses::default(), Instant::now());
        insert(&shared, "GET /a HTTP/1.1|Host: x", now);
        for (text, expected) in [
            ("GET /a?_=17 HTTP/1.1|Host: x", Some(200)),
            ("GET /a HTTP/1.1|Host: x|If-None-Match: \"1\"", Some(304)),
            ("GET /a HTTP/1.1|Host: x|If-None-Match: \"0\"", Some(200)),
            ("GET /a HTTP/1.1|Host: y", None),
            ("GET /a HTTP/1.1|Host: x|Accept-Encoding: gzip", None),
            ("HEAD /a HTTP/1.1|Host: x", None),
        ] {
            assert_eq!(status(&shared, text, now), expected, "{text}");
        }
        assert_eq!(status(&shared, "GET /a HTTP/1.1|Host: x", now + MAX_AGE), None);
    }

    #[test]
    fn full_cache_stores_nothing_until_entries_expire() {
        let (shared, now) = (SharedResponses::default(), Instant::now());
        for host in 0..100 {
            insert(&shared, &format!("GET /a HTTP/1.1|Host: h{host}"), now);
        }
        assert_eq!(status(&shared, "GET /a HTTP/1.1|Host: h0", now), Some(200));
        assert_eq!(status(&shared, "GET /a HTTP/1.1|Host: h99", now), None);
        insert(&shared, "GET /a HTTP/1.1|Host: h99", now + MAX_AGE);
        assert_eq!(status(&shared, "GET /a HTTP/1.1|Host: h99", now + MAX_AGE), Some(200));
    }
}
