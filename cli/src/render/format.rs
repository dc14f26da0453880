//! A mount's format, as far as it is known, and the ffmpeg options that produce it.

use autoradio_proto::admin::MountInfo;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Codec {
    Mp3,
    Aac,
    Vorbis,
    Opus,
    Flac,
}

/// The codec that is on air or configured, or else the one that the mount's extension implies.
pub(super) fn codec(mount: &MountInfo) -> Option<Codec> {
    let by_name = |name: &str| match name {
        "mp3" => Some(Codec::Mp3),
        "aac" | "aacp" => Some(Codec::Aac),
        "vorbis" => Some(Codec::Vorbis),
        "opus" => Some(Codec::Opus),
        "flac" => Some(Codec::Flac),
        _ => None,
    };
    let transcoded = || by_name(&mount.settings.as_ref()?.transcode.as_ref()?.codec);
    mount.codec.split(' ').find_map(by_name).or_else(transcoded).or_else(|| match extension(mount).as_str() {
        "ogg" | "oga" => Some(Codec::Vorbis),
        "webm" => Some(Codec::Opus),
        "ts" | "mkv" => Some(Codec::Aac),
        other => by_name(other),
    })
}

fn extension(mount: &MountInfo) -> String {
    mount.name.rsplit_once('.').map_or("", |(_, extension)| extension).to_ascii_lowercase()
}

/// The container, video codec and picture size in a description such as `mpegts h264 1280x720 + aac 48000 Hz stereo`.
fn video_on_air(mount: &MountInfo) -> Option<(&str, &str, (u16, u16))> {
    let mut words = mount.codec.split(' ');
    Some((words.next()?, words.next()?, autoradio_media::video::resolution(&mount.codec)?))
}

/// Whether video is on air, or else whether the extension allows video.
pub(super) fn is_video(mount: &MountInfo) -> bool {
    video_options(mount).is_some()
}

/// Whether the mount's format is MPEG-TS, which video from RTMP becomes, or is still open.
pub(super) fn suits_obs(mount: &MountInfo) -> bool {
    mount.codec.starts_with("mpegts") || extension(mount) == "ts" || (mount.codec.is_empty() && codec(mount).is_none())
}

/// ffmpeg's options for the picture, and for the container. `None` for an audio mount.
fn video_options(mount: &MountInfo) -> Option<(String, &'static str)> {
    const H264: &str = "libx264 -preset veryfast";
    const WEBM: &str = "video/webm -cluster_time_limit 1000 -live 1 -f webm";
    let (container, codec, size) = match (video_on_air(mount), mount.codec.as_str(), extension(mount).as_str()) {
        (Some((container, codec, (width, height))), ..) => (container, codec, format!("-s {width}x{height} ")),
        (None, "", "ts") => ("mpegts", "h264", String::new()),
        (None, "", "mkv") => ("webm", "h264", String::new()),
        (None, "", "webm") => ("webm", "vp9", String::new()),
        _ => return None,
    };
    let (encoder, container) = match (container, codec) {
        ("mpegts", _) => (H264, "video/mp2t -f mpegts"),
        ("ogg", _) => ("libtheora", "video/ogg -f ogg"),
        (_, "vp8") => ("libvpx -deadline realtime -cpu-used 8", WEBM),
        (_, "vp9") => ("libvpx-vp9 -deadline realtime -cpu-used 8", WEBM),
        (_, "av1") => ("libsvtav1 -preset 10", WEBM),
        _ => (H264, "video/x-matroska -cluster_time_limit 1000 -live 1 -f matroska"),
    };
    Some((format!("{size}-c:v {encoder} -pix_fmt yuv420p -b:v 2500k -g 60"), container))
}

/// ffmpeg's output options. For a mount that is on air, they keep its sample rate and channels, because some players
/// cannot follow a change.
pub(super) fn ffmpeg_options(mount: &MountInfo) -> String {
    let container = match mount.codec.starts_with("webm") {
        true => "audio/webm -cluster_time_limit 1000 -live 1 -f webm",
        false if mount.codec.starts_with("flac") => "audio/flac -f flac",
        false => "application/ogg -f ogg",
    };
    let (encoder, container) = match codec(mount).unwrap_or(Codec::Mp3) {
        Codec::Mp3 => ("libmp3lame -b:a 128k", "audio/mpeg -f mp3"),
        Codec::Aac => ("aac -b:a 128k", "audio/aac -f adts"),
        // Set a quality, because libvorbis rejects a fixed bit rate at low sample rates.
        Codec::Vorbis => ("libvorbis -q:a 4", container),
        Codec::Opus => ("libopus -b:a 96k", container),
        Codec::Flac => ("flac", container),
    };
    // `-vn` drops cover art, which ffmpeg would send as video.
    let (picture, container) = video_options(mount).unwrap_or(("-vn".into(), container));
    if video_on_air(mount).is_some() && !mount.codec.contains(" + ") {
        return format!("{picture} -an -content_type {container}");
    }
    format!("{picture} {}-c:a {encoder} -content_type {container}", layout(mount).unwrap_or_default())
}

/// The ffmpeg options for the sample rate and channels in a codec description such as `mp3 44100 Hz stereo`.
fn layout(mount: &MountInfo) -> Option<String> {
    let (before, after) = mount.codec.split_once(" Hz ")?;
    let rate_hz: u32 = before.rsplit(' ').next()?.parse().ok()?;
    // Opus always has 48 kHz. The rate in an Opus header is only that of the encoder's input.
    let rate_hz = if codec(mount) == Some(Codec::Opus) { 48_000 } else { rate_hz };
    let channels: u8 = match after.split(' ').next()? {
        "mono" => 1,
        "stereo" => 2,
        more => more.parse().ok()?,
    };
    Some(format!("-ar {rate_hz} -ac {channels} "))
}

#[cfg(test)]
mod tests {
    use super::{super::example, *};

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
