//! A mount's format, as far as it is known, and the ffmpeg options that produce it.

use autoradio_description::{Codec, Container, StreamDescription};
use autoradio_proto::admin::MountInfo;

/// The audio codecs for which radioctl suggests an encoder.
const AUDIO_CODECS: [Codec; 5] = [Codec::Mp3, Codec::Aac, Codec::Vorbis, Codec::Opus, Codec::Flac];

/// The format that is on air. It is empty if the mount has no source.
pub(super) fn on_air(mount: &MountInfo) -> StreamDescription {
    mount.codec.as_str().into()
}

/// The audio codec that is on air or configured, or else the one that the mount's extension implies.
pub(super) fn codec(mount: &MountInfo) -> Option<Codec> {
    let by_name = |name: &str| Some(Codec::named(name)).filter(|codec| AUDIO_CODECS.contains(codec));
    let playing = on_air(mount).tracks().iter().map(|track| track.codec()).find(|codec| AUDIO_CODECS.contains(codec));
    let transcoded = || by_name(&mount.settings.as_ref()?.transcode.as_ref()?.codec);
    playing.or_else(transcoded).or_else(|| match extension(mount).as_str() {
        "ogg" | "oga" => Some(Codec::Vorbis),
        "webm" => Some(Codec::Opus),
        "ts" | "mkv" | "aacp" => Some(Codec::Aac),
        other => by_name(other),
    })
}

fn extension(mount: &MountInfo) -> String {
    mount.name.rsplit_once('.').map_or("", |(_, extension)| extension).to_ascii_lowercase()
}

/// Whether video is on air, or else whether the extension allows video.
pub(super) fn is_video(mount: &MountInfo) -> bool {
    video_options(mount).is_some()
}

/// Whether the mount's format is MPEG-TS, which video from RTMP becomes, or is still open.
pub(super) fn suits_obs(mount: &MountInfo) -> bool {
    let format = on_air(mount);
    format.container() == Container::Ts || extension(mount) == "ts" || (format.is_empty() && codec(mount).is_none())
}

/// ffmpeg's options for the picture, and for the container. `None` for an audio mount.
fn video_options(mount: &MountInfo) -> Option<(String, &'static str)> {
    const H264: &str = "libx264 -preset veryfast";
    const WEBM: &str = "video/webm -cluster_time_limit 1000 -live 1 -f webm";
    let format = on_air(mount);
    let (container, codec) = match (format.picture(), extension(mount).as_str()) {
        (Some(picture), _) => (format.container(), picture.codec()),
        (None, _) if !format.is_empty() => return None,
        (None, "ts") => (Container::Ts, Codec::H264),
        (None, "mkv") => (Container::WebM, Codec::H264),
        (None, "webm") => (Container::WebM, Codec::Vp9),
        (None, _) => return None,
    };
    let (encoder, container) = match (container, codec) {
        (Container::Ts, _) => (H264, "video/mp2t -f mpegts"),
        (Container::Ogg, _) => ("libtheora", "video/ogg -f ogg"),
        (_, Codec::Vp8) => ("libvpx -deadline realtime -cpu-used 8", WEBM),
        (_, Codec::Vp9) => ("libvpx-vp9 -deadline realtime -cpu-used 8", WEBM),
        (_, Codec::Av1) => ("libsvtav1 -preset 10", WEBM),
        _ => (H264, "video/x-matroska -cluster_time_limit 1000 -live 1 -f matroska"),
    };
    let size = format.picture_size().map(|(width, height)| format!("-s {width}x{height} ")).unwrap_or_default();
    Some((format!("{size}-c:v {encoder} -pix_fmt yuv420p -b:v 2500k -g 60"), container))
}

/// ffmpeg's output options. For a mount that is on air, they keep its sample rate and channels, because some players
/// cannot follow a change.
pub(super) fn ffmpeg_options(mount: &MountInfo) -> String {
    let (format, codec) = (on_air(mount), codec(mount));
    let container = match format.container() {
        Container::WebM => "audio/webm -cluster_time_limit 1000 -live 1 -f webm",
        Container::Flac => "audio/flac -f flac",
        _ => "application/ogg -f ogg",
    };
    let (encoder, container) = match codec {
        Some(Codec::Aac) => ("aac -b:a 128k", "audio/aac -f adts"),
        // Set a quality, because libvorbis rejects a fixed bit rate at low sample rates.
        Some(Codec::Vorbis) => ("libvorbis -q:a 4", container),
        Some(Codec::Opus) => ("libopus -b:a 96k", container),
        Some(Codec::Flac) => ("flac", container),
        _ => ("libmp3lame -b:a 128k", "audio/mpeg -f mp3"),
    };
    // `-vn` drops cover art, which ffmpeg would send as video.
    let (picture, container) = video_options(mount).unwrap_or(("-vn".into(), container));
    if format.is_video_only() {
        return format!("{picture} -an -content_type {container}");
    }
    let layout = format.rate_and_channels().map(|(rate_hz, channels)| {
        // Opus always has 48 kHz. The rate in an Opus header is only that of the encoder's input.
        let rate_hz = if codec == Some(Codec::Opus) { 48_000 } else { rate_hz };
        format!("-ar {rate_hz} -ac {channels} ")
    });
    format!("{picture} {}-c:a {encoder} -content_type {container}", layout.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::example;

    #[test]
    fn format_on_air_wins_over_the_extension() {
        for (name, codec, expected) in [
            ("/live", "", "-vn -c:a libmp3lame"),
            ("/live.AAC", "", "-f adts"),
            ("/live.webm", "webm opus 48000 Hz stereo", "libopus -b:a 96k -content_type audio/webm"),
            ("/tv.webm", "", "-g 60 -c:a libopus -b:a 96k -content_type video/webm"),
            ("/tv.ts", "", "-g 60 -c:a aac -b:a 128k -content_type video/mp2t -f mpegts"),
            ("/tv.mkv", "", "-c:a aac -b:a 128k -content_type video/x-matroska"),
            ("/tv", "webm vp8 640x360 + vorbis 44100 Hz mono", "-s 640x360 -c:v libvpx "),
            ("/tv", "mpegts h264 640x360", "-an -content_type video/mp2t"),
            ("/live.flac", "", "flac -content_type application/ogg"),
            ("/live.ogg", "ogg opus 44100 Hz mono", "-ar 48000 -ac 1 -c:a libopus"),
            ("/live", "aac 22050 Hz stereo", "-ar 22050 -ac 2 -c:a aac"),
            ("/live", "flac 48000 Hz 6 channels", "-ac 6 -c:a flac -content_type audio/flac"),
        ] {
            let options = ffmpeg_options(&MountInfo { codec: codec.into(), ..example::mount(name) });
            assert!(options.contains(expected), "{name} {codec}: {options}");
        }
    }
}
