//! Identifies listeners for the history, and keeps the hash key and the history's clock current.

use std::{sync::Arc, time::Duration};

use autoradio_access::{Access, Anonymizer};
use autoradio_events::history::{Client, Identify, Identity};
use autoradio_machine::MountName;
use autoradio_media::MountLog;
use autoradio_runtime::{aligned, problems::Scope};
use autoradio_stream::logs::MountLogs;

use super::player_family;
use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The start of the user agent of a node's relays and checks.
const OWN_AGENT_PREFIX: &str = "autoradio/";

struct Identities {
    anonymizer: Arc<Anonymizer>,
    access: Access,
    logs: MountLogs,
}

impl Identify for Identities {
    fn is_ready(&self) -> bool {
        self.anonymizer.has_secret()
    }

    fn identity(&self, Client { ip, user_agent }: &Client) -> Option<Identity> {
        if user_agent.starts_with(OWN_AGENT_PREFIX) || self.access.is_local_icecast(*ip, user_agent) {
            return None;
        }
        let listener = self.anonymizer.hash(*ip, user_agent)?;
        Some(Identity { listener, player: player_family::of(user_agent), country: self.anonymizer.country(*ip) })
    }

    fn bytes_per_s(&self, mount: &MountName) -> u32 {
        let bits_per_s = self.logs.get(mount).map_or(0, |live| live.with_log(MountLog::bitrate_bits_per_s));
        u32::try_from(bits_per_s / 8).unwrap_or(u32::MAX)
    }
}

pub(super) fn start(ctx: &Context) {
    let anonymizer = Arc::new(Anonymizer::new(ctx.access.clone()));
    let identities = Identities { anonymizer: anonymizer.clone(), access: ctx.access.clone(), logs: ctx.logs.clone() };
    ctx.reporter.history.identify_with(identities);
    ctx.supervisor.supervise("history key loader", (ctx.clone(), anonymizer), |(ctx, anonymizer), stop| {
        Box::pin(async move {
            stop.run_until_cancelled(keep_current(ctx, anonymizer)).await;
        })
    });
}

async fn keep_current(ctx: &Context, anonymizer: &Anonymizer) {
    let mut problem = None;
    loop {
        ctx.reporter.history.set_clock(ctx.clock.now_ms());
        // The secret is created with the first stream or episode, so a cluster that serves only the etcd API gets no
        // extra key. Any node may create it.
        let is_missing = !anonymizer.load_secret()
            && ctx.raft.settings().history
            && ctx.raft.with_catalog(|catalog| !(catalog.origins.is_empty() && catalog.library.episodes.is_empty()));
        match if is_missing { anonymizer.create_secret().await } else { Ok(()) } {
            Ok(()) => problem = None,
            Err(error) => {
                let message = format!("the listener history waits for its hash key, which cannot be stored: {error}");
                problem.get_or_insert_with(|| ctx.problems.raise(Scope::Node, &message));
            }
        }
        aligned::sleep(POLL_INTERVAL).await;
    }
}
