//! Builds the load report that this node sends to the others every second.

use std::collections::BTreeMap;

use autoradio_cluster::{membership, trust};
use autoradio_library::Library;
use autoradio_machine::MountName;
use autoradio_placement::{DiskLoad, Load, MountLoad};
use autoradio_recording::Recordings;
use autoradio_runtime::watched::WatchExt;

use crate::context::Context;

/// The node's most serious local problem, or an empty string.
fn complaint(ctx: &Context) -> String {
    let outdated = ctx.raft.consensus().outdated().map(str::to_owned);
    outdated.or_else(|| ctx.config.places.shortage_warning()).unwrap_or_default()
}

/// Builds this node's load report, including the state of each mount on this node. Each call uses the next sequence
/// number, so only one task may call this function.
#[must_use]
pub fn gather(ctx: &Context, mut mounts: BTreeMap<MountName, MountLoad>) -> Load {
    ctx.http.logs.shows().add_listener_peaks(&mut mounts);
    ctx.public.add_songs(&mut mounts);
    let metrics = &ctx.metrics;
    let mut https = ctx.https.load(ctx.http.https_ports.open());
    https.problems.extend(ctx.http.https_ports.problem());
    let files = [(Recordings::NAME, ctx.recordings.copies()), (Library::NAME, ctx.sources.playout.library().copies())];
    let (space, deliveries) = (ctx.raft.space(), ctx.http.reporter.ledger.report());
    let (available_bytes, needed_bytes, total_bytes) = (space.available_bytes, space.needed_bytes, space.total_bytes);
    let rtmp_port = ctx.raft.settings().rtmp_port.filter(|port| ctx.http.extra_ports.ports().contains(port));
    let logs = ctx.http.logs.all();
    let silent = logs.iter().filter(|live| live.slot().source().is_some_and(|it| it.is_silent));
    let mut load = Load {
        sequence: metrics.next_report(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: autoradio_version::COMMIT.to_owned(),
        uptime_s: metrics.life.uptime().as_secs(),
        started_ms: u64::try_from(metrics.life.started_at().as_millisecond()).ok(),
        listeners: u32::try_from(metrics.http.listeners.get() + metrics.icecast.icecast_listeners.get()).unwrap_or(0),
        // Take the larger rate, because listeners may be served through a network device that is not measured.
        sent_bytes_per_s: metrics.sent_rate().max(metrics.device_rate(ctx.config.detected.device.as_deref())),
        needed_bytes_per_s: Some(ctx.http.bandwidth.refresh(&ctx.http.logs, &mounts, metrics.replication_rate())),
        bwlimit_is_guess: ctx.config.detected.bwlimit_is_guess,
        applied_index: ctx.raft.status().applied_index,
        icecast: metrics.icecast.icecast.get().to_string(),
        https,
        history: Some(ctx.history.load()),
        files: files.into_iter().filter_map(|(kind, copies)| Some((kind.to_owned(), copies?))).collect(),
        dns: metrics.dns.state.get().into_owned(),
        ready: metrics.life.ready()
            && !ctx.stop.is_cancelled()
            && !ctx.http.logs.is_catching_up(&ctx.view.now(), &ctx.raft.catalog()),
        is_behind: ctx.raft.consensus().is_behind(),
        is_rolled_back: ctx.raft.consensus().is_rolled_back(),
        restart: ctx.restart.load.value(),
        public_ips: Vec::new(),
        moved: BTreeMap::new(),
        disk_full: space.full,
        disk: Some(DiskLoad { available_bytes, needed_bytes, total_bytes }),
        complaint: complaint(ctx),
        clock_ms: trust::now_ms(),
        cluster_time: Some(ctx.clock.running()),
        unreached: ctx.peers.reachability().unreached(),
        links: ctx.peers.links(),
        replication_lag_ms: ctx.http.logs.replication().lag_ms(),
        problems: ctx.problems.of_node(),
        mount_warnings: ctx.problems.of_mounts(),
        config_mistakes: ctx.config_mistakes.of_node(),
        icecast_takes_sources: true,
        extra_ports: ctx.http.extra_ports.ports(),
        rtmp_port: rtmp_port.or(ctx.config.rtmp_port()),
        counts_hls: true,
        listener_keys: ctx.http.access.anonymizer().known_keys(),
        refused: ctx.http.logs.shows().refusals(),
        rejected_sources: metrics.stream.rejections.recent(),
        relay_failures: ctx.http.logs.shows().relay_failures(),
        starved: ctx.http.logs.isolation().reported(),
        playing_changed_ms: ctx.http.logs.shows().change_times(),
        transcoder: ctx.http.transcoders.load(),
        mounts,
        claims: ctx.raft.claims().own(),
        dead_air: silent.map(|live| live.name().clone()).collect(),
        silences: logs.iter().filter_map(|live| live.slot().silence().map(|it| (live.name().clone(), it))).collect(),
        music: ctx.sources.playout.shortfalls(),
        missing_audio: ctx.sources.playout.library().missing_audio(),
        bin_bytes: ctx.sources.playout.library().bin_bytes(),
        ledger: Some(deliveries.ledger),
        sending_alerts: deliveries.sending_alerts,
    };
    membership::report_new_addresses(&ctx.raft, &mut load);
    load
}
