//! Runs the ffmpeg processes of one conversion, one at a time.

use autoradio_description::StreamDescription;
use autoradio_machine::MountName;
use autoradio_media::{Cut, Encoding, Parser};
use autoradio_runtime::{
    child::Ffmpeg,
    problems::{Problem, Problems, Scope},
};
use bytes::{Bytes, BytesMut};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::mpsc,
    time::timeout,
};

use super::{choose_encoding, converter::OUTPUT_TIMEOUT, leveller::levelled, rules::Target};

/// Makes ffmpeg start after the first frames. By default it would first read five seconds of audio.
const INPUT_OPTIONS: &str = "-probesize 32 -analyzeduration 1";
/// The same for MPEG-TS. The audio's parameters are in its first packet, which may follow a large key frame.
const TS_INPUT_OPTIONS: &str = "-probesize 5000000 -analyzeduration 500000";
/// Selects the first audio track and drops its tags. The node writes titles itself.
const TRACK_OPTIONS: &str = "-i pipe:0 -map 0:a:0 -map_metadata -1 -map_chapters -1";
/// The header of a WAV stream of unknown length: 8 kHz, mono, 16 bits.
const SAMPLE_HEADER: &[u8] =
    b"RIFF\xff\xff\xff\xffWAVEfmt \x10\0\0\0\x01\0\x01\0\x40\x1f\0\0\x80\x3e\0\0\x02\0\x10\0data\xff\xff\xff\xff";
/// One second of the sample. It fits into a pipe's buffer, so it can be written before the output is read.
const SAMPLE_BYTES: usize = 16_000;
/// The buffer space reserved for each read of ffmpeg's output.
const READ_BYTES: usize = 16 * 1024;

/// A frame of the source.
pub(super) struct Input {
    pub(super) data: Bytes,
    /// Whether the frame begins a stream in another format, which needs a new ffmpeg process.
    pub(super) is_new_stream: bool,
}

/// Frames in the mount's format.
pub(super) struct Output {
    pub(super) content_type: &'static str,
    pub(super) codec: StreamDescription,
    pub(super) cuts: Vec<Cut>,
}

/// One conversion, as its task sees it.
pub(super) struct Process {
    pub(super) mount: MountName,
    pub(super) problems: Problems,
    pub(super) demuxer: &'static str,
    pub(super) target: Target,
    pub(super) inputs: mpsc::Receiver<Input>,
    pub(super) outputs: mpsc::Sender<Result<Output, String>>,
}

impl Process {
    /// Converts until the input ends. A failure is sent as the last output.
    pub(super) async fn run(mut self) {
        if let Err(why) = self.convert().await {
            let _source_may_have_ended = self.outputs.send(Err(why)).await;
        }
    }

    async fn convert(&mut self) -> Result<(), String> {
        let (encoding, _problem) = self.choose().await?;
        let encoding = if self.target.is_levelled { levelled(&encoding) } else { encoding };
        let mut first = self.inputs.recv().await.map(|input| input.data);
        while let Some(data) = first {
            first = self.convert_stream(&encoding.for_live_input(), data).await?;
        }
        Ok(())
    }

    /// Chooses the encoding. Raises a problem if its output differs from the mount's format.
    async fn choose(&self) -> Result<(Encoding, Option<Problem>), String> {
        let Target { format: wanted, encodings, .. } = &self.target;
        if let ([only], _) | ([only, ..], None) = (encodings.as_slice(), wanted) {
            return Ok((only.clone(), None));
        }
        let chosen = choose_encoding(vec![encodings.clone()], wanted.as_ref(), encode_silence).await?;
        let (encoding, format) = chosen.ok_or("ffmpeg produced no audio")?;
        let problem = wanted.as_ref().filter(|wanted| !wanted.is_compatible_with(&format)).map(|wanted| {
            self.problems.raise(Scope::Mount(self.mount.clone()), &format!(
                "ffmpeg cannot reproduce the codec setup of {} ({}), so some listeners must reconnect when a converted \
                 source goes on air; use the same encoder settings for all sources, or use MP3 or AAC",
                self.mount,
                wanted.name()
            ))
        });
        Ok((encoding, problem))
    }

    /// Runs one ffmpeg process, starting with the frame `first`. Returns the first frame of the next stream, if any.
    async fn convert_stream(&mut self, encoding: &Encoding, first: Bytes) -> Result<Option<Bytes>, String> {
        let Self { demuxer, inputs, outputs, .. } = self;
        let probing = if *demuxer == "mpegts" { TS_INPUT_OPTIONS } else { INPUT_OPTIONS };
        let options = format!("{probing} -f {demuxer} {TRACK_OPTIONS} {} -flush_packets 1 pipe:1", encoding.options);
        let (ffmpeg, mut stdin, mut stdout) = Ffmpeg::start(&options).await.map_err(|error| error.to_string())?;
        let write = async move {
            let mut data = first;
            loop {
                stdin.write_all(&data).await?;
                match inputs.recv().await {
                    Some(input) if !input.is_new_stream => data = input.data,
                    next => return Ok::<_, std::io::Error>(next.map(|input| input.data)),
                }
            }
        };
        let read = async move {
            let (mut parser, mut buffer) = (Parser::new(encoding.content_type), BytesMut::new());
            loop {
                buffer.reserve(READ_BYTES);
                let has_ended = stdout.read_buf(&mut buffer).await? == 0;
                let cuts = if has_ended { parser.finish() } else { parser.push(&buffer.split().freeze()) };
                let output = Output { content_type: encoding.content_type, codec: parser.describe(), cuts };
                if (!output.cuts.is_empty() && outputs.send(Ok(output)).await.is_err()) || has_ended {
                    return Ok::<_, std::io::Error>(());
                }
            }
        };
        let (written, read) = tokio::join!(write, read);
        // Check the exit status first, because it explains a broken pipe.
        ffmpeg.wait_for_exit().await.map_err(|error| error.to_string())?;
        read.and(written).map_err(|error| format!("ffmpeg stopped before the source ended: {error}"))
    }
}

/// Encodes a second of silence with the given output options.
async fn encode_silence(options: String) -> Result<Vec<u8>, String> {
    let options = format!("-f wav {TRACK_OPTIONS} {options} pipe:1");
    let (ffmpeg, mut stdin, mut stdout) = Ffmpeg::start(&options).await.map_err(|error| error.to_string())?;
    let mut encoded = Vec::new();
    let exchange = async {
        stdin.write_all(&[SAMPLE_HEADER, &[0; SAMPLE_BYTES]].concat()).await?;
        drop(stdin);
        stdout.read_to_end(&mut encoded).await
    };
    let exchanged = timeout(OUTPUT_TIMEOUT, exchange).await;
    let exchanged = exchanged.map_err(|_| format!("ffmpeg did not encode a test sample within {OUTPUT_TIMEOUT:?}"))?;
    ffmpeg.wait_for_exit().await.map_err(|error| error.to_string())?;
    exchanged.map_err(|error| format!("ffmpeg did not read a test sample: {error}"))?;
    Ok(encoded)
}
