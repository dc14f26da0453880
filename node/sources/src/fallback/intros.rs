//! Keeps each mount's intro in memory for the HTTP server, and reports the intros that cannot play.
//!
//! Every node loads every intro, so that a node's first listener of a mount does not wait for the disk. The store's
//! file quota bounds the total size.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, Mutex, MutexGuard},
};

use autoradio_machine::{ContentId, FileName, MountName, Rendition, Value};
use autoradio_media::{Intro, IntroMismatch, VideoTarget};
use autoradio_text::Action;
use tokio::task::spawn_blocking;

use super::renditions::turn;
use crate::Context;

/// A mount's intro, in memory.
#[derive(Clone, Debug)]
pub struct LoadedIntro {
    /// Identifies this version of the intro. The id stays valid after a handover to a new process.
    pub id: ContentId,
    /// The audio, which all listeners share.
    pub audio: Arc<Intro>,
}

/// The intros that this node has loaded. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Intros(Arc<Mutex<BTreeMap<MountName, LoadedIntro>>>);

impl Intros {
    /// The mount's intro, if it is ready. Never waits for the disk or for ffmpeg.
    #[must_use]
    pub fn get(&self, mount: &MountName) -> Option<LoadedIntro> {
        self.lock().get(mount).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<MountName, LoadedIntro>> {
        self.0.lock().expect("the intro lock is never poisoned")
    }
}

/// Why an intro does not play, or plays only in part.
#[derive(Debug, thiserror::Error)]
enum IntroError {
    #[error("the intro file does not exist, so new listeners get no intro; upload the file{}", Action::UploadFile)]
    Missing,
    #[error("new listeners get no intro, because {0}")]
    Mismatch(#[from] IntroMismatch),
    #[error("new listeners get no intro, because the transcoded file cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    #[error("the intro is skipped because its file has no audio; upload another file{}", Action::UploadFile)]
    NoAudio,
    #[error(
        "the file is longer than {:?}, so its end is cut off; upload a shorter one{}",
        Intro::LENGTH_MAX,
        Action::UploadFile
    )]
    TooLong,
    #[error("a video mount plays no intro; remove it{}", Action::EditMount.on(.0).with("--clear intro"))]
    Video(MountName),
}

/// Loads new intros, and drops those that are no longer used. Returns the problems that this node must report.
pub(super) async fn reload(ctx: &Context) -> BTreeSet<(MountName, String)> {
    let (catalog, mut problems) = (ctx.raft.catalog(), BTreeSet::new());
    ctx.intros.lock().retain(|mount, _| catalog.mounts.get(mount).is_some_and(|it| it.intro.is_some()));
    for (mount, name) in catalog.mounts.iter().filter_map(|(mount, it)| Some((mount, it.intro.as_ref()?))) {
        let loaded = load(ctx, mount, name).await;
        match &loaded {
            Ok(intro) => drop(ctx.intros.lock().insert(mount.clone(), intro.clone())),
            Err(_) => drop(ctx.intros.lock().remove(mount)),
        }
        // Only one node reports the problem, to avoid duplicates. That node is the mount's origin, if it has one.
        if turn(ctx, mount) == 0
            && let Err(error) = loaded.and_then(|intro| check(ctx, mount, &intro.audio))
        {
            problems.insert((mount.clone(), format!("cannot use file:{name} as the intro of {mount}: {error}")));
        }
    }
    problems
}

/// Returns the mount's intro, from memory if its rendition is unchanged. After the file is replaced, the old rendition
/// keeps playing until the new one is stored.
async fn load(ctx: &Context, mount: &MountName, name: &FileName) -> Result<LoadedIntro, IntroError> {
    ctx.raft.read(|machine| machine.file(name)).ok_or(IntroError::Missing)?;
    let has_video = ctx.view.now().codec(mount).map(|codec| codec.picture().is_some());
    if has_video.unwrap_or_else(|| VideoTarget::default_for(mount.as_str()).is_some()) {
        return Err(IntroError::Video(mount.clone()));
    }
    let rendition = ctx.raft.read(|machine| machine.intro_rendition(name, mount)).ok_or(IntroMismatch::Format)?;
    let id = rendition.file.content;
    if let Some(loaded) = ctx.intros.get(mount).filter(|loaded| loaded.id == id) {
        return Ok(loaded);
    }
    let chunks = ctx.raft.read(|machine| machine.file_chunks(rendition.file)).ok_or(IntroMismatch::Format)?;
    let audio = spawn_blocking(move || parse(&rendition, &chunks)).await.map_err(io::Error::from)??;
    Ok(LoadedIntro { id, audio: Arc::new(audio) })
}

fn parse(rendition: &Rendition, chunks: &[Value]) -> Result<Intro, IntroError> {
    let chunks = chunks.iter().map(Value::load).collect::<io::Result<Vec<_>>>()?;
    Intro::parse(&rendition.content_type, &chunks.concat().into()).ok_or(IntroError::NoAudio)
}

fn check(ctx: &Context, mount: &MountName, intro: &Intro) -> Result<(), IntroError> {
    if let Some(live) = ctx.logs.get(mount) {
        live.with_log(|log| intro.check(log))?;
    }
    if intro.may_be_cut() { Err(IntroError::TooLong) } else { Ok(()) }
}
