//! A news agency's HTTP server, with a podcast feed and its episodes. It also has a show's finished file.

use std::net::SocketAddrV4;

use super::{recorder::FORMAT, split_response};
use crate::{
    machine::{
        Machines,
        links::{FIRST_CLIENT, ip},
        tcp::SocketId,
    },
    week::START_WALL_MS,
};

pub(crate) const FEED_URL: &str = "http://127.0.9.100:8080/feed.xml";
/// The address of a finished file that a show can relay.
pub const SHOW_FILE_URL: &str = "http://127.0.9.100:8080/show.mp3";
const PORT: u16 = 8_080;

struct Episode {
    title: &'static str,
    /// In the format of HTTP and RSS.
    date: String,
    wav: Vec<u8>,
}

#[derive(Default)]
pub(crate) struct FeedServer {
    /// Oldest first.
    episodes: Vec<Episode>,
    show_file: Option<Vec<u8>>,
    /// Whether every request gets status 503.
    pub(crate) is_broken: bool,
    /// The open connections, each with the part of its request that has arrived.
    requests: Vec<(SocketId, Vec<u8>)>,
}

fn response(status: &str, headers: &str, body: &[u8]) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status}\r\n{headers}Content-Length: {}\r\nConnection: close\r\n\r\n", body.len());
    [head.as_bytes(), body].concat()
}

impl FeedServer {
    /// `at_ms` is the time since the start of the compressed week.
    pub(crate) fn publish(&mut self, title: &'static str, wav: Vec<u8>, at_ms: u64) {
        let seconds = (START_WALL_MS + at_ms) / 1_000 % 86_400;
        let date = format!("Sun, 28 Mar 2027 {:02}:{:02}:{:02} GMT", seconds / 3_600, seconds / 60 % 60, seconds % 60);
        self.episodes.push(Episode { title, date, wav });
    }

    pub(crate) fn serve_show_file(&mut self, seconds: u64) {
        let mut encoder = FORMAT.encoder(0);
        let frames = (0..FORMAT.frames(seconds * 1_000)).flat_map(|number| encoder.encode('F', number));
        self.show_file = Some(frames.collect());
    }

    /// Responds to the requests that are complete. The port opens with the first file.
    pub(crate) fn step(&mut self, machines: &mut Machines) {
        if self.episodes.is_empty() && self.show_file.is_none() {
            return;
        }
        let waiting = machines.tcp.listening.entry(SocketAddrV4::new(ip(FIRST_CLIENT), PORT)).or_default();
        self.requests.extend(waiting.drain(..).map(|socket| (socket, Vec::new())));
        for (socket, mut request) in std::mem::take(&mut self.requests) {
            let (bytes, is_open) = machines.tcp.read(socket);
            request.extend(bytes);
            match split_response(&request) {
                Some((head, _)) => {
                    let path = head.split(' ').nth(1).unwrap_or_default();
                    let (status, headers, body) = self.respond(path, &head);
                    machines.note("feed", format_args!("{path}: {status}"));
                    machines.tcp.write(socket, response(status, &headers, &body));
                    machines.tcp.close(socket);
                }
                None if is_open => self.requests.push((socket, request)),
                None => machines.tcp.close(socket),
            }
        }
    }

    /// Returns the status, the headers and the body.
    fn respond(&self, path: &str, head: &str) -> (&'static str, String, Vec<u8>) {
        let number = path.strip_prefix('/').and_then(|name| name.strip_suffix(".wav")?.parse::<usize>().ok());
        let (content_type, etag, body) = match number.and_then(|number| self.episodes.get(number)) {
            _ if self.is_broken => return ("503 Service Unavailable", String::new(), Vec::new()),
            Some(episode) => ("audio/wav", format!("\"{path}\""), episode.wav.clone()),
            None if path == "/feed.xml" => {
                ("application/rss+xml", format!("\"feed-{}\"", self.episodes.len()), self.feed().into_bytes())
            }
            None => match &self.show_file {
                Some(file) if path == "/show.mp3" => (FORMAT.content_type(), "\"show\"".into(), file.clone()),
                _ => return ("404 Not Found", String::new(), Vec::new()),
            },
        };
        let headers = format!("Content-Type: {content_type}\r\nETag: {etag}\r\n");
        if head.to_ascii_lowercase().contains(&format!("if-none-match: {etag}")) {
            return ("304 Not Modified", headers, Vec::new());
        }
        ("200 OK", headers, body)
    }

    fn feed(&self) -> String {
        let mut feed = String::from("<?xml version=\"1.0\"?>\n<rss version=\"2.0\"><channel><title>News</title>");
        for (number, Episode { title, date, wav }) in self.episodes.iter().enumerate().rev() {
            let (url, bytes) = (format!("http://{}:{PORT}/{number}.wav", ip(FIRST_CLIENT)), wav.len());
            feed += &format!(
                "<item><title>{title}</title><guid>{url}</guid><pubDate>{date}</pubDate>\
                 <enclosure url=\"{url}\" length=\"{bytes}\" type=\"audio/wav\"/></item>"
            );
        }
        feed + "</channel></rss>\n"
    }
}
