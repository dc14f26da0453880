//! The kinds of source, the rules of each, and the order in which sources go on air.

/// The priority of a fallback and of playout, which yield to every source.
pub const FALLBACK_PRIORITY: i32 = i32::MIN;
/// The priority of a relay, which yields to every source but outranks a fallback.
pub const RELAY_PRIORITY: i32 = FALLBACK_PRIORITY + 1;
/// The priority of a transcoder: lower than that of any encoder, and higher than that of relays and fallbacks.
pub const TRANSCODER_PRIORITY: i32 = RELAY_PRIORITY + 1;

/// The kind of source that holds a claim. The stored claim encodes it in its priority and its user agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OriginKind {
    /// A program that has logged in: the mount's own encoder, a DJ, or `radioctl send`.
    Encoder,
    /// The node's transcoder.
    Transcoder,
    /// A relay of another station.
    Relay,
    /// The mount's playlists, or the music or file of a show.
    Playout,
    /// A fallback: another mount, a file or silence.
    Fallback,
}

/// How a kind of source is treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KindRules {
    /// It plays only because the mount has no source. It does not contest a claim, and causes no event.
    pub is_stand_in: bool,
    /// It sends in real time on a connection that it opened. The node must therefore keep that connection: when the
    /// source loses the mount to its equal, and through a restart. An operator's takeover can raise its priority.
    pub stays_connected: bool,
    /// The node fetches or makes the audio, and has its own rules for a stall.
    pub is_pulled: bool,
    /// The audio that a dead node had not replicated is sent again.
    pub resends: bool,
    /// It can play the content of a show.
    pub plays_shows: bool,
    /// `convert-sources` applies to it. A transcoder's format is a setting, so a change to it must take effect.
    pub is_converted: bool,
    /// How long it may send nothing before it is disconnected.
    pub idle_timeout: IdleTimeout,
}

/// How long a source may send nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdleTimeout {
    /// The mount's `source-timeout`, or else a long time.
    Long,
    /// The mount's `source-timeout`, or else a short time, because the node can connect again.
    Short,
    /// A long time, whatever the setting. A transcoder sends nothing while its input has no source.
    Fixed,
}

impl OriginKind {
    /// The kind that has this priority. Playout shares the priority of a fallback.
    #[must_use]
    pub fn of_priority(priority: i32) -> Self {
        match priority {
            FALLBACK_PRIORITY => Self::Fallback,
            RELAY_PRIORITY => Self::Relay,
            TRANSCODER_PRIORITY => Self::Transcoder,
            _ => Self::Encoder,
        }
    }

    /// The table of rules.
    #[must_use]
    #[rustfmt::skip]
    pub const fn rules(self) -> KindRules {
        use IdleTimeout::{Fixed, Long, Short};
        let (is_stand_in, stays_connected, is_pulled, resends, plays_shows, is_converted, idle_timeout) = match self {
            //                   stand-in  stays  pulled  resends  shows  converted  idle
            Self::Encoder    => (false,    true,  false,  false,   false, true,      Long),
            Self::Transcoder => (false,    false, false,  true,    false, false,     Fixed),
            Self::Relay      => (false,    false, true,   true,    true,  true,      Short),
            Self::Playout    => (true,     false, true,   true,    true,  true,      Long),
            Self::Fallback   => (true,     false, true,   false,   true,  true,      Long),
        };
        KindRules { is_stand_in, stays_connected, is_pulled, resends, plays_shows, is_converted, idle_timeout }
    }
}

/// Orders the sources of a mount: the one with the highest rank is on air.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    priority: i32,
    booking: Booking,
}

/// Decides between sources of equal priority. The times are the starts, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Booking {
    None,
    ShowContent(u64),
    Slot(u64),
}

impl Rank {
    /// The rank of a source. At equal priority, a DJ in a slot outranks a source without one, and a later slot
    /// outranks an earlier one.
    #[must_use]
    pub fn of_source(priority: i32, slot_start_ms: Option<u64>) -> Self {
        Self { priority, booking: slot_start_ms.map_or(Booking::None, Booking::Slot) }
    }

    /// The rank of a show's playlist, file or relay. It has priority 0, and yields to every DJ in a slot.
    #[must_use]
    pub fn of_show_content(start_ms: u64) -> Self {
        Self { priority: 0, booking: Booking::ShowContent(start_ms) }
    }

    /// The priority with which the source competes.
    #[must_use]
    pub fn priority(self) -> i32 {
        self.priority
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Origin;

    #[test]
    fn stored_claims_have_a_kind() {
        let kind = |priority, agent: &str| Origin { priority, user_agent: agent.into(), ..Origin::default() }.kind();
        assert_eq!(kind(FALLBACK_PRIORITY, "playout"), OriginKind::Playout);
        assert_eq!(kind(FALLBACK_PRIORITY, "file:playout"), OriginKind::Fallback);
        assert_eq!(
            [RELAY_PRIORITY, TRANSCODER_PRIORITY].map(|it| kind(it, "")),
            [OriginKind::Relay, OriginKind::Transcoder]
        );
        assert_eq!(kind(-100, "playout"), OriginKind::Encoder, "an encoder chooses its own user agent");
    }

    #[test]
    fn show_content_ranks_between_the_encoder_and_every_slot() {
        let ascending = [
            Rank::of_source(RELAY_PRIORITY, None),
            Rank::of_source(-1, Some(9)),
            Rank::of_source(0, None),
            Rank::of_show_content(5),
            Rank::of_show_content(u64::MAX),
            Rank::of_source(0, Some(1)),
            Rank::of_source(0, Some(2)),
            Rank::of_source(1, None),
        ];
        assert!(ascending.is_sorted_by(|lower, higher| lower < higher));
    }
}
