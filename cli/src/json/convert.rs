//! Converts API messages to the JSON structs. Empty strings and limits of 0 become `null`.

use autoradio_proto::admin as wire;

use super::{Mount, Node, Playing, Status, playlist_urls};
use crate::on_air::playing_of;

fn non_empty(text: String) -> Option<String> {
    (!text.is_empty()).then_some(text)
}

fn non_zero(number: u32) -> Option<u32> {
    (number > 0).then_some(number)
}

impl From<wire::StatusReply> for Status {
    fn from(it: wire::StatusReply) -> Self {
        Self {
            health: it.health,
            quorum: it.quorum,
            voters: it.voters,
            can_lose: it.can_lose,
            voters_spare: it.voters_spare.unwrap_or(it.can_lose),
            data: it.data,
            last_backup: it.last_backup,
            problems: it.problems,
            without_majority: non_empty(it.without_majority),
            rejected_sources: it.rejected_sources,
            cluster_id: it.cluster_id,
            domain: non_empty(it.domain),
            answered_by: it.answered_by,
            revision: it.revision,
            nodes: it.nodes.into_iter().map(Into::into).collect(),
            mounts: it.mounts.into_iter().map(Into::into).collect(),
        }
    }
}

impl From<wire::NodeInfo> for Node {
    fn from(it: wire::NodeInfo) -> Self {
        Self {
            id: it.id,
            name: it.name,
            role: it.role,
            state: it.state,
            listeners: it.listeners,
            sent_bytes_per_s: it.sent_bytes_per_s,
            bwlimit_mbit_per_s: non_zero(it.bwlimit_mbit_per_s),
            max_clients: non_zero(it.max_clients),
            icecast: non_empty(it.icecast),
            dns: non_empty(it.dns),
            transcoder: non_empty(it.transcoder),
            encodes: it.encodes,
            version: non_empty(it.version),
            commit: non_empty(it.commit),
            uptime_s: it.uptime_s,
            peer_urls: it.peer_urls,
            public_ips: it.public_ips,
            heard_ms: it.heard_ms,
            url: it.url,
            unreached_by: it.unreached_by,
            rtt_ms: it.rtt_ms,
            loss_ppm: it.loss_ppm,
            replication_lag_ms: it.replication_lag_ms,
            log_lag_entries: it.log_lag_entries,
            link_problems: it.link_problems,
        }
    }
}

impl From<wire::MountInfo> for Mount {
    fn from(it: wire::MountInfo) -> Self {
        Self {
            playlist_urls: playlist_urls(&it),
            playing: Playing::from(&it),
            name: it.name,
            username: it.username,
            origin: non_empty(it.origin),
            waiting: it.waiting,
            epoch: it.epoch,
            codec: non_empty(it.codec),
            content_type: non_empty(it.content_type),
            bitrate_bits_per_s: it.bitrate_bits_per_s,
            listeners: it.listeners,
            title: non_empty(it.title),
            source: non_empty(it.source),
            user_agent: non_empty(it.user_agent),
            dj: non_empty(it.dj),
            fallback: non_empty(it.fallback),
            settings: autoradio_settings::Json::of(&it.settings.unwrap_or_default()),
            followers: it.followers,
            listen_urls: it.listen_urls,
            source_url: non_empty(it.source_url),
            rtmp_urls: it.rtmp_urls,
            warnings: it.warnings,
        }
    }
}

impl From<&wire::MountInfo> for Playing {
    fn from(mount: &wire::MountInfo) -> Self {
        let it = playing_of(mount);
        Self {
            kind: it.kind,
            name: non_empty(it.name),
            since_ms: it.since_ms,
            for_s: it.for_s,
            reason: non_empty(it.reason),
            detail: non_empty(it.detail),
            impaired: it.impaired,
            waiting_sources: it.waiting_sources,
        }
    }
}
