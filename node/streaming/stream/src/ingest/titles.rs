//! Title updates that arrive separately from the audio. Any node accepts them and forwards them to the origin.

use std::{collections::BTreeMap, net::IpAddr, sync::Mutex, time::Duration};

use autoradio_cluster::peer::Lane;
use autoradio_description::Codec;
use autoradio_machine::MountName;
use autoradio_media::Container;
use autoradio_placement::deadline::{RETRY_BACKOFF, WAIT_MAX, millis};
use autoradio_proto::peer::SetTitleRequest;
use autoradio_runtime::backoff::Backoff;
use autoradio_text::Title;
use autoradio_timetable::{DjTimes, EARLY_MS};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{Credentials, Ingest, IngestError};
use crate::{Context, logs::TITLE_LEAD_MAX};

/// The result of a title update that was not rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TitleOutcome {
    /// The title was set, or is queued until its source goes on air, or did not need to be set.
    Accepted,
    /// The stream's format (WebM or video) cannot carry titles, so only the status shows the title.
    StatusOnly,
}

/// Tracks the titles that wait for their source. Only the newest title of each mount and DJ keeps waiting.
#[derive(Default)]
pub(super) struct PendingTitles(Mutex<BTreeMap<(MountName, String), CancellationToken>>);

impl PendingTitles {
    /// Cancels the previous pending title update, and returns the cancellation token for the new one. The caller
    /// cancels that token when the update is done.
    fn replace(&self, mount: &MountName, dj: Option<&str>, stop: &CancellationToken) -> CancellationToken {
        let (key, token) = ((mount.clone(), dj.unwrap_or_default().to_owned()), stop.child_token());
        let mut pending = self.0.lock().expect("no code panics while holding the lock on pending titles");
        pending.retain(|_, token| !token.is_cancelled());
        if let Some(previous) = pending.insert(key, token.clone()) {
            previous.cancel();
        }
        token
    }
}

impl Ingest {
    /// Authenticates a title update and applies it. With `title` set to `None`, only the credentials are checked.
    ///
    /// # Errors
    /// The same errors as [`Ingest::authenticate`]: an unknown mount, invalid credentials, or too many queued password
    /// checks.
    pub async fn update_title(
        &self,
        mount: &MountName,
        credentials: &Credentials,
        from: IpAddr,
        title: Option<Title>,
    ) -> Result<TitleOutcome, IngestError> {
        if credentials.is_transcoder() {
            // Ignore a transcoder's titles. It knows only the titles embedded in its input, and the node copies all
            // titles to transcoded mounts itself.
            return Ok(TitleOutcome::Accepted);
        }
        let identity = self.authenticate(mount, credentials, from).await?;
        let Some(title) = title else { return Ok(TitleOutcome::Accepted) };
        tracing::info!(%mount, title = title.text(), "new title");
        self.set_or_defer(mount, identity.dj, title).await;
        Ok(if cannot_carry_titles(self.context(), mount) { TitleOutcome::StatusOnly } else { TitleOutcome::Accepted })
    }

    /// Sets a title immediately. If the DJ who sent it is not on air yet, the title is set once that DJ goes on air.
    async fn set_or_defer(&self, mount: &MountName, dj: Option<String>, title: Title) {
        let ctx = self.context();
        let replaced = self.inner.pending_titles.replace(mount, dj.as_deref(), &ctx.stop);
        let (pending, mut catalogs) = (replaced.clone().drop_guard(), ctx.raft.watch_catalog());
        let (is_dj_on_air, received) = (is_on_air(ctx, mount, dj.as_deref()), Instant::now());
        // Without a claim, the source that is making one may be another DJ's.
        if is_dj_on_air.unwrap_or(dj.is_none()) && set_at_origin(ctx, mount, &title, Duration::ZERO).await {
            return;
        }
        if let (Some(false) | None, Some(live), Some(dj)) = (is_dj_on_air, ctx.logs.get(mount), &dj) {
            // This DJ's source may wait for hours for another source, far beyond the timeout below.
            live.slot().store_title(dj, title.clone());
        }
        let (ingest, mount, wait) = (self.clone(), mount.clone(), source_timeout(ctx, mount, dj.as_deref()));
        ctx.tasks.spawn(replaced.run_until_cancelled_owned(timeout(wait, async move {
            let (ctx, _pending) = (ingest.context(), pending);
            let mut backoff = Backoff::new(RETRY_BACKOFF.0, RETRY_BACKOFF.1);
            loop {
                let is_due = is_on_air(ctx, &mount, dj.as_deref()) == Some(true);
                if is_due && set_at_origin(ctx, &mount, &title, received.elapsed()).await {
                    break;
                }
                tokio::select! {
                    () = sleep(backoff.next_delay()), if is_due => {}
                    Ok(()) = catalogs.changed() => backoff.reset(),
                    else => return,
                }
            }
            if let Some((live, dj)) = ctx.logs.get(&mount).zip(dj) {
                live.slot().take_title(&dj);
            }
        })));
    }
}

/// A DJ with slots or shows may connect early, and possibly to another node than the one that receives the title.
fn source_timeout(ctx: &Context, mount: &MountName, dj: Option<&str>) -> Duration {
    let catalog = ctx.raft.catalog();
    let is_scheduled =
        dj.and_then(|dj| DjTimes::of(catalog.mounts.get(mount)?, dj)).is_some_and(|it| it.is_scheduled());
    TITLE_LEAD_MAX + Duration::from_millis(if is_scheduled { EARLY_MS } else { 0 })
}

/// Whether the DJ's source is on air, or `None` if the mount has no claim. If `dj` is `None`, checks for any source
/// other than a fallback.
fn is_on_air(ctx: &Context, mount: &MountName, dj: Option<&str>) -> Option<bool> {
    let catalog = ctx.raft.catalog();
    catalog.origins.get(mount).map(|claim| !claim.origin.is_stand_in() && dj.is_none_or(|dj| claim.origin.dj == dj))
}

fn cannot_carry_titles(ctx: &Context, mount: &MountName) -> bool {
    let view = ctx.view.now();
    let Some(claim) = view.catalog.origins.get(mount) else { return false };
    let log = view.log(claim.origin.node, mount).filter(|log| log.epoch == claim.epoch);
    Container::of_mime(log.map_or(&claim.origin.content_type, |log| &log.content_type)) == Container::WebM
        || log.is_some_and(|log| log.codec.has_codec(Codec::Theora))
}

/// Passes a title to the mount's source, on this node or another. Returns whether a source accepted it.
async fn set_at_origin(ctx: &Context, mount: &MountName, title: &Title, age: Duration) -> bool {
    let claim = ctx.raft.catalog().origins.get(mount).map(|claim| (claim.origin.node, claim.epoch));
    let epoch = claim.map_or(0, |(_, epoch)| epoch);
    if ctx.logs.get(mount).is_some_and(|live| live.slot().set_title_for(epoch, age, title.clone())) {
        return true;
    }
    let Some((origin, _)) = claim else { return false };
    if origin == ctx.raft.node_id() {
        return false;
    }
    let forward = async {
        let mut client = ctx.peers.client_on(origin, Lane::Data).ok()?;
        let age_ms = millis(age);
        let request = SetTitleRequest { mount: mount.to_string(), title: title.encoded().to_owned(), epoch, age_ms };
        Some(client.set_title(request).await.ok()?.into_inner().done)
    };
    timeout(ctx.peers.request_timeout(origin, WAIT_MAX), forward).await.ok().flatten().unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_title_cancels_only_the_pending_title_of_the_same_dj() {
        let (pending, stop) = (PendingTitles::default(), CancellationToken::new());
        let mount = MountName::parse("/a").unwrap();
        let tokens = ["ann", "bob", "ann"].map(|dj| pending.replace(&mount, Some(dj), &stop));
        assert_eq!(tokens.map(|token| token.is_cancelled()), [true, false, false]);
    }
}
