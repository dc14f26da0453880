//! A mount's settings as options.

use autoradio_proto::admin::{MountSettings, RelaySettings, TranscodeSettings};

use crate::duration;

/// Names that `--clear` takes.
pub(crate) const SETTINGS: [&str; 18] = [
    "burst",
    "hold",
    "max-listeners",
    "charset",
    "source-timeout",
    "chain",
    "sid",
    "hls-aac",
    "variants",
    "public",
    "title",
    "description",
    "genre",
    "url",
    "fallback",
    "fallback-after",
    "silence-after",
    "relay",
];

/// A mount's settings.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct Settings {
    /// Audio that a new listener gets at once, such as 2s
    #[arg(long, value_name = "TIME", value_parser = duration::parse_ms)]
    pub(crate) burst: Option<u32>,
    /// How long listeners are kept while the source is away, such as 30s
    #[arg(long, value_name = "TIME", value_parser = duration::parse_ms)]
    pub(crate) hold: Option<u32>,
    /// The most listeners in the whole cluster
    #[arg(long, value_name = "NUMBER")]
    pub(crate) max_listeners: Option<u32>,
    /// The charset of titles that are not UTF-8 and name none, such as windows-1251 [default: guessed]
    #[arg(long, value_name = "NAME")]
    pub(crate) charset: Option<String>,
    /// How long a source whose connection lives may send nothing [default: 2m]
    #[arg(long, value_name = "TIME", value_parser = duration::parse_ms)]
    pub(crate) source_timeout: Option<u32>,
    /// Send Ogg as a chain with titles (true), or as one unbroken stream (false) [default: one stream to browsers]
    #[arg(long, value_name = "true|false")]
    pub(crate) chain: Option<bool>,
    /// Its stream id in SHOUTcast's addresses; the mount with 1 plays at /;
    #[arg(long, value_name = "NUMBER")]
    pub(crate) sid: Option<u32>,
    /// Transcode its HLS to AAC, which every browser plays; needs liquidsoap, and makes the mount PATH.aac
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) hls_aac: Option<bool>,
    /// Other bit rates of the same programme, by commas, for PATH.hls/variants.m3u8
    #[arg(long, value_name = "MOUNT", value_delimiter = ',')]
    pub(crate) variants: Vec<String>,
    /// Let directories list the mount
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) public: Option<bool>,
    /// The stream's name
    #[arg(long, value_name = "TEXT")]
    pub(crate) title: Option<String>,
    /// What it is about
    #[arg(long, value_name = "TEXT")]
    pub(crate) description: Option<String>,
    /// Its genre
    #[arg(long, value_name = "TEXT")]
    pub(crate) genre: Option<String>,
    /// Its web site
    #[arg(long)]
    pub(crate) url: Option<String>,
    /// What is heard while no source sends: a mount of the same format, a file (put-file), or silence; several, by commas, in order
    #[arg(long, value_name = "MOUNT|file:NAME|silence", value_delimiter = ',')]
    pub(crate) fallback: Vec<String>,
    /// How long the source is away before that [default: 2s]
    #[arg(long, value_name = "TIME", value_parser = duration::parse_ms)]
    pub(crate) fallback_after: Option<u32>,
    /// Report a source whose sound is silent or frozen for so long, such as 15s, and play the fallback meanwhile; needs ffmpeg
    #[arg(long, value_name = "TIME", value_parser = duration::parse_ms)]
    pub(crate) silence_after: Option<u32>,
    #[command(flatten)]
    pub(crate) relay: RelayArgs,
}

/// Where a mount is fetched from.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct RelayArgs {
    /// Fetch the stream from there instead of an encoder; several, by commas, in order of preference
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    relay: Vec<String>,
    /// Fetch it only while somebody listens
    #[arg(long, requires = "relay")]
    relay_on_demand: bool,
    /// Let the URL lead to a private address, or into the cluster
    #[arg(long, requires = "relay")]
    allow_private: bool,
}

impl RelayArgs {
    fn to_wire(&self) -> Option<RelaySettings> {
        let Self { relay, relay_on_demand, allow_private } = self;
        let (on_demand, allow_private) = (*relay_on_demand, *allow_private);
        (!relay.is_empty()).then(|| RelaySettings { urls: relay.clone(), on_demand, allow_private })
    }
}

/// What a mount is made of.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct TranscodeArgs {
    /// The mount that it is made of
    #[arg(long, value_name = "MOUNT")]
    source: String,
    /// What it is encoded to
    #[arg(long, alias = "format", value_parser = ["mp3", "vorbis", "opus", "flac", "aac"])]
    codec: String,
    /// In kbit/s
    #[arg(long, value_name = "NUMBER")]
    bitrate: Option<u32>,
    /// In samples a second [default: 44100, for Opus 48000]
    #[arg(long, value_name = "HZ")]
    samplerate: Option<u32>,
    /// 1 or 2 [default: 2]
    #[arg(long, value_name = "NUMBER")]
    channels: Option<u32>,
    /// Instead of a bit rate: mp3 0 (best) to 9, vorbis -1 to 10 (best), flac 0 to 8 (smallest)
    #[arg(long, value_name = "NUMBER", allow_hyphen_values = true)]
    quality: Option<i32>,
    /// For mp3
    #[arg(long, value_parser = ["stereo", "joint_stereo"])]
    stereo_mode: Option<String>,
}

impl TranscodeArgs {
    pub(crate) fn to_wire(&self) -> TranscodeSettings {
        TranscodeSettings {
            source: self.source.clone(),
            codec: self.codec.clone(),
            bitrate_kbit_per_s: self.bitrate,
            samplerate_hz: self.samplerate,
            channels: self.channels,
            quality: self.quality,
            stereo_mode: self.stereo_mode.clone(),
        }
    }
}

impl Settings {
    /// Those that are given, as sent.
    pub(crate) fn to_wire(&self) -> MountSettings {
        MountSettings {
            burst_ms: self.burst,
            hold_ms: self.hold,
            max_listeners: self.max_listeners,
            charset: self.charset.clone(),
            source_timeout_ms: self.source_timeout,
            chain: self.chain,
            sid: self.sid,
            hls_aac: self.hls_aac,
            variants: self.variants.clone(),
            public: self.public,
            title: self.title.clone(),
            description: self.description.clone(),
            genre: self.genre.clone(),
            url: self.url.clone(),
            fallback: self.fallback.clone(),
            fallback_after_ms: self.fallback_after,
            silence_after_ms: self.silence_after,
            relay: self.relay.to_wire(),
            transcode: None,
        }
    }

    fn is_set(&self, setting: &str) -> bool {
        match setting {
            "burst" => self.burst.is_some(),
            "hold" => self.hold.is_some(),
            "max-listeners" => self.max_listeners.is_some(),
            "charset" => self.charset.is_some(),
            "source-timeout" => self.source_timeout.is_some(),
            "chain" => self.chain.is_some(),
            "sid" => self.sid.is_some(),
            "hls-aac" => self.hls_aac.is_some(),
            "variants" => !self.variants.is_empty(),
            "public" => self.public.is_some(),
            "title" => self.title.is_some(),
            "description" => self.description.is_some(),
            "genre" => self.genre.is_some(),
            "url" => self.url.is_some(),
            "fallback" => !self.fallback.is_empty(),
            "fallback-after" => self.fallback_after.is_some(),
            "silence-after" => self.silence_after.is_some(),
            "relay" => self.relay.to_wire().is_some(),
            _ => false,
        }
    }

    /// Whether an edit makes sense: something is to change, and nothing in two ways.
    pub(crate) fn check_edit(&self, username: Option<&str>, clear: &[String]) -> Result<(), String> {
        if let Some(both) = clear.iter().find(|name| self.is_set(name)) {
            return Err(format!("--{both} and --clear {both} contradict one another: give one of them"));
        }
        if username.is_none() && clear.is_empty() && !SETTINGS.iter().any(|name| self.is_set(name)) {
            return Err("nothing to change: give a setting, such as --title TEXT or --clear title".into());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_changes_something_and_in_one_way() {
        let clear = |name: &str| vec![name.to_owned()];
        let titled = Settings { title: Some("T".into()), ..Settings::default() };
        assert!(Settings::default().check_edit(None, &[]).is_err());
        assert!(titled.check_edit(None, &clear("title")).is_err());
        assert!(titled.check_edit(None, &clear("url")).is_ok());
        assert!(Settings::default().check_edit(Some("anna"), &[]).is_ok());
        let silent = Settings { fallback: vec!["silence".into()], ..Settings::default() };
        assert!(silent.check_edit(None, &[]).is_ok() && silent.check_edit(None, &clear("fallback")).is_err());
    }
}
