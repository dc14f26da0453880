//! Fuzz targets for the parsers that read outside input. `scripts/fuzz-parsers` runs them under libFuzzer, and this
//! crate's tests run them on randomly damaged seeds.
//!
//! A [`Target`] must not panic on any input (invariant 9). Media targets also check that the way in which the input is
//! split into reads does not matter.

mod media;
mod protocols;
mod seeds;
#[cfg(test)]
mod tests;

use seeds::{H264, encode};

/// A parser, with the code that uses its results.
pub struct Target {
    /// Processes one input. Returns whether the parser found anything valid in it.
    pub run: fn(&[u8]) -> bool,
    /// Creates valid inputs. Most need ffmpeg.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

impl Target {
    /// Writes the seeds into the folder that `AUTORADIO_FUZZ_CORPUS` names, if it is set.
    pub fn write_seeds(&self) {
        let Some(folder) = std::env::var_os("AUTORADIO_FUZZ_CORPUS").map(std::path::PathBuf::from) else { return };
        for (number, seed) in (self.seeds)().iter().enumerate() {
            std::fs::write(folder.join(format!("seed-{number}")), seed).expect("the corpus folder is writable");
        }
    }
}

/// MPEG audio and ID3 tags.
pub const MP3: Target =
    Target { run: |data| media::stream("audio/mpeg", data), seeds: || vec![encode("-vn -f mp3"), encode("-f mp2")] };

/// AAC in ADTS.
pub const AAC: Target = Target { run: |data| media::stream("audio/aac", data), seeds: || vec![encode("-f adts")] };

/// Ogg with Vorbis, Opus, FLAC and Theora.
pub const OGG: Target = Target {
    run: |data| media::stream("application/ogg", data),
    seeds: || {
        let codecs = ["-vn -c:a libvorbis", "-vn -c:a libopus", "-vn -c:a flac", "-c:v libtheora -c:a libopus"];
        codecs.map(|codecs| encode(&format!("{codecs} -page_duration 100000 -f ogg"))).into()
    },
};

/// FLAC without Ogg.
pub const FLAC: Target = Target {
    run: |data| media::stream("audio/flac", data),
    seeds: || vec![encode("-vn -metadata_header_padding 0 -f flac")],
};

/// Matroska and WebM.
pub const MATROSKA: Target = Target {
    run: |data| media::stream("video/webm", data),
    seeds: || {
        let av1 = "-c:v libsvtav1 -preset 12 -s 64x64 -an";
        let codecs = [H264, "-vn -c:a libopus", "-c:v libvpx -c:a libvorbis", "-c:v libvpx-vp9 -c:a libopus", av1];
        codecs.map(|codecs| encode(&format!("{codecs} -f matroska"))).into()
    },
};

/// MPEG-TS and H.264.
pub const MPEGTS: Target = Target {
    run: |data| media::stream("video/mp2t", data),
    seeds: || [H264, "-c:v libx264 -c:a mp2", "-c:v mpeg2video"].map(|it| encode(&format!("{it} -f mpegts"))).into(),
};

/// The frames of `radioctl send`, which reach the mount log without being parsed again.
pub const SENDER: Target = Target { run: media::sender, seeds: seeds::sender };

/// RTMP and its FLV payloads.
pub const RTMP: Target = Target {
    run: protocols::rtmp,
    seeds: || [H264, "-vn -c:a aac"].map(|it| seeds::rtmp(&encode(&format!("{it} -f flv")))).into(),
};

/// Request and response heads, chunked bodies, SHOUTcast logins, PROXY headers and ICY metadata.
pub const HTTP: Target = Target { run: protocols::http, seeds: seeds::http };

/// The playlists and HLS segments that a relay reads.
#[cfg(feature = "relay")]
pub const RELAY: Target = Target { run: protocols::relay, seeds: seeds::relay };
