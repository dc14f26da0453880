//! A pump's loop. It decides when the source goes on air, when it is displaced, and when it ends.

use std::time::Duration;

use autoradio_machine::{Catalog, Claim, Dj, Origin, OriginKind};
use autoradio_media::{EpochStart, playout::SourceKind};
use autoradio_placement::{
    deadline::{CHECK_INTERVAL, REVIEW_INTERVAL, SENDING_WITHIN, request_time},
    failover::{
        claims::may_contest,
        fallback::is_holder_suspect,
        takeover::{has_moved, may_return},
    },
};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_text::Title;
use autoradio_timetable::{Access, DjTimes};
use tokio::{io::AsyncRead, sync::mpsc, time::sleep};
use tokio_util::sync::CancellationToken;

use super::{EndReason, Pump, SocketOf, Standby, dj_priority, read_interval::read_at};
use crate::origin::{Body, ClaimError, ClaimStatus, ReclaimError, Urgency, Writer, release, seize};

/// A source that begins with less silence goes on air with all its audio. The start of a longer one is dropped.
const OPENING_SILENCE_MAX: Duration = Duration::from_secs(1);

impl Pump {
    /// Pumps until the source ends or must be disconnected, and returns the reason.
    pub async fn run(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        body: &mut Body,
        titles: mpsc::Receiver<Title>,
    ) -> EndReason {
        self.run_on_socket(stream, |_| None, body, titles).await
    }

    /// Like [`Pump::run`]. The source's writes between two batched reads do not wake the node.
    pub async fn run_on_socket<S: AsyncRead + Unpin>(
        &mut self,
        stream: &mut S,
        socket_of: SocketOf<S>,
        body: &mut Body,
        mut titles: mpsc::Receiver<Title>,
    ) -> EndReason {
        let raft = self.ctx().raft.clone();
        let mut catalogs = raft.watch_catalog();
        let stop = self.control.stop.clone();
        let mut read_due = None;
        self.output.update_buffer(self.claims.context());
        self.check_schedule(&raft.catalog()).await;
        loop {
            // Time during which this process was suspended does not count.
            let left = self.idle_timeout().saturating_sub(self.intake.idle(self.now()));
            if left.is_zero() {
                return EndReason::TimedOut;
            }
            let (pause, aside) = (self.pause(), self.control.displace.clone());
            let poll = if pause.is_zero() { self.poll_interval() } else { pause.min(CHECK_INTERVAL) };
            tokio::select! {
                read = read_at(read_due, body, stream, socket_of), if pause.is_zero() => match self.process_reads(read, body, stream).await {
                    Ok(due) => read_due = due,
                    Err(ended) => return ended,
                },
                converted = self.conversion.next() => converted.into_iter().for_each(|it| self.receive_converted(it)),
                Some(title) = titles.recv() => self.set_title(&title),
                () = stop.cancelled() => return EndReason::Stopped,
                () = aside.cancelled() => if let Some(ended) = self.displace("another source has connected to this node") {
                    return ended;
                },
                () = sleep(poll.min(left)) => {
                    // A source is not idle while this node declines to read it.
                    if !pause.is_zero() {
                        self.note_received();
                    }
                    // Frames that were held back as possible duplicates may turn out to be new without more data.
                    if self.intake.is_holding() {
                        self.push_cuts(Vec::new());
                    }
                }
                Ok(()) = catalogs.changed() => {}
            }
            let catalog = catalogs.latest();
            match stop.run_until_cancelled(self.react(&catalog)).await {
                None => return EndReason::Stopped,
                Some(Some(ended)) => return ended,
                Some(None) => {}
            }
            self.report_silence();
            let is_playing = self.output.is_playing();
            self.is_playing.send_if_modified(|known| std::mem::replace(known, is_playing) != is_playing);
        }
    }

    /// The longest time between two calls of [`Pump::react`].
    fn poll_interval(&mut self) -> Duration {
        let has_queued =
            self.intake.is_holding() || self.output.regulator().is_waiting() || self.conversion.has_pending();
        // No event announces the end of a DJ's slot, or a frozen source.
        match (has_queued, self.origin.dj.is_empty()) {
            (true, _) => CHECK_INTERVAL,
            (false, false) => REVIEW_INTERVAL / 2,
            (false, true) => self.health.check_interval(),
        }
    }

    /// How long to pause reading because the source is ahead of real time or of its slot.
    pub(super) fn pause(&mut self) -> Duration {
        // Do not read a file early, so that the slot begins with the start of the file.
        if self.schedule.is_early() && self.output.regulator().kind() == SourceKind::File {
            return CHECK_INTERVAL;
        }
        let wants_more = self.output.regulator().wants_more(self.live.playout().now());
        let ahead = if wants_more { Duration::ZERO } else { self.intake.ahead() };
        let is_full = self.output.regulator().is_full() || self.conversion.is_full();
        let pause = if is_full { ahead.max(CHECK_INTERVAL / 2) } else { ahead };
        if !pause.is_zero() {
            self.output.regulator().note_throttled();
        }
        pause
    }

    fn idle_timeout(&self) -> Duration {
        // Read the catalog rather than the view. The view may lack a mount that was just created, and the timeout would
        // not be computed again.
        let mount = self.ctx().known_mount(self.live.name());
        self.intake.idle_timeout(self.origin.rules().idle_timeout, mount.as_deref(), &self.output.stream().codec)
    }

    /// Plays the frames that are due, and reacts to changes of the mount's claim. If the source must be disconnected,
    /// returns the reason.
    async fn react(&mut self, catalog: &Catalog) -> Option<EndReason> {
        self.check_schedule(catalog).await;
        self.poll_conversion();
        let ended = self.end_reason(catalog).or_else(|| {
            let now = self.now();
            self.conversion.failure().or_else(|| self.intake.unplayable(now)).map(EndReason::Unplayable)
        });
        if ended.is_some() {
            return ended;
        }
        self.apply_settings(catalog);
        let status = self.output.writer().map(|writer| writer.claim_status(catalog));
        let contests = matches!(&status, Some(ClaimStatus::Overtaken(rival)) if self.contests(rival));
        // Listeners on other nodes can enter a merge epoch at once only if it begins at a join point.
        let must_merge = contests || status == Some(ClaimStatus::Forked);
        self.output.regulator().stop_at_join_point(must_merge);
        if must_merge || status == Some(ClaimStatus::Held) {
            self.output.play(self.claims.context(), &mut self.numbering).await;
        }
        if must_merge && !self.output.regulator().has_stopped() {
            return None;
        }
        self.output.regulator().stop_at_join_point(false);
        let ended = match status {
            Some(ClaimStatus::Held) => return None,
            Some(ClaimStatus::Fenced) => return self.fenced(),
            Some(ClaimStatus::Deleted) => Some(EndReason::Deleted),
            Some(ClaimStatus::Overtaken(rival)) => self.overtaken_by(&rival, contests).await,
            Some(ClaimStatus::Lost | ClaimStatus::Forked) => {
                self.claim_again().await.err().map(|why| EndReason::ClaimLost(why.to_string()))
            }
            None if self.is_needless_relay(catalog) => Some(EndReason::Overtaken),
            None => {
                self.try_to_return(catalog).await;
                None
            }
        };
        if ended.is_none() {
            self.output.play(self.claims.context(), &mut self.numbering).await;
        }
        ended
    }

    /// Applies the mount's current settings to this source: silence detection, and a takeover that raises its priority.
    fn apply_settings(&mut self, catalog: &Catalog) {
        self.health.check(catalog, self.intake.idle(self.now()), self.schedule.is_early());
        let is_silent = self.awaited_sound().is_some_and(|silence| silence >= OPENING_SILENCE_MAX);
        if let Some(standby) = &mut self.standby {
            standby.set_silent(is_silent);
        }
        let now_ms = self.ctx().clock.now_ms();
        let mount = catalog.mounts.get(self.live.name()).filter(|_| self.origin.rules().stays_connected);
        if let Some(priority) = mount.and_then(|mount| mount.takeover_priority(&self.origin.dj, now_ms)) {
            (self.origin.priority, self.control.priority) = (priority, priority);
            self.output.raise_priority(priority);
        }
    }

    /// Call it after the due frames have been played. Audio is measured when it arrives, so the rest of the queue,
    /// which lasts for seconds in a relay of HLS, delays the silence on air.
    fn report_silence(&mut self) {
        let airs_ms = self.ctx().clock.now_ms().saturating_add_signed(self.output.regulator().queued_us() / 1_000);
        if let Some(writer) = self.output.writer() {
            let reading = self.health.reading(self.intake.idle(self.now()));
            writer.handle().set_silence(reading, self.health.is_dead_air(), airs_ms);
        }
    }

    /// Returns the end reason if the mount was deleted, or the source was kicked or is no longer authorized.
    fn end_reason(&self, catalog: &Catalog) -> Option<EndReason> {
        let mount = match catalog.mounts.get(self.live.name()) {
            Some(mount) if self.is_on_air() || self.live.is_in(catalog) => mount,
            _ => return Some(EndReason::Deleted),
        };
        if self.output.writer().is_some_and(|writer| mount.kicked_epoch == writer.epoch()) {
            return Some(EndReason::Stopped);
        }
        let login = self.login.as_ref()?;
        let may_send = match mount.djs.get(&self.origin.dj) {
            // Compare the password hash too, to detect a DJ who was deleted and created again.
            Some(dj) if dj.password_hash != login.dj_hash => false,
            Some(_) => return (*self.schedule.access() == Access::Closed).then_some(EndReason::SlotEnded),
            None => self.origin.dj.is_empty() && login.revision >= mount.logins_from,
        };
        (!may_send).then_some(EndReason::Revoked)
    }

    async fn check_schedule(&mut self, catalog: &Catalog) {
        if self.origin.is_show_content() {
            let was_early = self.schedule.is_early();
            let now_ms = self.schedule.check_relay(self.claims.context(), &self.origin);
            self.origin.since_ms = if was_early { Some(now_ms) } else { self.origin.since_ms };
        }
        self.check_dj_schedule(catalog).await;
        if let Some(standby) = &mut self.standby {
            standby.set_start(self.schedule.start_ms());
        }
    }

    /// A DJ whose slot has ended, and whose next slot starts soon, goes off air and waits for it.
    async fn check_dj_schedule(&mut self, catalog: &Catalog) {
        let Some(mount) = catalog.mounts.get(self.live.name()) else { return };
        let Some(times @ DjTimes { dj, .. }) = DjTimes::of(mount, &self.origin.dj) else { return };
        let (was_early, on_air) = (self.schedule.is_early(), self.is_on_air().then_some(&self.origin));
        let now_ms = self.schedule.check(self.claims.context(), (self.live.name(), mount), times, on_air).await;
        if self.is_on_air() && self.schedule.is_early() {
            self.step_aside("the DJ's slot has ended, and their next slot starts soon");
            release(self.ctx(), self.live.name().clone(), self.epoch());
        }
        if was_early {
            self.origin.since_ms = Some(now_ms);
        }
        // The audio from before the slot would fill the mount's gap, and may be a sound check.
        if was_early && !self.schedule.is_early() && !self.is_mount_flowing() {
            self.output.regulator().drop_covered_audio();
        }
        // The rank of a source on air is part of its claim, so an edit applies when the source next goes on air.
        if !self.is_on_air() {
            self.origin.slot_start_ms = self.schedule.access().slot_start_ms();
            if Dj::PRIORITIES.contains(&self.origin.priority) {
                let priority = dj_priority(mount, &self.origin.dj, dj);
                (self.origin.priority, self.control.priority) = (priority, priority);
            }
        }
    }

    async fn claim_again(&mut self) -> Result<(), ReclaimError> {
        self.output.claim_again().await?;
        self.intake.note_received(self.now());
        Ok(())
    }

    /// Takes the source off the air. Returns the end reason for `radioctl send`, which reconnects and resumes a file
    /// where the log ends. If its audio is silent, it stays connected like any other source, so that the silence is skipped.
    fn displace(&mut self, why: &str) -> Option<EndReason> {
        if self.numbering.is_some() && !self.health.is_dead_air() {
            return Some(EndReason::Overtaken);
        }
        self.step_aside(why);
        None
    }

    /// Takes the source off the air in favour of another source or a fallback, and keeps its connection open.
    fn step_aside(&mut self, why: &str) {
        self.control.displace = CancellationToken::new();
        if self.output.detach() {
            tracing::info!(mount = %self.live.name(), epoch = self.epoch(), "the source is off the air but stays connected: {why}");
        }
        self.output.regulator().cover();
        // The successor needs time for its claim.
        let next_attempt = self.now() + self.ctx().deadline(&self.live).timeout();
        self.standby = Some(Standby::new(&self.live, &self.origin.dj, next_attempt));
    }

    /// For a DJ who must make a sound before they replace other audio: how long they have been silent.
    fn awaited_sound(&self) -> Option<Duration> {
        self.health.awaited_sound().filter(|_| !self.origin.dj.is_empty())
    }

    fn is_mount_flowing(&self) -> bool {
        let frame = self.ctx().player_buffer(&self.live).frame;
        self.live.playout().deficit().is_some_and(|deficit| deficit < SENDING_WITHIN + frame)
    }

    /// Whether a source that is at least as good still feeds this node, although `claim` has replaced its claim. That
    /// happens when a partition heals, and the source is about to claim the mount back.
    fn will_be_contested(&self, claim: &Claim) -> bool {
        let is_better = |start: &EpochStart| start.epoch < claim.epoch && start.source.priority >= self.origin.priority;
        self.live.with_log(|log| log.newest_epoch().is_some_and(is_better)) && self.is_mount_flowing()
    }

    /// Whether to claim the mount back from a rival with a higher epoch.
    fn contests(&self, rival: &Origin) -> bool {
        let is_fenced = self.live.with_log(|log| log.fenced_below()) > self.epoch();
        !has_moved(&self.origin, rival)
            && may_contest(&self.origin, rival, is_fenced, self.is_mount_flowing() && !self.health.is_dead_air())
    }

    /// Waits for the claim that has fenced the log, because its rank decides whether this source stays connected. Once
    /// listeners lack audio that the source has, the source steps aside, so that it can claim the mount again.
    fn fenced(&mut self) -> Option<EndReason> {
        if self.is_mount_flowing() || !self.output.regulator().has_queued() {
            return None;
        }
        self.displace("another node has begun a newer epoch")
    }

    /// Reacts to a claim with a higher epoch. Returns the end reason if the source must end.
    async fn overtaken_by(&mut self, rival: &Origin, contests: bool) -> Option<EndReason> {
        if contests {
            self.live.slot().set_needs_merge(true);
            match self.claim_again().await {
                Ok(()) => return None,
                Err(why) => {
                    tracing::info!(mount = %self.live.name(), "another source has claimed the mount, and this node cannot claim it back: {why}")
                }
            }
        }
        // A working encoder that loses the mount after a partition stays connected, because the winning source's
        // password may turn out to be revoked.
        let stays = contests && self.origin.rules().stays_connected;
        if rival.rank() == self.origin.rank() && !stays {
            return Some(EndReason::Overtaken);
        }
        self.displace("another source took the mount over")
    }

    /// Whether this is a relay that is off air because another source (not a fallback) holds the mount. Such a relay
    /// can disconnect and reconnect later. A show's relay disconnects only if another node plays it, and the mount's
    /// own relay stays connected during a show's content.
    fn is_needless_relay(&self, catalog: &Catalog) -> bool {
        let is_own = |origin: &Origin| origin.kind() == OriginKind::Relay && origin.node == self.origin.node;
        let holder = catalog.origins.get(self.live.name()).map(|claim| &claim.origin);
        let replaces_it = |holder: &Origin| match self.origin.is_show_content() {
            true => holder.kind() == OriginKind::Relay && holder.rank() == self.origin.rank(),
            false => !holder.is_stand_in() && !holder.is_show_content(),
        };
        self.origin.kind() == OriginKind::Relay
            && !self.is_on_air()
            && holder.is_some_and(|holder| replaces_it(holder) && !is_own(holder))
    }

    /// Puts the waiting source on air if it has new frames. In addition, either the mount must be available to this
    /// source, or listeners' buffers must be about to run empty.
    pub(super) async fn try_to_return(&mut self, catalog: &Catalog) {
        // Leave the title to the encoder's new connection if this one is dead.
        if self.intake.idle(self.now()) < SENDING_WITHIN {
            self.queue_stored_title();
        }
        self.skip_played();
        let (ctx, name) = (self.claims.context(), self.live.name());
        let (present, mount) = (catalog.origins.get(name), catalog.mounts.get(name));
        let holder = present.map(|claim| &*claim.origin);
        self.schedule.note_holder(holder, ctx.clock.now_ms());
        let is_due = self.standby.as_ref().is_some_and(|standby| standby.is_due(self.now()));
        if !is_due || !self.output.regulator().is_ready(self.live.playout().now()) {
            return;
        }
        if self.schedule.is_early() {
            return self.output.regulator().cover();
        }
        let is_free = holder.is_none_or(|holder| holder.is_stand_in() && holder.rank() < self.origin.rank());
        let yields = match mount.filter(|_| is_free) {
            Some(mount) => self.schedule.yields(ctx, (name, mount), &self.origin, holder).await,
            None => false,
        } || present.is_some_and(|claim| self.will_be_contested(claim));
        let view = ctx.view.now();
        // A source that sends dead air may take an unclaimed mount, but never replaces other audio.
        if self.health.is_dead_air() && present.is_some() {
            return;
        }
        if let Some(silence) = self.awaited_sound().filter(|_| present.is_some()) {
            if silence >= OPENING_SILENCE_MAX {
                self.output.regulator().cover();
            }
            return;
        }
        let is_suspect = present.is_some_and(|claim| is_holder_suspect(&view, name, claim));
        // Take over one request earlier than the fallback would.
        let deadline = ctx.deadline(&self.live);
        let lead =
            request_time(deadline.round_trip) + if is_suspect { deadline.dead_holder_time() } else { Duration::ZERO };
        let buffer = ctx.player_buffer(&self.live);
        let limit = buffer.stall_limit().saturating_sub(lead).max(SENDING_WITHIN + buffer.frame);
        let is_low = self.live.playout().deficit().is_none_or(|deficit| deficit >= limit)
            && self.live.reported_end(&view) <= self.live.newest();
        if is_low || (!yields && may_return(&view, name, present, &self.origin)) {
            let urgency =
                if is_low && self.live.playout().deficit().is_some() { Urgency::BuffersLow } else { Urgency::Normal };
            match self.take_mount(urgency).await {
                Ok(writer) => return self.return_with(writer),
                Err(error) => tracing::debug!(mount = %name, "the waiting source cannot go on air yet: {error}"),
            }
            self.standby.iter_mut().for_each(|standby| standby.retry_later(ctx.logs.clock().now()));
        }
        self.output.regulator().cover();
    }

    /// Drops the frames that a sender has resent because its previous connection ended before they were reported.
    fn skip_played(&mut self) {
        let played = self.origin.sender.and_then(|sender| self.live.with_log(|log| log.progress_of(sender.id)));
        played.inspect(|played| self.output.regulator().skip_played(played.next));
    }

    /// Queues a title that arrived while the source was off air, so that it keeps its place among the frames.
    fn queue_stored_title(&mut self) {
        self.live.slot().take_title(&self.origin.dj).inspect(|title| self.set_title(title));
    }

    /// Claims the mount and its source slot, and fetches the end of the log.
    pub(super) async fn take_mount(&self, urgency: Urgency) -> Result<Writer, ClaimError> {
        let (handle, held) = seize(&self.claims, &self.live, (&self.origin, &self.control), urgency).await?;
        let is_lossless = self.origin.sender.is_some() && !self.output.is_covered();
        Ok(Writer::start(&self.claims, &self.live, handle, self.origin.clone(), held, is_lossless).await)
    }

    /// Puts the waiting source on air with `writer`, replacing the audio that the mount has played meanwhile.
    pub(super) fn return_with(&mut self, mut writer: Writer) {
        // The writer has fetched the end of the log, which may show another format than this node knew.
        self.review_route();
        if !self.output.awaits_format() {
            writer.begin(&self.origin.content_type, self.output.regulator().may_resend());
        }
        writer.handle().set_codec(self.output.stream().codec.clone());
        self.skip_played();
        self.queue_stored_title();
        if let Some(title) = self.output.opening_title() {
            writer.defer_title(title);
        }
        let what = if self.origin.kind() == OriginKind::Relay {
            "the mount is now fetched from another station"
        } else {
            "the waiting source is on air"
        };
        tracing::info!(mount = %self.live.name(), epoch = writer.epoch(), "{what}");
        self.output.regulator().go_on_air();
        self.output.attach(writer);
        self.standby = None;
    }
}
