//! Accounts for one request: updates the metrics, announces listener events, reports the listener to the history and
//! writes the access log line.

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, SystemTime},
};

use autoradio_icy::head::{RequestHead, Version, first_chars};
use autoradio_machine::{MountName, Topic};
use autoradio_text::{redact, sanitize};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Reporter;
use crate::{
    history::{Client, PartGuard, Playhead, Way},
    rules::{Details, Event},
};

/// Header values are truncated to this many characters, because the node stores them for tens of thousands of
/// listeners. A browser's user agent is about half as long.
const FIELD_CHARS_MAX: usize = 256;

/// The record of a request in flight. Dropping it reports the end of the request.
#[derive(Serialize, Deserialize)]
pub struct RequestRecord {
    /// `None` while the request is handed over to the next process.
    #[serde(skip)]
    reporter: Option<Arc<Reporter>>,
    from: IpAddr,
    began: SystemTime,
    /// The request line and the referer, if there is an access log.
    asked: Option<Box<[String; 2]>>,
    user_agent: Arc<str>,
    /// `None` until the response is sent.
    status: Option<u16>,
    sent_bytes: u64,
    listener: Option<(u64, MountName)>,
    /// Not handed over, because only plain streams are.
    #[serde(skip)]
    way: Way,
    #[serde(skip)]
    playhead: Playhead,
    /// The listener's part in the history. The next process begins a part of its own.
    #[serde(skip)]
    part: Option<PartGuard>,
}

impl RequestRecord {
    /// Starts the record of a request from the client at `from`.
    pub fn begin(reporter: &Arc<Reporter>, from: IpAddr, head: &RequestHead) -> Self {
        let asked =
            |_| Box::new([request_line(head), field(&redact::bare_url(head.header("referer").unwrap_or_default()))]);
        let mut visit = Self::begin_session(reporter, from, head.user_agent());
        visit.asked = reporter.access_log.get().map(asked);
        visit
    }

    /// Starts the record of an HLS session. The session gets no access log line, because each of its requests is
    /// logged.
    pub fn begin_session(reporter: &Arc<Reporter>, from: IpAddr, user_agent: &str) -> Self {
        Self {
            reporter: Some(reporter.clone()),
            from,
            began: SystemTime::now(),
            asked: None,
            user_agent: first_chars(user_agent, FIELD_CHARS_MAX).into(),
            status: None,
            sent_bytes: 0,
            listener: None,
            way: Way::Http,
            playhead: Playhead::default(),
            part: None,
        }
    }

    /// Sets the way of listening for the history. Call it before [`Self::start_listening`].
    #[must_use]
    pub fn by(mut self, way: Way) -> Self {
        self.way = way;
        self
    }

    /// Makes the client an HLS listener, like [`Self::by`]. `aired_ms` is when their first segment was on air, if the
    /// mount can be rewound.
    #[must_use]
    pub fn by_hls(mut self, aired_ms: Option<u64>) -> Self {
        let Some((aired_ms, reporter)) = aired_ms.zip(self.reporter.as_ref()) else { return self.by(Way::Hls) };
        self.playhead = Playhead::at(aired_ms, reporter.history.now_ms());
        self.way = self.playhead.way();
        self
    }

    /// The client's `User-Agent`, truncated.
    pub fn user_agent(&self) -> Arc<str> {
        self.user_agent.clone()
    }

    /// Records the response's status and size.
    pub fn record_response(&mut self, status: u16, sent_bytes: u64) {
        (self.status, self.sent_bytes) = (Some(status), sent_bytes);
        let Some(reporter) = &self.reporter else { return };
        reporter.metrics.responses_total.get_or_create(&[("code", status)]).inc();
    }

    /// Records the status and size of a raw HTTP/1 response. `more_bytes` is the number of bytes sent after `response`.
    pub fn record_raw_response(&mut self, response: &[u8], more_bytes: usize) {
        let code = response.split(|byte| *byte == b' ').nth(1);
        if let Some(status) = code.and_then(|code| str::from_utf8(code).ok()?.parse().ok()) {
            self.record_response(status, (response.len() + more_bytes) as u64);
        }
    }

    /// Records that the client starts to receive a mount's audio. A probe does not count as a listener.
    pub fn start_listening(mut self, mount: &MountName, is_probe: bool) -> Self {
        self.record_response(200, 0);
        if !is_probe && let Some(reporter) = &self.reporter {
            reporter.metrics.listener_wait.observe(self.age());
            self.listener = Some((reporter.listener_id(), mount.clone()));
            self.announce(Topic::ListenerIn, Details::default());
            self.begin_part();
        }
        self
    }

    /// Records that the listener was moved to another mount.
    pub fn move_to(&mut self, mount: &MountName) {
        self.announce(Topic::ListenerOut, Details::default());
        self.listener = self.reporter.as_ref().map(|reporter| (reporter.listener_id(), mount.clone()));
        self.announce(Topic::ListenerIn, Details::default());
        self.begin_part();
    }

    /// Ends the listener's part in the history, and begins one on the current mount.
    fn begin_part(&mut self) {
        self.part = None;
        let (Some(reporter), Some((_, mount))) = (&self.reporter, &self.listener) else { return };
        let client = Client { ip: self.from, user_agent: self.user_agent.clone() };
        self.part = Some(reporter.history.listening(mount, reporter.history.now_ms(), client, self.way));
    }

    /// Records that an HLS listener fetched a segment. If no fetch follows, the history ends the session `grace` later.
    /// `aired_ms` is when the segment was on air, if the mount can be rewound.
    pub fn record_fetch(&mut self, bytes: u64, aired_ms: Option<u64>, grace: Duration) {
        let (Some(reporter), Some(part)) = (&self.reporter, &mut self.part) else { return };
        let now_ms = reporter.history.now_ms();
        if aired_ms.is_some_and(|aired_ms| self.playhead.advance(aired_ms, now_ms)) {
            part.set_end(now_ms);
            self.way = self.playhead.way();
            self.begin_part();
        }
        if let Some(part) = &mut self.part {
            part.add_bytes(bytes);
            part.set_end(now_ms.saturating_add(grace.as_millis() as u64));
        }
    }

    /// Records that the client has closed its sending side. It has probably left, but only a failed write proves that.
    pub fn record_half_close(&mut self) {
        self.part.iter_mut().for_each(PartGuard::mark_probable_end);
    }

    /// Counts audio bytes sent to the listener.
    pub fn record_sent(&mut self, bytes: u64) {
        self.sent_bytes += bytes;
        if let Some(part) = &mut self.part {
            part.add_bytes(bytes);
        }
        let Some(reporter) = &self.reporter else { return };
        reporter.metrics.sent_bytes_total.inc_by(bytes);
    }

    /// Marks the request as handed over. The next process reports the end of the request, so this record reports
    /// nothing.
    pub fn hand_over(&mut self) {
        (self.reporter, self.part) = (None, None);
    }

    /// Resumes a record that the previous process handed over.
    pub fn resume(&mut self, reporter: &Arc<Reporter>) {
        self.reporter = Some(reporter.clone());
        self.begin_part();
    }

    fn age(&self) -> Duration {
        self.began.elapsed().unwrap_or_default()
    }

    fn announce(&self, event: Topic, details: Details) {
        let Some(reporter) = &self.reporter else { return };
        let Some((id, mount)) = &self.listener else { return };
        let details = Details {
            mount: Some(mount.to_string()),
            address: Some(reporter.reported_address(self.from).to_string()),
            user_agent: Some(self.user_agent.to_string()),
            ..details
        };
        let node = reporter.node.clone();
        reporter.events.announce(Event { event, id: format!("{id:016x}"), node, details });
    }
}

impl Drop for RequestRecord {
    fn drop(&mut self) {
        let Some(reporter) = &self.reporter else { return };
        let (duration, bytes) = (self.age(), self.sent_bytes);
        if self.listener.is_some() {
            reporter.metrics.listener_session.observe(duration);
            let details =
                Details { duration_s: Some(duration.as_secs()), sent_bytes: Some(bytes), ..Details::default() };
            self.announce(Topic::ListenerOut, details);
        }
        if let (Some(log), Some([request, referer]), Some(status)) =
            (reporter.access_log.get(), self.asked.as_deref(), self.status)
        {
            // Icecast's format: Apache's "combined" format, followed by the duration in seconds.
            let (from, time) =
                (reporter.reported_address(self.from), Timestamp::now().strftime("%d/%b/%Y:%H:%M:%S %z"));
            let (agent, seconds) = (field(&self.user_agent), duration.as_secs());
            log.write(format!(
                "{from} - - [{time}] \"{request}\" {status} {bytes} \"{referer}\" \"{agent}\" {seconds}\n"
            ));
        }
    }
}

fn request_line(head: &RequestHead) -> String {
    let version = match head.version {
        Version::Http10 => "HTTP/1.0",
        Version::Http11 => "HTTP/1.1",
        Version::Ice10 => "ICE/1.0",
    };
    format!("{} {} {version}", field(&head.method), field(&redact::bare_url(&head.path)).replace(' ', "%20"))
}

/// Replaces the characters that could end a quoted field or a log line.
fn field(text: &str) -> String {
    let harmless = |c: char| if sanitize::is_unsafe(c) || matches!(c, '"' | '\\') { '.' } else { c };
    if text.is_empty() { "-".into() } else { text.chars().take(FIELD_CHARS_MAX).map(harmless).collect() }
}
