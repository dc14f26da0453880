//! The calls of a DJ who is logged in. A DJ has no rights in the cluster, so each call here grants only their own data.

use std::{net::IpAddr, ops::Range};

use autoradio_machine::MountName;
use autoradio_placement::replication::log_holders::LogHolders;
use autoradio_proto::{
    admin::{BroadcastInfo, DjInfo, ListTracksReply, ListTracksRequest, RecordedShow, TrackInfo},
    failure,
};
use autoradio_schedule::Schedule;
use autoradio_stream::ingest::{Credentials, IngestError};
use autoradio_text::{Tags, Title};
use autoradio_timetable::{Access, DjTimes};
use bytes::Bytes;
use tonic::Status;

use crate::{
    context::{Context, NodeHandle},
    library::{ReadTrack, dj::DjLibrary},
    recordings::{
        self, Show,
        download::{self, Downloader, RecordingDownload},
    },
    replies,
    service::view_now,
};

/// A DJ's view of their mount.
#[derive(Debug)]
pub struct DjState {
    /// The DJ's account, and whether they are on air.
    pub info: DjInfo,
    /// The mount's name for listeners; empty if none is set.
    pub stream_name: String,
    /// The time zone of the DJ's slots.
    pub timezone: String,
    /// The time on this node, in milliseconds since 1970.
    pub now_ms: u64,
    /// Whether the DJ may be on air now.
    pub may_send: bool,
    /// Whether the DJ may connect now, if only to wait for their slot.
    pub may_connect: bool,
    /// Whether the DJ may play from the library.
    pub may_use_library: bool,
    /// The mount's listeners while the DJ is on air, and otherwise 0.
    pub listeners: u32,
    /// The mount's title while the DJ is on air, and otherwise empty.
    pub title: String,
    /// The mount's current format, which the DJ's encoder should match.
    pub codec: String,
    /// The mount's URLs, from which an encoder takes its host and port.
    pub listen_urls: Vec<String>,
    /// The mount's URL at one node, if `listen_urls` use the cluster's domain.
    pub node_url: String,
    /// The server URLs for RTMP encoders. Empty if RTMP is off.
    pub rtmp_urls: Vec<String>,
    /// The current and the next periods in which the DJ may send; empty if there is no restriction. A period without
    /// an end lasts until `u64::MAX`.
    pub periods: Vec<Range<u64>>,
    /// The current and the next broadcasts of the DJ's shows.
    pub broadcasts: Vec<BroadcastInfo>,
}

/// Acts for a DJ whose session the caller has verified. Every call works without a majority.
#[derive(Clone)]
pub struct DjSession {
    context: Context,
    mount: MountName,
    name: String,
    from: IpAddr,
}

impl DjSession {
    /// `from` is the address of the DJ's browser.
    ///
    /// # Errors
    /// The node is not running.
    pub fn new(node: &NodeHandle, mount: MountName, name: String, from: IpAddr) -> Result<Self, Status> {
        Ok(Self { context: node.context()?, mount, name, from })
    }

    /// Reports whether the DJ is on air, and when they may send.
    ///
    /// # Errors
    /// The DJ was deleted, or this node does not know the cluster's time zone.
    pub async fn state(&self) -> Result<DjState, Status> {
        let (view, now_ms) = (view_now(&self.context), self.context.clock.now_ms());
        let mount = view.catalog.mounts.get(&self.mount).ok_or_else(deleted)?;
        let times = DjTimes::of(mount, &self.name).ok_or_else(deleted)?;
        let zone = times.time_zone(&view.settings.zone()).await;
        let zone = zone.map_err(|error| Status::unavailable(error.to_string()))?;
        let access = times.access(&zone, now_ms);
        let mut periods = times.periods(&zone, now_ms);
        periods.retain(|period| period.start > now_ms || period.end < u64::MAX);
        let playing = replies::mount(&view, &LogHolders::of(&view), &self.mount, mount);
        let is_on_air = playing.dj == self.name;
        Ok(DjState {
            info: super::describe(mount, &self.name, times.dj, is_on_air),
            stream_name: mount.title.clone().unwrap_or_default(),
            timezone: view.settings.timezone.clone(),
            now_ms,
            may_send: matches!(access, Access::Open { .. }),
            may_connect: access != Access::Closed,
            may_use_library: times.dj.may_use_library(now_ms),
            listeners: if is_on_air { playing.listeners } else { 0 },
            title: if is_on_air { playing.title } else { String::new() },
            codec: playing.codec,
            listen_urls: playing.listen_urls,
            node_url: playing.node_url,
            rtmp_urls: playing.rtmp_urls,
            periods,
            broadcasts: Schedule { view: &view, name: &self.mount, mount, zone: &zone, now_ms }.of_dj(&self.name),
        })
    }

    /// Sets the title of the DJ's own source. It never replaces the title of another source. `tags` are for the play
    /// log, and `play_id` tells two plays of one track apart.
    ///
    /// # Errors
    /// The title is too long, or the DJ may not connect now.
    pub async fn set_title(&self, text: &str, tags: Option<Tags<'_>>, play_id: Option<u64>) -> Result<(), Status> {
        if text.len() > Title::MAX_BYTES {
            return Err(failure::invalid(format!("a title can have at most {} bytes", Title::MAX_BYTES)));
        }
        let mut title = Title::new(text, "");
        if let Some(tags) = tags {
            title = title.with_exact_tags(tags);
        }
        if let Some(id) = play_id {
            title = title.with_play_id(id);
        }
        let credentials = Credentials::Session { dj: self.name.clone() };
        match self.context.http.ingest.update_title(&self.mount, &credentials, self.from, Some(title)).await {
            Ok(_) => Ok(()),
            Err(IngestError::UnknownMount | IngestError::Unauthorized) => Err(deleted()),
            Err(IngestError::OutsideSlot(slot)) => Err(Status::permission_denied(slot.to_string())),
            Err(error) => Err(Status::unavailable(error.to_string())),
        }
    }

    fn library(&self) -> Result<DjLibrary, Status> {
        DjLibrary::open(&self.context, &self.mount, &self.name)
    }

    /// Lists the tracks that the DJ may play.
    ///
    /// # Errors
    /// The DJ may not use the library, or the request is invalid.
    pub async fn tracks(&self, request: ListTracksRequest) -> Result<ListTracksReply, Status> {
        self.library()?.list(request, self.context.clock.now_ms()).await
    }

    /// Describes the track with this id.
    ///
    /// # Errors
    /// The DJ may not play it.
    pub fn track(&self, id: &str) -> Result<TrackInfo, Status> {
        self.library()?.describe(id)
    }

    /// Reads a part of a track's file.
    ///
    /// # Errors
    /// The DJ may not play the track, or its audio cannot be read.
    pub async fn read_track(&self, request: ReadTrack) -> Result<Bytes, Status> {
        let library = self.library()?;
        Box::pin(library.read(&self.context, &request)).await
    }

    /// Lists the DJ's own shows of which audio is stored, newest first.
    pub async fn shows(&self) -> Vec<RecordedShow> {
        self.own_shows().await.into_iter().map(|(show, _)| show).collect()
    }

    /// Starts to download a range of the mount's recording.
    ///
    /// # Errors
    /// The range does not lie within one of the DJ's own shows.
    pub async fn download(&self, range_ms: Range<u64>) -> Result<RecordingDownload, Status> {
        let shows = self.own_shows().await;
        let Some((_, id)) = shows.iter().find(|(show, _)| is_within(&range_ms, show)) else {
            return Err(Status::permission_denied("a DJ can download only a range within one of their own shows"));
        };
        let caller = Downloader::Dj { name: self.name.clone(), show: *id };
        Box::pin(download::open(&self.context, caller, self.mount.clone(), (range_ms.start, range_ms.end))).await
    }

    async fn own_shows(&self) -> Vec<Show> {
        let (_, shows) = Box::pin(recordings::list(&self.context, &self.mount, (0, u64::MAX), false)).await;
        let catalog = self.context.raft.catalog();
        shows.into_iter().rev().filter(|(_, id)| catalog.is_show_of(&self.mount, &self.name, *id)).collect()
    }
}

fn deleted() -> Status {
    Status::unauthenticated("this DJ's account was deleted")
}

fn is_within(range_ms: &Range<u64>, show: &RecordedShow) -> bool {
    !range_ms.is_empty() && show.from_ms <= range_ms.start && range_ms.end <= show.until_ms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn download_must_lie_within_one_show() {
        let shows =
            [(10, 20), (30, 40)].map(|(from_ms, until_ms)| RecordedShow { from_ms, until_ms, ..Default::default() });
        for (start, end, expected) in
            [(10, 20, true), (31, 39, true), (9, 20, false), (10, 21, false), (10, 40, false), (10, 0, false)]
        {
            assert_eq!(shows.iter().any(|show| is_within(&(start..end), show)), expected, "{start}..{end}");
        }
    }
}
