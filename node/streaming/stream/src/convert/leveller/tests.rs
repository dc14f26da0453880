//! Runs the filters in the real ffmpeg, and measures what a listener would decode.

use std::{path::Path, process::Command};

use autoradio_skip::require_program;

use super::*;

/// A gliding voice with harmonics, in syllables of varying strength, with a breath every three seconds.
const SPEECH: &str = "aevalsrc='st(0,2*PI*140*t+20*sin(3*t));(sin(ld(0))+sin(3*ld(0))/2+sin(5*ld(0))/2+sin(17*ld(0))/6)\
                      *pow(sin(11*t),2)*(1.4+sin(4*t))*lt(mod(t,3),2.6)/20':s=8000";
/// A steady chord over a bass drum.
const MUSIC: &str = "aevalsrc='(sin(2*PI*220*t)+sin(2*PI*554*t)+sin(2*PI*2637*t)/2+5*sin(2*PI*60*t)*exp(-12*mod(t,0.5)))\
                     /40':s=8000";
/// The programme pauses from 10 s to 16 s, and ends at 22 s.
const PAUSE: &str = "volume=0:enable='between(t,10,16)',atrim=0:22";
const STEREO: &str = "aformat=sample_fmts=flt:sample_rates=44100:channel_layouts=stereo";

/// Runs ffmpeg in a folder, and returns its log.
fn ffmpeg(folder: &Path, options: &str) -> String {
    let mut command = Command::new("ffmpeg");
    let output = command.current_dir(folder).args(["-nostdin", "-nostats", "-y"]).args(options.split_whitespace());
    let output = output.output().unwrap();
    let log = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{options}: {log}");
    log
}

/// The loudness in LUFS and the peak in dBFS of a range of seconds, such as `5:10`.
fn measure(folder: &Path, file: &str, range: &str) -> (f64, f64) {
    let log = ffmpeg(folder, &format!("-i {file} -af atrim={range},ebur128=peak=sample:framelog=verbose -f null -"));
    let after = |label: &str| log.rsplit_once(label).unwrap().1.split_whitespace().next().unwrap().parse().unwrap();
    (after(" I:"), after(" Peak:"))
}

/// Writes a generated signal with this loudness.
fn generate(folder: &Path, source: &str, lufs: f64, file: &str) {
    ffmpeg(folder, &format!("-f lavfi -i {source} -af {STEREO} -t 22 -c:a pcm_f32le raw.wav"));
    let gain_db = lufs - measure(folder, "raw.wav", "0").0;
    ffmpeg(folder, &format!("-i raw.wav -af volume={gain_db}dB -c:a pcm_f32le {file}"));
}

/// Converts `in.wav` as a DJ of this mount, to the file `out`.
fn level(folder: &Path, mount: &str) {
    let options = levelled(&Encoding::default_for(mount)[0]).for_live_input().options;
    ffmpeg(folder, &format!("-i in.wav {options} out"));
}

#[test]
fn speech_and_music_reach_the_target_and_pauses_get_no_louder() {
    if !require_program("ffmpeg") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    generate(folder, "anoisesrc=c=pink:seed=1", -25.0, "noise.wav");
    for (name, source) in [("speech", SPEECH), ("music", MUSIC)] {
        generate(folder, source, 0.0, "clean.wav");
        for lufs in [-30, -23, -16, -9] {
            // The room's noise is 25 LU below the programme.
            let mix = format!("[0]{PAUSE}[a];[a][1]amix=normalize=0,volume={lufs}dB");
            ffmpeg(folder, &format!("-i clean.wav -i noise.wav -filter_complex {mix} -c:a pcm_f32le in.wav"));
            level(folder, "/live.mp3");
            let [(_, peak), (loudness, _), (noise, _)] = ["0", "16", "11:15.8"].map(|it| measure(folder, "out", it));
            let noise_before = measure(folder, "in.wav", "11:15.8").0;
            let figures = format!("{name} at {lufs}: {loudness} LUFS, peak {peak}, noise {noise_before} to {noise}");
            println!("{figures}");
            assert!((loudness - TARGET_LUFS).abs() <= 1.5 && peak <= -1.0 && noise <= noise_before + 0.1, "{figures}");
        }
    }
}

#[test]
fn quiet_voice_between_loud_songs_is_raised_and_nothing_clips() {
    if !require_program("ffmpeg") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    generate(folder, MUSIC, -9.0, "music.wav");
    generate(folder, SPEECH, -30.0, "speech.wav");
    let join = "-i speech.wav -t 6 -i music.wav -filter_complex concat=n=3:v=0:a=1";
    ffmpeg(folder, &format!("-t 6 -i music.wav {join} -c:a pcm_f32le in.wav"));
    level(folder, "/live.mp3");
    let [(_, peak), (voice, _), (song, _)] = ["0", "21:28", "31"].map(|it| measure(folder, "out", it));
    let figures = format!("voice {voice} LUFS, next song {song} LUFS, peak {peak}");
    println!("{figures}");
    assert!([voice, song].iter().all(|it| (it - TARGET_LUFS).abs() <= 2.0) && peak <= -1.0, "{figures}");
}

#[test]
fn noise_does_not_creep_up_in_a_long_pause() {
    if !require_program("ffmpeg") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for lufs in [-30.0, -9.0] {
        generate(folder, SPEECH, lufs, "speech.wav");
        generate(folder, "anoisesrc=c=pink:seed=1", lufs - 25.0, "noise.wav");
        let join = "-stream_loop 1 -i noise.wav -filter_complex concat=v=0:a=1";
        ffmpeg(folder, &format!("-t 6 -i speech.wav {join} -c:a pcm_f32le in.wav"));
        level(folder, "/live.mp3");
        let noise = measure(folder, "out", "45").0;
        assert!(noise <= lufs - 25.0, "after speech at {lufs} LUFS, the noise has {noise}");
    }
}

#[test]
fn silence_stays_silent_in_every_format() {
    if !require_program("ffmpeg") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    ffmpeg(folder, "-f lavfi -i anullsrc=r=8000:cl=mono -t 1 in.wav");
    for mount in ["/a.mp3", "/a.aac", "/a.ogg", "/a.opus", "/a.webm", "/a.flac"] {
        level(folder, mount);
        assert!(measure(folder, "out", "0").1 < -90.0, "{mount}");
    }
}
