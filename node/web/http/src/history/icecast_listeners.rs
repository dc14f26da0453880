//! Records the sessions of the local Icecast's listeners, by comparing its lists of listeners over time.
//!
//! Icecast reports no events to the daemon, and no byte counts. A list is fetched only when the listener counts have
//! changed or the list is old, because its cost grows with the number of listeners.

use std::{collections::BTreeMap, time::Duration};

use autoradio_events::history::{Client, PartGuard, Way};
use autoradio_icecast::{Icecast, Listener};
use autoradio_machine::MountName;
use autoradio_media::MountLog;
use autoradio_runtime::aligned;

use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The age at which a list is fetched although no count has changed. One listener may have replaced another.
const LIST_AGE_MS_MAX: u64 = 15_000;
/// The least time between two lists, per listener. At 5,000 listeners, Icecast is asked every ten seconds.
const LIST_INTERVAL_MS_PER_LISTENER: u64 = 2;

/// A listener's mount, Icecast's id for it, and its address. A restarted Icecast uses the same ids again.
type Key = (MountName, String, std::net::IpAddr);

struct Sessions {
    open: BTreeMap<Key, (u64, PartGuard)>,
    counts: BTreeMap<MountName, u32>,
    listed_ms: u64,
    /// The last time at which the counts agreed with the list.
    confirmed_ms: u64,
}

pub(super) fn start(ctx: &Context, icecast: Icecast) {
    ctx.supervisor.supervise("Icecast listener history", (ctx.clone(), icecast), |(ctx, icecast), stop| {
        Box::pin(async move {
            stop.run_until_cancelled(watch(ctx, icecast)).await;
        })
    });
}

async fn watch(ctx: &Context, icecast: &Icecast) {
    let history = &ctx.reporter.history;
    let now_ms = history.now_ms();
    let mut sessions =
        Sessions { open: BTreeMap::new(), counts: BTreeMap::new(), listed_ms: now_ms, confirmed_ms: now_ms };
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        let (counts, now_ms) = (counts(ctx), history.now_ms());
        let age_ms = now_ms.abs_diff(sessions.listed_ms);
        if counts == sessions.counts && (counts.is_empty() || age_ms < LIST_AGE_MS_MAX) {
            sessions.confirmed_ms = now_ms;
            continue;
        }
        if age_ms < (sessions.open.len() as u64 * LIST_INTERVAL_MS_PER_LISTENER).min(LIST_AGE_MS_MAX) {
            continue;
        }
        match if counts.is_empty() { Ok(Vec::new()) } else { icecast.listeners().await } {
            Ok(listeners) => sessions.update(ctx, counts, listeners),
            // A stopped Icecast has no listeners.
            Err(_) if counts.values().all(|count| *count == 0) => sessions.update(ctx, counts, Vec::new()),
            Err(error) => tracing::debug!(%error, "cannot list the local Icecast's listeners; will retry"),
        }
    }
}

/// The listener counts that the Icecast supervisor has read last. A mount that has only direct listeners has the count
/// 0. One of them may be Icecast's on-demand relay, whose first listener the count omits.
fn counts(ctx: &Context) -> BTreeMap<MountName, u32> {
    let mounts = ctx.logs.with_listeners().into_iter();
    mounts.map(|mount| (mount.clone(), ctx.logs.indirect_listeners(&mount))).collect()
}

impl Sessions {
    fn update(&mut self, ctx: &Context, counts: BTreeMap<MountName, u32>, listeners: Vec<(MountName, Listener)>) {
        let history = &ctx.reporter.history;
        let (now_ms, mut gone) = (history.now_ms(), std::mem::take(&mut self.open));
        for (mount, Listener { id, from, agent, connected_s }) in listeners {
            let key = (mount, id, from);
            let session = gone.remove(&key).unwrap_or_else(|| {
                // A listener that the previous list lacked joined this mount later, whatever the age of its connection.
                let start_ms = now_ms.saturating_sub(connected_s.saturating_mul(1_000)).max(self.listed_ms);
                let client = Client { ip: from, user_agent: agent.into() };
                (start_ms, history.listening(&key.0, start_ms, client, Way::Icecast))
            });
            self.open.insert(key, session);
        }
        // Equal counts confirm nothing if one listener has replaced another.
        let seen_ms = if counts == self.counts { self.listed_ms } else { self.confirmed_ms };
        let end_ms = seen_ms.midpoint(now_ms);
        for ((mount, ..), (start_ms, mut part)) in gone {
            let bits_per_s = ctx.logs.get(&mount).map_or(0, |live| live.with_log(MountLog::bitrate_bits_per_s));
            part.add_bytes(end_ms.saturating_sub(start_ms) * bits_per_s / 8_000);
            part.set_end(end_ms);
        }
        (self.counts, self.listed_ms, self.confirmed_ms) = (counts, now_ms, now_ms);
    }
}
