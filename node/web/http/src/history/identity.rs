//! Identifies listeners for the history, and keeps the hash key and the history's clock current.

use std::{ops::Range, time::Duration};

use autoradio_access::{Access, Anonymizer, ListenerHash};
use autoradio_cluster::raft::RaftHandle;
use autoradio_events::history::{Client, Identify, Identity};
use autoradio_machine::MountName;
use autoradio_media::MountLog;
use autoradio_runtime::{aligned, problems::Scope};
use autoradio_stream::logs::MountLogs;
use jiff::{Timestamp, civil::Date, tz::TimeZone};

use super::player_family;
use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The start of the user agent of a node's relays and checks.
const OWN_AGENT_PREFIX: &str = "autoradio/";

struct Identities {
    anonymizer: Anonymizer,
    access: Access,
    logs: MountLogs,
    raft: RaftHandle,
}

impl Identify for Identities {
    fn is_ready(&self) -> bool {
        self.anonymizer.is_ready()
    }

    fn last_key_change_ms(&self, now_ms: u64) -> Option<u64> {
        self.anonymizer.last_change_ms(now_ms)
    }

    fn identity(&self, Client { ip, user_agent }: &Client, start_ms: u64) -> Option<Identity> {
        if user_agent.starts_with(OWN_AGENT_PREFIX) || self.access.is_local_icecast(*ip, user_agent) {
            return None;
        }
        let ListenerHash { hash, earlier } = self.anonymizer.hash(*ip, user_agent, start_ms)?;
        let (player, country) = (player_family::of(user_agent), self.anonymizer.country(*ip));
        Some(Identity { listener: hash, earlier, player, country })
    }

    fn bytes_per_s(&self, mount: &MountName) -> u32 {
        let bits_per_s = self.logs.get(mount).map_or(0, |live| live.with_log(MountLog::bitrate_bits_per_s));
        u32::try_from(bits_per_s / 8).unwrap_or(u32::MAX)
    }

    fn burst_ms(&self, mount: &MountName) -> u16 {
        let catalog = self.raft.catalog();
        let buffer = self.logs.get(mount).map(|live| live.player_buffer(catalog.mounts.get(mount).map(|it| &**it)));
        buffer.map_or(0, |buffer| buffer.min.as_millis().try_into().unwrap_or(u16::MAX))
    }
}

pub(super) fn start(ctx: &Context) {
    let identities = Identities {
        anonymizer: ctx.access.anonymizer(),
        access: ctx.access.clone(),
        logs: ctx.logs.clone(),
        raft: ctx.raft.clone(),
    };
    ctx.reporter.history.identify_with(identities);
    ctx.supervisor.supervise("history keys", ctx.clone(), |ctx, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(keep_current(ctx)).await;
        })
    });
}

/// The local day that contains a time, as the statistics divide days.
fn day_at(time_ms: u64, zone: &TimeZone) -> Result<Range<u64>, jiff::Error> {
    let date = zone.to_datetime(Timestamp::from_millisecond(time_ms.cast_signed())?).date();
    let start_ms = |date: Date| zone.to_timestamp(date.at(0, 0, 0, 0)).map(|it| it.as_millisecond().unsigned_abs());
    Ok(start_ms(date)?..start_ms(date.tomorrow()?)?)
}

async fn keep_current(ctx: &Context) {
    let (history, anonymizer, mut problem) = (&ctx.reporter.history, ctx.access.anonymizer(), None);
    loop {
        // Queries report an unknown zone. The keys must change all the same.
        let zone = autoradio_timetable::time_zone(&ctx.raft.settings().zone()).await.unwrap_or(TimeZone::UTC);
        history.set_clock(ctx.clock.now_ms());
        let now_ms = history.now_ms();
        let today = day_at(now_ms, &zone).map_err(|error| error.to_string());
        match today.and_then(|today| anonymizer.refresh(now_ms, &today).map_err(|error| error.to_string())) {
            Ok(()) => problem = None,
            Err(error) => {
                let message = format!("the listener history cannot make its hash key: {error}");
                problem.get_or_insert_with(|| ctx.problems.raise(Scope::Node, &message));
            }
        }
        aligned::sleep(POLL_INTERVAL).await;
    }
}
