//! Transcodes a fallback file or an intro into a mount's format and stores the result, which is called a *rendition*.

use std::{
    fs::Permissions,
    io::{self, Write},
    os::unix::fs::PermissionsExt,
    time::Duration,
};

use autoradio_cluster::raft::RaftError;
use autoradio_library::tags;
use autoradio_machine::{
    FILE_BYTES_MAX, FILE_CHUNK_BYTES, FileName, MountName, Rendition, StoredFile, Value, put_file_chunk,
};
use autoradio_media::{Encoding, Format, VideoTarget};
use autoradio_runtime::child::{Ffmpeg, FfmpegLimits};
use autoradio_stream::convert::choose_encoding;
use autoradio_text::{Action, Title, advise};
use tokio::{
    fs::File,
    io::{AsyncReadExt, AsyncSeekExt, AsyncWrite},
    time::timeout,
};

use super::{packet_list, render_slots::RenderSlots, renditions::stored};
use crate::Context;

/// The timeout for one ffmpeg run. An hour of audio takes a minute or two.
const RUN_TIMEOUT: Duration = Duration::from_secs(900);
/// The longest file for a video mount. A longer one would not fit into [`FILE_BYTES_MAX`] even at the lowest bit rate.
const VIDEO_LENGTH_MAX: Duration = Duration::from_secs(30 * 60);

/// The use that a mount makes of a file. The file is transcoded separately for each use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileUse {
    Fallback,
    Intro,
}

impl FileUse {
    fn name(self) -> &'static str {
        match self {
            Self::Fallback => "fallback",
            Self::Intro => "intro",
        }
    }

    fn encoding(self, encoding: Encoding) -> Encoding {
        match self {
            Self::Fallback => encoding,
            Self::Intro => encoding.for_intro(),
        }
    }
}

/// A request to transcode a file into a mount's format.
#[derive(Clone, Debug)]
pub(super) struct RenditionRequest {
    pub(super) mount: MountName,
    pub(super) name: FileName,
    pub(super) used_as: FileUse,
    pub(super) file: StoredFile,
    /// The mount's format, or `None` if no source has connected yet.
    pub(super) format: Option<Format>,
    pub(super) bitrate_bits_per_s: u64,
}

/// Whether a stored rendition matches the mount's format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RenderOutcome {
    InWantedFormat,
    /// ffmpeg cannot produce the mount's format. The file plays in another format, and some players fail when the
    /// format changes.
    InOtherFormat,
}

impl RenditionRequest {
    /// Whether audio rendered for this request can be reused for the request `newer`.
    pub(super) fn satisfies(&self, newer: &Self) -> bool {
        self.file == newer.file
            && (newer.format.is_none() || is_compatible(newer.format.as_ref(), self.format.as_ref()))
    }

    /// The format to encode to, if the mount is a video mount.
    pub(super) fn video_target(&self) -> Option<VideoTarget> {
        match &self.format {
            Some(format) => VideoTarget::of(format, self.bitrate_bits_per_s),
            None => VideoTarget::default_for(self.mount.as_str()),
        }
    }

    /// The problem to show in `radioctl status` after an attempt with this result.
    pub(super) fn problem(&self, result: Result<RenderOutcome, String>) -> Option<String> {
        let format = self.format.as_ref().map(|format| format!(" in {}", format.name())).unwrap_or_default();
        let why = match result {
            Ok(RenderOutcome::InWantedFormat) => return None,
            Ok(RenderOutcome::InOtherFormat) if self.used_as == FileUse::Intro => {
                "ffmpeg cannot match the source's encoding. Change the encoder's settings, or remove the intro"
                    .to_owned()
            }
            Ok(RenderOutcome::InOtherFormat) => format!(
                "ffmpeg cannot match the source's encoding. The file plays in another format, and players that cannot decode it are \
                 disconnected. Use a mount in the source's format as the fallback{}",
                Action::EditMount.on(&self.mount).with(format!(
                    "--add-fallback /OTHER --remove-fallback {}",
                    autoradio_text::shell::quote(format_args!("file:{}", self.name))
                ))
            ),
            Err(why) => why,
        };
        Some(format!("the {} file:{} cannot play on {}{format}: {why}", self.used_as.name(), self.name, self.mount))
    }
}

/// Whether a player that is decoding `format` can continue with a file in the format `own`, at the same picture size.
pub(super) fn is_compatible(format: Option<&Format>, own: Option<&Format>) -> bool {
    own.is_some_and(|own| format.is_none_or(|format| format.matches(own)))
}

/// Transcodes a file for a mount and stores the result.
///
/// # Errors
/// Returns a message with the cause and the fix.
pub(super) async fn render(
    ctx: &Context,
    wanted: &RenditionRequest,
    slots: &RenderSlots,
) -> Result<RenderOutcome, String> {
    let _permit = slots.acquire(wanted.file.bytes).await;
    let original = ctx.raft.read(|machine| machine.file_chunks(wanted.file));
    let original = original
        .ok_or_else(|| advise!(Action::UploadFile, "parts of the file were deleted from the store; upload it again"))?;
    let limits = if wanted.video_target().is_some() { FfmpegLimits::VIDEO } else { FfmpegLimits::AUDIO };
    let copied = tokio::task::spawn_blocking(move || temporary_copy(&original)).await;
    let original = Original { file: copied.map_err(|error| error.to_string())??, limits };
    let (encoding, format) = choose(wanted, &original).await?;
    let is_match = is_compatible(wanted.format.as_ref(), Some(&format));
    let mut rendition = match stored(ctx, &RenditionRequest { format: Some(format), ..wanted.clone() }) {
        Some(rendition) => rendition,
        None => encode_and_store(ctx, wanted, &original, &wanted.used_as.encoding(encoding), slots).await?,
    };
    if rendition.title.is_none() {
        rendition.title = Some(read_title(&original, &wanted.name).await);
        let register = match wanted.used_as {
            FileUse::Fallback => wanted.name.put_rendition(&wanted.mount, &rendition),
            FileUse::Intro => wanted.name.put_intro_rendition(&wanted.mount, &rendition),
        };
        ctx.raft.propose(register).await.map_err(store_failed)?;
    }
    Ok(if is_match { RenderOutcome::InWantedFormat } else { RenderOutcome::InOtherFormat })
}

/// An uploaded file, as ffmpeg reads it.
struct Original {
    file: std::fs::File,
    limits: FfmpegLimits,
}

/// ffmpeg must be able to seek in its input, because an MP4 file can have its index at the end. Blocks.
fn temporary_copy(chunks: &[Value]) -> Result<std::fs::File, String> {
    let failed = |error: io::Error| format!("cannot copy the file to the temporary folder: {error}");
    let mut file = tempfile::tempfile().map_err(failed)?;
    for chunk in chunks {
        file.write_all(&chunk.load().map_err(|error| format!("cannot read the file: {error}"))?).map_err(failed)?;
    }
    file.set_permissions(Permissions::from_mode(0o644)).map_err(failed)?;
    Ok(file)
}

/// The title from the file's tags. It is empty if they have none, or cannot be read.
async fn read_title(original: &Original, name: &FileName) -> Title {
    let (mut output, untagged) = (Vec::new(), tags::parse(&[], &name.to_string()));
    if let Err(reason) = run(original, tags::OPTIONS, &mut output).await {
        tracing::debug!(file = %name, reason, "cannot read the tags");
    }
    Some(tags::parse(&output, &name.to_string()))
        .filter(|tags| *tags != untagged)
        .map(|tags| tags.to_title(""))
        .unwrap_or_default()
}

fn store_failed(error: RaftError) -> String {
    format!("cannot store the transcoded file: {error}")
}

/// Stores the content. The caller registers it.
async fn encode_and_store(
    ctx: &Context,
    wanted: &RenditionRequest,
    original: &Original,
    encoding: &Encoding,
    slots: &RenderSlots,
) -> Result<Rendition, String> {
    // The output is spooled to disk until it is known to be complete and within the quota.
    let dir = ctx.config.data_dir.clone();
    let spool = tokio::task::spawn_blocking(move || tempfile::tempfile_in(dir)).await;
    let mut spool = File::from_std(spool.map_err(io::Error::other).and_then(|made| made).map_err(spool_failed)?);
    let bytes = encode(original, &encoding.options, &mut spool).await?;
    let mut reservation = slots.reserve(bytes);
    ctx.raft.read(|machine| machine.check_room_for_files(slots.reserved_bytes())).map_err(|error| error.to_string())?;
    let content = getrandom::u64().map_err(|error| error.to_string())?;
    spool.rewind().await.map_err(spool_failed)?;
    for offset in (0..bytes).step_by(FILE_CHUNK_BYTES) {
        let mut chunk = vec![0; FILE_CHUNK_BYTES.min(bytes - offset)];
        spool.read_exact(&mut chunk).await.map_err(spool_failed)?;
        ctx.raft.propose(put_file_chunk(content, offset, chunk.into())).await.map_err(store_failed)?;
        reservation.shrink(FILE_CHUNK_BYTES);
    }
    let file = StoredFile { content, bytes };
    tracing::info!(mount = %wanted.mount, file = %wanted.name, bytes, encoding.options, "transcoded the {} file", wanted.used_as.name());
    Ok(Rendition { of: wanted.file, file, content_type: encoding.content_type.into(), title: None })
}

/// Returns the first encoding that is compatible with the mount's stream, and its format. If no encoding is compatible,
/// returns the first one that ffmpeg can produce.
async fn choose(wanted: &RenditionRequest, original: &Original) -> Result<(Encoding, Format), String> {
    let groups = match wanted.video_target() {
        Some(target) => vec![video_encodings(target, original).await?],
        None => audio_encodings(wanted),
    };
    let encode_sample = |options: String| async move {
        let mut sample = Vec::new();
        encode(original, &format!("-t 2 {options}"), &mut sample).await?;
        Ok::<_, String>(sample)
    };
    let chosen = choose_encoding(groups, wanted.format.as_ref(), encode_sample).await?;
    chosen.ok_or_else(|| advise!(Action::UploadFile, "the file has no audio; upload another").into())
}

/// The encodings for the mount's format, and then those for the mount's name.
fn audio_encodings(wanted: &RenditionRequest) -> Vec<Vec<Encoding>> {
    let own = wanted.format.as_ref().map(|format| Encoding::candidates(format, wanted.bitrate_bits_per_s));
    let mut groups = vec![own.unwrap_or_default(), Encoding::default_for(wanted.mount.as_str())];
    groups.iter_mut().flatten().for_each(|encoding| encoding.options.insert_str(0, "-map 0:a:0? -vn -sn "));
    groups
}

async fn video_encodings(target: VideoTarget, original: &Original) -> Result<Vec<Encoding>, String> {
    let (mut list, limit_s) = (Vec::new(), VIDEO_LENGTH_MAX.as_secs());
    encode(original, &format!("-t {} {}", limit_s + 2, packet_list::OPTIONS), &mut list).await?;
    let parsed = tokio::task::spawn_blocking(move || packet_list::parse(&String::from_utf8_lossy(&list))).await;
    let file = parsed.map_err(|error| error.to_string())?;
    let file =
        file.ok_or_else(|| advise!(Action::UploadFile, "the file has neither video nor audio; upload another"))?;
    if file.length.as_secs() > limit_s {
        return Err(format!("a video mount's file may last at most {} minutes; upload a shorter one", limit_s / 60));
    }
    let encodings = target.fitting(file.length, FILE_BYTES_MAX).candidates(file);
    if encodings.is_empty() {
        return Err(
            "files can be encoded only as H.264, VP8, VP9 or AV1 up to 4096x2304, with at most one audio track; \
                    change the encoder's settings, or use another mount as the fallback"
                .into(),
        );
    }
    Ok(encodings)
}

fn spool_failed(error: io::Error) -> String {
    format!("cannot buffer the transcoded file in the data directory: {error}")
}

/// Like [`run`], with options that follow the input. The output has no tags.
async fn encode(original: &Original, options: &str, result: &mut (impl AsyncWrite + Unpin)) -> Result<usize, String> {
    run(original, &format!("-map_metadata -1 -map_chapters -1 {options}"), result).await
}

/// Runs ffmpeg on a file, writes the output to `result`, and returns the output's length.
async fn run(original: &Original, options: &str, result: &mut (impl AsyncWrite + Unpin)) -> Result<usize, String> {
    let options = format!("{options} pipe:1");
    let input = original.file.try_clone().map_err(|error| error.to_string())?;
    let (ffmpeg, output) = Ffmpeg::start_on(input, "", &options, original.limits).await.map_err(|it| it.to_string())?;
    ffmpeg.lower_priority();
    let read = async {
        let copied =
            tokio::io::copy(&mut output.take(FILE_BYTES_MAX as u64 + 1), result).await.map_err(spool_failed)?;
        let bytes = usize::try_from(copied).ok().filter(|bytes| *bytes <= FILE_BYTES_MAX);
        bytes.ok_or_else(|| {
            format!("the transcoded file is larger than {} MiB; upload a shorter one", FILE_BYTES_MAX >> 20)
        })
    };
    let bytes = timeout(RUN_TIMEOUT, read).await.map_err(|_| format!("ffmpeg took more than {RUN_TIMEOUT:?}"))??;
    ffmpeg.wait_for_exit().await.map(|()| bytes).map_err(|error| error.to_string())
}
