//! An HLS player. It downloads each segment once, plays in real time, and moves to the next node when a request fails.

use std::{
    collections::{BTreeMap, VecDeque},
    net::SocketAddrV4,
};

use super::{
    listener::{Sequence, Symptom},
    split_response, status_of,
};
use crate::machine::{
    Machines,
    links::{FIRST_CLIENT, Host, ip},
    tcp::SocketId,
};

/// As `docs/reference/video.md` recommends for hls.js.
const REQUEST_TIMEOUT_MS: u64 = 4_000;
/// Half of the target duration.
const RELOAD_AFTER_MS: u64 = 3_000;
const RETRY_AFTER_MS: u64 = 300;
/// The player starts this many segments before the end of its first playlist.
const START_FROM_END: usize = 3;

/// A segment in a playlist.
#[derive(Debug, PartialEq, Eq)]
struct Entry {
    number: u64,
    length_ms: u64,
    uri: String,
}

/// Returns `None` unless the text is a media playlist.
fn parse_playlist(text: &str) -> Option<Vec<Entry>> {
    let first: u64 = text.lines().find_map(|line| line.strip_prefix("#EXT-X-MEDIA-SEQUENCE:"))?.parse().ok()?;
    let lengths = text.lines().filter_map(|line| line.strip_prefix("#EXTINF:")?.strip_suffix(','));
    let uris = text.lines().filter(|line| !line.starts_with('#'));
    let entry = |(number, (length_s, uri)): (u64, (&str, &str))| {
        Some(Entry { number, length_ms: (length_s.parse::<f64>().ok()? * 1e3).round() as u64, uri: uri.into() })
    };
    (first..).zip(lengths.zip(uris)).map(entry).collect()
}

struct Request {
    socket: SocketId,
    deadline_ms: u64,
    response: Vec<u8>,
}

/// One session.
pub(crate) struct HlsPlayer {
    pub(crate) name: String,
    /// The mount's index in the plan.
    pub(crate) mount: usize,
    path: String,
    /// Differs between sessions, because the nodes recognize a player by it.
    pub(crate) agent: String,
    pub(crate) node: Host,
    /// When it last left each node.
    pub(crate) left_ms: BTreeMap<Host, u64>,
    node_count: Host,
    /// Fetches the first entry of `queue`, or the playlist if there is none.
    request: Option<Request>,
    queue: VecDeque<Entry>,
    reload_at_ms: u64,
    /// The number of the next segment, and when the buffer runs empty. `None` before the first segment.
    progress: Option<(u64, u64)>,
    /// The number of the last marked frame before the first missing segment.
    pub(crate) received_until: Option<u64>,
    /// The marked frames of its segments.
    pub(crate) sequence: Sequence,
}

impl HlsPlayer {
    pub(crate) fn new((mount, path): (usize, &str), node: Host, node_count: Host, now_ms: u64) -> Self {
        let (name, path, (request, queue, reload_at_ms, progress)) =
            (format!("hls{node}{path}"), path.into(), Default::default());
        Self {
            agent: format!("{name} {now_ms}"),
            name,
            mount,
            path,
            node,
            left_ms: BTreeMap::new(),
            node_count,
            request,
            queue,
            reload_at_ms,
            progress,
            received_until: None,
            sequence: Sequence::default(),
        }
    }

    pub(crate) fn disconnect(&mut self, machines: &mut Machines) {
        self.request.take().into_iter().for_each(|request| machines.tcp.close(request.socket));
    }

    /// Does what is due. After a symptom, the session must end.
    pub(crate) fn step(&mut self, machines: &mut Machines) -> Result<(), Symptom> {
        let now_ms = machines.now_ms();
        if let Some((_, dry_at_ms)) = self.progress.filter(|(_, dry_at_ms)| *dry_at_ms < now_ms) {
            return Err(Symptom::Dry(now_ms - dry_at_ms));
        }
        if let Some(request) = &mut self.request {
            let (bytes, is_open) = machines.tcp.read(request.socket);
            request.response.extend(bytes);
            if is_open && now_ms < request.deadline_ms {
                return Ok(());
            }
            let response = if is_open { Vec::new() } else { std::mem::take(&mut request.response) };
            self.disconnect(machines);
            self.receive(machines, &response)?;
        }
        let target = match self.queue.front() {
            Some(entry) => format!("/{}", entry.uri),
            None if now_ms >= self.reload_at_ms => format!("{}.m3u8", self.path),
            None => return Ok(()),
        };
        let socket = machines.tcp.connect(FIRST_CLIENT, SocketAddrV4::new(ip(self.node), 80));
        machines.tcp.write(socket, format!("GET {target} HTTP/1.0\r\nUser-Agent: {}\r\n\r\n", self.agent).into_bytes());
        self.request = Some(Request { socket, deadline_ms: now_ms + REQUEST_TIMEOUT_MS, response: Vec::new() });
        Ok(())
    }

    fn receive(&mut self, machines: &mut Machines, response: &[u8]) -> Result<(), Symptom> {
        let (now_ms, (head, body)) = (machines.now_ms(), split_response(response).unwrap_or_default());
        machines.trace.add_to_digest((now_ms, body));
        match (status_of(&head), self.queue.pop_front()) {
            (200, Some(Entry { number, length_ms, .. })) => {
                let (due, dry_at_ms) = self.progress.unwrap_or((number, now_ms));
                let buffered_ms = dry_at_ms + length_ms - now_ms;
                machines
                    .note(&self.name, format_args!("gets {number} of {length_ms} ms, with {buffered_ms} ms buffered"));
                for mark in crate::media::marks(body) {
                    self.sequence.push(Some(mark));
                    if number == due {
                        self.received_until = Some(mark.1);
                    }
                }
                self.progress = Some((number + 1, now_ms + buffered_ms));
                return if number == due { Ok(()) } else { Err(Symptom::Skipped(number - due)) };
            }
            (200, None) => {
                let text = String::from_utf8_lossy(body);
                let entries = parse_playlist(&text).ok_or_else(|| Symptom::Undecodable(text.into()))?;
                let start = entries.get(entries.len().saturating_sub(START_FROM_END)).map_or(0, |entry| entry.number);
                let due = self.progress.map_or(start, |(due, _)| due);
                self.queue.extend(entries.into_iter().filter(|entry| entry.number >= due));
                self.reload_at_ms = now_ms + RELOAD_AFTER_MS;
            }
            (404, Some(_)) => return Err(Symptom::Rejected(404)),
            (status, _) => {
                machines.note(&self.name, format_args!("leaves n{} after status {status}", self.node));
                self.queue.clear();
                self.left_ms.insert(self.node, now_ms);
                (self.node, self.reload_at_ms) = (self.node % self.node_count + 1, now_ms + RETRY_AFTER_MS);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_are_numbered_from_the_media_sequence() {
        let text = "#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:7\n#EXTINF:6.012000,\na/7.mp3?v=1\n#EXTINF:1.200000,\na/8.mp3?v=2\n";
        let entry = |number, length_ms, uri: &str| Entry { number, length_ms, uri: uri.into() };
        assert_eq!(parse_playlist(text), Some(vec![entry(7, 6_012, "a/7.mp3?v=1"), entry(8, 1_200, "a/8.mp3?v=2")]));
        assert_eq!(parse_playlist("#EXTM3U\n"), None);
    }
}
