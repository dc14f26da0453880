//! Encodes test clips, plays them into a mount log, and inspects streams with ffmpeg.

use std::{
    io::Write,
    process::{Command, Stdio},
};

use bytes::Bytes;

use crate::{
    Cut, EpochStart, LogLimits, MountLog, Parser, Splicer,
    hls::{Segment, Segmenter},
};

/// Runs ffmpeg or ffprobe on `input`, and returns its output. Any message fails the test.
pub(crate) fn run(command: &str, input: &[u8]) -> Vec<u8> {
    let (program, arguments) = command.split_once(' ').unwrap();
    let mut child = Command::new(program);
    child.args(arguments.split_whitespace()).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // SVT-AV1 ignores ffmpeg's log level.
    let mut child = child.env("SVT_LOG", "1").spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let output = std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(input).unwrap());
        child.wait_with_output().unwrap()
    });
    assert!(
        output.status.success() && output.stderr.is_empty(),
        "{command}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    output.stdout
}

/// Four seconds at 25 pictures per second, with a key frame each second. Each second has a flash and a beep.
pub(crate) fn clip(options: &str) -> Bytes {
    let picture = "color=s=64x48:r=25:d=4,geq=lum='if(eq(mod(N,25),12),235,16+N)':cb=128:cr=128";
    let sound = "aevalsrc='sin(6000*t)*between(mod(t,1),0.48,0.52)':s=48000:d=4";
    let keys = "-g 25 -keyint_min 25 -sc_threshold 0";
    run(&format!("ffmpeg -v error -f lavfi -i {picture} -f lavfi -i {sound} {keys} {options} -"), &[]).into()
}

pub(crate) fn cuts(content_type: &str, stream: &[u8]) -> Vec<Cut> {
    let mut parser = Parser::new(content_type);
    let cuts: Vec<_> = stream.chunks(1_000).flat_map(|chunk| parser.push(&Bytes::copy_from_slice(chunk))).collect();
    [cuts, parser.finish()].concat()
}

/// The log after each of these sources was on air at a new origin.
pub(crate) fn log_of(content_type: &str, sources: &[&[Cut]]) -> MountLog {
    let mut log = MountLog::new(LogLimits::default());
    for (epoch, cuts) in (1..).zip(sources) {
        let mut splicer = Splicer::new(epoch, content_type, &log);
        let mut segmenter = Segmenter::new(&log, content_type, crate::hls::SegmentLength::Standard, 600, false);
        log.begin_epoch(EpochStart::new(epoch, content_type, log.newest())).unwrap();
        for frame in cuts.iter().flat_map(|cut| splicer.push(cut.clone())) {
            let marks = segmenter.push(std::slice::from_ref(&frame), 1_500);
            log.append(frame).unwrap();
            marks.into_iter().for_each(|mark| log.push_mark(mark));
        }
    }
    log
}

/// The bytes that a listener of the plain stream receives.
pub(crate) fn plain(log: &MountLog) -> Vec<u8> {
    log.frames().flat_map(|frame| frame.data).collect()
}

pub(crate) fn segments(log: &MountLog) -> Vec<Segment> {
    log.marks().filter_map(|mark| Segment::of(log, mark.number)).collect()
}

/// The segments as one file.
pub(crate) fn mp4(segments: &[Segment]) -> Vec<u8> {
    let init = segments[0].init.iter().map(|(_, init)| &init[..]);
    init.chain(segments.iter().map(|segment| &segment.data[..])).collect::<Vec<_>>().concat()
}

/// Decodes a stream made of [`clip`]s, and returns the number of pictures. Checks that time stamps run on, and that
/// each beep meets its flash when the audio packets are played back to back, as browsers do.
pub(crate) fn check_playback(stream: &[u8]) -> usize {
    // At the level "warning", ffmpeg reports a wrong continuity counter as a corrupt packet.
    let listing = run("ffprobe -v warning -show_entries frame=media_type,pts_time -of csv=p=0 -", stream);
    let listing = String::from_utf8(listing).unwrap();
    let times = |kind| -> Vec<f64> {
        listing.lines().filter_map(|line| line.strip_prefix(kind)?.split(',').next()?.parse().ok()).collect()
    };
    let (pictures, sound_start) = (times("video,"), times("audio,")[0]);
    assert_eq!(pictures.windows(2).find(|two| !(0.035..0.3).contains(&(two[1] - two[0]))), None);
    let brightness =
        run("ffmpeg -v error -i - -vf setpts=N/TB,scale=1:1 -vsync passthrough -pix_fmt gray -f rawvideo -", stream);
    let sound = run("ffmpeg -v error -i - -af asetpts=N/SR/TB -ar 8000 -f s8 -", stream);
    let loud: Vec<_> = (0..sound.len()).filter(|at| (sound[*at] as i8).unsigned_abs() > 60).collect();
    let flashes: Vec<_> = pictures.iter().zip(brightness).filter(|(_, it)| *it > 200).map(|(time, _)| *time).collect();
    assert!(flashes.len() >= pictures.len() / 30);
    for flash in flashes {
        let beep = loud.iter().map(|at| sound_start + *at as f64 / 8_000.0).find(|time| *time > flash - 0.2).unwrap();
        assert!((beep - flash).abs() < 0.025, "flash at {flash}, beep at {beep}");
    }
    pictures.len()
}
