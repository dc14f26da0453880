use autoradio_skip::require_program;

use super::*;
use crate::video_testing::{check_playback, clip, cuts, log_of};

const TS: &str = "video/mp2t";
const MATROSKA: &str = "video/x-matroska";
/// Reordered pictures, and several chunks between key frames.
const H264: &str = "-c:v libx264 -preset veryfast -b_strategy 0 -g 50 -c:a aac";

fn read(log: &MountLog, after: Option<Position>) -> Vec<Chunk> {
    let mut reader = ChunkReader::new(log, after, u64::MAX, vec![ACCEPTS_VIDEO.into()]).unwrap();
    std::iter::from_fn(|| reader.next(log).unwrap()).collect()
}

#[test]
fn video_plays_in_sync_and_resumes_after_every_chunk() {
    if !require_program("ffmpeg") {
        return;
    }
    let mp4 = "video/mp4; codecs=\"avc1.64000a,mp4a.40.2\"";
    for (source_type, options, content_type) in [
        (TS, format!("{H264} -f mpegts"), mp4),
        (MATROSKA, format!("{H264} -f matroska"), mp4),
        (MATROSKA, "-c:v libvpx -g 50 -c:a libvorbis -f webm".into(), "video/webm; codecs=\"vp8,vorbis\""),
    ] {
        let cuts = cuts(source_type, &clip(&options));
        let log = log_of(source_type, &[&cuts, &cuts]);
        assert!(ChunkReader::supports(&log, &[ACCEPTS_VIDEO.into()]) && !ChunkReader::supports(&log, &[]));
        let chunks = read(&log, None);
        assert_eq!(chunks.iter().filter_map(|it| it.content_type.as_deref()).collect::<Vec<_>>(), [content_type]);
        assert!(chunks.iter().all(|chunk| chunk.duration_flicks <= crate::FLICKS_PER_S), "{options}");
        assert!(chunks.windows(2).all(|two| two[0].start_flicks + two[0].duration_flicks == two[1].start_flicks));
        assert!(check_playback(&chunks.iter().flat_map(|chunk| chunk.data.clone()).collect::<Vec<_>>()) >= 175);

        let outline = |chunks: &[Chunk]| -> Vec<_> {
            chunks.iter().map(|chunk| (chunk.upto, chunk.duration_flicks, chunk.key_frame)).collect()
        };
        for (index, chunk) in chunks.iter().enumerate() {
            let resumed = read(&log, chunk.upto);
            assert_eq!(outline(&resumed), outline(&chunks[index + 1..]), "{options}");
            let first_key = resumed.iter().position(|chunk| chunk.key_frame == Some(true));
            assert_eq!(resumed.iter().position(|chunk| chunk.content_type.is_some()), first_key);
        }
    }
}

#[test]
fn viewer_whose_last_frame_was_lost_resumes_at_a_key_frame() {
    if !require_program("ffmpeg") {
        return;
    }
    let cuts = cuts(TS, &clip(&format!("{H264} -f mpegts")));
    let log = log_of(TS, &[&cuts[..10], &cuts]);
    let first = read(&log, Some(Position { epoch: 1, seq: 15 })).remove(0);
    assert_eq!((first.key_frame, first.content_type.is_some(), first.upto.unwrap().epoch), (Some(true), true, 2));
}
