//! Transcodes one mount with ffmpeg. The node reads the input's log itself, and publishes the result as a source.

use std::{
    convert::Infallible,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use autoradio_machine::{MountName, Transcode};
use autoradio_media::{Container, Encoding, FormatTracker, NumberedItem, Position, StreamItem};
use autoradio_placement::deadline::{POLL_INTERVAL, REVIEW_INTERVAL};
use autoradio_runtime::problems::Scope;
use autoradio_stream::{
    Context,
    convert::{ConvertError, Converter},
    ingest::{Credentials, Ingest, PublishRequest},
    logs::LiveMount,
    origin::Body,
};
use tokio::{
    io::{AsyncWriteExt, DuplexStream, duplex},
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{encoder_settings::ffmpeg_encoding, input_reader::InputReader};

/// The name of the executable, and the user agent of the source.
pub(super) const NAME: &str = "ffmpeg";
/// The capacity of the pipe to the mount's pump.
const PIPE_BYTES: usize = 64 * 1024;

/// Why a transcoder's stream has ended.
enum Interruption {
    /// The pump has stopped reading, or the input's log cannot be continued. The stream can start again.
    Restart,
    Failed(ConvertError),
}

impl From<ConvertError> for Interruption {
    fn from(error: ConvertError) -> Self {
        // Another source may follow, and no other node would do better.
        if matches!(error, ConvertError::UnknownContainer) { Self::Restart } else { Self::Failed(error) }
    }
}

/// Transcodes a mount until `stop` is cancelled. The future must not be dropped, because it releases the mount's claim.
///
/// # Errors
/// ffmpeg has failed or stalled.
pub(super) async fn transcode(
    ingest: &Ingest,
    mount: &MountName,
    settings: &Transcode,
    stop: &CancellationToken,
) -> Result<(), ConvertError> {
    let ctx = ingest.claims().context();
    loop {
        let catalog = ctx.raft.catalog();
        // The handle makes this node copy the input.
        let _listening = ctx.logs.listen(&settings.source, &catalog).as_probe();
        let input = ctx.logs.open(&settings.source, &catalog);
        if stop.run_until_cancelled(wait_for_audio(ctx, &input)).await == Some(true) {
            publish(ingest, mount, settings, input, stop).await?;
        }
        if stop.run_until_cancelled(sleep(REVIEW_INTERVAL)).await.is_none() {
            return Ok(());
        }
    }
}

/// Waits until the input plays in a known container. Returns false if it was deleted. The job ends if its input stays off air.
async fn wait_for_audio(ctx: &Context, input: &LiveMount) -> bool {
    let (mut appends, mut problem) = (input.appends(), None);
    loop {
        let container = input.with_log(|log| log.container(log.join_point(0)?.first.epoch));
        match container.filter(|_| input.is_current()) {
            None => drop(problem.take()),
            Some(Container::Bytes) => {
                problem.get_or_insert_with(|| {
                    let text = format!("cannot transcode {}: {}", input.name(), ConvertError::UnknownContainer);
                    ctx.problems.raise(Scope::Mount(input.name().clone()), &text)
                });
            }
            Some(_) => return true,
        }
        if !input.is_in(&ctx.raft.catalog()) || matches!(timeout(POLL_INTERVAL, appends.changed()).await, Ok(Err(_))) {
            return false;
        }
    }
}

/// Publishes one stream, until the pump or the encoder ends.
async fn publish(
    ingest: &Ingest,
    mount: &MountName,
    settings: &Transcode,
    input: Arc<LiveMount>,
    stop: &CancellationToken,
) -> Result<(), ConvertError> {
    let encoding = ffmpeg_encoding(settings);
    let credentials = Credentials::Transcoder { input: settings.source.clone(), stop: stop.child_token() };
    let request = PublishRequest {
        content_type: Some(encoding.content_type.to_owned()),
        user_agent: NAME.to_owned(),
        ..PublishRequest::new(mount.clone(), SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), credentials)
    };
    let publication = match ingest.publish_internal(request).await {
        Ok(publisher) => publisher.start().await,
        Err(error) => {
            tracing::info!(%mount, %error, "the transcoder cannot go on air yet");
            return Ok(());
        }
    };
    // Only now does this node have the end of the mount's log, which shows where to continue.
    let first = publication.transcoder_start(&input);
    let publication = publication.transcoding(input.clone(), first);
    let (sink, mut pipe) = duplex(PIPE_BYTES);
    let has_ended = CancellationToken::new();
    let play = async {
        // ffmpeg ends with this process, so the source is never handed over.
        publication.run(&mut pipe, |_| None, &mut Body::unbatched(), &CancellationToken::new()).await.finish();
        has_ended.cancel();
    };
    let encode = encode(ingest.claims().context(), mount, &encoding, &input, first, sink);
    match tokio::join!(play, has_ended.run_until_cancelled(encode)) {
        ((), Some(Err(Interruption::Failed(error)))) => Err(error),
        ((), None | Some(Err(Interruption::Restart))) => Ok(()),
    }
}

/// Writes the encoded input to `sink`. Each change of the input's container needs a new converter.
async fn encode(
    ctx: &Context,
    mount: &MountName,
    encoding: &Encoding,
    input: &LiveMount,
    mut next: Option<Position>,
    mut sink: DuplexStream,
) -> Result<Infallible, Interruption> {
    loop {
        let reader = next.and_then(|first| input.with_log(|log| InputReader::new(log, first)));
        let mut reader = reader.ok_or(Interruption::Restart)?;
        let mut converter = Converter::for_transcoding(ctx, mount, reader.content_type(), encoding.clone())?;
        let mut format = FormatTracker::new(reader.content_type(), None);
        let mut appends = input.appends();
        loop {
            appends.mark_unchanged();
            while !converter.is_full() {
                let cuts = input.with_log(|log| reader.read(log)).map_err(|_| Interruption::Restart)?;
                if cuts.is_empty() {
                    break;
                }
                for cut in cuts {
                    let is_new_format = format.push(&cut);
                    converter.push(NumberedItem { next: 0, item: StreamItem::Cut(cut) }, is_new_format)?;
                }
            }
            if reader.next_stream().is_some() {
                converter.close();
            }
            converter.poll()?;
            if !input.is_in(&ctx.raft.catalog()) {
                return Err(Interruption::Restart);
            }
            tokio::select! {
                converted = converter.next() => match converted? {
                    Some(converted) => write(&mut sink, converted.items).await?,
                    None => break,
                },
                Ok(()) = appends.changed() => {}
                () = sleep(REVIEW_INTERVAL) => {}
            }
        }
        next = reader.next_stream();
    }
}

/// Waits while the pump does not read, which ends with the pump.
async fn write(sink: &mut DuplexStream, items: Vec<NumberedItem>) -> Result<(), Interruption> {
    for NumberedItem { item, .. } in items {
        if let StreamItem::Cut(cut) = item {
            sink.write_all(&cut.data).await.map_err(|_| Interruption::Restart)?;
        }
    }
    Ok(())
}
