//! Transcodes a file into a mount's format, and stores what comes of it.

use std::time::Duration;

use autoradio_machine::{FILE_BYTES_MAX, FILE_PIECE_BYTES, FileName, MountName, Rendition, StoredFile, put_file_piece};
use autoradio_media::{Encoding, Format};
use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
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

/// Whether who hears `format` can go on with a file.
pub(super) fn fits(format: Option<&Format>, content_type: &str, pieces: &[Bytes]) -> bool {
    let own = pieces.first().and_then(|start| Format::of_file(content_type, start));
    own.is_some_and(|own| format.is_none_or(|format| format.can_go_on_with(&own)))
}

/// Makes and stores it.
///
/// # Errors
/// Why there is none.
pub(super) async fn render(ctx: &Context, wanted: &Wanted) -> Result<(), String> {
    let original = ctx.raft.read(|machine| machine.file_pieces(wanted.file));
    let original = original.ok_or("pieces of it were deleted from the store; put it again")?;
    let encoding = choose(wanted, &original).await?;
    let pieces = encode(&original, &encoding.options).await?;
    let bytes = pieces.iter().map(Bytes::len).sum();
    ctx.raft.read(|machine| machine.check_room_for_files(bytes))?;
    let content = getrandom::u64().map_err(|error| error.to_string())?;
    let file = StoredFile { content, bytes };
    let rendition = Rendition { of: wanted.file, file, content_type: encoding.content_type.into() };
    let puts = pieces.into_iter().enumerate().map(|(n, piece)| put_file_piece(content, n * FILE_PIECE_BYTES, piece));
    for command in puts.chain([wanted.name.put_rendition(&wanted.mount, &rendition)]) {
        ctx.raft.propose(command).await.map_err(|error| format!("it cannot be stored: {error}"))?;
    }
    tracing::info!(mount = %wanted.mount, file = %wanted.name, bytes, encoding.options, "the file is ready to be its fallback");
    Ok(())
}

/// The first encoding whose first seconds can follow the mount's stream.
async fn choose(wanted: &Wanted, original: &[Bytes]) -> Result<Encoding, String> {
    let format = wanted.format.as_ref();
    let candidates = match format {
        Some(format) => Encoding::candidates(format, wanted.bitrate_bits_per_s),
        None => Encoding::usual(wanted.mount.as_str()),
    };
    let (mut failure, mut was_read) = (None, false);
    for encoding in candidates {
        match encode(original, &format!("-t 2 {}", encoding.options)).await {
            Ok(sample) if fits(format, encoding.content_type, &sample) => return Ok(encoding),
            Ok(_) => was_read = true,
            Err(why) => failure = Some(why),
        }
    }
    Err(failure.filter(|_| !was_read).unwrap_or_else(|| {
        let heard = format.map_or_else(|| "its stream".to_owned(), Format::describe);
        format!("ffmpeg makes nothing of it that players can go on with after {heard}; give a mount as the fallback")
    }))
}

/// What ffmpeg makes of a file, in pieces as the store takes them.
async fn encode(original: &[Bytes], options: &str) -> Result<Vec<Bytes>, String> {
    let (ffmpeg, mut input, mut output) = Ffmpeg::start(&format!("{INPUT} {options} pipe:1")).await?;
    ffmpeg.in_the_background();
    let write = async move {
        for piece in original {
            // It has read enough, or has failed: its end tells.
            if input.write_all(piece).await.is_err() {
                break;
            }
        }
        Ok(())
    };
    let read = async {
        let mut pieces = Vec::new();
        while pieces.len() <= FILE_BYTES_MAX / FILE_PIECE_BYTES {
            let mut piece = Vec::with_capacity(FILE_PIECE_BYTES);
            match (&mut output).take(FILE_PIECE_BYTES as u64).read_to_end(&mut piece).await {
                Ok(0) => return Ok(pieces),
                Ok(_) => pieces.push(Bytes::from(piece)),
                Err(error) => return Err(format!("ffmpeg cannot be read: {error}")),
            }
        }
        Err(format!("in the mount's format it has more than {} MiB; give a shorter one", FILE_BYTES_MAX >> 20))
    };
    let done = timeout(RUN_LIMIT, async { tokio::try_join!(write, read) }).await;
    let ((), pieces) = done.map_err(|_| format!("ffmpeg took more than {RUN_LIMIT:?}"))??;
    ffmpeg.ended().await.map(|()| pieces)
}
