//! Finds the streams and the length of a file from ffmpeg's list of its packets. This module does no IO.
//!
//! The packets are counted because a recorded stream states no length.

use std::{collections::BTreeMap, time::Duration};

use autoradio_media::FileStreams;

/// The ffmpeg options that list the packets of the first video and audio streams, without decoding them.
pub(super) const OPTIONS: &str = "-map 0:V:0? -map 0:a:0? -c copy -f framecrc";

#[derive(Default)]
struct Stream {
    is_video: bool,
    tick_s: f64,
    packets: u32,
    start_s: Option<f64>,
    end_s: f64,
}

/// Parses ffmpeg's output. Returns `None` if it lists nothing to play.
pub(super) fn parse(list: &str) -> Option<FileStreams> {
    let mut streams = BTreeMap::<&str, Stream>::new();
    for line in list.lines() {
        let mut fields = line.split([' ', ',', ':', '/']).filter(|field| !field.is_empty());
        match std::array::from_fn(|_| fields.next().unwrap_or_default()) {
            ["#tb", index, ticks, per_s] => streams.entry(index).or_default().tick_s = number(ticks)? / number(per_s)?,
            ["#media_type", index, kind, _] => streams.entry(index).or_default().is_video = kind == "video",
            [index, _dts, pts, duration] => {
                let Some(stream) = streams.get_mut(index) else { continue };
                let time_s = (number(pts)? * stream.tick_s).max(0.0);
                stream.packets += 1;
                stream.start_s.get_or_insert(time_s);
                stream.end_s = stream.end_s.max(time_s + number(duration)? * stream.tick_s);
            }
        }
    }
    streams.retain(|_, stream| stream.packets > 0);
    let rate = |it: &Stream| (f64::from(it.packets) / (it.end_s - it.start_s.unwrap_or(0.0))).round() as u64;
    Some(FileStreams {
        pictures_per_s: streams.values().find(|stream| stream.is_video).map(rate),
        has_audio: streams.values().any(|stream| !stream.is_video),
        length: Duration::try_from_secs_f64(streams.values().map(|stream| stream.end_s).reduce(f64::max)?).ok()?,
    })
}

fn number(field: &str) -> Option<f64> {
    field.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_streams_with_packets_count() {
        let head = "#tb 0: 1/16\n#media_type 0: video\n#sar 0: 1/1\n#tb 1: 1/8\n#media_type 1: audio\n";
        let video = format!("{head}0,  -1,  0,  1,  20, 0x6a\n0,  0,  1,  1,  9, 0xba, F=0x0\n");
        let mute = FileStreams { pictures_per_s: Some(16), has_audio: false, length: Duration::from_millis(125) };
        assert_eq!((parse(head), parse(&video)), (None, Some(mute)));
        let both = FileStreams { has_audio: true, length: Duration::from_secs(2), ..mute };
        assert_eq!(parse(&format!("{video}1,  15,  15,  1,  9, 0x01\n")), Some(both));
    }
}
