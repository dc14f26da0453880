//! What this node's liquidsoap can encode. A real start tells: its `--check` passes encoders that it lacks.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use autoradio_machine::Codec;
use autoradio_placement::transcode::TranscoderLoad;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{liquidsoap::Liquidsoap, processors::Ticks};
use crate::Context;
use crate::transcode::script::probe_script;

/// How often the processors are looked at, and whether the program is another.
const EVERY: Duration = Duration::from_secs(5);
/// How often one is tried again that could nothing: its machine may have been busy.
const AGAIN: Duration = Duration::from_secs(60);
/// How long a try may take: half a second's sound, on a busy machine.
const PROBE_LIMIT: Duration = Duration::from_secs(15);
/// How often is looked whether something came.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// What was found out, in the node's folder: a node that starts again can take mounts on at once.
const FILE: &str = "liquidsoap.json";

/// A program's file, by its path, its time and its length: another is tried anew.
type Stamp = String;

/// Keeps what this node says of its transcoders right, until `stop`.
pub(super) async fn watch(ctx: &Context, stop: CancellationToken) {
    let (mut known, mut tried) = (None::<Stamp>, None::<Instant>);
    let mut ticks = Ticks::now();
    loop {
        let found = Liquidsoap::find(&ctx.config);
        let stamp = found.as_ref().and_then(|it| stamp(&it.path));
        let could_nothing = found.is_some() && ctx.transcoders.load().codecs.is_empty();
        if stamp != known || (could_nothing && tried.is_none_or(|tried| tried.elapsed() >= AGAIN)) {
            let file = ctx.config.data_dir.join(FILE);
            let remembered = stamp.as_ref().filter(|_| known.is_none()).and_then(|stamp| recall(&file, stamp));
            let looked = async {
                match remembered {
                    Some(load) => load,
                    None => look(found).await,
                }
            };
            let Some(load) = stop.run_until_cancelled(looked).await else { return };
            if let Some(stamp) = stamp.as_ref().filter(|_| !load.codecs.is_empty()) {
                remember(&file, stamp, &load);
            }
            let TranscoderLoad { program, codecs, .. } = load;
            if !program.is_empty() {
                tracing::info!(%program, ?codecs, "it can make transcoding mounts");
            }
            ctx.transcoders.tell(|told| (told.program, told.codecs) = (program, codecs));
            (known, tried) = (stamp, Some(Instant::now()));
        }
        if stop.run_until_cancelled(sleep(EVERY)).await.is_none() {
            return;
        }
        let now = Ticks::now();
        if let Some((before, now)) = ticks.zip(now) {
            ctx.transcoders.tell(|told| told.idle_percent = now.idle_percent_since(before));
        }
        ticks = now;
    }
}

fn stamp(path: &Path) -> Option<Stamp> {
    let file = fs::metadata(path).ok()?;
    let modified = file.modified().ok()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    Some(format!("{} {} {}", path.display(), modified.as_millis(), file.len()))
}

fn recall(file: &Path, stamp: &Stamp) -> Option<TranscoderLoad> {
    let (of, load): (Stamp, TranscoderLoad) = serde_json::from_slice(&fs::read(file).ok()?).ok()?;
    (of == *stamp && !load.codecs.is_empty()).then_some(load)
}

fn remember(file: &Path, stamp: &Stamp, load: &TranscoderLoad) {
    let text = serde_json::to_vec(&(stamp, load)).unwrap_or_default();
    if let Err(error) = fs::write(file, text) {
        tracing::debug!(%error, "what liquidsoap can do will be found out anew at the next start");
    }
}

/// Starts it, and sees what comes.
async fn look(found: Option<Liquidsoap>) -> TranscoderLoad {
    let Some(liquidsoap) = found else { return TranscoderLoad::default() };
    let program = match liquidsoap.version().await {
        Ok(version) => version,
        Err(error) => {
            tracing::warn!(program = %liquidsoap.path.display(), %error, "liquidsoap cannot be run; no transcoding mount is made here");
            return TranscoderLoad::default();
        }
    };
    let mut codecs = probe(&liquidsoap, &Codec::ALL).await;
    if codecs.is_empty() {
        // Where one is missing it does not start at all.
        for codec in Codec::ALL {
            codecs.extend(probe(&liquidsoap, &[codec]).await);
        }
    }
    TranscoderLoad { program, codecs, ..TranscoderLoad::default() }
}

/// Those that it encoded something with.
async fn probe(liquidsoap: &Liquidsoap, codecs: &[Codec]) -> BTreeSet<String> {
    let files: Vec<_> =
        codecs.iter().map(|codec| (codec.name().to_owned(), liquidsoap.dir.join(codec.name()))).collect();
    let tried = async {
        remove(&files)?;
        let mut running = liquidsoap.start(&probe_script(codecs)).await?;
        let all = async {
            while encoded(&files).len() < files.len() {
                sleep(LOOK_EVERY).await;
            }
        };
        let ended = timeout(PROBE_LIMIT, async {
            tokio::select! {
                () = all => None,
                why = running.ended() => Some(why),
            }
        });
        if let Ok(Some(why)) = ended.await {
            tracing::debug!(?codecs, %why, "liquidsoap does not encode all of these");
        }
        running.end().await;
        let found = encoded(&files);
        remove(&files)?;
        Ok::<_, io::Error>(found)
    };
    tried.await.unwrap_or_else(|error| {
        tracing::warn!(%error, "what liquidsoap can encode was not found out");
        BTreeSet::new()
    })
}

fn encoded(files: &[(String, PathBuf)]) -> BTreeSet<String> {
    let has_sound = |path: &PathBuf| fs::metadata(path).is_ok_and(|file| file.len() > 0);
    files.iter().filter(|(_, path)| has_sound(path)).map(|(codec, _)| codec.clone()).collect()
}

fn remove(files: &[(String, PathBuf)]) -> io::Result<()> {
    files.iter().try_for_each(|(_, path)| match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_remembered_is_of_the_same_program() {
        let dir = tempfile::tempdir().unwrap();
        let (file, program) = (dir.path().join(FILE), dir.path().join("program"));
        fs::write(&program, "one").unwrap();
        let first = stamp(&program).unwrap();
        let load = TranscoderLoad { codecs: ["mp3".to_owned()].into(), ..TranscoderLoad::default() };
        assert_eq!(recall(&file, &first), None);
        remember(&file, &first, &load);
        assert_eq!(recall(&file, &first), Some(load));
        fs::write(&program, "another").unwrap();
        assert_eq!(recall(&file, &stamp(&program).unwrap()), None);
    }
}
