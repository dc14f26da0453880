//! The `recording` commands. Notices go to standard error.

mod listing;

use std::{
    io::{self, BufWriter, IsTerminal, Write},
    ops::Range,
    time::Duration,
};

use autoradio_proto::admin::{
    GetRecordingReply, GetRecordingRequest, ListRecordingsRequest, ReassignRecordingsRequest, RecordedFrames,
    get_recording_reply::Item, recorded_frame::Kind, recordings_client::RecordingsClient,
};
use autoradio_recording_file::Download;
use clap::{Args, Subcommand};
use tokio::time::Instant;
use tonic::{Response, Streaming};

pub(crate) use self::listing::{Interval, Listing, Reassigned, Show, Span};
use super::{history::TIMES, render};
use crate::base::{
    calendar::Calendar,
    duration,
    error::{CliError, Effect},
    output::print,
    session::{Connection, Outcome, RESPONSE_BYTES_MAX, Session, notify},
};

/// The minimum timeout for each response. A node may first have to fetch a file from a distant archive.
const FETCH_TIMEOUT: Duration = Duration::from_secs(120);

/// The recording commands.
#[derive(Debug, Subcommand)]
pub(crate) enum RecordingCommand {
    /// List a mount's recordings by time and by DJ show, and the gaps between them
    #[command(after_help = format!("{TIMES}\n\nExample: radioctl recording list /live.mp3 --from 7d"))]
    List {
        /// The mount's name
        mount: String,
        /// List only recordings after this time
        #[arg(long, value_name = "TIME")]
        from: Option<String>,
        /// List only recordings before this time
        #[arg(long, value_name = "TIME")]
        until: Option<String>,
    },
    /// Write a part of a recording to standard output, as one audio or video file
    #[command(after_help = format!(
        "{TIMES}\n\nExample: radioctl recording get /live.mp3 --from \"yesterday 20:00\" --duration 1h > show.mp3"
    ))]
    Get(GetArgs),
    /// Give the recordings of a deleted mount to the mount that has its name now, or the shows of a deleted DJ to a DJ
    #[command(
        after_help = "The mount's listeners can then rewind the recordings, and its operators can download them.\n\n\
        Example: radioctl recording reassign /live.mp3 5f0c9a3be1d2478a"
    )]
    Reassign {
        /// The mount's name
        mount: String,
        /// The id of the earlier mount or DJ, from radioctl recording list
        id: String,
        /// The DJ who gets the shows
        #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        dj: Option<String>,
        /// Take the recordings or shows away again
        #[arg(long)]
        undo: bool,
    },
}

/// The options of `recording get`.
#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// The mount's name
    mount: String,
    /// When the file starts
    #[arg(long, value_name = "TIME")]
    from: String,
    /// How much time the file covers, such as 1h [default: until now]
    #[arg(long, value_name = "TIME", value_parser = duration::parse_limit)]
    duration: Option<Duration>,
    /// When the file ends, instead of --duration
    #[arg(long, value_name = "TIME", conflicts_with = "duration")]
    until: Option<String>,
    /// Write the stream exactly as it was broadcast, without a length or a seek table. This works for any format, and needs no ffmpeg
    #[arg(long)]
    raw: bool,
}

impl GetArgs {
    fn range_ms(&self, calendar: &Calendar) -> Result<Range<u64>, CliError> {
        let from_ms = calendar.parse_ms(&self.from)?;
        let until_ms = match self.duration {
            Some(duration) => from_ms.saturating_add(duration.as_millis().try_into().unwrap_or(u64::MAX)),
            None => calendar.parse_ms(self.until.as_deref().unwrap_or("now"))?,
        };
        check_order(from_ms, until_ms, calendar)?;
        if !self.raw && Duration::from_millis(until_ms - from_ms) > Download::DURATION_MAX {
            let limit = duration::show(Download::DURATION_MAX);
            return Err(CliError::Usage(format!(
                "a file covers at most {limit}: give a shorter --duration, or add --raw"
            )));
        }
        Ok(from_ms..until_ms)
    }
}

fn check_order(from_ms: u64, until_ms: u64, calendar: &Calendar) -> Result<(), CliError> {
    if from_ms < until_ms {
        return Ok(());
    }
    let [from, until] = [from_ms, until_ms].map(|time_ms| calendar.local(time_ms));
    Err(CliError::Usage(format!("the start, {from}, is not before the end, {until}: give an earlier --from")))
}

fn write_raw(batch: &RecordedFrames, out: &mut impl Write) -> io::Result<()> {
    batch.frames.iter().filter(|frame| frame.kind() != Kind::Title).try_for_each(|frame| out.write_all(&frame.data))
}

impl Session {
    pub(crate) async fn recording(&self, command: &RecordingCommand) -> Result<Outcome, CliError> {
        let (_, calendar) = self.calendar("recording").await?;
        let connection = self.connect(Instant::now() + self.timeout).await?;
        let client = RecordingsClient::new(connection).max_decoding_message_size(RESPONSE_BYTES_MAX);
        let patient = Self { timeout: self.timeout.max(FETCH_TIMEOUT), ..self.clone() };
        match command {
            RecordingCommand::List { mount, from, until } => {
                let [from_ms, until_ms] = [from, until].map(|time| time.as_deref().map(|time| calendar.parse_ms(time)));
                let (from_ms, until_ms) = (from_ms.transpose()?.unwrap_or(0), until_ms.transpose()?);
                until_ms.map_or(Ok(()), |until_ms| check_order(from_ms, until_ms, &calendar))?;
                let request = ListRecordingsRequest { mount: mount.clone(), from_ms, until_ms: until_ms.unwrap_or(0) };
                patient.list_recordings(client, request, &calendar).await
            }
            RecordingCommand::Get(args) => patient.get_recording(client, args, &calendar).await,
            RecordingCommand::Reassign { mount, id, dj, undo } => {
                let reassigned = Reassigned { mount: mount.clone(), id: id.clone(), dj: dj.clone(), undo: *undo };
                patient.reassign(client, reassigned).await
            }
        }
    }

    async fn reassign(
        &self,
        mut client: RecordingsClient<Connection>,
        result: Reassigned,
    ) -> Result<Outcome, CliError> {
        let Reassigned { mount, id, dj, undo } = result.clone();
        let (what, deadline) = (format!("recording reassign {mount}"), Instant::now() + self.timeout);
        let request = ReassignRecordingsRequest { mount, id, dj: dj.unwrap_or_default(), undo };
        self.await_response(&what, Effect::Changes, deadline, client.reassign(request)).await?;
        Ok(self.format_outcome(|| render::reassigned(&result), || &result))
    }

    async fn list_recordings(
        &self,
        mut client: RecordingsClient<Connection>,
        request: ListRecordingsRequest,
        calendar: &Calendar,
    ) -> Result<Outcome, CliError> {
        let (mount, deadline) = (request.mount.clone(), Instant::now() + self.timeout);
        let what = format!("recording list {mount}");
        let reply = self.await_response(&what, Effect::Reads, deadline, client.list(request)).await?;
        let listing = Listing::new(&mount, reply, calendar);
        print(&self.format_outcome(|| render::recordings(&listing, calendar, self.style), || &listing).text)?;
        notify(&listing.warnings.iter().map(|warning| render::recording_warning(warning)).collect::<String>())
    }

    async fn get_recording(
        &self,
        mut client: RecordingsClient<Connection>,
        args: &GetArgs,
        calendar: &Calendar,
    ) -> Result<Outcome, CliError> {
        let range_ms = args.range_ms(calendar)?;
        if io::stdout().is_terminal() {
            return Err(CliError::Usage("the output is audio: redirect it to a file, as in > show.mp3".into()));
        }
        let what = format!("recording get {}", args.mount);
        let request =
            GetRecordingRequest { mount: args.mount.clone(), from_ms: range_ms.start, until_ms: range_ms.end };
        let deadline = Instant::now() + self.timeout;
        let mut replies = self.await_response(&what, Effect::Reads, deadline, client.get(request)).await?;
        let requested = Duration::from_millis(range_ms.end - range_ms.start);
        let mut download = if args.raw { None } else { Some(Download::new(range_ms)?) };
        let (mut out, mut notices) = (BufWriter::new(io::stdout()), String::new());
        while let Some(reply) = self.next_reply(&what, &mut replies).await? {
            match (reply.item, &mut download) {
                (Some(Item::Start(start)), Some(download)) => download.start(&start.content_type),
                (Some(Item::Frames(batch)), Some(download)) => download.push(batch)?,
                (Some(Item::Frames(batch)), None) => write_raw(&batch, &mut out).map_err(CliError::Output)?,
                (Some(Item::Gap(gap)), _) => notices += &render::recording_gap(&gap, calendar),
                (Some(Item::Warning(warning)), _) => notices += &render::recording_warning(&warning),
                (Some(Item::Start(_)), None) | (None, _) => {}
            }
        }
        if let Some(download) = download {
            notices += &render::written_recording(&download.finish(&mut out)?, requested, calendar);
        }
        out.flush().map_err(CliError::Output)?;
        notify(&notices)
    }

    async fn next_reply(
        &self,
        what: &str,
        replies: &mut Streaming<GetRecordingReply>,
    ) -> Result<Option<GetRecordingReply>, CliError> {
        let next = async { replies.message().await.map(Response::new) };
        self.await_response(what, Effect::Reads, Instant::now() + self.timeout, next).await
    }
}
