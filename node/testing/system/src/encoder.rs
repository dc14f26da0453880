//! Encoders on the testbed's client host.

use std::path::{Path, PathBuf};

use crate::{
    ask::Credentials,
    testbed::{Host, Job, Testbed, program},
};

/// A codec that real encoders send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// MP3.
    Mp3,
    /// AAC in ADTS.
    Aac,
    /// Ogg Vorbis.
    Vorbis,
    /// Ogg Opus.
    Opus,
    /// WebM with Opus.
    WebM,
}

impl Encoding {
    /// Every encoding.
    pub const ALL: [Self; 5] = [Self::Mp3, Self::Aac, Self::Vorbis, Self::Opus, Self::WebM];

    /// The MIME type.
    #[must_use]
    pub fn mime(self) -> &'static str {
        match self {
            Self::Mp3 => "audio/mpeg",
            Self::Aac => "audio/aac",
            Self::Vorbis | Self::Opus => "application/ogg",
            Self::WebM => "audio/webm",
        }
    }

    /// The file extension.
    #[must_use]
    pub fn ending(self) -> &'static str {
        match self {
            Self::Mp3 => "mp3",
            Self::Aac => "aac",
            Self::Vorbis => "ogg",
            Self::Opus => "opus",
            Self::WebM => "webm",
        }
    }

    /// ffmpeg's output options. They select the fastest encoder settings, because audio quality does not matter here.
    #[must_use]
    pub fn ffmpeg(self) -> &'static [&'static str] {
        match self {
            Self::Mp3 => &[
                "-c:a",
                "libmp3lame",
                "-compression_level",
                "9",
                "-b:a",
                "128k",
                "-write_xing",
                "0",
                "-id3v2_version",
                "0",
                "-f",
                "mp3",
            ],
            Self::Aac => &["-c:a", "aac", "-aac_coder", "fast", "-b:a", "96k", "-f", "adts"],
            Self::Vorbis => &["-c:a", "libvorbis", "-b:a", "96k", "-page_duration", "100000", "-f", "ogg"],
            Self::Opus => {
                &["-c:a", "libopus", "-compression_level", "3", "-b:a", "64k", "-page_duration", "100000", "-f", "ogg"]
            }
            Self::WebM => &[
                "-c:a",
                "libopus",
                "-compression_level",
                "3",
                "-b:a",
                "64k",
                "-cluster_time_limit",
                "500",
                "-f",
                "webm",
            ],
        }
    }

    /// Creates an audio file that is `seconds` long. It contains noise over a sweep, so that every frame is unique.
    ///
    /// # Panics
    /// When ffmpeg fails.
    #[must_use]
    pub fn make_file(self, folder: &Path, seconds: u32) -> PathBuf {
        let path = folder.join(format!("unique.{}", self.ending()));
        let noise = format!("anoisesrc=d={seconds}:c=pink:r=44100:a=0.3:s=7");
        let status = std::process::Command::new("ffmpeg")
            .args(["-v", "error", "-y", "-f", "lavfi", "-i", &noise, "-ac", "2"])
            .args(self.ffmpeg())
            // Write through a pipe. With a seekable file, ffmpeg would store the WebM's length, which a live stream
            // lacks.
            .arg("pipe:1")
            .stdout(std::fs::File::create(&path).expect("the file can be made"))
            .status()
            .expect("ffmpeg runs");
        assert!(status.success(), "ffmpeg makes {}", path.display());
        path
    }
}

/// ffmpeg in a reconnect loop, as stations run it. After a lost connection it restarts with the next host.
#[derive(Debug)]
pub struct FfmpegLoop {
    _job: Job,
}

impl FfmpegLoop {
    /// Starts the loop on the client host.
    #[must_use]
    pub fn start(testbed: &Testbed, encoding: Encoding, credentials: &Credentials, hosts: &[Host]) -> Self {
        let urls: Vec<_> = hosts
            .iter()
            .map(|h| {
                format!("'icecast://{}:{}@{}{}'", credentials.username, credentials.password, h.ip(), credentials.mount)
            })
            .collect();
        let script = format!(
            "while :; do for url in {}; do ffmpeg -v error -nostdin -re -f lavfi -i \
             anoisesrc=c=pink:r=48000:a=0.3 -ac 2 {} -content_type {} -flush_packets 1 \"$url\"; \
             sleep 0.2; done; done",
            urls.join(" "),
            encoding.ffmpeg().join(" "),
            encoding.mime(),
        );
        let log = format!("encoder{}.log", credentials.mount.replace('/', "_"));
        Self { _job: testbed.spawn(Host::Client, &log, &["bash", "-c", &script]) }
    }
}

/// An encoder that sends a file's frames in real time. After a lost connection it continues with the next frame at the
/// next host, so a test can account for every frame.
#[derive(Debug)]
pub struct RawSource {
    _job: Job,
}

impl RawSource {
    /// Starts the encoder on the client host.
    #[must_use]
    pub fn start(testbed: &Testbed, mime: &str, file: &Path, credentials: &Credentials, hosts: &[Host]) -> Self {
        let binary = program("raw-source");
        let file = file.display().to_string();
        let ips: Vec<_> = hosts.iter().map(|h| h.ip()).collect();
        let mut line =
            vec![binary.to_str().expect("the path is UTF-8"), mime, file.as_str(), credentials.mount.as_str()];
        line.extend([credentials.username.as_str(), credentials.password.as_str()]);
        line.extend(ips.iter().map(String::as_str));
        let log = format!("raw-source{}.log", credentials.mount.replace('/', "_"));
        Self { _job: testbed.spawn(Host::Client, &log, &line) }
    }
}
