//! Detects the codecs that this node's transcoder can encode. The probe of liquidsoap really encodes audio, because
//! `liquidsoap --check` accepts encoders that the build lacks.

use std::{
    collections::BTreeSet,
    fs, io,
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

use autoradio_machine::Codec;
use autoradio_placement::{deadline::CHECK_INTERVAL, failover::transcode::TranscoderLoad};
use autoradio_runtime::child::Ffmpeg;
use tokio::{
    io::AsyncReadExt,
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    encoder_settings::ffmpeg_encoder,
    idle_cpu::CpuTicks,
    liquidsoap::{Liquidsoap, RETRY_AFTER, START_TIMEOUT, VERSION_MAX},
    program::Program,
};
use crate::Context;
use crate::transcode::script::probe_script;

/// How often CPU usage is sampled and the executable is checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// A full build of ffmpeg lists its encoders in about 15 kB.
const FFMPEG_OUTPUT_BYTES_MAX: u64 = 1 << 20;

/// Caches the probe's result in the data directory, so that a restarted node can transcode immediately.
const CACHE_FILE: &str = "liquidsoap.json";

/// The executable's path, modification time and size. A change triggers a new probe.
type Stamp = String;

/// Keeps this node's load report up to date with the available codecs and the idle CPU, until `stop` is cancelled.
pub(super) async fn watch(ctx: &Context, stop: CancellationToken) {
    let (mut known, mut tried) = (None::<Stamp>, None::<Instant>);
    let mut ticks = CpuTicks::now();
    loop {
        let found = Program::find(&ctx.config);
        let stamp = found.as_ref().and_then(|it| stamp(it.path()));
        let has_no_codecs = found.is_some() && ctx.transcoders.load().codecs.is_empty();
        if stamp != known || (has_no_codecs && tried.is_none_or(|tried| tried.elapsed() >= RETRY_AFTER)) {
            let file = ctx.config.data_dir.join(CACHE_FILE);
            let cached = stamp.as_ref().filter(|_| known.is_none()).and_then(|stamp| read_cache(&file, stamp));
            let detection = async {
                match cached {
                    Some(load) => load,
                    None => detect(found).await,
                }
            };
            let Some(load) = stop.run_until_cancelled(detection).await else { return };
            if let Some(stamp) = stamp.as_ref().filter(|_| !load.codecs.is_empty()) {
                write_cache(&file, stamp, &load);
            }
            if !load.program.is_empty() {
                tracing::info!(program = load.program, codecs = ?load.codecs, "this node can transcode");
            }
            ctx.transcoders
                .update_load(|report| *report = TranscoderLoad { idle_percent: report.idle_percent, ..load });
            (known, tried) = (stamp, Some(Instant::now()));
        }
        if stop.run_until_cancelled(sleep(POLL_INTERVAL)).await.is_none() {
            return;
        }
        let now = CpuTicks::now();
        if let Some((before, now)) = ticks.zip(now) {
            ctx.transcoders.update_load(|report| report.idle_percent = now.idle_percent_since(before));
        }
        ticks = now;
    }
}

fn stamp(path: &Path) -> Option<Stamp> {
    let file = fs::metadata(path).ok()?;
    let modified = file.modified().ok()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    Some(format!("{} {} {}", path.display(), modified.as_millis(), file.len()))
}

fn read_cache(file: &Path, stamp: &Stamp) -> Option<TranscoderLoad> {
    let (of, load): (Stamp, TranscoderLoad) = serde_json::from_slice(&fs::read(file).ok()?).ok()?;
    (of == *stamp && !load.codecs.is_empty()).then_some(load)
}

fn write_cache(file: &Path, stamp: &Stamp, load: &TranscoderLoad) {
    let text = serde_json::to_vec(&(stamp, load)).unwrap_or_default();
    if let Err(error) = fs::write(file, text) {
        tracing::debug!(%error, "cannot cache the transcoder's codecs; they will be probed again at the next start");
    }
}

/// Runs the program to detect its version and codecs.
async fn detect(found: Option<Program>) -> TranscoderLoad {
    match found {
        None => TranscoderLoad::default(),
        Some(Program::Liquidsoap(liquidsoap)) => detect_liquidsoap(&liquidsoap).await,
        Some(Program::Ffmpeg(path)) => detect_ffmpeg().await.unwrap_or_else(|error| {
            tracing::warn!(program = %path.display(), %error, "cannot run ffmpeg; this node will not transcode");
            TranscoderLoad::default()
        }),
    }
}

async fn detect_ffmpeg() -> io::Result<TranscoderLoad> {
    Ok(ffmpeg_load(&ffmpeg_output("-version").await?, &ffmpeg_output("-encoders").await?))
}

async fn ffmpeg_output(option: &str) -> io::Result<String> {
    let (ffmpeg, _stdin, stdout) = Ffmpeg::start(option).await.map_err(io::Error::other)?;
    let mut output = Vec::new();
    timeout(START_TIMEOUT, stdout.take(FFMPEG_OUTPUT_BYTES_MAX).read_to_end(&mut output)).await??;
    ffmpeg.wait_for_exit().await.map_err(io::Error::other)?;
    Ok(String::from_utf8_lossy(&output).into_owned())
}

/// Reads the output of `ffmpeg -version` and `ffmpeg -encoders`. Each encoder's line has its flags, and then its name.
fn ffmpeg_load(version: &str, encoders: &str) -> TranscoderLoad {
    let number = version.split_whitespace().nth(2).unwrap_or_default();
    let names: BTreeSet<_> = encoders.lines().filter_map(|line| line.split_whitespace().nth(1)).collect();
    let codecs = Codec::ALL.into_iter().filter(|codec| names.contains(ffmpeg_encoder(*codec)));
    TranscoderLoad {
        program: format!("ffmpeg {number}").chars().take(VERSION_MAX).collect(),
        codecs: codecs.map(|codec| codec.name().to_owned()).collect(),
        uses_ffmpeg: true,
        ..TranscoderLoad::default()
    }
}

async fn detect_liquidsoap(liquidsoap: &Liquidsoap) -> TranscoderLoad {
    let program = match liquidsoap.version().await {
        Ok(version) => version,
        Err(error) => {
            tracing::warn!(program = %liquidsoap.path.display(), %error, "cannot run liquidsoap; this node will not transcode");
            return TranscoderLoad::default();
        }
    };
    let mut codecs = probe(liquidsoap, &Codec::ALL).await;
    if codecs.is_empty() {
        // Probe each codec separately, because liquidsoap does not start if any encoder in its script is missing.
        for codec in Codec::ALL {
            codecs.extend(probe(liquidsoap, &[codec]).await);
        }
    }
    TranscoderLoad { program, codecs, ..TranscoderLoad::default() }
}

/// Returns the codecs for which liquidsoap produced output.
async fn probe(liquidsoap: &Liquidsoap, codecs: &[Codec]) -> BTreeSet<String> {
    let dir = &liquidsoap.dir;
    let tried = async {
        remove_outputs(dir, codecs)?;
        let mut running = liquidsoap.start(&probe_script(codecs)).await?;
        let all = async {
            while encoded(dir, codecs).len() < codecs.len() {
                sleep(CHECK_INTERVAL).await;
            }
        };
        let ended = timeout(START_TIMEOUT, async {
            tokio::select! {
                () = all => None,
                why = running.wait() => Some(why),
            }
        });
        if let Ok(Some(why)) = ended.await {
            tracing::debug!(?codecs, %why, "liquidsoap lacks an encoder for at least one of the probed codecs");
        }
        running.kill().await;
        let found = encoded(dir, codecs);
        remove_outputs(dir, codecs)?;
        Ok::<_, io::Error>(found)
    };
    tried.await.unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot probe liquidsoap's codecs");
        BTreeSet::new()
    })
}

fn encoded(dir: &Path, codecs: &[Codec]) -> BTreeSet<String> {
    let has_output = |name: &&str| fs::metadata(dir.join(name)).is_ok_and(|file| file.len() > 0);
    codecs.iter().map(|codec| codec.name()).filter(has_output).map(str::to_owned).collect()
}

fn remove_outputs(dir: &Path, codecs: &[Codec]) -> io::Result<()> {
    codecs.iter().try_for_each(|codec| match fs::remove_file(dir.join(codec.name())) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ffmpeg_offers_only_the_codecs_of_its_build() {
        let encoders = " A..... = Audio\n A....D aac   AAC\n A..X.D vorbis   Vorbis\n A....D libopus   libopus Opus\n";
        let load = ffmpeg_load("ffmpeg version 7.1.1-1 Copyright\nbuilt with gcc", encoders);
        assert_eq!(
            (load.program.as_str(), Vec::from_iter(load.codecs)),
            ("ffmpeg 7.1.1-1", vec!["aac".into(), "opus".into()])
        );
    }

    #[test]
    fn cache_is_ignored_after_the_executable_changes() {
        let dir = tempfile::tempdir().unwrap();
        let (file, program) = (dir.path().join(CACHE_FILE), dir.path().join("program"));
        fs::write(&program, "one").unwrap();
        let first = stamp(&program).unwrap();
        let load = TranscoderLoad { codecs: ["mp3".to_owned()].into(), ..TranscoderLoad::default() };
        assert_eq!(read_cache(&file, &first), None);
        write_cache(&file, &first, &load);
        assert_eq!(read_cache(&file, &first), Some(load));
        fs::write(&program, "another").unwrap();
        assert_eq!(read_cache(&file, &stamp(&program).unwrap()), None);
    }
}
