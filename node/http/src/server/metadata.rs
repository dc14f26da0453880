//! `/admin/metadata`: titles, taken by any node and set at the origin.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use autoradio_cluster::peer::Lane;
use autoradio_icy::response_heads::{METADATA_TAKEN, Refuse, document, metadata};
use autoradio_icy::xml;
use autoradio_machine::MountName;
use autoradio_media::Container;
use autoradio_proto::peer::SetTitleRequest;
use autoradio_runtime::backoff::Backoff;
use autoradio_text::Title;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{
    FrontError,
    connection::{Front, Request},
    date,
};

/// It begins with Icecast's words.
const NO_PLACE: &str =
    "Mountpoint will not accept URL updates: WebM and video have no place for a title, so only the status shows it";

/// How long the origin may take.
const ORIGIN_LIMIT: Duration = Duration::from_secs(2);

/// Encoders send the first title as they connect, and automation before that: how long it waits for its source, and the first and
/// the longest wait between two tries.
const SOURCE_LIMIT: Duration = Duration::from_secs(60);
const SOURCE_EVERY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// The titles that wait for their sources: the last one of each mount and dj.
#[derive(Default)]
pub(crate) struct Pending(Mutex<BTreeMap<(MountName, String), CancellationToken>>);

impl Pending {
    /// Ends the wait of the title before; gives what ends that of this one, and is to be cancelled when it is over.
    fn replace(&self, mount: &MountName, dj: Option<&str>, stop: &CancellationToken) -> CancellationToken {
        let (key, token) = ((mount.clone(), dj.unwrap_or_default().to_owned()), stop.child_token());
        let mut pending = self.0.lock().expect("nothing panics while it holds the titles");
        pending.retain(|_, token| !token.is_cancelled());
        if let Some(before) = pending.insert(key, token.clone()) {
            before.cancel();
        }
        token
    }
}

/// Takes a title.
pub(crate) async fn serve(
    front: &Front,
    request: Request,
    mount: &MountName,
    title: Option<Title>,
    password: Option<&str>,
) -> Result<(), FrontError> {
    let (ctx, from) = (front.context(), request.from.ip());
    if ctx.transcoders.sender(&ctx.config.http_listen, mount, &request.head, from).is_some() {
        // The node carries titles itself: a transcoder has but those that it finds in the sound.
        return request.answer(&metadata(METADATA_TAKEN, &date::now())).await;
    }
    let Some(settings) = front.mount(mount).await else {
        return request.refuse(&Refuse::Other(400, "Source does not exist".into())).await;
    };
    // Panels send titles under Icecast's name for its administrator.
    let as_admin = request.head.basic_auth().filter(|(user, _)| {
        user == crate::panel::rules::ADMIN && *user != settings.username && !settings.djs.contains_key(user)
    });
    let right = match password.or(as_admin.as_ref().map(|(_, password)| password.as_str())) {
        Some(password) => front.password_right(mount, &settings, password, request.from).await.map(|()| None),
        None => front.authorized(mount, &settings, &request).await.map(|sender| Some(sender.dj)),
    };
    let sender = match right {
        Ok(sender) => sender,
        Err(refuse) => return request.refuse(&refuse).await,
    };
    let Some(new) = title else { return request.answer(&metadata(METADATA_TAKEN, &date::now())).await };
    tracing::info!(%mount, title = new.text(), "new title");
    take(front, mount, sender, new).await;
    let answer = match has_no_place_for_titles(front, mount) {
        true => document(&date::now(), xml::XML, &xml::response(NO_PLACE, false), true),
        false => metadata(METADATA_TAKEN, &date::now()),
    };
    request.answer(&answer).await
}

/// Sets a title now, or when its sender's source is on air.
async fn take(front: &Front, mount: &MountName, dj: Option<String>, title: Title) {
    let ctx = front.context();
    let replaced = front.titles().replace(mount, dj.as_deref(), &ctx.stop);
    let (over, mut catalogs) = (replaced.clone().drop_guard(), ctx.raft.watch_catalog());
    let is_his = is_on_air(front, mount, dj.as_deref());
    if is_his != Some(false) && set(front, mount, &title).await {
        return;
    }
    if let (Some(false), Some(live), Some(dj)) = (is_his, ctx.on_air.get(mount), &dj) {
        // Another is on air, and this one may wait for its turn for hours.
        live.keep_title(dj, title.clone());
    }
    let (front, mount) = (front.clone(), mount.clone());
    ctx.tasks.spawn(replaced.run_until_cancelled_owned(timeout(SOURCE_LIMIT, async move {
        let (_over, mut backoff) = (over, Backoff::new(SOURCE_EVERY.0, SOURCE_EVERY.1));
        while is_on_air(&front, &mount, dj.as_deref()) != Some(true) || !set(&front, &mount, &title).await {
            tokio::select! {
                () = sleep(backoff.step()) => {}
                Ok(()) = catalogs.changed() => backoff.reset(),
            }
        }
        if let Some((live, dj)) = front.context().on_air.get(&mount).zip(dj) {
            live.take_title(&dj);
        }
    })));
}

/// Whether the mount's source is of who sends the title, if it is claimed; who says a password only may be anybody of them.
fn is_on_air(front: &Front, mount: &MountName, dj: Option<&str>) -> Option<bool> {
    let catalog = front.context().raft.catalog();
    catalog.origins.get(mount).map(|claim| !claim.origin.is_fallback() && dj.is_none_or(|dj| claim.origin.dj == dj))
}

fn has_no_place_for_titles(front: &Front, mount: &MountName) -> bool {
    let view = front.context().view.now();
    let Some(claim) = view.catalog.origins.get(mount) else { return false };
    let log = view.loads.get(&claim.origin.node).and_then(|heard| heard.load.mounts.get(mount));
    let log = log.filter(|log| log.epoch == claim.epoch);
    Container::of_mime(log.map_or(&claim.origin.content_type, |log| &log.content_type)) == Container::WebM
        || log.is_some_and(|log| log.codec.contains("theora"))
}

async fn set(front: &Front, mount: &MountName, title: &Title) -> bool {
    let ctx = front.context();
    if ctx.on_air.get(mount).is_some_and(|live| live.set_title(title.clone())) {
        return true;
    }
    let Some(origin) = ctx.raft.catalog().origins.get(mount).map(|claim| claim.origin.node) else { return false };
    if origin == ctx.raft.node_id() {
        return false;
    }
    let asked = async {
        let mut client = ctx.peers.client_on(origin, Lane::Data).ok()?;
        let request = SetTitleRequest { mount: mount.to_string(), title: title.encoded().to_owned() };
        Some(client.set_title(request).await.ok()?.into_inner().done)
    };
    timeout(ctx.peers.request_timeout(origin, ORIGIN_LIMIT), asked).await.ok().flatten().unwrap_or(false)
}
