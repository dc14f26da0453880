//! Finds the playlist or segment that an admitted HLS request names, and waits for it if it is about to arrive.

use std::{sync::Arc, time::Duration};

use autoradio_access::Applicant;
use autoradio_icy::{paths::Resource, response_heads::RefusalReason};
use autoradio_machine::MountName;
use autoradio_media::{
    FLICKS_PER_S, Format,
    hls::{
        SEGMENT_S, Segment, SegmentTracks,
        playlist::{self, Entry},
    },
};
use autoradio_placement::mounts::visibility::is_hidden;
use autoradio_runtime::memory_file::MemoryFile;
use autoradio_stream::logs::{MediaPlaylist, Window};
use autoradio_text::shell;
use bytes::Bytes;
use tokio::time::{Instant, sleep};

use crate::{
    context::Context,
    hls::{
        is_counted,
        rewind::{Past, RewindPlaylist, rewind_s},
        rules::{has_just_lost_a_node, variant_uri, with_query_in_uris},
        segment_source,
    },
    server::{
        listener::hold::check_audio,
        listener_admission::{Rejection, with_query},
    },
};

/// The minimum number of segments in a new player's first playlist. With fewer segments, the player's buffer would be
/// empty by the time it reloads the playlist.
const SEGMENTS_MIN: usize = 2;
/// How long a request waits for segments. This is enough for a new mount to produce its first segments, and shorter
/// than hls.js's timeout for the first playlist.
const WAIT_TIMEOUT: Duration = Duration::from_secs(SEGMENTS_MIN as u64 * SEGMENT_S + 3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A playlist or a segment.
pub(super) struct File {
    pub(super) content_type: &'static str,
    pub(super) body: Bytes,
    /// Holds the body of a large live segment.
    pub(super) memory_file: Option<MemoryFile>,
    /// How often a player fetches such a file. Never zero.
    pub(super) period_ms: u64,
    /// When a segment was on air, if the history has to note that.
    pub(super) aired_ms: Option<u64>,
}

impl File {
    fn new(content_type: &'static str, body: Bytes) -> Self {
        Self { content_type, body, memory_file: None, period_ms: SEGMENT_S * 1_000, aired_ms: None }
    }
}

/// An HLS request that has passed the mount's access rules.
pub(super) struct FileRequest<'a> {
    pub(super) ctx: &'a Context,
    pub(super) applicant: &'a Applicant<'a>,
    /// The player's client group, if it is new to this node.
    pub(super) newcomer: Option<u64>,
    /// The parameter `v` of a segment's URL. The URL of a gap has none.
    pub(super) checksum: Option<&'a str>,
    /// The parameter `ago` of the rewind playlist.
    pub(super) ago: Option<&'a str>,
}

impl FileRequest<'_> {
    /// Returns the requested playlist or segment.
    pub(super) async fn find(&self, resource: Resource) -> Result<File, Rejection> {
        let (ctx, mount, until) = (self.ctx, self.applicant.mount, Instant::now() + WAIT_TIMEOUT);
        let text = match resource {
            Resource::Playlist => wait_for_playlist(ctx, mount, until, self.newcomer).await?.playlist(mount),
            Resource::Rewind => {
                let disabled = || RefusalReason::Other(404, "rewinding is not enabled for this mount".into());
                match Box::pin(self.past().ok_or_else(disabled)?.playlist(self.ago)).await? {
                    RewindPlaylist::Text(text) => text,
                    RewindPlaylist::ShorterDelay(ago_s) => {
                        // The URL is relative, so that the player is not tied to this node.
                        let url = format!("rewind.m3u8?ago={ago_s}");
                        return Err(Rejection::Redirected(with_query(
                            url,
                            &ctx.access.credentials_query(self.applicant),
                        )));
                    }
                }
            }
            Resource::Variants => return Ok(Box::pin(variants(ctx, self.applicant, until, self.newcomer)).await?),
            Resource::Segment(number) => return Ok(self.segment(number, until).await?),
            Resource::Init(name) => return Ok(self.init(name, until).await?),
        };
        Ok(File::new(playlist::CONTENT_TYPE, with_query_in_uris(text, &ctx.access.credentials_query(self.applicant))))
    }

    fn past(&self) -> Option<Past<'_>> {
        let Applicant { mount, settings, client, .. } = *self.applicant;
        Past::of(self.ctx, mount, settings, client.address.ip())
    }

    async fn segment(&self, number: u64, until: Instant) -> Result<File, RefusalReason> {
        let checksum: Option<u32> = self.checksum.map(str::parse).transpose().map_err(|_| no_such_segment())?;
        let (ctx, window) = (self.ctx, window_of(self.ctx, self.applicant.mount));
        window.prepare().await;
        // ffmpeg and mpv ignore `EXT-X-GAP`, and request the gap's URL. It has no checksum, and nothing will arrive.
        if let Some(past) = self.past().filter(|_| checksum.is_none())
            && window.segment(&ctx.view.now(), number, None).is_none()
            && Box::pin(past.is_gap(number)).await
        {
            return Err(RefusalReason::Other(404, "nothing was recorded at the time of this segment".into()));
        }
        let live = async {
            let is_near = |newest: u64| (newest.saturating_sub(1)..=newest + SEGMENTS_MIN as u64).contains(&number);
            let find = || window.segment(&ctx.view.now(), number, checksum);
            match wait_for_segment(ctx, &window, until, find, is_near).await {
                // The segment exists, but has another checksum.
                Err(_) if window.segment(&ctx.view.now(), number, None).is_some() => Err(no_such_segment()),
                segment => segment,
            }
        };
        let is_wanted = |entry: &Entry| entry.number == number && (checksum.is_none() || checksum == entry.checksum);
        let segment = self.live_or_recorded(live, is_wanted).await?;
        // Video segments end at key frames, so they may be longer than usual.
        let period_ms = (segment.duration_flicks / (FLICKS_PER_S / 1_000)).max(segment.mark.length.seconds() * 1_000);
        let (content_type, memory_file) = (segment.content_type(), window.file_of(&segment));
        let aired_ms = segment.mark.wall_clock_ms.filter(|_| rewind_s(self.applicant.settings).is_some());
        Ok(File { content_type, body: segment.data, memory_file, period_ms, aired_ms })
    }

    async fn init(&self, name: u32, until: Instant) -> Result<File, RefusalReason> {
        let (ctx, window) = (self.ctx, window_of(self.ctx, self.applicant.mount));
        let is_wanted = |entry: &Entry| entry.init == Some(name);
        let find = || window.find(&ctx.view.now(), |segment| is_wanted(&segment.into()));
        let segment = self.live_or_recorded(wait_for_segment(ctx, &window, until, find, |_| true), is_wanted).await?;
        Ok(File::new(segment.content_type(), segment.init.unwrap_or_default().1))
    }

    /// Takes a segment from the live window or from the recordings, whichever has it first. A segment that is already in
    /// the window causes no read, and a slow disk does not delay a segment that is about to arrive.
    async fn live_or_recorded(
        &self,
        live: impl Future<Output = Result<Segment, RefusalReason>>,
        is_wanted: impl Fn(&Entry) -> bool,
    ) -> Result<Segment, RefusalReason> {
        let Some(past) = self.past() else { return live.await };
        let (mut live, mut recorded) = (Box::pin(live), Box::pin(past.segment(is_wanted)));
        tokio::select! {
            biased;
            found = &mut live => match found {
                Ok(segment) => Ok(segment),
                Err(refusal) => recorded.await?.ok_or(refusal),
            },
            found = &mut recorded => match found {
                Ok(Some(segment)) => Ok(segment),
                Ok(None) => live.await,
                Err(refusal) => live.await.map_err(|_| refusal),
            },
        }
    }
}

fn window_of(ctx: &Context, mount: &MountName) -> Arc<Window> {
    let catalog = ctx.raft.catalog();
    ctx.hls.window(&ctx.logs, &catalog, &segment_source(ctx, &catalog, mount))
}

/// Builds the multivariant playlist. It omits variants that have no source or that the listener may not play. It also
/// omits hidden variants, unless the mount itself is hidden, and those with another segment length.
async fn variants(
    ctx: &Context,
    applicant: &Applicant<'_>,
    until: Instant,
    newcomer: Option<u64>,
) -> Result<File, RefusalReason> {
    let (mount, catalog, mut variants) = (applicant.mount, ctx.raft.catalog(), Vec::new());
    let is_shown = |variant: &&MountName| {
        catalog.origins.contains_key(*variant) && (!is_hidden(&catalog, variant) || is_hidden(&catalog, mount))
    };
    let shown: Vec<_> = applicant.settings.variants.iter().filter(is_shown).collect();
    let length = |segments: &Vec<Segment>| segments.last().map(|segment| segment.mark.length);
    for variant in std::iter::once(mount).chain(shown) {
        let Some(settings) = catalog.mounts.get(variant) else { continue };
        let applicant = Applicant { mount: variant, settings, ..*applicant };
        if variant != mount && !ctx.access.would_pass(&applicant).await {
            continue;
        }
        match wait_for_playlist(ctx, variant, until, newcomer).await {
            // All variants must have the same target duration (RFC 8216 §6.2.4).
            Ok(listed) if variants.first().is_some_and(|(_, main)| length(main) != length(&listed.segments)) => {}
            Ok(listed) => {
                let uri = with_query(variant_uri(mount, variant), &ctx.access.credentials_query(&applicant));
                variants.push((uri, listed.segments.clone()));
            }
            Err(refuse) if variant == mount => return Err(refuse),
            Err(_) => {}
        }
    }
    Ok(File::new(playlist::CONTENT_TYPE, playlist::multivariant(&variants).into()))
}

/// Waits until the player can use the playlist, and returns its contents.
///
/// A player that is already listening can use any playlist, even one with a single segment after a partition. A new
/// player must not start from a log that lags behind the origin, with too few segments, or before a change of codec.
async fn wait_for_playlist(
    ctx: &Context,
    mount: &MountName,
    until: Instant,
    newcomer: Option<u64>,
) -> Result<Arc<MediaPlaylist>, RefusalReason> {
    let (mut is_new, mut unchecked) = (newcomer.is_some(), newcomer);
    loop {
        // Look the window up on each pass: an AAC sibling may have been created in the meantime.
        let window = window_of(ctx, mount);
        window.prepare().await;
        let (live, listed) = (window.live(), window.listed(&ctx.view.now()));
        check_audio(ctx, live.name())?;
        let is_stale = listed.is_behind || listed.is_changing_codec;
        if !listed.segments.is_empty() {
            if listed.segments.len() >= SEGMENTS_MIN && !is_stale {
                return Ok(listed);
            }
            // A player that is new to this node may have failed over from another node.
            if let Some(group) = unchecked.take() {
                let is_failover = listed.is_behind && has_just_lost_a_node(&ctx.view.now());
                is_new = !is_failover && !is_counted(ctx, mount, group).await;
            }
            if !is_new {
                return Ok(listed);
            }
        }
        if live.live() && live.with_log(|log| log.join_point(0).is_some() && SegmentTracks::of(log).is_none()) {
            return Err(unsupported_codec(&window));
        }
        if Instant::now() >= until {
            return if listed.segments.is_empty() || is_stale { Err(no_recent_segment()) } else { Ok(listed) };
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Finds a segment, waiting for it if it may still arrive. Waiting is needed because ffmpeg and mpv skip a segment
/// after a 404. The segment may still arrive if the log is catching up, or if `is_near` returns true for the number of
/// the segment that is being written.
async fn wait_for_segment(
    ctx: &Context,
    window: &Window,
    until: Instant,
    find: impl Fn() -> Option<Segment>,
    is_near: impl Fn(u64) -> bool,
) -> Result<Segment, RefusalReason> {
    let mut may_arrive = true;
    while Instant::now() < until {
        window.prepare().await;
        if let Some(segment) = find() {
            return Ok(segment);
        }
        check_audio(ctx, window.live().name())?;
        if !may_arrive {
            return Err(no_such_segment());
        }
        let open = window.live().with_log(|log| log.marks().next_back().map(|mark| mark.number));
        may_arrive = window.live().copying().lacks_history()
            || window.live().is_behind(&ctx.view.now())
            || open.is_none_or(&is_near);
        sleep(POLL_INTERVAL).await;
    }
    Err(no_recent_segment())
}

fn unsupported_codec(window: &Window) -> RefusalReason {
    let (mount, format) = (window.live().name(), window.live().with_log(Format::of));
    let why = if format.is_some_and(|it| it.picture_size().is_some() || it.name().starts_with("video/")) {
        format!(
            "HLS carries H.264, VP9 and AV1 video with AAC or Opus, and {mount} uses another codec; set the encoder to H.264 and AAC, or reconnect it if it connected before an upgrade"
        )
    } else {
        format!(
            "HLS carries MP3, AAC, Opus and FLAC, and {mount} uses another codec; to transcode it, run radioctl edit-mount {} --hls-aac",
            shell::quote(mount)
        )
    };
    RefusalReason::Other(404, why)
}

fn no_such_segment() -> RefusalReason {
    RefusalReason::Other(404, "the segment does not exist or has expired; reload the playlist".into())
}

fn no_recent_segment() -> RefusalReason {
    RefusalReason::Busy(
        "no recent segment: the mount's source or transcoder is not sending, or replication to this node is lagging"
            .into(),
    )
}
