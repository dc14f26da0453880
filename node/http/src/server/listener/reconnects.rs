//! VLC reconnects automatically when a named stream ends, and feeds the new data to its old decoder. After a format
//! change it would stutter forever. So the server rejects that one request, and VLC moves on in its playlist.
//!
//! On a fresh start VLC sends two requests, the first without `Icy-MetaData`. On a reconnect it sends one, with that
//! header.

use std::{collections::HashMap, net::IpAddr, time::Duration};

use autoradio_machine::MountName;
use tokio::time::Instant;

/// VLC notices the disconnect after playing its buffer, which holds a burst of at most 30 s.
const KNOWN_FOR: Duration = Duration::from_secs(40);
/// Five times the number of listeners that a node is designed for.
const ENTRIES_MAX: usize = 100_000;

/// The addresses at which a VLC was recently disconnected.
#[derive(Default)]
pub(crate) struct Reconnects {
    known: HashMap<(MountName, IpAddr), LetGo>,
    swept_at: Option<Instant>,
}

struct LetGo {
    at: Instant,
    /// The number of VLCs at this address that have started afresh and not yet sent their second request.
    begun_anew: u32,
}

fn is_vlc(user_agent: &str) -> bool {
    user_agent.contains("VLC/")
}

impl Reconnects {
    /// Records that a listener was disconnected because the format changed.
    pub(crate) fn let_go(&mut self, mount: &MountName, ip: IpAddr, user_agent: &str, now: Instant) {
        self.forget(now);
        if is_vlc(user_agent) && self.known.len() < ENTRIES_MAX {
            self.known.entry((mount.clone(), ip.to_canonical())).or_insert(LetGo { at: now, begun_anew: 0 }).at = now;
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
        self.forget(now);
        let known = is_vlc(user_agent).then(|| self.known.get_mut(&(mount.clone(), ip.to_canonical()))).flatten();
        let Some(it) = known.filter(|it| now < it.at + KNOWN_FOR) else { return false };
        let is_stale = wants_titles && it.begun_anew == 0;
        it.begun_anew = it.begun_anew.saturating_add_signed(if wants_titles { -1 } else { 1 });
        is_stale
    }

    fn forget(&mut self, now: Instant) {
        if self.swept_at.is_some_and(|at| now >= at + KNOWN_FOR) {
            self.known.retain(|_, it| now < it.at + KNOWN_FOR);
            self.known.shrink_to_fit();
            self.swept_at = Some(now).filter(|_| !self.known.is_empty());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_request_of_a_vlc_that_goes_on_by_itself_is_refused() {
        const VLC: &str = "VLC/3.0.24 LibVLC/3.0.24";
        let (mut it, began, mount) = (Reconnects::default(), Instant::now(), MountName::parse("/a").unwrap());
        let [home, other] = [1, 2].map(|n| IpAddr::from([192, 0, 2, n]));
        it.let_go(&mount, home, VLC, began);
        it.let_go(&mount, other, "Mozilla/5.0", began);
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
            assert_eq!(it.is_stale(&mount, ip, agent, wants_titles, now), is_stale, "{what}");
        }
        assert!(it.known.is_empty());
    }
}

//~ KNOWN_FOR>ENTRY_TTL LetGo>Disconnect let_go>record_disconnect begun_anew>fresh_starts forget>expire it#0>entry it#8>reconnects only_the_request_of_a_vlc_that_goes_on_by_itself_is_refused>only_automatic_vlc_reconnects_are_rejected
