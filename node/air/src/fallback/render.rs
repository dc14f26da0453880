//! Transcodes a file into a mount's format, and stores what comes of it.

use std::{io, time::Duration};

use autoradio_machine::{
    FILE_BYTES_MAX, FILE_PIECE_BYTES, FileName, MountName, Rendition, StoredFile, Value, put_file_piece,
};
use autoradio_media::{Encoding, Format};
use tokio::{
    fs::File,
    io::{AsyncReadExt, AsyncSeekExt, AsyncWrite, AsyncWriteExt},
    time::timeout,
};

use crate::{child::Ffmpeg, context::Context};

/// How long one run of ffmpeg may take: an hour of sound takes a minute or two.
const RUN_LIMIT: Duration = Duration::from_secs(900);
/// `cache:` lets it go back in its input: MP4 has its index at the end.
const INPUT: &str = "-read_ahead_limit -1 -i cache:pipe:0 -map 0:a:0 -map_metadata -1 -map_chapters -1";

/// A rendition that is missing.
#[derive(Clone, Debug)]
pub(super) struct Wanted {
    pub(super) mount: MountName,
    pub(super) name: FileName,
    pub(super) file: StoredFile,
    /// What the mount is heard in; `None` where no source has sent to it.
    pub(super) format: Option<Format>,
    pub(super) bitrate_bits_per_s: u64,
}

/// Whether a player that decodes `format` can continue with a file, whose format is `own`.
pub(super) fn fits(format: Option<&Format>, own: Option<&Format>) -> bool {
    own.is_some_and(|own| format.is_none_or(|format| format.can_go_on_with(own)))
}

/// Makes and stores it.
///
/// # Errors
/// Why there is none.
pub(super) async fn render(ctx: &Context, wanted: &Wanted) -> Result<(), String> {
    let original = ctx.raft.read(|machine| machine.file_pieces(wanted.file));
    let original = original.ok_or("pieces of it were deleted from the store; put it again")?;
    let encoding = choose(wanted, &original).await?;
    // The result waits on disk until it is known to be complete and to fit.
    let dir = ctx.config.data_dir.clone();
    let spool = tokio::task::spawn_blocking(move || tempfile::tempfile_in(dir)).await;
    let mut spool = File::from_std(spool.map_err(io::Error::other).and_then(|made| made).map_err(spool_failed)?);
    let bytes = encode(&original, &encoding.options, &mut spool).await?;
    ctx.raft.read(|machine| machine.check_room_for_files(bytes))?;
    let content = getrandom::u64().map_err(|error| error.to_string())?;
    let store =
        async |command| ctx.raft.propose(command).await.map_err(|error| format!("it cannot be stored: {error}"));
    spool.rewind().await.map_err(spool_failed)?;
    for offset in (0..bytes).step_by(FILE_PIECE_BYTES) {
        let mut piece = vec![0; FILE_PIECE_BYTES.min(bytes - offset)];
        spool.read_exact(&mut piece).await.map_err(spool_failed)?;
        store(put_file_piece(content, offset, piece.into())).await?;
    }
    let file = StoredFile { content, bytes };
    let rendition = Rendition { of: wanted.file, file, content_type: encoding.content_type.into() };
    store(wanted.name.put_rendition(&wanted.mount, &rendition)).await?;
    tracing::info!(mount = %wanted.mount, file = %wanted.name, bytes, encoding.options, "the file is ready to be its fallback");
    Ok(())
}

/// The first encoding whose first seconds can follow the mount's stream.
async fn choose(wanted: &Wanted, original: &[Value]) -> Result<Encoding, String> {
    let format = wanted.format.as_ref();
    let candidates = match format {
        Some(format) => Encoding::candidates(format, wanted.bitrate_bits_per_s),
        None => Encoding::usual(wanted.mount.as_str()),
    };
    let (mut failure, mut was_read) = (None, false);
    for encoding in candidates {
        let mut sample = Vec::new();
        match encode(original, &format!("-t 2 {}", encoding.options), &mut sample).await {
            Ok(_) if fits(format, Format::of_file(encoding.content_type, &sample.into()).as_ref()) => {
                return Ok(encoding);
            }
            Ok(_) => was_read = true,
            Err(why) => failure = Some(why),
        }
    }
    Err(failure.filter(|_| !was_read).unwrap_or_else(|| {
        let heard = format.map_or_else(|| "its stream".to_owned(), Format::describe);
        format!("ffmpeg makes nothing of it that players can go on with after {heard}; give a mount as the fallback")
    }))
}

fn spool_failed(error: io::Error) -> String {
    format!("the transcoded file cannot be buffered in the data folder: {error}")
}

/// Writes what ffmpeg makes of a file to `result`, and returns its length.
async fn encode(original: &[Value], options: &str, result: &mut (impl AsyncWrite + Unpin)) -> Result<usize, String> {
    let (ffmpeg, mut input, output) = Ffmpeg::start(&format!("{INPUT} {options} pipe:1")).await?;
    ffmpeg.in_the_background();
    let write = async move {
        for piece in original {
            let piece = piece.load().map_err(|error| format!("it cannot be read: {error}"))?;
            // It has read enough, or has failed: its end tells.
            if input.write_all(&piece).await.is_err() {
                break;
            }
        }
        Ok(())
    };
    let read = async {
        let copied =
            tokio::io::copy(&mut output.take(FILE_BYTES_MAX as u64 + 1), result).await.map_err(spool_failed)?;
        let bytes = usize::try_from(copied).ok().filter(|bytes| *bytes <= FILE_BYTES_MAX);
        bytes.ok_or_else(|| {
            format!("in the mount's format it has more than {} MiB; give a shorter one", FILE_BYTES_MAX >> 20)
        })
    };
    let done = timeout(RUN_LIMIT, async { tokio::try_join!(write, read) }).await;
    let ((), bytes) = done.map_err(|_| format!("ffmpeg took more than {RUN_LIMIT:?}"))??;
    ffmpeg.ended().await.map(|()| bytes)
}
