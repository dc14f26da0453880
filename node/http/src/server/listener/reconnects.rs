//! VLC connects again by itself when a stream with a name ends, and feeds what comes to the decoder that it had. Where it was let go since
//! that decoder cannot follow, it would stutter for good. So that one request is refused: its playlist then goes on.
//!
//! When it begins anew it asks twice, first without `Icy-MetaData`. When it connects again it asks once, with it.

use std::{collections::HashMap, net::IpAddr, time::Duration};

use autoradio_machine::MountName;
use tokio::time::Instant;

/// It notices the end when it has played what it holds: a burst, which is 30 s at most.
const KNOWN_FOR: Duration = Duration::from_secs(40);
/// Five times the listeners that a node is made for.
const ENTRIES_MAX: usize = 100_000;

/// The addresses from which a VLC was let go lately.
#[derive(Default)]
pub(crate) struct Reconnects {
    known: HashMap<(MountName, IpAddr), LetGo>,
    swept_at: Option<Instant>,
}

struct LetGo {
    at: Instant,
    /// How many VLCs there have begun anew, and are yet to make their second request.
    begun_anew: u32,
}

fn is_vlc(user_agent: &str) -> bool {
    user_agent.contains("VLC/")
}

impl Reconnects {
    /// A listener was let go, since the stream has become another.
    pub(crate) fn let_go(&mut self, mount: &MountName, ip: IpAddr, user_agent: &str, now: Instant) {
        self.forget(now);
        if is_vlc(user_agent) && self.known.len() < ENTRIES_MAX {
            self.known.entry((mount.clone(), ip.to_canonical())).or_insert(LetGo { at: now, begun_anew: 0 }).at = now;
            self.swept_at.get_or_insert(now);
        }
    }

    /// Takes note of a request; whether it is that of a decoder which cannot follow.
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
            ("it goes on by itself", 5, home, VLC, true, true),
            ("another player", 5, home, "mpv", true, false),
            ("another address", 5, other, VLC, true, false),
            ("it begins anew", 6, home, VLC, false, false),
            ("and asks for titles", 6, home, VLC, true, false),
            ("a second one there goes on by itself", 7, home, VLC, true, true),
            ("and a third, by a proxy that says IPv6", 7, "::ffff:192.0.2.1".parse().unwrap(), VLC, true, true),
            ("the second begins anew", 8, home, VLC, false, false),
            ("and was long in being answered", 17, home, VLC, true, false),
            ("much later, when its line broke", 40, home, VLC, true, false),
        ] {
            let now = began + Duration::from_secs(after_s);
            assert_eq!(it.is_stale(&mount, ip, agent, wants_titles, now), is_stale, "{what}");
        }
        assert!(it.known.is_empty());
    }
}
