//! A mount's audio format, as far as it is known, and the ffmpeg options that produce it.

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
        other => by_name(other),
    })
}

fn extension(mount: &MountInfo) -> String {
    mount.name.rsplit_once('.').map_or("", |(_, extension)| extension).to_ascii_lowercase()
}

/// ffmpeg's output options. For a mount that is on air, they keep its sample rate and channels, because some players
/// cannot follow a change.
pub(super) fn ffmpeg_options(mount: &MountInfo) -> String {
    let is_webm = if mount.codec.is_empty() { extension(mount) == "webm" } else { mount.codec.starts_with("webm") };
    let container = match is_webm {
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
    format!("-vn {}-c:a {encoder} -content_type {container}", layout(mount).unwrap_or_default())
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
            ("/live.webm", "", "libopus -b:a 96k -content_type audio/webm"),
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
