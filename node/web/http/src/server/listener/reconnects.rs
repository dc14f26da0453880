//! Detects VLC's automatic reconnect after a format change. When a stream that has a name ends, VLC reconnects and
//! feeds the new data to its old decoder, so it would stutter forever. The server therefore rejects the reconnect, and
//! VLC moves to the next entry of its playlist.
//!
//! On a fresh start VLC sends two requests, the first without `Icy-MetaData`. On a reconnect it sends one, with that
//! header.

use std::{collections::HashMap, net::IpAddr, time::Duration};

use autoradio_machine::MountName;
use tokio::time::Instant;

/// How long the node remembers that it disconnected a VLC player. VLC reconnects only after playing its buffer, which
/// holds a burst of at most 30 s.
const ENTRY_TTL: Duration = Duration::from_secs(40);
/// The maximum number of remembered disconnects: five times the number of listeners that a node is designed for.
const ENTRIES_MAX: usize = 100_000;

/// The addresses of recently disconnected VLC players.
#[derive(Default)]
pub(crate) struct Reconnects {
    known: HashMap<(MountName, IpAddr), Disconnect>,
    swept_at: Option<Instant>,
}

struct Disconnect {
    at: Instant,
    /// The number of VLC players at this address that have started a new playback and have not yet sent their second
    /// request.
    fresh_starts: u32,
}

fn is_vlc(user_agent: &str) -> bool {
    user_agent.contains("VLC/")
}

impl Reconnects {
    /// Records that a listener was disconnected because the format changed.
    pub(crate) fn record_disconnect(&mut self, mount: &MountName, ip: IpAddr, user_agent: &str, now: Instant) {
        self.expire(now);
        if is_vlc(user_agent) && self.known.len() < ENTRIES_MAX {
            self.known
                .entry((mount.clone(), ip.to_canonical()))
                .or_insert(Disconnect { at: now, fresh_starts: 0 })
                .at = now;
            self.swept_at.get_or_insert(now);
        }
    }

    /// Records a request, and returns whether it comes from a VLC that still has its old decoder.
    pub(crate) fn is_stale(
        &mut self,
        mount: &MountName,
        ip: IpAddr,
        user_agent: &str,
        wants_titles: bool,
        now: Instant,
    ) -> bool {
        self.expire(now);
        let known = is_vlc(user_agent).then(|| self.known.get_mut(&(mount.clone(), ip.to_canonical()))).flatten();
        let Some(entry) = known.filter(|it| now < it.at + ENTRY_TTL) else { return false };
        let is_stale = wants_titles && entry.fresh_starts == 0;
        entry.fresh_starts = entry.fresh_starts.saturating_add_signed(if wants_titles { -1 } else { 1 });
        is_stale
    }

    fn expire(&mut self, now: Instant) {
        if self.swept_at.is_some_and(|at| now >= at + ENTRY_TTL) {
            self.known.retain(|_, it| now < it.at + ENTRY_TTL);
            self.known.shrink_to_fit();
            self.swept_at = (!self.known.is_empty()).then_some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_automatic_vlc_reconnects_are_rejected() {
        const VLC: &str = "VLC/3.0.24 LibVLC/3.0.24";
        let (mut reconnects, began, mount) = (Reconnects::default(), Instant::now(), MountName::parse("/a").unwrap());
        let [home, other] = [1, 2].map(|n| IpAddr::from([192, 0, 2, n]));
        reconnects.record_disconnect(&mount, home, VLC, began);
        reconnects.record_disconnect(&mount, other, "Mozilla/5.0", began);
        for (what, after_s, ip, agent, wants_titles, is_stale) in [
            ("automatic reconnect", 5, home, VLC, true, true),
            ("another player", 5, home, "mpv", true, false),
            ("another address", 5, other, VLC, true, false),
            ("fresh start, first request", 6, home, VLC, false, false),
            ("fresh start, second request", 6, home, VLC, true, false),
            ("a second VLC reconnects", 7, home, VLC, true, true),
            ("a third, with an IPv4-mapped address", 7, "::ffff:192.0.2.1".parse().unwrap(), VLC, true, true),
            ("the second VLC starts afresh", 8, home, VLC, false, false),
            ("its second request is late", 17, home, VLC, true, false),
            ("reconnect after the entry has expired", 40, home, VLC, true, false),
        ] {
            let now = began + Duration::from_secs(after_s);
            assert_eq!(reconnects.is_stale(&mount, ip, agent, wants_titles, now), is_stale, "{what}");
        }
        assert!(reconnects.known.is_empty());
    }
}
