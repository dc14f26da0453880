//! Regenerates the local Icecast's configuration when mounts or settings change.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::{Catalog, MountName};
use autoradio_media::buffer_size::is_high_rate;
use autoradio_placement::{ClusterView, failover::fallback, settings::ClusterSettings};
use autoradio_runtime::address::reachable;
use autoradio_runtime::watched::WatchReceiverExt;
use tokio::{task::spawn_blocking, time::sleep};

use super::{HOLD_MARGIN_S, SPARE_CLIENTS, feed::Target, icecast_version, reload::Reloads};
use crate::{
    context::{Config, Context},
    rules::{Dialect, IcecastConfig, icecast_xml, relayed},
};

/// After generating a configuration, the task pauses for the generation time multiplied by this factor. A large
/// `radioctl apply` changes the mounts hundreds of times, and must not keep a core busy with configurations that are
/// already out of date.
const PAUSE_FACTOR: u32 = 4;
/// The longest pause after generating a configuration.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The parts of the cluster view that the configuration depends on. They change far less often than the view.
#[derive(Clone, Default)]
pub(super) struct ConfigInputs {
    /// The catalog as of the last change that affected Icecast's configuration.
    catalog: Catalog,
    settings: Arc<ClusterSettings>,
    /// The bit rates of mounts that set their own burst, to convert the burst from milliseconds to Icecast's bytes.
    bitrates_bits_per_s: BTreeMap<MountName, u64>,
    relays: BTreeSet<MountName>,
    dialect: Dialect,
}

impl ConfigInputs {
    /// Updates the inputs from a view. Returns whether they changed.
    pub(super) fn update(&mut self, view: &ClusterView) -> bool {
        let catalog = &view.catalog;
        let changed = !catalog.mounts.ptr_eq(&self.catalog.mounts)
            || view.settings != self.settings
            || catalog.members.len() != self.catalog.members.len()
            || catalog.bans.is_empty() != self.catalog.bans.is_empty();
        if changed {
            self.relays = relayed(&self.relays, catalog);
            self.bitrates_bits_per_s.retain(|name, _| catalog.mounts.get(name) == self.catalog.mounts.get(name));
            (self.catalog, self.settings) = (catalog.clone(), view.settings.clone());
        }
        // A mount's bit rate is sampled only once after each edit of the mount. The bit rate fluctuates, and every
        // reload risks hanging Icecast. A high rate is sampled again when it has doubled.
        let mut is_measured = false;
        let local_mounts = view.loads.get(&view.me).into_iter().flat_map(|report| &report.load.mounts);
        for (name, log) in local_mounts.filter(|(_, log)| log.bitrate_bits_per_s > 0) {
            let (rate, known) = (log.bitrate_bits_per_s, self.bitrates_bits_per_s.get(name));
            let has_burst = self.catalog.mounts.get(name).is_some_and(|mount| mount.chosen_burst_ms().is_some());
            if (has_burst && known.is_none()) || (is_high_rate(rate) && known.is_none_or(|known| rate / 2 >= *known)) {
                self.bitrates_bits_per_s.insert(name.clone(), rate);
                is_measured = true;
            }
        }
        changed || is_measured
    }

    /// Icecast's source timeout: the longest hold time of any mount, plus a margin. Icecast has one such timeout for
    /// all mounts, and disconnects a mount's listeners when it expires.
    fn source_timeout_s(&self) -> u32 {
        let mounts = &self.catalog.mounts;
        let holds = mounts.values().map(|mount| fallback::hold_of(mount, mounts, &self.settings));
        let longest = holds.fold(self.settings.hold, Ord::max);
        u32::try_from(longest.as_secs().saturating_add(HOLD_MARGIN_S)).unwrap_or(u32::MAX)
    }
}

/// Generates the configuration, and regenerates it whenever its inputs change.
pub(super) async fn configure(
    ctx: &Context,
    share: &str,
    target: &Target,
    inputs: &mut ConfigInputs,
    reloads: &Reloads,
) {
    let (mut views, mut version_checked_at) = (ctx.view.watch(), None);
    views.mark_changed();
    while views.changed().await.is_ok() {
        // Icecast may have been upgraded, so its version is checked after each start.
        let starts = ctx.metrics.icecast_starts_total.get().max(1);
        let is_new = version_checked_at.replace(starts) != Some(starts);
        if is_new {
            inputs.dialect =
                Dialect::of(&icecast_version(&ctx.config.icecast).await.and_then(Result::ok).unwrap_or_default());
        }
        let view = views.latest();
        if inputs.update(&view) || is_new {
            // Generate on a blocking thread. With thousands of mounts, the next view arrives before generation ends, so
            // this loop would otherwise never yield.
            let (began, own) = (Instant::now(), (ctx.config.clone(), share.to_owned(), target.clone(), inputs.clone()));
            match spawn_blocking(move || configuration(&own.0, &own.1, &own.2, &own.3)).await {
                Ok(text) => reloads.set_wanted(text, view.catalog.revision.unsigned_abs()),
                Err(error) => tracing::error!(%error, "cannot generate the Icecast configuration"),
            }
            sleep((began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
        }
    }
}

pub(super) fn configuration(config: &Config, share: &str, target: &Target, inputs: &ConfigInputs) -> String {
    let (secrets, host) = (&target.secrets, inputs.settings.domain().unwrap_or(&config.name));
    let listen = config.icecast_listen;
    let settings = IcecastConfig {
        hostname: host.to_owned(),
        admin: format!("hostmaster@{host}"),
        dialect: inputs.dialect,
        has_directory: !inputs.settings.directory.is_empty(),
        login_password: secrets.login.reveal().to_owned(),
        bind: (!listen.ip().is_unspecified()).then(|| listen.ip()),
        port: listen.port(),
        source_password: secrets.source.reveal().to_owned(),
        admin_password: secrets.admin.reveal().to_owned(),
        relay_password: secrets.relay.reveal().to_owned(),
        max_clients: config.max_clients.saturating_add(SPARE_CLIENTS),
        source_timeout_s: inputs.source_timeout_s(),
        http_address: config.http_listen.first().map(|front| reachable(*front)),
        base_dir: share.to_owned(),
        // Icecast's working directory.
        log_dir: ".".to_owned(),
        has_access_log: config.has_access_log,
        web_root: format!("{share}/web"),
        admin_root: format!("{share}/admin"),
    };
    icecast_xml(&settings, &inputs.catalog, &inputs.bitrates_bits_per_s, &inputs.relays)
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Fallback, Mount};

    use super::*;

    #[test]
    fn source_timeout_covers_the_longest_hold() {
        let timeout_s = |mount: Mount| {
            let mut inputs = ConfigInputs::default();
            inputs.catalog.mounts.insert(MountName::parse("/a").unwrap(), Arc::new(mount));
            inputs.source_timeout_s()
        };
        let late = Mount { fallback_after_ms: Some(60_000), ..Mount::default() };
        assert_eq!(timeout_s(late.clone()), 45, "there is no fallback to wait for");
        assert_eq!(timeout_s(Mount { fallback: vec![Fallback::Silence], ..late }), 85);
        assert_eq!(timeout_s(Mount { hold_ms: Some(600_000), ..Mount::default() }), 615);
    }
}
